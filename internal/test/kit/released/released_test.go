package released

import (
	"slices"
	"testing"
)

func TestMissing(t *testing.T) {
	if gone := missing([]string{"run", "stop", "wait"}, []string{"list", "run", "wait"}); !slices.Equal(gone, []string{"stop"}) {
		t.Errorf("missing: %q", gone)
	}
}
