package upgrade

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Results are the lines that a job has published, by folder, with how often each is there.
type Results map[string]map[string]int

// Read reads what is below dir/results.
func Read(dir string) (Results, error) {
	r := Results{}
	root := filepath.Join(dir, "results")
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasPrefix(d.Name(), ".") {
			return err
		}
		folder, err := filepath.Rel(root, filepath.Dir(name))
		if err != nil {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		if r[folder] == nil {
			r[folder] = map[string]int{}
		}
		lines := bufio.NewScanner(f)
		lines.Buffer(nil, 16<<20)
		for lines.Scan() {
			r[folder][lines.Text()]++
		}
		return lines.Err()
	})
	return r, err
}

// String is a line for each folder: its name, the number of lines and their hash.
func (r Results) String() string {
	var b strings.Builder
	for _, folder := range slices.Sorted(maps.Keys(r)) {
		h, n := sha256.New(), 0
		for _, line := range slices.Sorted(maps.Keys(r[folder])) {
			fmt.Fprintf(h, "%d %s\n", r[folder][line], line)
			n += r[folder][line]
		}
		fmt.Fprintf(&b, "%s %d %x\n", folder, n, h.Sum(nil)[:8])
	}
	return b.String()
}

// Differences says which lines are there more or less often than in want; some of each folder.
func (r Results) Differences(want Results) string {
	var b strings.Builder
	folders := maps.Clone(want)
	maps.Copy(folders, r)
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		lines := maps.Clone(want[folder])
		if lines == nil {
			lines = map[string]int{}
		}
		maps.Copy(lines, r[folder])
		wrong := 0
		for _, line := range slices.Sorted(maps.Keys(lines)) {
			got, want := r[folder][line], want[folder][line]
			if got == want {
				continue
			}
			wrong++
			if wrong <= 3 {
				fmt.Fprintf(&b, "%s: %.200q is there %d times, not %d\n", folder, line, got, want)
			}
		}
		if wrong > 3 {
			fmt.Fprintf(&b, "%s: and %d lines more\n", folder, wrong-3)
		}
	}
	return b.String()
}
