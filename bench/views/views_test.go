//go:build integration && unix

package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/program"
)

// TestCases runs each case at a tiny size. The cases check their own results.
func TestCases(t *testing.T) {
	o := options{dir: t.TempDir(), postgres: os.Getenv("WEIR_POSTGRES"), orders: 2000, views: 3, rounds: 1, period: 40 * time.Millisecond}
	if o.postgres == "" {
		t.Fatal("WEIR_POSTGRES is not set")
	}
	var err error
	if o.binary, err = program.Build(t.Context(), o.dir, "cmd/weir"); err != nil {
		t.Fatal(err)
	}
	for args, figures := range map[string]int{"reads": 6, "writes": 4, "freshness": 4, "idle": 5, "backfill": 5, "written": 1, "q5 5000": 0, "failover 1": 14} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			r, err := measure(t.Context(), o, strings.Fields(args))
			if err != nil {
				t.Fatal(err)
			}
			if len(r.Figures) != figures || figures == 0 && r.EventsPerS == 0 {
				t.Errorf("%d figures and %v events/s, want %d figures, or else a rate", len(r.Figures), r.EventsPerS, figures)
			}
		})
	}
}
