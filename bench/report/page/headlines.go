package page

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Headline describes a line of the README.
type Headline struct {
	Workload string // what Weir runs
	Peers    string // what it is compared with
	// Row selects one row of a section of figures.
	Row    string
	Speeds []Speed
}

// Speed is what a [Headline] compares.
type Speed struct {
	Name string // such as "CPU time"
	// Metric is that of the section's rows. In a section of figures, only Name and Less apply: the row's figures whose
	// text ends with Name are compared.
	Metric Metric
}

// shortQuery is the time in CPU seconds below which a query of a suite cannot be the worst. The start of Weir's process
// is subtracted from each query, and varies by more than such a query takes.
const shortQuery = 0.1

// Headlines returns the README's table. For each [Headline] it has the geometric mean of all rows, the worst single
// query, and the geometric mean of the memory ratios. A section without runs keeps its lines of old, the table so far.
// A headline with a row that failed has no line, unless that row is one of [Section.Without].
func Headlines(sections []Section, runs []Run, memory Metric, old string) string {
	var b strings.Builder
	header(&b, []string{"Weir", "compared with", "geometric mean", "worst query or case", "peak memory"})
	for _, s := range sections {
		link := "(docs/benchmarks.md#" + anchor(s.Title) + ")"
		if !s.measured(runs) {
			for kept := range strings.Lines(old) {
				if strings.Contains(kept, link) {
					b.WriteString(kept)
				}
			}
			continue
		}
		var peak ratio
		if !s.Figures && s.NoRatio != memory.Name {
			peak = geometricMean(s.ratios(runs, memory))
		}
		for _, h := range s.Headlines {
			if means, worst, ok := s.compare(runs, h); ok {
				line(&b, []string{"[" + h.Workload + "]" + link, h.Peers, means, worst, peak.String()})
			}
		}
	}
	return b.String()
}

// compare returns the means and the worst ratios of a headline, unless a result is missing.
func (s Section) compare(runs []Run, h Headline) (means, worst string, ok bool) {
	var allMeans, allWorst []string
	for _, speed := range h.Speeds {
		m := speed.Metric
		var each, single []ratio
		if s.Figures {
			each = s.figureRatios(runs, h.Row, m.Name)
			single = each
		} else {
			each = s.ratios(runs, m)
			single = s.queryRatios(runs, m)
		}
		if len(each) == 0 || len(single) == 0 || geometricMean(each).median == 0 {
			return s.compareReduced(runs, h)
		}
		mean := fmt.Sprintf("%s %s", speed.Name, geometricMean(each))
		if len(s.Without) > 0 {
			mean += fmt.Sprintf(", or %s %s", geometricMean(s.reduced().ratios(runs, m)), s.without())
		}
		byMedian := func(a, b ratio) int { return cmp.Compare(a.median, b.median) }
		w := slices.MinFunc(single, byMedian)
		if m.Less {
			w = slices.MaxFunc(single, byMedian)
		}
		allMeans = append(allMeans, mean)
		allWorst = append(allWorst, fmt.Sprintf("%s: %s", w.name, w))
	}
	return strings.Join(allMeans, "; "), strings.Join(allWorst, "; "), true
}

// compareReduced is [Section.compare] for a section that has no mean of all rows.
func (s Section) compareReduced(runs []Run, h Headline) (means, worst string, ok bool) {
	if len(s.Without) == 0 {
		return "", "", false
	}
	rest := s.reduced()
	rest.Without = nil
	means, worst, ok = rest.compare(runs, h)
	return means + " " + s.without() + "; no mean of all, because a run did not finish", worst, ok
}

// figureRatios returns the ratios of a row's figures whose text ends with suffix.
func (s Section) figureRatios(runs []Run, row, suffix string) (each []ratio) {
	sides := all(runs, s, s.Rows[slices.IndexFunc(s.Rows, func(r Row) bool { return r.Name == row })])
	for _, f := range distinct(sides...) {
		if name, ok := strings.CutSuffix(f.What, ": "+suffix); ok {
			each = append(each, ratioOf(sides, figure(f.What)).named(name))
		}
	}
	return each
}

// queryRatios is like [Section.ratios], but replaces a suite by its queries, whose CPU times are the suite's figures.
func (s Section) queryRatios(runs []Run, m Metric) (each []ratio) {
	for _, r := range s.Rows {
		sides := all(runs, s, r)
		queries := distinct(sides...)
		if len(queries) == 0 {
			each = append(each, ratioOf(sides, m).named(r.Name))
		}
		for _, q := range queries {
			if cpu := figure(q.What); sides[0].median(cpu.Of) >= shortQuery {
				_, query, _ := strings.Cut(q.What, "-") // after the name of the suite, which several rows may run
				each = append(each, ratioOf(sides, cpu).named(r.Name+", query "+query))
			}
		}
	}
	return each
}

// reduced returns the section without the rows that [Section.Without] names.
func (s Section) reduced() Section {
	s.Rows = slices.DeleteFunc(slices.Clone(s.Rows), func(r Row) bool { return slices.Contains(s.Without, r.Name) })
	return s
}

func (s Section) without() string { return "without " + strings.Join(s.Without, " and ") }

// anchor returns the fragment that GitHub gives a heading.
func anchor(title string) string {
	return strings.NewReplacer(" ", "-", ",", "", ":", "", "'", "").Replace(strings.ToLower(title))
}

// ratio is Weir's figure divided by the best peer's. Its median is 0 if a side has no result.
type ratio struct {
	name   string    // of the row or the query, in a headline
	median float64   // the ratio of the two medians
	rounds []float64 // the ratio within each round
}

func (r ratio) named(name string) ratio {
	r.name = name
	return r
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
