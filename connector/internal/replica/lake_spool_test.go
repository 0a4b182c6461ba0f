package replica

import (
	"testing"

	"github.com/weirflow/weir/connector/internal/lake"
)

func TestSpoolRemovesWhatACrashLeft(t *testing.T) {
	files, root, err := lake.Open(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	for _, name := range []string{"38-0", "38-1", ".38-2.753330375.tmp", "380-0", "state"} {
		if err := files.Set(t.Context(), root+spoolFolder+name, nil); err != nil {
			t.Fatal(err)
		}
	}
	(&spool{Began: 38, Runs: 1}).removeRuns(t.Context(), lake.Lister{Store: files}, root)
	left, err := files.List(t.Context(), root+spoolFolder, "")
	if err != nil || len(left) != 2 || left[0].Name != "380-0" || left[1].Name != "state" {
		t.Fatalf("the spool has %v (%v), want the state and the run of another reload", left, err)
	}
}
