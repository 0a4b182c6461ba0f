package file

import (
	"testing"

	"github.com/weirflow/weir/internal/test/kit/ahead"
)

func TestAheadOfBackup(t *testing.T) {
	ahead.Stops(t, JSONLinesSink[numbered](t.TempDir()), true, func(n int) numbered { return numbered{N: n} })
}
