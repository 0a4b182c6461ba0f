//go:build integration

package beam

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// event is a line of the input.
type event struct {
	ms    int64
	key   string
	value int
}

const (
	files     = 4
	perFile   = 600
	keys      = 20
	size, gap = 1000, 200 // of windows, in milliseconds: as the pipelines have them
)

// makeInput writes files of events, each in the order of its times, and returns all events.
func makeInput(r *rand.Rand, dir string) (names []string, all []event, err error) {
	for f := range files {
		var b strings.Builder
		ms := int64(0)
		for range perFile {
			ms += r.Int64N(30)
			e := event{ms, fmt.Sprint("k", r.IntN(keys)), r.IntN(100)}
			fmt.Fprintln(&b, e.ms, e.key, e.value)
			all = append(all, e)
		}
		name := filepath.Join(dir, fmt.Sprint("events-", f))
		names = append(names, name)
		err = errors.Join(err, os.WriteFile(name, []byte(b.String()), 0o600))
	}
	return names, all, err
}

// results are values by "NAME FROM KEY".
type results map[string]int

// oracle computes the results of all events.
func oracle(all []event) results {
	out := results{}
	slices.SortStableFunc(all, func(a, b event) int { return cmp.Compare(a.ms, b.ms) })
	began, last := map[string]int64{}, map[string]int64{}
	for _, e := range all {
		out[fmt.Sprintf("count %d %s", e.ms/size*size, e.key)]++
		out[fmt.Sprintf("sum %d %s", e.ms/size*size, e.key)] += e.value
		if at, ok := last[e.key]; !ok || e.ms >= at+gap {
			began[e.key] = e.ms
		}
		last[e.key] = e.ms
		out[fmt.Sprintf("visit %d %s", began[e.key], e.key)] += e.value
	}
	return out
}

// totals are what the pipelines count: "results NAME" and "total NAME".
func (r results) totals() map[string]int64 {
	out := map[string]int64{}
	for k, v := range r {
		name, _, _ := strings.Cut(k, " ")
		out["results "+name]++
		out["total "+name] += int64(v)
	}
	return out
}

// written are the lines of all files in a directory, less the repeated ones. The last line of a
// process that was killed may be in part.
func written(dir string) (map[string]bool, error) {
	out := map[string]bool{}
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	for _, name := range names {
		data, rerr := os.ReadFile(name)
		err = errors.Join(err, rerr)
		for line := range strings.Lines(string(data)) {
			if line, whole := strings.CutSuffix(line, "\n"); whole {
				out[line] = true
			}
		}
	}
	return out, err
}

// differences says what is missing, and what should not be there; "" for nothing.
func (r results) differences(got map[string]bool) string {
	var all []string
	for k, v := range r {
		if line := fmt.Sprint(k, " ", v); !got[line] {
			all = append(all, line+" is missing")
		}
	}
	for line := range maps.Keys(got) {
		at := strings.LastIndexByte(line, ' ')
		if v, ok := r[line[:max(at, 0)]]; !ok || fmt.Sprint(v) != line[at+1:] {
			all = append(all, line+" is no result")
		}
	}
	slices.Sort(all)
	if more := len(all) - 20; more > 0 {
		all = append(all[:20], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(all, "\n")
}
