package run

import (
	"flag"
	"testing"

	"github.com/weirflow/weir/internal/test/kit/released"
)

// TestReleased holds the flags of programs, and their variables, against those of the release.
func TestReleased(t *testing.T) {
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	if err := new(Flags).Register(fs, nil); err != nil {
		t.Fatal(err)
	}
	var now []string
	fs.VisitAll(func(f *flag.Flag) { now = append(now, "-"+f.Name, EnvName(f.Name)) })
	released.Keep(t, "testdata/released.txt", now)
}
