package page

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// Headline describes a section's line in the README.
type Headline struct {
	Workload string // what Weir runs; empty: the section has no line
	Peers    string // what it is compared with
	Speed    string // the name of the section's first metric there, such as "CPU time"
}

// Headlines returns the README's table. For each section with a [Headline] it has the geometric mean of all rows and
// the worst row, both by the section's first metric, and the geometric mean of the memory ratios. A section without
// runs keeps its line of old, the table so far. A section with a row that failed has no line.
func Headlines(sections []Section, runs []Run, memory Metric, old string) string {
	var b strings.Builder
	header(&b, []string{"Weir", "compared with", "geometric mean of all rows", "worst row", "peak memory"})
	for _, s := range sections {
		h := s.Headline
		if h.Workload == "" {
			continue
		}
		name := fmt.Sprintf("[%s](docs/benchmarks.md#%s)", h.Workload, anchor(s.Title))
		if !s.measured(runs) {
			for kept := range strings.Lines(old) {
				if strings.HasPrefix(kept, "| "+name+" |") {
					b.WriteString(kept)
				}
			}
			continue
		}
		speed := s.Metrics[0]
		each := s.ratios(runs, speed)
		mean := geometricMean(each)
		if mean.median == 0 {
			continue
		}
		worst := 0
		for i, r := range each {
			if speed.Less && r.median > each[worst].median || !speed.Less && r.median < each[worst].median {
				worst = i
			}
		}
		line(&b, []string{name, h.Peers, fmt.Sprintf("%s %s, %d rows", h.Speed, mean, len(each)),
			fmt.Sprintf("%s: %s", s.Rows[worst].Name, each[worst]), geometricMean(s.ratios(runs, memory)).String()})
	}
	return b.String()
}

// anchor returns the fragment that GitHub gives a heading.
func anchor(title string) string {
	return strings.NewReplacer(" ", "-", ",", "", ":", "", "'", "").Replace(strings.ToLower(title))
}

// ratio is Weir's figure divided by the best peer's. Its median is 0 if a side has no result.
type ratio struct {
	median float64   // the ratio of the two medians
	rounds []float64 // the ratio within each round
}

// String returns the ratio with its range over the rounds, if there were several.
func (r ratio) String() string {
	if r.median == 0 || len(r.rounds) < 2 {
		return written(r.median, digits)
	}
	return fmt.Sprintf("%s (%s–%s)", digits(r.median), digits(min(r.median, slices.Min(r.rounds))), digits(max(r.median, slices.Max(r.rounds))))
}

// ratioOf compares Weir with the peer that is best by this metric. For memory that is the smallest, not the fastest.
func ratioOf(sides []side, m Metric) ratio {
	peer, times := best(sides, m)
	r := ratio{median: times}
	if peer == 0 {
		return r
	}
	ours, theirs := sides[0].results, sides[peer].results
	for i := range min(len(ours), len(theirs)) {
		if a, b := m.Of(ours[i]), m.Of(theirs[i]); a > 0 && b > 0 {
			r.rounds = append(r.rounds, a/b)
		}
	}
	return r
}

func (s Section) ratios(runs []Run, m Metric) []ratio {
	each := make([]ratio, len(s.Rows))
	for i, r := range s.Rows {
		each[i] = ratioOf(all(runs, s, r), m)
	}
	return each
}

func (s Section) measured(runs []Run) bool {
	return slices.ContainsFunc(runs, func(r Run) bool { return r.Section == s.Name })
}

// geometricMean has no result unless every ratio has one, so that a row that failed cannot improve it.
func geometricMean(each []ratio) ratio {
	mean := func(of func(ratio) float64) float64 {
		product := 1.0
		for _, r := range each {
			product *= of(r)
		}
		return math.Pow(product, 1/float64(len(each)))
	}
	all := ratio{median: mean(func(r ratio) float64 { return r.median })}
	for i := 0; !slices.ContainsFunc(each, func(r ratio) bool { return i >= len(r.rounds) }); i++ {
		all.rounds = append(all.rounds, mean(func(r ratio) float64 { return r.rounds[i] }))
	}
	return all
}
