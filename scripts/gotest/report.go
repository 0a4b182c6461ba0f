package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// slowest is the number of packages, and of tests, that the report lists.
const slowest = 30

func report(out io.Writer, dir, skipsFile string) error {
	allowed, err := readSkips(skipsFile)
	if err != nil {
		return err
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.json"))
	if len(files) == 0 {
		return fmt.Errorf("%s has no results", dir)
	}
	var results []result
	for _, name := range files {
		var some []result
		data, err := os.ReadFile(name)
		if err == nil {
			err = json.Unmarshal(data, &some)
		}
		if err != nil {
			return err
		}
		results = append(results, some...)
	}
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	printSlowest(out, "packages", results, func(r result) bool { return r.Test == "" })
	printSlowest(out, "tests", results, func(r result) bool { return r.Test != "" && !strings.Contains(r.Test, "/") })

	ran := map[string]bool{}
	for _, r := range results {
		ran[r.name()] = ran[r.name()] || r.Action != "skip"
	}
	results = slices.DeleteFunc(results, func(r result) bool { return r.Action == "skip" && ran[r.name()] })
	unlisted := 0
	for _, r := range results {
		if r.Action == "skip" && !slices.ContainsFunc(allowed, r.matches) {
			fmt.Fprintf(out, "SKIPPED %s: %s\n", r.name(), r.Output)
			unlisted++
		}
	}
	summarise(out, results)
	if unlisted > 0 {
		return fmt.Errorf("%d tests were skipped; make them run, or list them in %s with the reason", unlisted, skipsFile)
	}
	return nil
}

func printSlowest(out io.Writer, title string, results []result, wanted func(result) bool) {
	fmt.Fprintf(out, "The slowest %s:\n", title)
	listed := 0
	for _, r := range results {
		if wanted(r) && listed < slowest {
			fmt.Fprintf(out, "%6.0f s  %s\n", r.Elapsed, r.name())
			listed++
		}
	}
}

// skip is a package, and a pattern for the names of the tests that may be skipped there.
type skip struct{ pkg, pattern string }

func (r result) matches(s skip) bool {
	matched, _ := path.Match(s.pattern, r.Test)
	return matched && r.Package == s.pkg
}

func readSkips(name string) (skips []skip, err error) {
	data, err := os.ReadFile(name)
	for i, line := range strings.Split(string(data), "\n") {
		switch words := strings.Fields(line); {
		case len(words) == 0 || words[0][0] == '#':
		case len(words) < 3:
			return nil, fmt.Errorf("%s:%d: a line needs a package, a test and a reason", name, i+1)
		default:
			skips = append(skips, skip{words[0], words[1]})
		}
	}
	return skips, err
}
