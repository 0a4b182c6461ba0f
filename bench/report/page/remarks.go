package page

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// remarks say which runs failed, what has no peer, what was left out, and how peers were set.
func remarks(s Section, runs []Run) (notes []string) {
	note := func(format string, args ...any) {
		if n := fmt.Sprintf(format, args...); !slices.Contains(notes, n) {
			notes = append(notes, n)
		}
	}
	for _, r := range s.Rows {
		for i, got := range all(runs, s, r) {
			one := r.Sides[i]
			switch {
			case one.Together:
			case len(one.Command) == 0:
				note("%s, %s: %s", r.Name, one.Name, one.Missing)
			case len(got.failed) > 0:
				note("%s, %s: %d of %d runs gave no result: %s", r.Name, one.Name, len(got.failed), len(got.failed)+len(got.results), got.failed[0].Error)
			case len(got.results) == 0:
				note("%s, %s: not measured in this run", r.Name, one.Name)
			}
		}
	}
	notes = append(notes, starts(s, runs)...)
	notes = append(notes, checkpoints(s, runs)...)
	return append(notes, settings(s, runs)...)
}

// checkpoints gives the number of checkpoints in the runs of each side that must complete some.
func checkpoints(s Section, runs []Run) (notes []string) {
	for _, one := range s.Rows[0].Sides {
		var counts []int
		for _, r := range runs {
			if one.Checkpoints > 0 && r.Section == s.Name && r.Side == one.Name && r.Error == "" && r.Result.Checkpoints != nil {
				counts = append(counts, r.Result.Checkpoints.Count)
			}
		}
		if len(counts) > 0 {
			notes = append(notes, fmt.Sprintf("%s completed %d to %d checkpoints in a run", one.Name, slices.Min(counts), slices.Max(counts)))
		}
	}
	return notes
}

// starts tells what the start of each side's program takes, where all of them say so.
func starts(s Section, runs []Run) []string {
	var each []string
	for _, one := range s.Rows[0].Sides {
		var values []float64
		for _, r := range runs {
			if r.Section == s.Name && r.Side == one.Name && r.Error == "" {
				values = append(values, r.Result.StartCPUS)
			}
		}
		v := median(values)
		if v == 0 {
			return nil
		}
		each = append(each, fmt.Sprintf("%s %s", one.Name, digits(v)))
	}
	return []string{"Process start-up is excluded; its CPU seconds are: " + strings.Join(each, ", ")}
}

// settings say how the peers were set, and for which rows.
func settings(s Section, runs []Run) (notes []string) {
	rows := map[string][]string{} // by what they ran with
	var order []string
	for _, r := range runs {
		if r.Section != s.Name || len(r.Settings) == 0 {
			continue
		}
		var all []string
		for _, name := range slices.Sorted(maps.Keys(r.Settings)) {
			if v := r.Settings[name]; v != "" {
				all = append(all, name+"="+v)
			}
		}
		key := fmt.Sprintf("%s ran with `%s`", r.Side, strings.Join(all, " "))
		if rows[key] == nil {
			order = append(order, key)
		}
		if !slices.Contains(rows[key], r.Row) {
			rows[key] = append(rows[key], r.Row)
		}
	}
	for _, key := range order {
		if len(rows[key]) == len(s.Rows) {
			notes = append(notes, key)
		} else {
			notes = append(notes, strings.Join(rows[key], ", ")+": "+key)
		}
	}
	return notes
}
