package upgrade

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirflow/weir/internal/test/kit/released"
)

// release is the abbreviated commit of a release, and the name of its folder in testdata.
type release string

// first is the first release. It has neither SQL nor lake tables, and its CDC positions are not a stored format.
const first release = "22a0842"

// file returns the path of a file that the release has recorded.
func (r release) file(name string) string { return filepath.Join("testdata", string(r), name) }

// eachRelease runs a subtest for each recorded release.
func eachRelease(t *testing.T, test func(*testing.T, release)) {
	t.Helper()
	entries, err := os.ReadDir("testdata")
	if err != nil {
		t.Fatal(err)
	}
	if len(entries) < 2 {
		t.Fatalf("testdata has %d releases, want at least 2", len(entries))
	}
	for _, e := range entries {
		t.Run(e.Name(), func(t *testing.T) { test(t, release(e.Name())) })
	}
}

// recording returns the release that make released is recording, and creates its folder.
func recording(t *testing.T) release {
	t.Helper()
	r := release(released.Commit())
	if err := os.MkdirAll(r.file(""), 0o755); err != nil {
		t.Fatal(err)
	}
	return r
}
