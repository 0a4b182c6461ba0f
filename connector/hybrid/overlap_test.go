package hybrid_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/collect/sourcetest"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

type event struct {
	Time flow.Time
	ID   int
}

func events(id int, times ...flow.Time) (all []event) {
	for _, t := range times {
		all = append(all, event{t, id})
	}
	return all
}

func between(id int, from, to flow.Time) (all []event) {
	for t := from; t < to; t++ {
		all = append(all, event{t, id})
	}
	return all
}

func sequence(archive []event, partitions ...[]event) *hybrid.Source[event] {
	return hybrid.New[event](slice.Of(archive...), hybrid.Then[event](slice.Splits(partitions...))).Bounded()
}

func withoutOverlap(archive []event, partitions ...[]event) operator.Source[event] {
	return sequence(archive, partitions...).SkipOverlap(hybrid.Overlap[event]{
		OutOfOrder: 10 * time.Microsecond,
		Identify: func() func(*event, []hybrid.Row) []hybrid.Row {
			return func(e *event, rows []hybrid.Row) []hybrid.Row {
				return append(rows, hybrid.Row{Time: e.Time, Hash: uint64(e.Time)<<8 | uint64(e.ID)})
			}
		},
	})
}

func sortedEvents(parts ...[]event) []event {
	return slices.SortedFunc(slices.Values(slices.Concat(parts...)), func(a, b event) int { return 256*int(a.Time-b.Time) + a.ID - b.ID })
}

// TestSkipOverlap reads each row once, wherever a checkpoint interrupts the source.
func TestSkipOverlap(t *testing.T) {
	for name, c := range map[string]struct {
		archive    []event
		partitions [][]event
		want       []event
	}{
		"disjoint": {between(0, 0, 5), [][]event{between(0, 5, 30)}, between(0, 0, 30)},
		"retained": {between(0, 0, 20), [][]event{between(0, 8, 40)}, between(0, 0, 40)},
		"lagging partition": {sortedEvents(between(0, 0, 20), between(1, 0, 3)), [][]event{between(0, 0, 25), between(1, 0, 25)},
			sortedEvents(between(0, 0, 25), between(1, 0, 25))},
		"out of order":        {events(0, 1, 9), [][]event{events(0, 1, 9, 4, 12, 7)}, events(0, 1, 4, 7, 9, 12)},
		"cut by time":         {events(0, 1, 4, 7), [][]event{events(0, 1, 9, 4, 12, 7)}, events(0, 1, 4, 7, 9, 12)},
		"identical rows":      {events(0, 5, 5), [][]event{events(0, 5, 5, 5, 6)}, events(0, 5, 5, 5, 6)},
		"repeated much later": {events(0, 5), [][]event{events(0, 50, 5)}, events(0, 5, 5, 50)},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(20) {
				var got []event
				var state *sourcetest.State
				for ended := false; !ended; {
					o := sourcetest.Options{Readers: 1 + int(seed%2), Seed: seed, Max: 3}
					j := sourcetest.Start(t, withoutOverlap(c.archive, c.partitions...), o, state)
					for range 2 + seed%5 {
						if _, _, err := j.Step(); err != nil {
							t.Fatal(err)
						}
					}
					ended, state, got = j.Ended(), j.Snapshot(), append(got, j.Values()...)
					j.Close()
				}
				if got = sortedEvents(got); !slices.Equal(got, c.want) {
					t.Fatalf("with seed %d, the source returns %v, want %v", seed, got, c.want)
				}
			}
		})
	}
}

