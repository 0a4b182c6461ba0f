package page

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/bench"
)

// Plots is the folder of the plots, beside the page.
const Plots = "img"

const intro = `# Benchmarks

Weir and other engines run in turn on one machine, over the same input. One run of every engine is a round.

* A figure is the median of all rounds, rounded to two digits.
* A ratio is Weir's figure divided by that of the best other engine in the same column group: the fastest for speed, the
  smallest for memory. For time and memory, below 1 is better for Weir; for throughput, above 1.
* The range in parentheses is the lowest and the highest ratio within one round. A table without ranges has a single round,
  or only its medians were recorded.
* Most tables have a single round. Identical runs on this machine have differed by up to a factor of 1.7, so a single
  ratio between 0.6 and 1.7 does not show which engine is faster.
* Memory has no ratio where it follows from each side's settings, such as the size of a JVM's heap.

` + "`make bench-report QUERIES=files` measures a section again and writes it here. `make bench-peers CASE=q5` runs one row, and\n" +
	"prints each engine's command.\n"

// conformance begins the last section of the page. It has the results of test suites, which [Render] preserves.
const conformance = "\n## Conformance\n"

// Render returns the page, and its plots by file name. A section without runs stays as it is in old, the page so far,
// with the text that describes how its figures were measured.
func Render(sections []Section, m Machine, runs []Run, old string) (markdown string, plots map[string]string) {
	var b strings.Builder
	plots = map[string]string{}
	b.WriteString(intro)
	for _, s := range sections {
		heading := fmt.Sprintf("\n## %s\n", s.Title)
		if _, kept, ok := strings.Cut(old, heading); ok && len(s.Rows) > 0 && !s.measured(runs) {
			kept, _, _ = strings.Cut(kept, "\n## ")
			b.WriteString(heading + kept)
			continue
		}
		fmt.Fprintf(&b, "%s\n%s\n", heading, s.Text)
		if !s.measured(runs) {
			if len(s.Rows) > 0 {
				b.WriteString("\nNot measured yet.\n")
			}
			continue
		}
		for _, metric := range s.Metrics {
			if svg, ok := plot(s, metric, runs); ok {
				name := "bench-" + s.Name + "-" + strings.ReplaceAll(strings.ReplaceAll(metric.Name, "/", "-"), " ", "-") + ".svg"
				plots[name] = svg
				fmt.Fprintf(&b, "\n![%s](%s/%s)\n", metric.Plot, Plots, name)
			}
		}
		b.WriteString("\n")
		if s.Figures {
			b.WriteString(Figures(s, runs))
		} else {
			table(&b, s, runs)
		}
		b.WriteString("\n* " + strings.Join(append(remarks(s, runs), measured(s, m, runs)), "\n* ") + "\n")
	}
	if _, kept, ok := strings.Cut(old, conformance); ok {
		b.WriteString(conformance + kept)
	}
	return b.String(), plots
}

// measured says where, when and with what.
func measured(s Section, m Machine, runs []Run) string {
	versions := map[string]string{}
	most, others := 0, 0.0
	count := map[string]int{}
	for _, r := range runs {
		if r.Section == s.Name {
			maps.Copy(versions, r.Versions)
			others = max(others, r.Others)
			count[r.Row+" "+r.Side]++
			most = max(most, count[r.Row+" "+r.Side])
		}
	}
	names := []string{"Weir " + m.Weir, m.Go}
	for _, n := range slices.Sorted(maps.Keys(versions)) {
		names = append(names, n+" "+versions[n])
	}
	return fmt.Sprintf("Measured on %s (rounds: %d) on %s with %d cores, %.0f GB and %s: %s; other processes used up to %.2f cores",
		m.Began.UTC().Format("2 January 2006"), most, m.CPU, m.Cores, float64(m.Memory)/1e9, m.System, strings.Join(names, ", "), others)
}

