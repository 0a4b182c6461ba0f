package streamlog

import (
	"bytes"
	"errors"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/streamlog/batch"
)

var record = flag.Bool("record", false, "write testdata/v1; only for a format that no release has written")

var (
	storedPartition = Partition{"s", 1}
	storedActive    = fileName(4, extentSuffix)
	storedValues    = numbered(8, 400)[2:]
)

func storedBatch(i int32) batch.Batch {
	return build(batch.Producer{ID: 7, Sequence: i}, numbered(8, 400)[i])
}

// recordFiles writes a segment, a sealed extent and an active extent, with two records each.
func recordFiles(r *rig) {
	ctx := r.t.Context()
	r.create("s", 2, Config{"max.message.bytes": "5000"})
	for i := range int32(8) {
		_, err := r.store(storedPartition, storedBatch(i))
		r.must(err)
		r.must(r.CommitOffsets(ctx, "g", map[Partition]Offset{storedPartition: {int64(i), "note"}}, nil))
		if i == 3 || i == 6 {
			r.write(r.create("deleted", 1, nil), "x")
			err := r.DeleteRecords(ctx, map[Partition]int64{storedPartition: 2})
			r.must(errors.Join(err, r.Delete(ctx, r.Streams()[0])))
		}
		switch i {
		case 3:
			r.must(r.Maintain(ctx))
		case 5:
			r.must(r.sealActive(ctx))
		}
	}
	r.close()
	r.must(errors.Join(os.RemoveAll("testdata/v1"), os.MkdirAll("testdata/v1", 0o755)))
	for name, data := range r.files() {
		r.must(os.WriteFile("testdata/v1/"+name, data, 0o644))
	}
}

func storedFiles(r *rig) map[string][]byte {
	paths, _ := filepath.Glob("testdata/v1/*")
	if len(paths) != 4 {
		r.t.Fatalf("the stored files are %v", paths)
	}
	files := map[string][]byte{}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		r.must(err)
		files[filepath.Base(path)] = data
	}
	return files
}

func TestStoredFiles(t *testing.T) {
	r := newRig(t, Options{})
	if *record {
		recordFiles(r)
	}
	r.must(r.openFiles(storedFiles(r)))
	r.expect(storedPartition, 2, storedValues...)
	if all := r.Streams(); len(all) != 1 || all[0].Partitions != 2 || all[0].Config.Get("max.message.bytes") != "5000" {
		t.Errorf("streams: %+v", all)
	}
	if got := r.Offsets("g")[storedPartition]; got != (Offset{7, "note"}) {
		t.Errorf("committed offset: %+v", got)
	}
	if offset, err := r.store(storedPartition, storedBatch(3)); offset != 3 || err != nil {
		t.Errorf("a retry got offset %d, error %v", offset, err)
	}
}

// unreadable returns how many records cannot be read. Every other record must be right.
func unreadable(r *rig, about string) (n int) {
	if offsets, err := r.Range(storedPartition); offsets != (Range{2, 8}) {
		r.t.Fatalf("%s: the partition has the offsets %+v (%v)", about, offsets, err)
	}
	for at := 0; at < len(storedValues); at++ {
		got, err := r.read(storedPartition, int64(2+at))
		if !slices.Equal(values(got), storedValues[at:at+len(got)]) || err != nil && !errors.Is(err, ErrCorrupt) {
			r.t.Fatalf("%s: read %.3q from offset %d, error %v", about, values(got), 2+at, err)
		}
		at += len(got)
		if err != nil {
			n++
		}
	}
	return n
}

