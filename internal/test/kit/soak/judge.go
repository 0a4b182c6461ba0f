package soak

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Sample is what was measured at one moment.
type Sample struct {
	Epoch uint64
	// Job are the processes that run the job, Agents those that look after them.
	Job, Agents Usage
	// Checkpoints and Data are what the job's storage and the agents' directories take on disk, in
	// bytes.
	Checkpoints, Data int64
}

// Usage is what some processes use together.
type Usage struct {
	CPU    time.Duration // since they began
	Memory int64         // bytes that are theirs alone
	Files  int           // open ones
}

// Row is one thing that was measured, early and late.
type Row struct {
	Name        string
	Early, Late float64 // medians
	Most        float64 // that Late may be
}

// Rises reports that it is late what it must not be.
func (r Row) Rises() bool { return r.Late > r.Most }

// tolerance is how much more than early late may be, beside a fixed amount for each thing that is
// measured: for what comes by chance, such as the moment of a garbage collection.
const tolerance = 1.25

// leastSamples are so many that each of the two windows has some.
const leastSamples = 13

// Judge compares the second quarter of the samples with the last one. The first quarter is for
// caches, windows and folders to fill.
func Judge(samples []Sample) ([]Row, error) {
	// Without an epoch in between there is nothing to divide by.
	samples = slices.CompactFunc(slices.Clone(samples), func(a, b Sample) bool { return a.Epoch == b.Epoch })
	if len(samples) < leastSamples {
		return nil, fmt.Errorf("soak: %d samples of different epochs, and %d are needed: let it run longer", len(samples), leastSamples)
	}
	perEpoch := func(of func(*Sample) time.Duration) func(i int) float64 {
		return func(i int) float64 {
			was, is := &samples[i-1], &samples[i]
			return float64(of(is)-of(was)) / float64(time.Millisecond) / float64(is.Epoch-was.Epoch)
		}
	}
	const mb = 1 << 20
	return []Row{
		compare("job: CPU, ms an epoch", len(samples), 5, perEpoch(func(s *Sample) time.Duration { return s.Job.CPU })),
		compare("job: memory, MB", len(samples), 16, func(i int) float64 { return float64(samples[i].Job.Memory) / mb }),
		compare("job: open files", len(samples), 8, func(i int) float64 { return float64(samples[i].Job.Files) }),
		compare("agents: CPU, ms an epoch", len(samples), 5, perEpoch(func(s *Sample) time.Duration { return s.Agents.CPU })),
		compare("agents: memory, MB", len(samples), 16, func(i int) float64 { return float64(samples[i].Agents.Memory) / mb }),
		compare("agents: open files", len(samples), 8, func(i int) float64 { return float64(samples[i].Agents.Files) }),
		compare("job: checkpoints, MB", len(samples), 1, func(i int) float64 { return float64(samples[i].Checkpoints) / mb }),
		compare("agents: disk, MB", len(samples), 2, func(i int) float64 { return float64(samples[i].Data) / mb }),
	}, nil
}

// compare judges the values from 1 to n-1.
func compare(name string, n int, slack float64, value func(i int) float64) Row {
	window := func(quarter int) float64 {
		var all []float64
		for i := 1 + (n-1)*quarter/4; i < 1+(n-1)*(quarter+1)/4; i++ {
			all = append(all, value(i))
		}
		slices.Sort(all)
		return (all[(len(all)-1)/2] + all[len(all)/2]) / 2
	}
	r := Row{Name: name, Early: window(1), Late: window(3)}
	r.Most = r.Early*tolerance + slack
	return r
}

// Table is all rows for people.
func Table(rows []Row) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "early\tlate\tat most\t\t")
	for _, r := range rows {
		verdict := ""
		if r.Rises() {
			verdict = "  RISES"
		}
		fmt.Fprintf(w, "%.1f\t%.1f\t%.1f\t\t%s%s\n", r.Early, r.Late, r.Most, r.Name, verdict)
	}
	w.Flush() //nolint:errcheck // to memory
	return b.String()
}