// table has a line for each row: its metrics for all sides, and how often Weir's is the best peer's.
func table(b *strings.Builder, s Section, runs []Run) {
	head := []string{""}
	metrics := slices.DeleteFunc(slices.Clone(s.Metrics), func(m Metric) bool { return m.PlotOnly })
	for _, m := range metrics {
		for i, one := range s.Rows[0].Sides {
			if i == 0 {
				head = append(head, m.Name+": "+one.Name)
			} else {
				head = append(head, one.Name)
			}
		}
		if m.Name != s.NoRatio {
			head = append(head, "ratio")
		}
	}
	header(b, head)
	for _, r := range s.Rows {
		sides := all(runs, s, r)
		cells := []string{title(r)}
		for _, m := range metrics {
			for _, one := range sides {
				cells = append(cells, written(one.median(m.Of), number))
			}
			if m.Name != s.NoRatio {
				cells = append(cells, ratioOf(sides, m).String())
			}
		}
		line(b, cells)
	}
	means := func(name string, of Section) {
		cells := []string{name}
		for _, m := range metrics {
			cells = append(cells, make([]string, len(s.Rows[0].Sides))...)
			if m.Name != s.NoRatio {
				cells = append(cells, geometricMean(of.ratios(runs, m)).String())
			}
		}
		line(b, cells)
	}
	if len(s.Headlines) > 0 {
		means("geometric mean", s)
	}
	if len(s.Without) > 0 {
		means("geometric mean "+s.without(), s.reduced())
	}
}

func title(r Row) string { return strings.TrimSuffix(fmt.Sprintf("**%s** %s", r.Name, r.What), " ") }

// Figures returns a table with a line for each figure that a row's results hold.
func Figures(s Section, runs []Run) string {
	b := new(strings.Builder)
	header(b, []string{"", "Weir", s.Rows[0].Sides[1].Name, "ratio"})
	for _, r := range s.Rows {
		sides := all(runs, s, r)
		line(b, []string{title(r), "", "", ""})
		for _, f := range distinct(sides...) {
			m := figure(f.What)
			var times ratio
			if f.What != s.NoRatio {
				times = ratioOf(sides, m)
			}
			line(b, []string{strings.TrimSuffix(f.What+", "+f.Unit, ", "), written(sides[0].median(m.Of), digits), written(sides[1].median(m.Of), digits), times.String()})
		}
	}
	return b.String()
}

// distinct are the figures of all sides by what they say, in the order of their first results.
func distinct(sides ...side) (all []bench.Figure) {
	for _, s := range sides {
		for _, r := range s.results {
			for _, f := range r.Figures {
				if !slices.ContainsFunc(all, func(g bench.Figure) bool { return g.What == f.What }) {
					all = append(all, f)
				}
			}
		}
	}
	return all
}

// figure is the metric whose value is the median of a result's figures with this text.
func figure(what string) Metric {
	return Metric{Less: true, Of: func(r bench.Result) float64 {
		var values []float64
		for _, f := range r.Figures {
			if f.What == what {
				values = append(values, f.Value)
			}
		}
		return median(values)
	}}
}

func header(b *strings.Builder, cells []string) {
	line(b, cells)
	line(b, slices.Repeat([]string{"---"}, len(cells)))
}

func line(b *strings.Builder, cells []string) {
	for _, c := range cells {
		b.WriteString("| " + strings.ReplaceAll(c, "|", `\|`) + " ")
	}
	b.WriteString("|\n")
}

// written is a number as write has it; a dash is for 0.
func written(v float64, write func(float64) string) string {
	if v == 0 {
		return "–"
	}
	return write(v)
}

// number is a value in two digits, followed by M or k.
func number(v float64) string {
	switch {
	case v >= 995_000:
		return digits(v/1e6) + " M"
	case v >= 9_950:
		return digits(v/1e3) + " k"
	}
	return digits(v)
}

// digits rounds to two significant digits.
func digits(v float64) string {
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'e', 1, 64), 64) // it reads what it wrote
	if v == 0 {
		return "0"
	}
	places := 1 - int(math.Floor(math.Log10(math.Abs(v))))
	return strconv.FormatFloat(v, 'f', max(places, 0), 64)
}
