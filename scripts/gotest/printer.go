package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// result is the outcome of a test, or of a package if Test is empty. Its fields are those of the events of go test -json.
type result struct {
	Action, Package, Test string
	Elapsed               float64
	Output                string // of a skipped test, its last line
}

func (r result) name() string { return strings.TrimSpace(r.Package + " " + r.Test) }

// printer converts the events of go test -json to progress lines.
type printer struct {
	out            io.Writer
	packages, done int
	output         map[string][]result // by package: the output of the package and of its tests that have not passed
	running        []result
	results        []result
}

func (p *printer) read(events io.Reader) error {
	p.output = map[string][]result{}
	for decoder := json.NewDecoder(events); ; {
		var e result
		if err := decoder.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		e.Package = strings.TrimPrefix(e.Package, module)
		switch e.Action {
		case "build-output":
			fmt.Fprint(p.out, e.Output)
		case "output":
			if !strings.HasPrefix(e.Output, "=== ") {
				p.output[e.Package] = append(p.output[e.Package], e)
			}
		case "run", "cont":
			p.running = append(p.running, e)
		case "pause":
			p.stop(e)
		case "pass", "fail", "skip":
			p.finish(e)
		}
	}
}

func (p *printer) finish(r result) {
	output := p.output[r.Package]
	if r.Test != "" {
		p.stop(r)
		if r.Action != "fail" {
			p.output[r.Package] = slices.DeleteFunc(output, func(line result) bool {
				if line.Test == r.Test && r.Action == "skip" && !strings.Contains(line.Output, "--- SKIP") {
					r.Output = strings.TrimSpace(line.Output)
				}
				return line.Test == r.Test
			})
		}
		p.results = append(p.results, r)
		return
	}
	delete(p.output, r.Package)
	p.done++
	verdict := "ok  "
	took := fmt.Sprintf("%.1f s", r.Elapsed)
	switch {
	case r.Action == "skip": // The package has no tests.
		return
	case r.Action == "fail":
		verdict = "FAIL"
		for _, line := range output { // A test that has timed out or crashed has no result of its own.
			fmt.Fprint(p.out, line.Output)
		}
		p.failRunning(r.Package)
	case len(output) > 0 && strings.Contains(output[len(output)-1].Output, "(cached)"):
		took = "cached"
	}
	p.results = append(p.results, r)
	progress := ""
	if p.packages > 1 {
		progress = fmt.Sprintf("[%3d/%d] ", p.done, p.packages)
	}
	fmt.Fprintf(p.out, "%s%s %s (%s)\n", progress, verdict, r.Package, took)
}

// stop records that a test is no longer running.
func (p *printer) stop(r result) {
	p.running = slices.DeleteFunc(p.running, func(other result) bool { return other.Test == r.Test && other.Package == r.Package })
}

// failRunning counts the tests as failed that were running when their package timed out or crashed, so that the summary names them.
func (p *printer) failRunning(pkg string) {
	for _, r := range p.running {
		if r.Package == pkg {
			r.Action = "fail"
			p.results = append(p.results, r)
		}
	}
}

// summarise prints the failures, and counts the tests with their subtests.
func summarise(out io.Writer, results []result) {
	count := map[string]int{}
	for _, r := range results {
		if r.Action == "fail" {
			fmt.Fprintln(out, "FAIL", r.name())
		}
		if r.Test != "" || r.Action == "fail" {
			count[r.Action]++
		}
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", count["pass"], count["fail"], count["skip"])
}
