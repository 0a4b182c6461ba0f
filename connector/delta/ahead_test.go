package delta

import (
	"testing"

	"github.com/weirflow/weir/internal/test/kit/ahead"
)

func TestAheadOfBackup(t *testing.T) {
	ahead.Stops(t, Sink[ride](t.TempDir()), true, rideOf)
}
