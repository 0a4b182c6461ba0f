package stream_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/test/kit/ahead"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/table"
)

type rig struct {
	*streamtest.Server
	t *testing.T
}

func start(t *testing.T) rig { return rig{streamtest.Start(t), t} }

func (r rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r rig) fails(err error, text string) {
	r.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) || flow.FailureOf(err).Retryable {
		r.t.Fatalf("got %v, want a permanent error with %q", err, text)
	}
}

func (r rig) create(partitions int32) streamlog.Stream {
	if old, err := r.Log().Stream("s"); err == nil {
		r.must(r.Log().Delete(r.t.Context(), old))
	}
	st, err := r.Log().Create(r.t.Context(), streamlog.Stream{Name: "s", Partitions: partitions}, false)
	r.must(err)
	return st
}

// write appends one batch. The timestamp of a record is the length of its value.
func (r rig) write(st streamlog.Stream, partition int32, values ...string) {
	var records []batch.Record
	for _, v := range values {
		records = append(records, batch.Record{Value: []byte(v), Timestamp: int64(len(v))})
	}
	_, err := r.Log().AppendRecords(r.t.Context(), st, map[int32][]batch.Record{partition: records})
	r.must(err)
}

func (r rig) source(name string, o stream.SourceOptions) operator.Source[string] {
	o.Address = r.URL
	return stream.Source(name, stream.String(), o)
}

func (r rig) sink(name string) operator.Sink[string] {
	return stream.Sink(name, stream.ToString(), stream.SinkOptions{Connection: stream.Connection{Address: r.URL}, Partitions: 3})
}

var realTime = sourcetest.Options{Real: true, Readers: 2, Max: 3}

func (r rig) read(name string, o stream.SourceOptions) []string {
	o.Bounded = true
	j := sourcetest.Start(r.t, r.source(name, o), realTime, nil)
	defer j.Close()
	j.ReadAll()
	return slices.Sorted(slices.Values(j.Values()))
}

func (r rig) expect(got []string, want string) {
	r.t.Helper()
	if strings.Join(got, " ") != want {
		r.t.Fatalf("got %.20q, want %s", got, want)
	}
}

func TestSourceSurvives(t *testing.T) {
	r := start(t)
	st := r.create(4)
	for i := range int32(9) {
		r.write(st, i%3, fmt.Sprint(i, "a"), fmt.Sprint(i, "b"), fmt.Sprint(i, "c"), fmt.Sprint(i, "d"))
	}
	for _, unordered := range []bool{false, true} {
		sourcetest.Survive(t, r.source("s", stream.SourceOptions{Bounded: true, Unordered: unordered}), 5, realTime)
	}
}

func TestStartAndEnd(t *testing.T) {
	r := start(t)
	st := r.create(1)
	r.write(st, 0, "a", "bbb", "cc")
	asOf := stream.SourceOptions{AsOf: stream.Version{Time: time.Now().Add(5 * time.Millisecond)}}
	r.expect(r.read("s", asOf), "a bbb cc")
	r.write(st, 0, "d")
	r.expect(r.read("s", asOf), "a bbb cc")
	r.expect(r.read("s", stream.SourceOptions{StartAt: time.UnixMilli(3)}), "bbb cc d")
	r.expect(r.read("s", stream.SourceOptions{StartAgo: time.Hour}), "")
	r.expect(r.read("s", stream.SourceOptions{StartLatest: true}), "")
}

func TestFollowsHistoryTailAndNewPartitions(t *testing.T) {
	r := start(t)
	st := r.create(2)
	r.write(st, 0, "history")
	j := sourcetest.Start(t, r.source("s", stream.SourceOptions{}), sourcetest.Options{Real: true}, nil)
	j.Read(1)
	j.Pause("s/0", true)
	r.write(st, 0, "paused")
	r.write(st, 1, "tail")
	j.Read(2)
	j.Pause("s/0", false)
	j.Read(3)
	r.must(r.Log().Alter(t.Context(), "s", false, func(s *streamlog.Stream) error { s.Partitions++; return nil }))
	r.write(st, 2, "added")
	r.must(j.Discover())
	j.Read(4)
	r.expect(j.Values(), "history tail paused added")
}

func TestSourceDoesNotSkip(t *testing.T) {
	r := start(t)
	st, source := r.create(1), r.source("s", stream.SourceOptions{})
	r.write(st, 0, "a")
	j := sourcetest.Start(t, source, realTime, nil)
	j.Read(1)
	state := j.Snapshot()
	j.Close()
	r.write(st, 0, "b", "c")
	r.must(r.Log().DeleteRecords(t.Context(), map[streamlog.Partition]int64{{Stream: "s"}: 2}))
	r.fails(sourcetest.Start(t, source, realTime, state).Fail(), "starts at 2")
	r.write(r.create(1), 0, "x", "y")
	r.fails(sourcetest.Start(t, source, realTime, state).Fail(), "created again")
}

// count returns how often the stream s has a value.
func (r rig) count(value string) (n int) {
	reader := r.Log().NewReader()
	defer reader.Close()
	for p := range int32(3) {
		_, err := reader.Records(streamlog.Partition{Stream: "s", Index: p}, 0, func(record batch.Record) bool {
			if string(record.Value) == value {
				n++
			}
			return true
		})
		r.must(err)
	}
	return n
}

