package session

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
)

// liveJob runs an INSERT over files that the test appends to, with checkpoints and an exactly-once sink.
type liveJob struct {
	t       *testing.T
	dir     string
	results *collect.Sink[connector.Message]
	sources []connector.Driver // besides files
	// clockAhead is added to the processing time of the runs that start later.
	clockAhead time.Duration
	configure  func(*Session) // may be nil

	committed chan struct{}
	ended     chan struct{}
	err       error // of the latest run, once ended is closed
	cancel    context.CancelFunc
	mu        sync.Mutex
	notes     []string
}

func newLiveJob(t *testing.T) *liveJob {
	j := &liveJob{t: t, dir: t.TempDir(), results: collect.New[connector.Message](), committed: make(chan struct{}, 1)}
	t.Cleanup(j.stop)
	return j
}

const timedColumns = "k text, v int, ts timestamp, WATERMARK FOR ts AS ts - INTERVAL '1' SECOND"

// second returns a timestamp as JSON.
func second(n int) string {
	return time.Date(2026, 1, 1, 0, 0, n, 0, time.UTC).Format(`"2006-01-02 15:04:05"`)
}

func timedRow(k string, v, at int) string {
	return fmt.Sprintf(`{"k":%q,"v":%d,"ts":%s}`, k, v, second(at))
}

// source returns the definition of an unbounded table.
func (j *liveJob) source(name, columns string) string {
	j.add(name)
	return fmt.Sprintf("CREATE TABLE %s (%s) WITH (connector = 'file', path = '%s', format = 'json', follow = '5 ms');",
		name, columns, filepath.Join(j.dir, name))
}

// updating returns the start of an INSERT into a table that accepts retractions.
func updating(columns string) string {
	return "CREATE TABLE o (" + columns + ") WITH (connector = 'results'); INSERT INTO o "
}

// appending is updating for a table that accepts only insertions.
func appending(columns string) string {
	return strings.Replace(updating(columns), "'results'", "'appended results'", 1)
}

// add appends lines to a table.
func (j *liveJob) add(table string, lines ...string) {
	j.t.Helper()
	f, err := os.OpenFile(filepath.Join(j.dir, table), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.WriteString(strings.Join(append(lines, ""), "\n"))
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		j.t.Fatal(err)
	}
}

// start stops the current run, if there is one, and resumes the job from its latest checkpoint.
func (j *liveJob) start(text string, parallelism int) {
	j.t.Helper()
	j.stop()
	select {
	case <-j.committed: // of the previous run
	default:
	}
	statements, err := parse.Parse(text)
	if err != nil {
		j.t.Fatal(err)
	}
	write := func(*connector.Definition) (operator.Sink[connector.Message], error) { return j.results, nil }
	s := &Session{Options: Options{Parallelism: parallelism, State: filepath.Join(j.dir, "state"), Drivers: []connector.Driver{
		{Name: "results", Takes: flow.AllChanges, Write: write}, {Name: "appended results", Takes: flow.Appends, Write: write}}}}
	s.Drivers, s.Now = append(s.Drivers, j.sources...), time.Now().Add(j.clockAhead)
	s.Say = func(note string) {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.notes = append(j.notes, note)
	}
	ahead := j.clockAhead
	s.testing.node.Interval, s.testing.node.BatchSize = 5*time.Millisecond, 16
	s.testing.node.Now = func() flow.Time { return flow.Time(time.Now().Add(ahead).UnixMicro()) }
	s.testing.node.Listener.Committed = func(flow.Barrier) {
		select {
		case j.committed <- struct{}{}:
		default:
		}
	}
	if j.configure != nil {
		j.configure(s)
	}
	var ctx context.Context
	ctx, j.cancel = context.WithCancel(context.Background())
	j.ended, j.err = make(chan struct{}), nil
	go func() {
		defer close(j.ended)
		for i := 0; i < len(statements) && j.err == nil; i++ {
			j.err = s.Run(ctx, statements[i], nil)
		}
	}()
}

// stop cancels the current run without a final checkpoint.
func (j *liveJob) stop() {
	if j.cancel != nil {
		j.cancel()
		<-j.ended
	}
}

// rejects expects the job to fail with a message that has all the given parts.
func (j *liveJob) rejects(text string, parts ...string) {
	j.t.Helper()
	j.start(text, 1)
	select {
	case <-j.ended:
	case <-j.committed:
		j.t.Fatalf("%s\nwas accepted", text)
	}
	for _, part := range parts {
		if j.err == nil || !strings.Contains(j.err.Error(), part) {
			j.t.Errorf("%s\nthe error is %v, want one with %q", text, j.err, part)
		}
	}
}

// until waits for the checkpoint after which done returns true.
func (j *liveJob) until(what string, done func() bool) {
	j.t.Helper()
	timeout := time.After(time.Minute)
	for !done() {
		select {
		case <-j.committed:
		case <-j.ended:
			j.t.Fatalf("waiting for %s, the job ended: %v", what, j.err)
		case <-timeout:
			j.t.Fatalf("waiting for %s, the changes are %q", what, j.changes())
		}
	}
}

// await waits until the result, with retractions applied, consists of the given rows.
func (j *liveJob) await(want ...string) {
	j.t.Helper()
	slices.Sort(want)
	j.until(fmt.Sprintf("%q", want), func() bool { return slices.Equal(j.rows(), want) })
}

// changes returns the committed changes in order: a sign, and the values of the row (or of the deleted key) between
// bars.
func (j *liveJob) changes() (all []string) {
	for _, m := range j.results.Results() {
		sign, object := "+", m.Value
		if !m.Change.There() {
			sign = "-"
			if object == nil {
				object = m.Key
			}
		}
		all = append(all, sign+jsonValues(object))
	}
	return all
}

// rows returns the sorted result. For a table with a primary key, that is the latest row of each key.
func (j *liveJob) rows() []string {
	sum, latest := total{times: map[string]int{}}, map[string]string{}
	for _, m := range j.results.Results() {
		switch {
		case m.Key != nil && m.Change.There():
			latest[string(m.Key)] = jsonValues(m.Value)
		case m.Key != nil:
			delete(latest, string(m.Key))
		case m.Change.There():
			sum.times[jsonValues(m.Value)]++
		default:
			sum.times[jsonValues(m.Value)]--
		}
	}
	return append(sum.left(), slices.Sorted(maps.Values(latest))...)
}

// jsonValues returns the values of a flat JSON object, between bars. A timestamp on the day of [second] loses its date.
func jsonValues(object []byte) string {
	d := json.NewDecoder(bytes.NewReader(object))
	d.UseNumber()
	var values []string
	for i := 0; ; i++ {
		token, err := d.Token()
		if _, delimiter := token.(json.Delim); err != nil {
			return strings.NewReplacer("2026-01-01 ", "", "2026-01-01T", "", "<nil>", "NULL").Replace(strings.Join(values, "|"))
		} else if i%2 == 0 && !delimiter {
			values = append(values, fmt.Sprint(token))
		}
	}
}
