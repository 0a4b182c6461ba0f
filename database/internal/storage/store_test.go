package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint/store"
)

func options(t *testing.T, st store.Storage) Options {
	return Options{Storage: st, Prefix: "db/", Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler), BaseEntries: 1 << 30, PartBytes: 100}
}

func open(t *testing.T, st store.Storage) *Store {
	t.Helper()
	s, err := Open(t.Context(), options(t, st))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// fill sets 20 keys to a value, which takes several entries.
func fill(t *testing.T, s *Store, value string) *Batch {
	b := s.Begin(t.Context())
	for i := range 20 {
		b.Set(fmt.Append(nil, "key ", i), []byte(value))
	}
	return b
}

func want(t *testing.T, s *Store, value string) {
	t.Helper()
	for i := range 20 {
		got, closer, err := s.db.Get(fmt.Append(nil, "key ", i))
		if err != nil || string(got) != value {
			t.Fatalf("key %d is %q, %v, want %q", i, got, err, value)
		}
		_ = closer.Close()
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestBatchesAreAtomic(t *testing.T) {
	st := store.NewMem(vfs.Default)
	s := open(t, st)
	must(t, fill(t, s, "first").Commit())
	fill(t, s, "abandoned")
	want(t, s, "first")
	must(t, s.Begin(t.Context()).Commit())
	s = open(t, st)
	want(t, s, "first")
	must(t, s.takeBase(t.Context()))
	must(t, fill(t, s, "second").Commit())
	want(t, open(t, st), "second")
}

func TestBaseHasSeparatedValues(t *testing.T) {
	st, value := store.NewMem(vfs.Default), strings.Repeat("large", 2000)
	s := open(t, st)
	must(t, fill(t, s, value).Commit())
	must(t, s.takeBase(t.Context()))
	first := s.base.Files
	must(t, s.Begin(t.Context()).Commit())
	must(t, s.takeBase(t.Context()))
	shared := 0
	for name, key := range first {
		if strings.HasSuffix(name, ".blob") && s.base.Files[name] == key {
			shared++
		}
	}
	if shared == 0 {
		t.Errorf("the bases share no file of values: %v and %v", first, s.base.Files)
	}
	want(t, open(t, st), value)
}

// The entry that fences a writer must survive the truncation of the log.
func TestOldWriterStaysFenced(t *testing.T) {
	st := store.NewMem(vfs.Default)
	old := open(t, st)
	must(t, fill(t, old, "old").Commit())
	for range 2 {
		s := open(t, st)
		must(t, fill(t, s, "new").Commit())
		must(t, s.takeBase(t.Context()))
	}
	if err := fill(t, old, "lost").Commit(); !errors.Is(err, ErrFenced) || !errors.Is(old.takeBase(t.Context()), ErrFenced) {
		t.Fatalf("the old writer has got %v", err)
	}
	s := open(t, st)
	want(t, s, "new")
	if entries, _ := s.sequences(t.Context(), "log"); len(entries) != 4 {
		t.Errorf("the log has the entries %v, want only the claims", entries)
	}
}

// slowFetches calls a function before each download.
type slowFetches struct {
	store.Storage
	meanwhile func()
}

func (s slowFetches) Fetch(ctx context.Context, key, path string) error {
	s.meanwhile()
	return s.Storage.Fetch(ctx, key, path)
}

// A predecessor may replace its base snapshot in less time than its successor needs to restore one.
func TestSuccessorStopsBusyWriter(t *testing.T) {
	st := store.NewMem(vfs.Default)
	old, commits := open(t, st), 0
	advance := func() {
		if err := fill(t, old, fmt.Sprint(commits+1)).Commit(); !errors.Is(err, ErrFenced) {
			commits++
			must(t, errors.Join(err, old.takeBase(t.Context())))
		}
	}
	advance()
	s := open(t, slowFetches{st, advance})
	want(t, s, fmt.Sprint(commits))
	if commits < 2 {
		t.Error("the predecessor has not written during the restore")
	}
}

func TestDamagedLogIsReported(t *testing.T) {
	for part, damage := range map[string]func(store.Storage, string) error{
		"checksum": func(st store.Storage, key string) error {
			return st.Put(t.Context(), key, bytes.NewReader(make([]byte, 50)), 50)
		},
		"not found": func(st store.Storage, key string) error { return st.Delete(t.Context(), key) },
	} {
		st := store.NewMem(vfs.Default)
		s := open(t, st)
		must(t, fill(t, s, "value").Commit())
		must(t, damage(st, s.key("log", 2)))
		if _, err := Open(t.Context(), options(t, st)); err == nil || !strings.Contains(err.Error(), "entry 2") || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v, want %q", err, part)
		}
	}
}

func TestDeletedRangeIsFreed(t *testing.T) {
	st := store.NewMem(vfs.Default)
	s := open(t, st)
	s.o.PartBytes = 1 << 20
	b, random := fill(t, s, "kept"), rand.NewChaCha8([32]byte{})
	for i := range 6000 {
		value := make([]byte, 1000+i%2*4000) // Half of them are in blob files.
		_, _ = random.Read(value)
		b.Set(fmt.Append(nil, "rows ", i), value)
	}
	must(t, b.Commit())
	must(t, s.takeBase(t.Context()))
	stored := func() (size int64) {
		for info, err := range st.List(t.Context(), "db/") {
			must(t, err)
			size += info.Size
		}
		return size
	}
	before, reader := stored(), s.Snapshot()
	b = s.Begin(t.Context())
	b.DeleteRange([]byte("rows"), []byte("rowt"))
	must(t, b.Commit())
	time.AfterFunc(300*time.Millisecond, func() { _ = reader.Close() })
	timeout := time.After(time.Minute)
	for stored() > before/100 {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-timeout:
			t.Fatalf("the storage has %d of %d bytes", stored(), before)
		}
	}
	want(t, open(t, st), "kept")
}
