package store

import (
	"os"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// vanishingParent fails the first creation of a job's directory, as when the deletion of another job has just removed the parent.
type vanishingParent struct {
	vfs.FS
	failed bool
}

func (fs *vanishingParent) MkdirAll(dir string, perm os.FileMode) error {
	if strings.HasSuffix(dir, "second") && !fs.failed {
		fs.failed = true
		return os.ErrNotExist
	}
	return fs.FS.MkdirAll(dir, perm)
}

func TestPutWhileParentIsRemoved(t *testing.T) {
	fs := &vanishingParent{FS: vfs.Default}
	d, err := OpenDir(fs, t.TempDir())
	if err == nil {
		err = d.PutIfAbsent(t.Context(), "jobs/second/identity", []byte("x"))
	}
	if err != nil || !fs.failed {
		t.Errorf("got %v after a failure: %t", err, fs.failed)
	}
}
