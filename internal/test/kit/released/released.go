// Package released checks lists of names that users have written into scripts, files and programs, such as flags,
// routes and configuration keys. A list holds the names of all releases: make released adds those of a new one.
//
// Invariant: a name in a list is never removed. Names added since the last release are not in it yet.
package released

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Commit returns the abbreviated commit that make released is recording, or "" in an ordinary test run.
func Commit() string { return os.Getenv("WEIR_RELEASED") }

// Update reports whether a release is being recorded.
func Update() bool { return Commit() != "" }

// Keep fails for each line of file that is not in now. When a release is recorded, it then adds the new names to file.
func Keep(t testing.TB, file string, now []string) {
	t.Helper()
	now = slices.Compact(slices.Sorted(slices.Values(now)))
	data, err := os.ReadFile(file)
	if err == nil {
		check(t, file, data, now)
	} else if !Update() || !os.IsNotExist(err) {
		t.Fatal(err)
	}
	if Update() && !t.Failed() {
		if err := os.WriteFile(file, []byte(strings.Join(now, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func check(t testing.TB, file string, data []byte, now []string) {
	t.Helper()
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	if len(lines) < 2 {
		t.Fatalf("%s: %d lines: the list of the release is gone", file, len(lines))
	}
	for _, gone := range missing(lines, now) {
		t.Errorf("%s: the release has %q, and users may too: keep it, deprecated if need be", file, gone)
	}
}

// missing are the lines of kept that are not in now, which is sorted.
func missing(kept, now []string) (gone []string) {
	for _, line := range kept {
		if _, found := slices.BinarySearch(now, line); !found {
			gone = append(gone, line)
		}
	}
	return gone
}