// TestOverlapOfLargeArchive has more archived rows than the enumerator remembers.
func TestOverlapOfLargeArchive(t *testing.T) {
	const n = 140_000
	archive := between(0, 0, n)
	for _, c := range []struct {
		stream           []event
		rows             int
		warning, failure string
	}{
		{stream: between(0, 0, n+20), rows: n + 20},
		{stream: events(0, 1, 2, n+20), rows: n + 1, warning: "rows=2"},
		{stream: events(1, 1, 2, n-5), failure: "is not in the archive, so the 2 older rows"},
		{stream: events(0, n-1, n+1, 5), failure: "older rows of the archive are not remembered"},
	} {
		var log bytes.Buffer
		o := sourcetest.Options{Max: 4096, Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))}
		j := sourcetest.Start(t, withoutOverlap(archive, c.stream), o, nil)
		if c.failure != "" {
			if err := j.Fail(); !strings.Contains(fmt.Sprint(err), c.failure) {
				t.Errorf("%v: the error is %v, want %s", c.stream, err, c.failure)
			}
			continue
		}
		j.ReadAll()
		if len(j.Records) != c.rows || !strings.Contains(log.String(), c.warning) || c.warning == "" && log.Len() > 0 {
			t.Errorf("the source returns %d rows, want %d; it logs %q, want %q", len(j.Records), c.rows, &log, c.warning)
		}
	}
}

// TestOverlapReportsIdenticalRows has new rows that equal archived ones.
func TestOverlapReportsIdenticalRows(t *testing.T) {
	const warning = "some may be new rows"
	for name, c := range map[string]struct {
		archive    []event
		partitions [][]event
		warns      bool
	}{
		"in two partitions":    {events(0, 5, 5), [][]event{events(0, 5, 5, 50), events(0, 5, 50)}, true},
		"after a missing row":  {events(0, 3, 5), [][]event{events(0, 4, 5, 50)}, true},
		"in one partition":     {events(0, 5, 5), [][]event{events(0, 5, 5, 5, 50)}, false},
		"no sign of such rows": {events(0, 4, 5), [][]event{events(0, 4, 50), events(0, 5, 50)}, false},
	} {
		var log bytes.Buffer
		o := sourcetest.Options{Log: slog.New(slog.NewTextHandler(&log, nil))}
		sourcetest.Start(t, withoutOverlap(c.archive, c.partitions...), o, nil).ReadAll()
		if text := log.String(); strings.Contains(text, warning) != c.warns || !strings.Contains(text, "skipped=") {
			t.Errorf("%s: the log is %q; want the number of skipped rows, and a warning: %v", name, text, c.warns)
		}
	}
}

func TestOverlapWithoutEventTime(t *testing.T) {
	a, b, c := event{flow.MinTime, 1}, event{flow.MinTime, 2}, event{flow.MinTime, 3}
	j := sourcetest.Start(t, withoutOverlap([]event{a, b}, []event{c, a}), sourcetest.Options{}, nil)
	j.ReadAll()
	if !slices.Equal(j.Values(), []event{a, b, c, a}) {
		t.Errorf("a stream that follows the archive gives %v", j.Values())
	}
	err := sourcetest.Start(t, withoutOverlap([]event{a, b}, []event{b, c}), sourcetest.Options{}, nil).Fail()
	if !strings.Contains(fmt.Sprint(err), "begins with a row that is also in the archive") {
		t.Errorf("the error for a stream that overlaps the archive is %v", err)
	}
}

// TestOverlapAfterUpgrade resumes in the archive from a checkpoint that has no tail.
func TestOverlapAfterUpgrade(t *testing.T) {
	archive, stream := between(0, 0, 10), between(0, 5, 15)
	before := sourcetest.Start(t, sequence(archive, stream), sourcetest.Options{Max: 2}, nil)
	before.Read(1)
	var log bytes.Buffer
	o := sourcetest.Options{Log: slog.New(slog.NewTextHandler(&log, nil))}
	after := sourcetest.Start(t, withoutOverlap(archive, stream), o, before.Snapshot())
	after.ReadAll()
	if len(before.Records)+len(after.Records) != 20 || !strings.Contains(log.String(), "are read twice") {
		t.Errorf("the source returns %v and %v, and logs %q", before.Values(), after.Values(), &log)
	}
}
