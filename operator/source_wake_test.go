package operator

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
)

// wakingSource gives its readers' Wake to the test.
type wakingSource struct {
	runsSource
	wake *func()
}

func (s wakingSource) Reader(ctx *ReaderContext) (Reader[int], error) {
	*s.wake = ctx.Wake
	r, err := s.runsSource.Reader(ctx)
	r.(*runsReader).endless = true
	return r, err
}

// TestForgottenWake: a reader that has records and never says so is asked again after a while, and its user is told
// once. One that calls Wake is not.
func TestForgottenWake(t *testing.T) {
	for _, wakes := range []bool{false, true} {
		var wake func()
		var log strings.Builder
		src, task := wakingSource{runsSource{"a": {1}}, &wake}, &sourceTask{}
		op := NewSource(SourceConfig[int]{Source: src}).(SplitReceiver)
		must(t, op.Open(&Context{Operator: "op", Name: "tickets", BatchSize: 1, Metrics: &obs.Operator{}, Log: slog.New(slog.NewTextHandler(&log, nil)), Task: task}))
		must(t, op.AddSplit(Split{ID: "a"}))
		pull(t, op)
		for range 3 {
			p := pull(t, op)
			if until := task.Now() + 10_000_000; !p.Wait || p.Until != until && !wakes {
				t.Fatalf("%+v, and not to be asked at %d", p, until)
			}
			src.runsSource["a"] = append(src.runsSource["a"], 2)
			task.now += 10_000_000
			if wakes {
				wake()
			}
			if p = pull(t, op); !p.Worked {
				t.Fatalf("%+v", p)
			}
		}
		if told := strings.Count(log.String(), "tickets: its reader had records while waiting for Wake"); told != 1 && !wakes || told != 0 && wakes {
			t.Errorf("wakes %t, told %d times: %s", wakes, told, &log)
		}
	}
}

// crookedSource returns records with columns that don't fit them.
type crookedSource struct {
	runsSource
	times, hashes int
}

type crookedReader struct {
	Reader[int]
	crookedSource
}

func (s crookedSource) Reader(ctx *ReaderContext) (Reader[int], error) {
	r, err := s.runsSource.Reader(ctx)
	return crookedReader{r, s}, err
}

func (r crookedReader) Read(into *Records[int], _ int) (Status, error) {
	into.Split, into.Values = "a", append(into.Values, 1, 2)
	into.Times, into.Hashes = make([]flow.Time, r.times), make([]flow.Hash, r.hashes)
	return More, nil
}

// TestColumnsOfRecords: columns of another length than the records are the reader's fault, and are said before an
// operator behind it falls over them.
func TestColumnsOfRecords(t *testing.T) {
	for _, c := range []struct {
		times, hashes int
		want          string
	}{{0, 0, ""}, {2, 2, ""}, {1, 0, "2 records of split \"a\" with 1 times and 0 hashes"}, {3, 0, "3 times"}, {0, 1, "1 hashes"}} {
		op := NewSource(SourceConfig[int]{Source: crookedSource{runsSource{}, c.times, c.hashes}}).(SplitReceiver)
		must(t, op.Open(&Context{Operator: "op", Name: "tickets", BatchSize: 9, Metrics: &obs.Operator{}, Log: slog.New(slog.DiscardHandler), Task: &sourceTask{}}))
		must(t, op.AddSplit(Split{ID: "a"}))
		switch _, err := op.Pull(); {
		case err == nil && c.want != "", err != nil && (c.want == "" || !strings.Contains(err.Error(), `"tickets"`) || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%+v: %v", c, err)
		}
	}
}
