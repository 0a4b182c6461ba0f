package session

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/evolve"
	"github.com/weirflow/weir/sql/session/host"
)

// editedJob runs successive versions of a job over growing files. It must be used in a synctest bubble.
type editedJob struct {
	t           *testing.T
	dir         string
	parallelism int
	backend     host.Backend
	from        string
	lifetime    time.Duration      // of a run, whose first checkpoint is after one second
	drivers     []connector.Driver // in addition to the sinks
	// written holds the committed changes of each table with the connector 'changes', by its option 'table'.
	written map[string]*collect.Sink[connector.Message]
	notes   []string // of the last run
}

func newEditedJob(t *testing.T) *editedJob {
	return &editedJob{t: t, dir: t.TempDir(), parallelism: 2, backend: host.Memory, lifetime: 2500 * time.Millisecond,
		written: map[string]*collect.Sink[connector.Message]{}}
}

// add appends lines to a file.
func (j *editedJob) add(name string, lines ...string) {
	j.t.Helper()
	f, err := os.OpenFile(filepath.Join(j.dir, name), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		for _, line := range lines {
			_, werr := f.WriteString(line + "\n")
			err = errors.Join(err, werr)
		}
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		j.t.Fatal(err)
	}
}

func (j *editedJob) sink(table string) *collect.Sink[connector.Message] {
	if j.written[table] == nil {
		j.written[table] = collect.New[connector.Message]()
	}
	return j.written[table]
}

// run runs a script until it has processed and checkpointed all input, and then kills the job. $DIR in the script is
// the job's directory. run returns the error of a rejected edit, and fails the test on other errors.
func (j *editedJob) run(script string, allowDropped bool) *evolve.RejectedError {
	j.t.Helper()
	write := func(d *connector.Definition) (operator.Sink[connector.Message], error) {
		d.Option("url")
		return j.sink(d.Option("table")), nil
	}
	j.notes = nil
	s := &Session{Options: Options{
		Parallelism: j.parallelism, State: filepath.Join(j.dir, "state"), Job: "edited", From: j.from,
		AllowDroppedState: allowDropped,
		Drivers: []connector.Driver{{Name: "changes", Takes: flow.AllChanges, Write: write},
			{Name: "print", Takes: flow.AllChanges, Write: write}},
		Say: func(note string) { j.notes = append(j.notes, note) },
	}}
	s.Drivers = append(s.Drivers, j.drivers...)
	s.testing.node.Interval, s.testing.node.State.Backend = time.Second, j.backend
	ctx, cancel := context.WithTimeout(j.t.Context(), j.lifetime)
	defer cancel()
	err := run(ctx, j.t, strings.ReplaceAll(script, "$DIR", j.dir), s)
	rejected, ok := errors.AsType[*evolve.RejectedError](err)
	if !ok && !errors.Is(err, context.DeadlineExceeded) {
		j.t.Fatalf("%s\nended with: %v", script, err)
	}
	return rejected
}

// crash is like run, but kills the job before its first checkpoint.
func (j *editedJob) crash(script string, allowDropped bool) {
	defer func(lifetime time.Duration) { j.lifetime = lifetime }(j.lifetime)
	j.lifetime = 900 * time.Millisecond
	_ = j.run(script, allowDropped) // The next run reports a rejection.
}

// content applies the committed changes of a table and returns its rows, as sorted JSON objects. It fails the test if
// a row is retracted that the table does not have.
func (j *editedJob) content(table string) []string {
	j.t.Helper()
	var rows []string
	byKey := map[string]string{}
	for _, m := range j.sink(table).Results() {
		_, hasKey := byKey[string(m.Key)]
		at := slices.Index(rows, string(m.Value))
		switch {
		case m.Change.There() && m.Key != nil:
			byKey[string(m.Key)] = string(m.Value)
		case m.Change.There():
			rows = append(rows, string(m.Value))
		case hasKey:
			delete(byKey, string(m.Key))
		case at >= 0:
			rows = slices.Delete(rows, at, at+1)
		default:
			j.t.Fatalf("the table %s does not have the retracted row %s%s", table, m.Key, m.Value)
		}
	}
	for _, row := range byKey {
		rows = append(rows, row)
	}
	slices.Sort(rows)
	return rows
}

// values returns a table's rows in the form "a 1, b 2".
func (j *editedJob) values(table string) string {
	j.t.Helper()
	rows := j.content(table)
	for i, row := range rows {
		var values []string
		d := json.NewDecoder(strings.NewReader(row))
		d.UseNumber()
		for n := 0; ; n++ {
			token, err := d.Token()
			if err != nil {
				break
			}
			if n > 0 && n%2 == 0 {
				values = append(values, fmt.Sprint(token))
			}
		}
		rows[i] = strings.Join(values, " ")
	}
	slices.Sort(rows)
	return strings.Join(rows, ", ")
}

// followed defines a table over a growing file of the job's directory.
func followed(name, file, columns string) string {
	return fmt.Sprintf("CREATE TABLE %s (%s) WITH (connector = 'file', path = '$DIR/%s', format = 'json', follow = '500 ms');",
		name, columns, file)
}

// event is a line of such a file. Its time is in seconds.
func event(k any, v, seconds int) string {
	return fmt.Sprintf(`{"k":%#v,"v":%d,"ts":%q}`, k, v, time.Date(2026, 1, 1, 0, 0, seconds, 0, time.UTC).Format(time.DateTime))
}
