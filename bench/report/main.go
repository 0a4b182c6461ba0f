//go:build unix

// Command report measures Weir and its peers in turn, and writes docs/benchmarks.md and the figures
// of the README. `make bench-report` builds what it needs and runs it in the project's folder;
// `make bench-peers` has it print what it measured, and write no page.
//
// Each run is written to a file when it has ended; -render makes the page of that file alone.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"iter"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/report/page"
)

func main() {
	runs := flag.Int("runs", 5, "`N` runs of each side of a row, of which the median counts")
	rows := flag.String("rows", "all", "`NAMES` of rows or of sections, such as \"q5 keyed beam\"")
	events := flag.Int64("events", defaultEvents, "`N` events for each query of Nexmark; other rows have more or less in proportion")
	within := flag.Duration("within", time.Hour, "`TIME` after which a run is ended")
	output := flag.String("output", "docs/benchmarks.md", "`FILE` of the page; plots go to the folder img beside it; empty: none is written")
	results := flag.String("results", ".cache/bench/results.jsonl", "`FILE` for the results")
	render := flag.Bool("render", false, "measure nothing, and write the page from the results that are there")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	z := sizes{events: *events}
	all, err := chosen(sections(z), strings.Fields(*rows))
	if err == nil && !*render {
		err = measureAll(ctx, all, *runs, *within, *results)
	}
	if err == nil {
		err = tell(all, z, *results, *output)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-report:", err)
		os.Exit(1)
	}
}

// entry is a line of the file of results: the first one has the machine, the others a run each.
type entry struct {
	Machine *page.Machine `json:"machine,omitempty"`
	Run     *page.Run     `json:"run,omitempty"`
}

// measureAll runs all rows, each of their sides in turn, and then all of them again. When it is
// interrupted it ends without an error, with something of each row: what has been measured is
// written to the page.
func measureAll(ctx context.Context, all []page.Section, runs int, within time.Duration, results string) error {
	if err := makeInputs(ctx, all); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(results), 0o755); err != nil {
		return fmt.Errorf("a folder for the results: %w", err)
	}
	f, err := os.Create(results)
	if err != nil {
		return fmt.Errorf("a file for the results: %w", err)
	}
	defer f.Close()
	lines := json.NewEncoder(f)
	machine := thisMachine()
	if err := lines.Encode(entry{Machine: &machine}); err != nil {
		return fmt.Errorf("writing the results: %w", err)
	}
	var ours bench.Result           // of the row, whose first side is Weir
	series := map[string]page.Run{} // by command, for the sides that measure all rounds at once
	for i := range runs {
		round := map[string]page.Run{} // by command: rows with the same command share one run
		for of, side := range sides(all) {
			measured := round
			if side.AllRounds {
				measured = series
				side.Command = append(slices.Clone(side.Command), fmt.Sprint(runs))
			}
			command := strings.Join(side.Command, " ")
			run, shared := measured[command]
			if !shared {
				if i == 0 {
					fmt.Fprintln(os.Stderr, command)
				}
				run = measure(ctx, side, within)
				measured[command] = run
			}
			if side.AllRounds {
				run.Result.Figures = ofRound(run.Result.Figures, i)
			}
			if ctx.Err() != nil {
				fmt.Fprintln(os.Stderr, "interrupted; the page has what was measured")
				return nil
			}
			run.Section, run.Row, run.Side = of.Section, of.Row, side.Name
			if side.Name == "Weir" {
				ours = run.Result
			} else if run.Error == "" {
				run.Error = differs(ours, run.Result)
			}
			if err := lines.Encode(entry{Run: &run}); err != nil {
				return fmt.Errorf("writing the results: %w", err)
			}
			fmt.Fprintf(os.Stderr, "%d of %d: %s %s, %s: %s\n", i+1, runs, run.Section, run.Row, side.Name, brief(run))
		}
	}
	return nil
}

// ofRound returns one round's occurrence of each figure.
func ofRound(all []bench.Figure, round int) (figures []bench.Figure) {
	seen := map[string]int{}
	for _, f := range all {
		if seen[f.What] == round {
			figures = append(figures, f)
		}
		seen[f.What]++
	}
	return figures
}

// sides are those that have a command, each with the section and the row of its runs.
func sides(all []page.Section) iter.Seq2[page.Run, page.Side] {
	return func(yield func(page.Run, page.Side) bool) {
		for _, s := range all {
			for _, r := range s.Rows {
				for _, side := range r.Sides {
					if len(side.Command) > 0 && !yield(page.Run{Section: s.Name, Row: r.Name}, side) {
						return
					}
				}
			}
		}
	}
}

// tell prints what is in a file of results, and writes the page if it has one.
func tell(all []page.Section, z sizes, results, output string) error {
	m, runs, err := read(results)
	if err != nil {
		return err
	}
	if err := summary(os.Stdout, all, runs); err != nil || output == "" {
		return err
	}
	// A page has whole sections: of one in part it keeps what it had.
	whole := sections(z)
	runs = slices.DeleteFunc(runs, func(r page.Run) bool {
		return !slices.ContainsFunc(all, func(s page.Section) bool {
			return s.Name == r.Section && slices.ContainsFunc(whole, func(w page.Section) bool { return w.Name == s.Name && len(w.Rows) == len(s.Rows) })
		})
	})
	old, err := os.ReadFile(output)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("the page so far: %w", err)
	}
	markdown, plots := page.Render(whole, m, runs, string(old))
	folder := filepath.Join(filepath.Dir(output), page.Plots)
	err = os.MkdirAll(folder, 0o755)
	for name, svg := range plots {
		err = errors.Join(err, os.WriteFile(filepath.Join(folder, name), []byte(svg), 0o644))
	}
	err = errors.Join(err, os.WriteFile(output, []byte(markdown), 0o644))
	err = errors.Join(err, writePart("README.md", func(old string) string { return page.Headlines(whole, runs, memory, old) }))
	if err != nil {
		return fmt.Errorf("writing the page: %w", err)
	}
	return nil
}

// What is between these lines of the README is written by this program.
const begin, end = "<!-- made by make bench-report -->\n", "<!-- end of what make bench-report makes -->"

func writePart(file string, part func(old string) string) error {
	page, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	head, rest, ok := strings.Cut(string(page), begin)
	old, tail, also := strings.Cut(rest, end)
	if !ok || !also {
		return fmt.Errorf("%s has no place between %q and %q", file, begin, end)
	}
	return os.WriteFile(file, []byte(head+begin+part(old)+end+tail), 0o644)
}

func read(results string) (m page.Machine, runs []page.Run, err error) {
	f, err := os.Open(results)
	if err != nil {
		return m, nil, fmt.Errorf("the results: %w", err)
	}
	defer f.Close()
	lines := json.NewDecoder(bufio.NewReader(f))
	for lines.More() {
		var e entry
		if err := lines.Decode(&e); err != nil {
			return m, nil, fmt.Errorf("%s, after %d runs: %w", results, len(runs), err)
		}
		if e.Machine != nil {
			m = *e.Machine
		}
		if e.Run != nil {
			runs = append(runs, *e.Run)
		}
	}
	return m, runs, nil
}