// A flipped bit in any byte gives the right records or an error. It never costs records of another file, and only in
// the active extent may it keep the log from opening.
func TestFlippedBits(t *testing.T) {
	r := newRig(t, Options{})
	files := storedFiles(r)
	var refused, reported int
	for name, data := range files {
		for i := range data {
			damaged := maps.Clone(files)
			damaged[name] = bytes.Clone(data)
			damaged[name][i] ^= 1 << (i % 8)
			if err := r.openFiles(damaged); err != nil {
				refused++
				if name != storedActive || !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), name) {
					t.Fatalf("byte %d of %s: %v", i, name, err)
				}
				if !maps.EqualFunc(r.files(), damaged, bytes.Equal) {
					t.Fatalf("byte %d of %s: the failed recovery has changed a file", i, name)
				}
				continue
			}
			r.must(errors.Join(r.scrub(t.Context()), r.scrub(t.Context())))
			if f := r.mu.state.sealed[name]; f != nil && int64(i) < f.Size && r.Stats().CorruptFiles != 1 {
				t.Fatalf("byte %d of %s: scrubbing has missed it", i, name)
			}
			if err := r.Maintain(t.Context()); err != nil {
				r.fails(err, ErrCorrupt)
				r.must(r.Maintain(t.Context())) // the failed rewrite is not repeated
			}
			n := unreadable(r, name)
			reported += n
			if n > 2 || n > 0 && r.files()[name] == nil {
				t.Fatalf("byte %d of %s: %d records are unreadable, or the file was deleted", i, name, n)
			}
		}
	}
	if refused == 0 || reported == 0 {
		t.Errorf("%d refusals to open, %d unreadable records", refused, reported)
	}
}

func TestMissingFiles(t *testing.T) {
	r := newRig(t, Options{})
	files := storedFiles(r)
	names := slices.Sorted(maps.Keys(files))[:3]
	for _, name := range names {
		rest := maps.Clone(files)
		delete(rest, name)
		if err := r.openFiles(rest); name == storedActive {
			r.fails(err, ErrCorrupt)
			continue
		} else {
			r.must(err)
			if unreadable(r, name) != 2 {
				t.Errorf("without %s, the wrong number of records is unreadable", name)
			}
		}
		// Putting the file back is a remedy, also after maintenance.
		r.must(r.Maintain(t.Context()))
		r.close()
		rest = r.files()
		rest[name] = files[name]
		r.must(r.openFiles(rest))
		r.expect(storedPartition, 2, storedValues...)
	}
}

func TestLostEndIsReported(t *testing.T) {
	r := newRig(t, Options{})
	files := storedFiles(r)
	r.fails(r.openFiles(map[string][]byte{durableFile: files[durableFile]}), ErrCorrupt)
	clear(files[storedActive][len(files[storedActive])-512:])
	r.fails(r.openFiles(files), ErrCorrupt)
	delete(files, durableFile) // the remedy
	r.must(r.openFiles(files))
	r.expect(storedPartition, 2, storedValues[:5]...)
}

func TestUnreadableFileAffectsOnlyItsRecords(t *testing.T) {
	r := newRig(t, Options{})
	r.must(r.openFiles(storedFiles(r)))
	r.close()
	r.on(errorfs.OpFileReadAt, func(path string) error {
		if strings.HasSuffix(path, fileName(3, segmentSuffix)) {
			return syscall.EIO
		}
		return nil
	})
	r.must(r.open())
	r.must(r.Maintain(t.Context()))
	if n := unreadable(r, "EIO"); n != 2 || r.Stats().CorruptFiles != 1 {
		t.Errorf("%d records are unreadable: %+v", n, r.Stats())
	}
}

func TestDeletingCorruptRecordsReleasesTheirFile(t *testing.T) {
	r := newRig(t, Options{})
	files := storedFiles(r)
	files[fileName(3, segmentSuffix)][200] ^= 1
	r.must(r.openFiles(files))
	before := unreadable(r, "the first batch")
	r.must(errors.Join(r.DeleteRecords(t.Context(), map[Partition]int64{storedPartition: 3}), r.Maintain(t.Context())))
	r.expect(storedPartition, 3, storedValues[1:]...)
	if before != 1 || r.Stats().CorruptFiles != 0 {
		t.Errorf("%d records were unreadable: %+v", before, r.Stats())
	}
}
