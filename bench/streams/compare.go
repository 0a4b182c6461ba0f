//go:build unix

package main

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
)

// baselineBinary is a build of another revision.
const baselineBinary = "bin/weir-baseline"

// compare runs some cases with bin/weir and with the baseline, which take turns to go first, and prints the medians.
func compare(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("compare", flag.ContinueOnError)
	rounds := flags.Int("rounds", 5, "`N` runs of each case with each build")
	flags.IntVar(&records, "records", records, "`N` records in a topic, a multiple of 1,000")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if records <= 0 || records%txnRecords != 0 {
		return fmt.Errorf("-records must be a positive multiple of %d", txnRecords)
	}
	for _, name := range flags.Args() {
		if err := compareCase(ctx, name, *rounds); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func compareCase(ctx context.Context, name string, rounds int) error {
	binaries := [2]string{"bin/weir", baselineBinary}
	values := [2]map[string][]float64{{}, {}}
	var figures []string
	for round := range rounds {
		for _, i := range []int{round % 2, 1 - round%2} {
			r := &rig{ctx: ctx, side: "weir", binary: binaries[i]}
			if err := r.run(name); err != nil {
				return fmt.Errorf("%s: %w", r.binary, err)
			}
			for _, f := range r.Figures {
				what := f.What + ", " + f.Unit
				values[i][what] = append(values[i][what], f.Value)
				if !slices.Contains(figures, what) {
					figures = append(figures, what)
				}
			}
		}
	}
	for _, what := range figures {
		var medians [2]float64
		var texts []string
		for i := range binaries {
			all := slices.Sorted(slices.Values(values[i][what]))
			medians[i] = all[len(all)/2]
			texts = append(texts, fmt.Sprintf("%.3g (%.3g to %.3g)", medians[i], all[0], all[len(all)-1]))
		}
		fmt.Printf("%s: %s: %s; ratio %.2f\n", name, what, strings.Join(texts, ", baseline "), medians[0]/medians[1])
	}
	return nil
}
