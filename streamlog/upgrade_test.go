package streamlog

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// filesBelow returns the files of a directory tree, by their relative paths.
func filesBelow(r *rig, dir string) map[string][]byte {
	files, tree := map[string][]byte{}, os.DirFS(dir)
	r.must(fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[path], err = fs.ReadFile(tree, path)
		}
		return err
	}))
	return files
}

// Commit 1284f667, which has neither producers' transactions nor compaction, wrote testdata/v1-tiered with the clock of
// synctest. Never write it again. It has an offloaded segment, a segment of a job, a closed extent and an active one.
func TestFilesFromBeforeTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ctx := newRig(t, withBucket(Options{ExtentSize: 20_000})), t.Context()
		p, ofJob, stored := Partition{"s", 0}, Partition{"s", 1}, numbered(12, 400)
		files := filesBelow(r, "testdata/v1-tiered/disk")
		r.options.Bucket = &memBucket{objects: filesBelow(r, "testdata/v1-tiered/bucket"), marked: true}
		time.Sleep(time.Minute) // until after the latest append
		r.must(r.openFiles(files))

		r.expect(p, 1, stored[1:]...)
		r.expect(ofJob, 0, stored[0], "small")
		r.expect(Partition{"times", 0}, 0, "x")
		r.expectVersion(AsOf{Checkpoint: 1}, "[[{1 6}] [{0 1}]]")
		got := fmt.Sprint(r.stream("s").Config, r.stream("times").Config, r.Offsets("g")[p], r.marker("s").Checkpoint, r.Txns(), r.Stats().BucketBytes > 0)
		if want := "map[retention.bytes:1000000 segment.bytes:1] map[message.timestamp.type:LogAppendTime] {8 note} 2 map[] true"; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if offset, err := r.store(p, build(batch.Producer{ID: 7, Sequence: 8}, stored[8])); offset != 8 || err != nil {
			t.Errorf("a retry got offset %d, error %v", offset, err)
		}
		r.must(r.Compact(ctx))
		for name, data := range r.files() {
			if _, _, numbered := parseFileName(name); numbered && name != r.mu.state.active.Name && !bytes.Equal(data, files[name]) {
				t.Errorf("%s has changed", name)
			}
		}

		// The old records can be compacted together with new ones.
		r.must(r.Alter(ctx, "s", false, func(st *Stream) error { st.Config = eager(); return nil }))
		by := r.initProducer()
		r.must(r.putInTxn(by, p, "a=new", "b="))
		r.endTxn(by, TxnCommitted)
		r.compactFully()
		r.cutPower()
		r.expectCommitted(p, "11:c="+stored[11], "12:a=new")
		r.expectCommitted(ofJob, "0:="+stored[0], "1:=small") // records without a key remain
	})
}
