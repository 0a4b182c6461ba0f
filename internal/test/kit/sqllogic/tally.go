package sqllogic

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Tally collects the outcomes of records. The zero value is empty.
type Tally struct {
	outcomes []*outcome
	byPlace  map[string]*outcome
}

type outcome struct {
	record       *Record
	runs         int
	rejected     bool   // it must fail, and does
	kind, detail string // of its first failure
}

var (
	position = regexp.MustCompile(`^line \d+, column \d+: `)
	quoted   = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'[^']*'|\d+`)
)

// Add records what an engine has returned for a record. A NULL is the text NULL.
func (y *Tally) Add(r *Record, rows [][]string, err error) {
	if r.Auxiliary() {
		return
	}
	place := fmt.Sprintf("%s:%d", r.Path, r.Line)
	o := y.byPlace[place]
	if o == nil {
		if y.byPlace == nil {
			y.byPlace = map[string]*outcome{}
		}
		o = &outcome{record: r}
		y.byPlace[place], y.outcomes = o, append(y.outcomes, o)
	}
	o.runs++
	switch wantsError := r.word(1) == "error"; {
	case o.kind != "":
	case err != nil && wantsError:
		o.rejected = true
	case err != nil:
		text, _, _ := strings.Cut(position.ReplaceAllString(strings.ReplaceAll(err.Error(), "\n", " "), ""), "; ")
		o.kind, o.detail = quoted.ReplaceAllString(text, "…"), err.Error()
	case wantsError:
		o.kind = "an error is expected, and there is none"
	case r.word(0) == "query" && !r.alike(rows):
		o.kind = "other rows"
		o.detail = fmt.Sprintf("%q, want %q", rows[:min(len(rows), 4)], r.Want[:min(len(r.Want), 4)])
	}
}

type count struct{ passed, all int }

func (c *count) add(passed bool, n int) {
	c.all += n
	if passed {
		c.passed += n
	}
}

func (c count) String() string {
	return fmt.Sprintf("%d of %d (%.1f %%)", c.passed, c.all, 100*float64(c.passed)/float64(max(c.all, 1)))
}

// Report logs the counts and the kinds of differences, with WEIR_SUITES_EXAMPLES examples of each (default 2). It fails the test if
// fewer records pass than WEIR_SUITES_LEAST, or none.
func (y *Tally) Report(t testing.TB) {
	examples, err := strconv.Atoi(os.Getenv("WEIR_SUITES_EXAMPLES"))
	if err != nil {
		examples = 2
	}
	least, err := strconv.Atoi(cmp.Or(os.Getenv("WEIR_SUITES_LEAST"), "1"))
	if err != nil {
		t.Fatalf("WEIR_SUITES_LEAST: %v", err)
	}
	var total, queries, runs count
	rejected := 0
	files := map[string]count{}
	kinds := map[string][]*outcome{}
	for _, o := range y.outcomes {
		passed := o.kind == ""
		if passed && o.rejected {
			rejected++
			continue
		}
		file := files[o.record.Path]
		file.add(passed, 1)
		files[o.record.Path] = file
		total.add(passed, 1)
		runs.add(passed, o.runs)
		if o.record.word(0) == "query" {
			queries.add(passed, 1)
		}
		if !passed {
			kinds[o.kind] = append(kinds[o.kind], o)
		}
	}
	var b strings.Builder
	for _, path := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(&b, "%5d of %5d %s\n", files[path].passed, files[path].all, path)
	}
	fmt.Fprintf(&b, "%v pass; %d more fail as they must. Queries alone: %v. With repeated includes: %v. The others:\n", total, rejected, queries, runs)
	for _, kind := range slices.SortedFunc(maps.Keys(kinds), func(a, b string) int { return cmp.Or(len(kinds[b])-len(kinds[a]), cmp.Compare(a, b)) }) {
		fmt.Fprintf(&b, "%5d %s\n", len(kinds[kind]), kind)
		for _, o := range kinds[kind][:min(len(kinds[kind]), examples)] {
			fmt.Fprintf(&b, "          %s:%d: %.200s → %.300s\n", o.record.Path, o.record.Line, strings.Join(strings.Fields(o.record.Text), " "), o.detail)
		}
	}
	t.Log("\n" + b.String())
	if total.passed < least {
		t.Errorf("%d statements pass, want at least %d", total.passed, least)
	}
}
