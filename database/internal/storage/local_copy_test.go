package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint/store"
)

func follow(t *testing.T, follower, writer *Store) {
	t.Helper()
	step := writer.TakeStep()
	step.Operations = nil
	if current, err := follower.Follow(t.Context(), step); !current {
		t.Fatalf("the follower is not current: %v", err)
	}
}

// save does what a flush of a full memtable may do at any time.
func save(t *testing.T, s *Store) {
	s.flushing.Lock()
	defer s.flushing.Unlock()
	must(t, errors.Join(s.db.Flush(), s.writeMarker()))
}

func TestPromotedFollowerUploadsItsOwnFiles(t *testing.T) {
	st := store.NewMem(vfs.Default)
	old := open(t, st)
	s := New(options(t, st))
	defer func() { must(t, s.Close()) }()
	must(t, fill(t, old, "old").Commit())
	follow(t, s, old)
	must(t, old.takeBase(t.Context()))
	must(t, s.Claim(t.Context()))
	must(t, fill(t, s, "new").Commit())
	must(t, s.takeBase(t.Context()))
	want(t, open(t, st), "new")
}

func TestCopyOfAnotherHistoryIsNotUsed(t *testing.T) {
	// The backup ends before the tail, or within it. Another writer may then have continued it.
	for _, c := range []struct{ saved, continued int }{{0, 0}, {2, 0}, {7, 0}, {0, 12}, {7, 12}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			root := t.TempDir()
			backup := t.TempDir()
			s, _ := reopen(t, root)
			for n := range 10 {
				if n == c.saved && n > 0 {
					must(t, os.CopyFS(backup, os.DirFS(root)))
				}
				must(t, commitNumber(t, s, n))
			}
			save(t, s)
			if c.continued > 0 {
				other, _ := reopen(t, backup)
				for range c.continued {
					must(t, commitNumber(t, other, 100))
				}
			}
			st, err := store.Open(t.Context(), backup)
			must(t, err)
			o := options(t, st)
			must(t, os.CopyFS(o.Dir, os.DirFS(s.o.Dir)))
			restored, err := Open(t.Context(), o)
			must(t, err)
			defer func() { must(t, restored.Close()) }()
			for n := range 10 {
				if value, err := restored.ownValue(fmt.Append(nil, "number ", n)); err != nil || (value != nil) != (n < c.saved) {
					t.Errorf("number %d is %q, %v", n, value, err)
				}
			}
		})
	}
}

func TestRestartKeepsClaimsAndUploads(t *testing.T) {
	st := store.NewMem(vfs.Default)
	paused := open(t, st)
	o := options(t, st)
	restart := func(s *Store) *Store {
		directory := s.marker.Directory
		must(t, s.Close())
		s, err := Open(t.Context(), o)
		must(t, err)
		if directory != "" && s.marker.Directory != directory {
			t.Fatal("the copy was not used")
		}
		return s
	}
	s := restart(New(o))
	must(t, fill(t, s, "value").Commit())
	save(t, s)
	s = restart(s)
	must(t, s.takeBase(t.Context()))
	if err := fill(t, paused, "lost").Commit(); !errors.Is(err, ErrFenced) {
		t.Fatalf("the first writer has got %v", err)
	}
	s = restart(s)
	defer func() { must(t, s.Close()) }()
	uploaded, err := s.uploadedFiles(t.Context())
	if err != nil || len(uploaded) == 0 {
		t.Fatalf("the next base snapshot would upload everything: %v", err)
	}
	for _, key := range uploaded {
		must(t, st.Delete(t.Context(), o.Prefix+key))
	}
	must(t, s.takeBase(t.Context()))
	want(t, open(t, st), "value")
}

func TestDamagedCopyIsReplaced(t *testing.T) {
	o := options(t, store.NewMem(vfs.Default))
	for i, pattern := range []string{"db-*/*.sst", "db-*/MANIFEST-*", markerFile, "nothing"} {
		s, err := Open(t.Context(), o)
		must(t, err)
		if i == 0 {
			must(t, fill(t, s, "value").Commit())
		}
		want(t, s, "value")
		must(t, errors.Join(s.takeBase(t.Context()), s.Close()))
		files, _ := filepath.Glob(filepath.Join(o.Dir, pattern))
		for _, file := range files {
			must(t, os.Truncate(file, 10))
		}
	}
}

// A late claim can take the place of a deleted commit, directly before the entries that are kept.
func TestFollowerDoesNotSkipDeletedCommit(t *testing.T) {
	st := store.NewMem(vfs.Default)
	writer := open(t, st)
	s := New(options(t, st))
	defer func() { must(t, s.Close()) }()
	follow(t, s, writer)
	must(t, errors.Join(commitNumber(t, writer, 0), writer.takeBase(t.Context()), commitNumber(t, writer, 1)))
	must(t, st.PutIfAbsent(t.Context(), s.key("log", 2), (&entry{kind: claimEntry}).encode()))
	if _, err := s.Follow(t.Context(), writer.TakeStep()); !errors.Is(err, errUnusable) {
		t.Fatalf("got %v", err)
	}
	follow(t, s, writer)
}

func TestRetainedLogIsReleased(t *testing.T) {
	s := open(t, store.NewMem(vfs.Default))
	needed := true
	s.o.Needed = func(uint64) (Need, bool) { return Need{From: 3}, needed }
	must(t, errors.Join(commitNumber(t, s, 0), commitNumber(t, s, 1), commitNumber(t, s, 2), s.takeBase(t.Context())))
	for _, want := range []string{"[1 3 4]", "[1]"} {
		pending, err := s.release(t.Context())
		must(t, err)
		if entries, _ := s.sequences(t.Context(), "log"); fmt.Sprint(entries) != want || pending != needed {
			t.Errorf("the log has %v, want %s; pending: %t", entries, want, pending)
		}
		needed = false
	}
	var r retention
	for n := range uint64(100) {
		r.add(baseMark{n, n * baseBytes}, 0)
	}
	if kept := 99 - r.bases[0].sequence; kept*baseBytes != retainedBytes {
		t.Errorf("a follower may keep the log of %d base snapshots", kept)
	}
}

// pairedReads lets a request for an entry after the second proceed only together with another.
type pairedReads struct {
	store.Storage
	pair chan struct{}
}

func (p pairedReads) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if key > fmt.Sprintf("db/log/%020d", 2) {
		select {
		case p.pair <- struct{}{}:
		case <-p.pair:
		case <-time.After(time.Minute):
			return nil, errors.New("the log is read one entry at a time")
		}
	}
	return p.Storage.Get(ctx, key)
}

func TestReplayReadsAhead(t *testing.T) {
	st := store.NewMem(vfs.Default)
	writer := open(t, st)
	for n := range aheadEntries + 3 {
		must(t, commitNumber(t, writer, n))
	}
	s := New(options(t, pairedReads{st, make(chan struct{})}))
	defer func() { must(t, s.Close()) }()
	follow(t, s, writer)
	large := strings.Repeat("x", aheadBytes)
	must(t, fill(t, writer, large).Commit())
	want(t, open(t, st), large)
}
