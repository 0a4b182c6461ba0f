package cron

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/registry"
)

// TestScripts runs testdata/*.txt.
//
//	next from=TIME [zone=Z] [n=N]   prints the times of the expression in the input
//	do                              runs the lines of the input against a registry, and prints the run history
//
// The lines of "do" are about the job "etl":
//
//	at TIME                the clock; the leader then decides
//	later TIME             the clock, without a leader
//	schedule EXPRESSION    creates or replaces the schedule
//	pause, resume, delete, run
//	end STATUS             the job ends
//	submit, restart, forget
//	snapshot               the registry is replaced by a restored snapshot
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		w := &world{t: t, r: registry.New()}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "next" {
				return next(t, d)
			}
			w.out.Reset()
			for line := range strings.Lines(d.Input) {
				verb, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
				w.do(verb, rest)
			}
			w.describe()
			return w.out.String()
		})
	})
}

func timeOf(t *testing.T, text string) time.Time {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func next(t *testing.T, d *datadriven.TestData) (out string) {
	from, zone, n := "2026-01-01T00:00:00Z", "", 3
	d.MaybeScanArgs(t, "from", &from)
	d.MaybeScanArgs(t, "zone", &zone)
	d.MaybeScanArgs(t, "n", &n)
	s, err := Parse(d.Input, zone)
	if err != nil {
		return err.Error()
	}
	at := timeOf(t, from)
	for range n {
		at = s.Next(at)
		out += at.Format(time.RFC3339) + "\n"
	}
	return out
}

type world struct {
	t   *testing.T
	r   *registry.Registry
	now time.Time
	out strings.Builder
}

func (w *world) try(c registry.Command, by string) error {
	data, err := registry.Encode(c, w.now.UnixMicro(), by)
	if err != nil {
		w.t.Fatal(err)
	}
	result := w.r.Apply(w.r.Applied()+1, data)
	return result.Err()
}

func (w *world) apply(c registry.Command, by string) {
	if err := w.try(c, by); err != nil {
		fmt.Fprintln(&w.out, err)
	}
}

func (w *world) do(verb, rest string) {
	job := api.JobSpec{Name: "etl", Parallelism: 1, State: "/state"}
	switch verb {
	case "later":
		w.now = timeOf(w.t, rest)
	case "at":
		w.now = timeOf(w.t, rest)
		w.lead()
	case "schedule":
		w.apply(&registry.PutSchedule{Spec: api.ScheduleSpec{Cron: rest, Job: job}}, "ann")
	case "pause", "resume":
		w.apply(&registry.PauseSchedule{Name: "etl", Paused: verb == "pause"}, "bob")
	case "delete":
		w.apply(&registry.DeleteSchedule{Name: "etl"}, "bob")
	case "run":
		w.apply(&registry.RunSchedule{Name: "etl", Time: w.now.UnixMicro(), Local: w.now.Format(time.RFC3339)}, "bob")
	case "end":
		w.apply(&registry.PutAllocs{Job: "etl", At: w.r.Index(), Status: api.JobStatus(rest)}, "")
	case "submit":
		w.apply(&registry.SubmitJob{Spec: job}, "bob")
	case "restart":
		w.apply(&registry.SubmitJob{Spec: w.r.View().Job("etl").Spec().Again()}, "bob")
	case "forget":
		w.apply(&registry.ForgetJob{Job: "etl"}, "bob")
	case "snapshot":
		var b bytes.Buffer
		s, err := w.r.Snapshot()
		if err == nil {
			_, err = s.WriteTo(&b)
		}
		w.r = registry.New()
		if err == nil {
			err = w.r.Restore(&b)
		}
		if err != nil {
			w.t.Fatal(err)
		}
	default:
		w.t.Fatalf("unknown verb %q", verb)
	}
}

// lead decides until nothing is due. It sends every command three times, as after a leader change: once, again
// unchanged, and again with the newest index. Only the first may have an effect.
func (w *world) lead() {
	for {
		due, _, invalid := Decide(w.r.View(), w.now)
		if len(invalid) > 0 {
			w.t.Fatal(invalid)
		}
		if len(due) == 0 {
			return
		}
		for _, c := range due {
			if err := w.try(c, ""); err != nil {
				w.t.Fatal(err)
			}
			index, again := w.r.Index(), *c
			again.At = index
			if w.try(c, "") == nil || w.try(&again, "") == nil || w.r.Index() != index {
				w.t.Fatalf("%+v was applied twice", c)
			}
		}
	}
}

func (w *world) describe() {
	format := func(micros int64) string { return time.UnixMicro(micros).UTC().Format(time.DateTime) }
	v := w.r.View()
	if s := v.Schedule("etl"); s != nil {
		for _, r := range s.Runs[max(0, len(s.Runs)-4):] {
			line := fmt.Sprintf("%s %s", format(r.Time), r.Status)
			if r.Count > 0 {
				line += fmt.Sprintf(" %d until %s", r.Count, format(r.Until))
			} else {
				line += fmt.Sprintf(" version %d", r.Version)
			}
			if r.Manual {
				line += " manual by " + r.By
			}
			fmt.Fprintln(&w.out, strings.TrimSuffix(line+": "+r.Reason, ": "))
		}
	}
	if j := v.Job("etl"); j != nil {
		fmt.Fprintf(&w.out, "job: version %d by %s, %s, %v\n", j.Spec().Version, j.Spec().By, j.Status, j.Spec().Env)
	}
	if _, next, _ := Decide(v, w.now); !next.IsZero() {
		fmt.Fprintln(&w.out, "next:", format(next.UnixMicro()))
	}
}

// TestHistoryIsBounded checks that the history holds exactly the latest runs.
func TestHistoryIsBounded(t *testing.T) {
	w := &world{t: t, r: registry.New(), now: timeOf(t, "2026-01-01T00:00:00Z")}
	w.do("schedule", "@hourly")
	for range registry.MaxRuns + 5 {
		w.now = w.now.Add(time.Hour)
		w.lead()
		w.do("end", "finished")
	}
	runs := w.r.View().Schedule("etl").Runs
	if len(runs) != registry.MaxRuns || runs[0].Version != 6 || runs[len(runs)-1].Version != registry.MaxRuns+5 {
		t.Fatalf("%d runs, from %+v to %+v", len(runs), runs[0], runs[len(runs)-1])
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"30 2 * * *", "*/5 1-3,7 ? JAN MON", "@every 90s", "TZ=", "", "0 0 31 2 *"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, expression string) {
		s, err := Parse(expression, "Europe/Berlin")
		if err != nil {
			return
		}
		from := time.Date(2026, 3, 28, 12, 0, 0, 0, time.UTC)
		if next := s.Next(from); !next.After(from) {
			t.Fatalf("%q: %v is not after %v", expression, next, from)
		}
	})
}
