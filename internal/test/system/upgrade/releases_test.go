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

// second is the second release. Its checkpoints have no SQL plans.
const second release = "9ad30845"

// hasStorage reports whether the release has stream storage, the SQL server and REPLICATE. All but the first two do.
func (r release) hasStorage() bool { return r != first && r != second }

// file returns the path of a file that the release has recorded.
func (r release) file(name string) string { return filepath.Join("testdata", string(r), name) }

// releases returns the recorded releases, in no particular order.
func releases(t *testing.T) (all []release) {
	t.Helper()
	entries, err := os.ReadDir("testdata")
	if err != nil {
		t.Fatal(err)
	}
	if len(entries) < 3 {
		t.Fatalf("testdata has %d releases, want at least 3", len(entries))
	}
	for _, e := range entries {
		all = append(all, release(e.Name()))
	}
	return all
}

// eachRelease runs a subtest for each recorded release.
func eachRelease(t *testing.T, test func(*testing.T, release)) {
	t.Helper()
	for _, r := range releases(t) {
		t.Run(string(r), func(t *testing.T) { test(t, r) })
	}
}

// eachStorageRelease runs a subtest for each recorded release that stores streams and databases.
func eachStorageRelease(t *testing.T, test func(*testing.T, release)) {
	t.Helper()
	for _, r := range releases(t) {
		if r.hasStorage() {
			t.Run(string(r), func(t *testing.T) { test(t, r) })
		}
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
