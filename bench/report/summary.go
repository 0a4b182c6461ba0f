//go:build unix

package main

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/report/page"
)

// differs says where a peer's results are not Weir's: of what both tell.
func differs(ours, theirs bench.Result) string {
	if ours.Results != 0 && theirs.Results != 0 && ours.Results != theirs.Results {
		return fmt.Sprintf("it has %d results, Weir %d", theirs.Results, ours.Results)
	}
	if ours.Check != 0 && theirs.Check != 0 && ours.Check != theirs.Check {
		return fmt.Sprintf("the sum over its results is %d, Weir's %d", theirs.Check, ours.Check)
	}
	return ""
}

// summary prints what was measured of each side: the median and the range.
func summary(w io.Writer, all []page.Section, runs []page.Run) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, s := range all {
		if s.Figures {
			fmt.Fprint(t, page.Figures(s, runs))
			continue
		}
		for _, r := range s.Rows {
			fmt.Fprintf(t, "%s\t%s\n", r.Name, r.What)
			for _, side := range r.Sides {
				var results []bench.Result
				for _, run := range runs {
					if run.Section == s.Name && run.Row == r.Name && run.Side == side.Name && run.Error == "" {
						results = append(results, run.Result)
					}
				}
				if len(results) == 0 {
					continue
				}
				of := func(value func(bench.Result) float64) []float64 {
					var values []float64
					for _, one := range results {
						values = append(values, value(one))
					}
					slices.Sort(values)
					return values
				}
				seconds, wall, mb := of(cpu.Of), of(func(r bench.Result) float64 { return r.WallS }), of(memory.Of)
				middle := len(results) / 2
				fmt.Fprintf(t, "  %s\t%.2f CPU s\t%.2f to %.2f\t%.2f s\t%.0f MB\n", side.Name, seconds[middle], seconds[0], seconds[len(seconds)-1], wall[middle], mb[middle])
			}
			if peer, times := page.Best(s, r, runs, cpu); peer != "" {
				fmt.Fprintf(t, "  ratio\t%.2f, to %s\n", times, peer)
			}
		}
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("printing the summary: %w", err)
	}
	return nil
}
