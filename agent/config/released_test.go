package config

import (
	"testing"

	"github.com/weirflow/weir/internal/test/kit/released"
)

// TestReleased holds the keys against those of the release.
func TestReleased(t *testing.T) {
	var now []string
	for _, k := range keys() {
		now = append(now, k.name)
	}
	released.Keep(t, "testdata/released.txt", now)
}
