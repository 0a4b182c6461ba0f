package stage

import (
	"math"
	"strings"
	"testing"

	"github.com/weirflow/weir/beam/window"
)

// TestGroupOfTooMany: values of no bytes are bounded by their number.
func TestGroupOfTooMany(t *testing.T) {
	g := groupWriter{name: "by key", limit: 1 << 20}
	_, err := g.begin("k", window.Window{}, 0, window.OnlyPane, math.MaxInt32+1, 0)
	if err == nil || !strings.Contains(err.Error(), `step "by key": a group has 2147483648 values`) {
		t.Error(err)
	}
}
