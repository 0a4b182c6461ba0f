// Package page renders the measurements of Weir and its peers as a Markdown page with plots.
//
// Terms: a [Section] has one [Row] for each thing that is measured, a row has sides, Weir
// and its peers, and a [Run] is one run of a side. A table shows the median of a side's runs.
//
// Nothing here reads a clock or a file: the same runs give the same page.
package page

import (
	"slices"
	"time"

	"github.com/weirflow/weir/bench"
)

// Section is a table and its plots.
type Section struct {
	Name    string // begins the names of its plots' files
	Title   string
	Text    string // paragraphs in Markdown: what is compared, and how
	Metrics []Metric
	// Figures has a line for each of the results' [bench.Figure]s in place of one for each row.
	Figures bool
	Rows    []Row // all have the same sides
	// NoRatio names the metric or the figure that follows from a setting of each side, such as the size of a heap.
	NoRatio string
	// Without names rows that a second geometric mean leaves out.
	Without   []string
	Headlines []Headline
}

// Metric is a number that results have; 0 if they don't.
type Metric struct {
	Name string // with its unit
	Of   func(bench.Result) float64
	Plot string // title of the plot; empty: none
	Less bool   // is better
	// PlotOnly leaves it out of the table.
	PlotOnly bool
}

// Row is what all sides do.
type Row struct {
	Name  string
	What  string
	Sides []Side // Weir first
}

// Side is one of the programs that are compared.
type Side struct {
	Name    string
	Command []string // as it can be typed in the project's folder
	// Missing says why there is no command.
	Missing string
	// Together indicates that Weir's command also measures this side, and reports it as the peer of each figure.
	Together bool
	// AllRounds indicates that the command runs only once, because its setup is slow. It gets the number of rounds as a
	// further argument, and reports each figure that many times.
	AllRounds bool
	// Checkpoints is the number of checkpoints that a run must complete.
	Checkpoints int
}

// Run is one run of one side of a row.
type Run struct {
	Section string `json:"section"`
	Row     string `json:"row"`
	Side    string `json:"side"`
	// Command is what ran, which may be another than the row has now.
	Command string       `json:"command"`
	Result  bench.Result `json:"result"`
	// Versions are those of the programs, by their names; Settings those of the peer.
	Versions map[string]string `json:"versions,omitempty"`
	Settings map[string]string `json:"settings,omitempty"`
	// Error says why there is no result.
	Error string `json:"error,omitempty"`
	// Others is the number of cores that other programs took meanwhile, on average.
	Others float64 `json:"others"`
}

// Machine is where it was measured, and when.
type Machine struct {
	CPU    string    `json:"cpu"`
	Cores  int       `json:"cores"`
	Memory int64     `json:"memory"` // bytes
	System string    `json:"system"`
	Go     string    `json:"go"`
	Weir   string    `json:"weir"` // its commit
	Began  time.Time `json:"began"`
}

// side is what the runs of one side of a row have given.
type side struct {
	results []bench.Result
	failed  []Run
	others  float64 // the most of all runs
}

func gather(runs []Run, section, row, name string) side {
	var s side
	for _, r := range runs {
		if r.Section != section || r.Row != row || r.Side != name {
			continue
		}
		s.others = max(s.others, r.Others)
		if r.Error != "" {
			s.failed = append(s.failed, r)
		} else {
			s.results = append(s.results, r.Result)
		}
	}
	return s
}

// all are what the sides of a row have given.
func all(runs []Run, s Section, r Row) []side {
	sides := make([]side, len(r.Sides))
	for i, one := range r.Sides {
		sides[i] = gather(runs, s.Name, r.Name, one.Name)
		if one.Together {
			sides[i] = sides[0].peer()
		}
	}
	return sides
}

// peer returns the side whose figures are the peer's values in those of s.
func (s side) peer() (p side) {
	for _, r := range s.results {
		figures := slices.Clone(r.Figures)
		for i, f := range figures {
			figures[i].Value = f.PeerValue
		}
		p.results = append(p.results, bench.Result{Figures: figures})
	}
	return p
}

// best is the peer, by its number among the sides, whose median is the best, and how often
// Weir's is that; 0 if there is none or Weir has none.
func best(sides []side, m Metric) (peer int, times float64) {
	of := 0.0
	for i, s := range sides[1:] {
		if v := s.median(m.Of); v > 0 && (of == 0 || m.Less == (v < of)) {
			peer = i + 1
			of = v
		}
	}
	if ours := sides[0].median(m.Of); peer > 0 && ours > 0 {
		return peer, ours / of
	}
	return 0, 0
}

// median is 0 without results.
func (s side) median(of func(bench.Result) float64) float64 {
	values := make([]float64, len(s.results))
	for i, r := range s.results {
		values[i] = of(r)
	}
	return median(values)
}

// Best is the peer of a row with the best median, and how often Weir's is that; "" if there is none.
func Best(s Section, r Row, runs []Run, m Metric) (peer string, times float64) {
	i, times := best(all(runs, s, r), m)
	if i == 0 {
		return "", 0
	}
	return r.Sides[i].Name, times
}

func median(values []float64) float64 {
	n := len(values)
	if n == 0 {
		return 0
	}
	slices.Sort(values)
	return (values[(n-1)/2] + values[n/2]) / 2
}
