//go:build integration

package orc

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestPublicORC checks the row indexes and the statistics of the Apache ORC project's examples, which many releases of
// its Java and C++ libraries have written. The test of the same name in sql/session checks their values.
func TestPublicORC(t *testing.T) {
	if os.Getenv("WEIR_PUBLIC") == "" {
		t.Skip("WEIR_PUBLIC is not set; make sql-floors sets it")
	}
	paths, _ := filepath.Glob(os.Getenv("WEIR_PUBLIC") + "/orc/examples/*.orc")
	if len(paths) < 30 {
		t.Fatalf("there are %d examples", len(paths))
	}
	for _, path := range paths {
		if name := filepath.Base(path); !slices.Contains([]string{"zero.orc", "version1999.orc"}, name) {
			t.Run(name, func(t *testing.T) {
				checkRandomAccess(t, load(t, path))
				checkStatistics(t, load(t, path))
			})
		}
	}
}
