//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/report/page"
)

func TestMeasure(t *testing.T) {
	for _, c := range []struct {
		script string
		events float64
		err    string // a part of it
	}{
		{`echo started; echo '{"events_per_s":12,"versions":{"Flink":"2"},"settings":{"memory":"4g"}}'`, 12, ""},
		{`echo no memory >&2; exit 3`, 0, "no memory"},
		{`echo done`, 0, "did not print a result"},
		{`sleep 60 & wait`, 0, "more than"},
	} {
		within := time.Minute
		if c.err == "more than" {
			within = time.Millisecond
		}
		r := measure(t.Context(), page.Side{Name: "Flink", Command: []string{"sh", "-c", c.script}}, within)
		if r.Result.EventsPerS != c.events || !strings.Contains(r.Error, c.err) || (r.Error == "") != (c.err == "") {
			t.Errorf("%s: %v events/s and the error %q, want %v and %q", c.script, r.Result.EventsPerS, r.Error, c.events, c.err)
		}
		if c.err == "" && (r.Versions["Flink"] != "2" || r.Settings["memory"] != "4g") {
			t.Errorf("%s: versions %v, settings %v", c.script, r.Versions, r.Settings)
		}
	}
}

func TestTooFewCheckpoints(t *testing.T) {
	for result, enough := range map[string]bool{`{}`: false, `{"checkpoints":{"count":2}}`: false, `{"checkpoints":{"count":3}}`: true} {
		r := measure(t.Context(), page.Side{Command: []string{"echo", result}, Checkpoints: 3}, time.Minute)
		if enough != (r.Error == "") {
			t.Errorf("%s: the error is %q", result, r.Error)
		}
	}
}

func TestRowsShareARunWithinARound(t *testing.T) {
	dir := t.TempDir()
	counter := []string{"sh", "-c", `echo >>"$0"; echo "{\"events\":$(wc -l <"$0")}"`, filepath.Join(dir, "count")}
	all := []page.Section{{Name: "s", Rows: []page.Row{
		{Name: "a", Sides: []page.Side{{Name: "Weir", Command: counter}}}, {Name: "b", Sides: []page.Side{{Name: "Go", Command: counter}}}}}}
	results := filepath.Join(dir, "results")
	if err := measureAll(t.Context(), all, 2, time.Minute, results); err != nil {
		t.Fatal(err)
	}
	_, runs, err := read(results)
	var got []string
	for _, r := range runs {
		got = append(got, fmt.Sprint(r.Row, " ", r.Side, " ", r.Result.Events))
	}
	if want := []string{"a Weir 1", "b Go 1", "a Weir 2", "b Go 2"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q and the error %v, expected %q", got, err, want)
	}
}

func TestAllRoundsInOneRun(t *testing.T) {
	dir := t.TempDir()
	once := []string{"sh", "-ec", `mkdir "$0"; echo '{"figures":[{"what":"a","value":7},{"what":"a","value":'$1'}]}'`, filepath.Join(dir, "ran")}
	all := []page.Section{{Name: "s", Rows: []page.Row{{Name: "a", Sides: []page.Side{{Name: "Weir", Command: once, AllRounds: true}}}}}}
	results := filepath.Join(dir, "results")
	if err := measureAll(t.Context(), all, 2, time.Minute, results); err != nil {
		t.Fatal(err)
	}
	_, runs, err := read(results)
	if err != nil || len(runs) != 2 {
		t.Fatalf("there are %d runs, and the error %v", len(runs), err)
	}
	for i, want := range []float64{7, 2} {
		if !slices.Equal(runs[i].Result.Figures, []bench.Figure{{What: "a", Value: want}}) {
			t.Errorf("round %d is %+v, want the value %v", i, runs[i], want)
		}
	}
}

func TestDiffers(t *testing.T) {
	ours := bench.Result{Results: 10, Check: 55}
	for _, c := range []struct {
		theirs bench.Result
		want   string
	}{
		{ours, ""}, {bench.Result{}, ""}, {bench.Result{Check: 55}, ""},
		{bench.Result{Results: 9, Check: 55}, "9 results, Weir 10"}, {bench.Result{Results: 10, Check: 54}, "54, Weir's 55"},
	} {
		if got := differs(ours, c.theirs); !strings.HasSuffix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q, want %q", c.theirs, got, c.want)
		}
	}
}

// TestInputs wants each input that a row reads to be one that can be made.
func TestInputs(t *testing.T) {
	names := needed(sections(sizes{events: defaultEvents}))
	for _, name := range names {
		if made[name] == "" && name != "text" {
			t.Errorf("nobody makes %s", name)
		}
	}
	if len(names) != len(made)+1 {
		t.Errorf("rows read %q, and there are %d inputs and a text", names, len(made))
	}
}

func TestChosen(t *testing.T) {
	names := func(rows ...string) (all []string) {
		some, err := chosen(sections(sizes{events: defaultEvents}), rows)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range some {
			for _, r := range s.Rows {
				all = append(all, s.Name+"/"+r.Name)
			}
		}
		return all
	}
	if got, want := names("q5", "latency", "keyed"), []string{"nexmark/q5", "cases/keyed", "latency/latency"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if got := len(names("nexmark")); got != 22 {
		t.Errorf("%d queries, want 22", got)
	}
	if _, err := chosen(sections(sizes{}), []string{"q6"}); err == nil {
		t.Error("q6 is taken, and there is none")
	}
}

// TestRows wants each case that is measured to be one of weir bench, and each query to have its SQL.
func TestRows(t *testing.T) {
	known := bench.Cases()
	for _, s := range sections(sizes{events: defaultEvents}) {
		for _, r := range s.Rows {
			ours, theirs := r.Sides[0].Command, r.Sides[1].Command
			if len(r.Sides) != len(s.Rows[0].Sides) {
				t.Errorf("%s/%s has other sides than the rest of its table", s.Name, r.Name)
			}
			if ours[0] == "bin/weir" && !slices.ContainsFunc(known, func(c bench.Case) bool { return c.Name == ours[2] }) {
				t.Errorf("%s/%s: weir bench has no case %s", s.Name, r.Name, ours[2])
			}
			if s.Name == "sql-streams" && sqlRates[theirs[1]] == 0 {
				t.Errorf("%s has no rate that sizes its run", r.Name)
			}
			if s.Name == "nexmark" {
				if _, err := os.Stat(filepath.Join("../peers/flink/sql", theirs[1]+".sql")); err != nil {
					t.Error(err)
				}
			}
			for _, one := range r.Sides {
				if len(one.Command) == 0 && one.Missing == "" && !one.Together {
					t.Errorf("%s/%s has no command for %s, and does not say why", s.Name, r.Name, one.Name)
				}
			}
		}
	}
}