func TestSinkSurvives(t *testing.T) {
	r := start(t)
	var commits atomic.Int64
	r.LoseResponse.Store(new(func(q *http.Request) bool { return strings.HasSuffix(q.URL.Path, "/commit") && commits.Add(1)%9 == 0 }))
	// Some checkpoints are small enough for the manifest, and others need a file.
	sinktest.Survive(t, r.sink("s"), 4, func(n int) string { return fmt.Sprintf("%*d", n%7/6*20_000, n) }, r.count)
	ahead.Stops(t, r.sink("ahead"), true, func(n int) string { return fmt.Sprint(n) })
	r.must(sinktest.Backup(t, r.sink("s"), func(n int) string { return fmt.Sprint("backup", n) }, func(v string) bool { return r.count(v) > 0 }))
}

func (r rig) startJob() *sinktest.Job[string] {
	j := &sinktest.Job[string]{Name: "job", Staging: new(sinktest.Staging)}
	r.must(j.Start(r.t.Context(), r.sink("s")))
	r.t.Cleanup(j.Stop)
	return j
}

func (r rig) checkpoint(j *sinktest.Job[string], values ...string) error {
	r.must(j.Write(values...))
	_, err := j.End(r.t.Context())
	return err
}

func TestSinkNoticesLostOutput(t *testing.T) {
	r := start(t)
	j := r.startJob()
	var backup bytes.Buffer
	r.must(errors.Join(r.checkpoint(j, "a"), r.Log().Backup(t.Context(), &backup), r.checkpoint(j, "b"), r.checkpoint(j, "c")))
	r.expect(r.read("s", stream.SourceOptions{AsOf: stream.Version{Checkpoint: 2}}), "a b")
	r.Restore(&backup)
	r.fails(r.checkpoint(j, "d"), "only up to checkpoint 1")
	j.Stop()
	r.fails(j.Start(t.Context(), r.sink("s")), "only up to checkpoint 1")
	r.create(1)
	r.fails(j.Start(t.Context(), r.sink("s")), "created again")
}

func TestSecondRunFencesTheFirst(t *testing.T) {
	r := start(t)
	first, second := r.startJob(), r.startJob()
	r.fails(r.checkpoint(first, "a"), "another run")
	r.must(r.checkpoint(second, "b"))
	r.expect(r.read("s", stream.SourceOptions{}), "b")
}

// Both sinks of a job must be in one request, which is larger than a journal entry.
func TestSinksCommitTogether(t *testing.T) {
	r := start(t)
	st := r.create(1)
	for i := range 10 {
		r.write(st, 0, fmt.Sprintf("%500000d", i))
	}
	var transfers atomic.Int64
	r.LoseResponse.Store(new(func(q *http.Request) bool { return q.ContentLength > 100_000 && transfers.Add(1) == 1 }))
	p := sdk.New("copy")
	input := sdk.Read(p, r.source("s", stream.SourceOptions{Bounded: true}))
	sdk.Write(input, r.sink("left"))
	sdk.Write(input, r.sink("right"))
	err := run.Run(t.Context(), p, run.Options{})
	r.must(err)
	if transfers.Load() != 1 {
		t.Errorf("the records were sent in %d requests", transfers.Load())
	}
	for _, name := range []string{"left", "right"} {
		if got := r.read(name, stream.SourceOptions{}); !slices.Equal(got, r.read("s", stream.SourceOptions{})) {
			t.Errorf("%s differs from the input: it has %d records", name, len(got))
		}
	}
}

func TestInvalidOptions(t *testing.T) {
	for want, options := range map[string]map[string]string{
		"must be a timestamp":         {"at": "yesterday"},
		"mutually exclusive":          {"at": "2026-01-01", "checkpoint": "3"},
		"an integer of at least 1":    {"partitions": "0"},
		"requires 'scan.startup.mode": {"scan.startup.timestamp-millis": "5"},
		"a version of a stream is":    {"checkpoint": "3", "scan.bounded.mode": "unbounded"},
	} {
		if _, err := stream.Driver(nil).Read(connector.Define("s", table.Schema{}, options)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", options, err, want)
		}
	}
}

func TestOptionSpellings(t *testing.T) {
	options := map[string]string{"scan.history": "TRUE", "scan.bounded.ordered": "off", "scan.bounded.mode": "Latest-Offset", "at": "2026/5/6"}
	if _, err := stream.Driver(nil).Read(connector.Define("s", table.Schema{}, options)); err != nil {
		t.Error(err)
	}
}

// A delayed first attempt resets the marker. The job must then stop rather than write its last checkpoint again.
func TestStaleAttemptCausesNoDuplicates(t *testing.T) {
	r := start(t)
	j := r.startJob()
	j.Stop()
	r.must(j.Start(t.Context(), r.sink("s")))
	r.must(r.checkpoint(j, "a"))
	r.startJob()
	j.Stop()
	r.fails(j.Start(t.Context(), r.sink("s")), "unknown whether")
}

func TestSourceNoticesRestore(t *testing.T) {
	r := start(t)
	st, source := r.create(1), r.source("s", stream.SourceOptions{})
	var backup bytes.Buffer
	r.must(r.Log().Backup(t.Context(), &backup))
	r.write(st, 0, "lost")
	j := sourcetest.Start(t, source, realTime, nil)
	j.Read(1)
	state := j.Snapshot()
	j.Close()
	r.Restore(&backup)
	r.write(st, 0, "would be skipped", "next")
	r.fails(sourcetest.Start(t, source, realTime, state).Fail(), "another record at offset 0")
}
