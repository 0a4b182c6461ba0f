package run

import (
	"os"
	"slices"
	"strings"
	"testing"

	testprogram "github.com/weirflow/weir/internal/test/program"
)

// TestDependencies: whoever writes a pipeline compiles and links all that is imported here. A new library has to be worth
// that to each of them.
func TestDependencies(t *testing.T) {
	const list = "testdata/modules.txt"
	cmd := testprogram.Go(t.Context(), "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", ".", "../../connector/file")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH=amd64")
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	known, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	now, was := strings.Fields(string(out)), strings.Fields(string(known))
	slices.Sort(now)
	now = slices.Compact(now)
	for _, module := range now {
		if !slices.Contains(was, module) {
			t.Errorf("each program of a user takes in %s. If it should, add it to %s", module, list)
		}
	}
	for _, module := range was {
		if !slices.Contains(now, module) {
			t.Errorf("no program takes in %s any more: remove it from %s", module, list)
		}
	}
}
