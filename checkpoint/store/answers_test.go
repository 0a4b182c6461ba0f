package store_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/flow"
)

// lists is a storage with listings of its own.
type lists struct {
	store.Storage
	list func(all []store.Info) ([]store.Info, error)
}

func (l lists) List(ctx context.Context, prefix string) iter.Seq2[store.Info, error] {
	return func(yield func(store.Info, error) bool) {
		var all []store.Info
		for info, err := range l.Storage.List(ctx, prefix) {
			if err != nil {
				yield(info, err)
				return
			}
			all = append(all, info)
		}
		all, err := l.list(all)
		for _, info := range all {
			if !yield(info, nil) {
				return
			}
		}
		if err != nil {
			yield(store.Info{}, err)
		}
	}
}

func newestFirst(all []store.Info) ([]store.Info, error) {
	slices.Reverse(all)
	return all, nil
}

// TestUnordered is a job in a storage whose listings have no order: it goes on from its checkpoint.
func TestUnordered(t *testing.T) {
	t.Parallel()
	st := lists{store.NewMem(vfs.Default), newestFirst}
	for want := 1; want <= 4; want++ {
		j := store.OpenJob(st, "job", store.JobOptions{})
		at, m, err := j.Claim(t.Context(), 0)
		if int(at) != want || err != nil || (m != nil) != (want > 1) || m != nil && int(m.Epoch) != want-1 {
			t.Fatal(at, m, err)
		}
		if err := j.Commit(t.Context(), &checkpoint.Manifest{Job: "job", Attempt: uint64(at), Epoch: uint64(want)}); err != nil {
			t.Fatal(err)
		}
		for part := range 2 {
			if err := j.WriteJournal(t.Context(), at, part, part == 0, []byte{byte(part)}); err != nil {
				t.Fatal(err)
			}
		}
		if parts, err := j.ReadJournal(t.Context(), at+1); err != nil || len(parts) != 2 || parts[0][0] != 0 {
			t.Error(parts, err)
		}
	}
	// Their keys are not in the order of their names.
	for _, id := range []flow.JobID{"a", "a-b"} {
		if _, _, err := store.OpenJob(st, id, store.JobOptions{}).Claim(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := store.Jobs(t.Context(), st); err != nil || !slices.Equal(got, []flow.JobID{"a", "a-b", "job"}) {
		t.Error(got, err)
	}
	if err := store.OpenJob(st, "job", store.JobOptions{}).Remove(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestListResumes: a listing that breaks off is gone on with, and one without an order is not told for whole.
func TestListResumes(t *testing.T) {
	t.Parallel()
	mem := store.NewMem(vfs.Default)
	var want []string
	for i := range 6 {
		want = append(want, fmt.Sprint("k", i))
		if err := mem.PutIfAbsent(t.Context(), want[i], nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, ordered := range []bool{true, false} {
		try := 0
		got, err := storetest.Keys(t.Context(), store.Retry(lists{mem, func(all []store.Info) ([]store.Info, error) {
			if !ordered {
				slices.Reverse(all)
			}
			try++
			if try < 3 {
				return all[:2*try], store.ErrTemporary
			}
			return all, nil
		}}, quick), "")
		if ordered && (err != nil || !slices.Equal(got, want)) || !ordered && !errors.Is(err, store.ErrTemporary) {
			t.Errorf("ordered %t: %q, %v", ordered, got, err)
		}
	}
}

// TestClaimWhilePruned begins an attempt while another one prunes the log and has not come to its end: of the entries
// that were listed the manifest is gone and the next one there. That is not a log whose manifest was lost.
func TestClaimWhilePruned(t *testing.T) {
	t.Parallel()
	b := open(t, store.JobOptions{Retain: 1})
	b.must(b.commit(1, 10))
	_, err := b.j.Collect(t.Context())
	b.must(err)
	b.claim()
	slow := storetest.NewFaulty(b.dir, 1, storetest.Faults{})
	next := &book{t: t, dir: b.dir, j: store.OpenJob(slow, "job", store.JobOptions{Retry: quick})}
	once := false
	slow.Hook(func(op, _ string) error {
		if op != "get" || once {
			return nil
		}
		once = true
		b.must(b.commit(2, 10))
		return b.dir.Delete(t.Context(), fmt.Sprintf("jobs/job/log/%020d", 2))
	})
	next.claim()
	if next.m == nil || next.m.Epoch != 2 {
		t.Fatalf("the attempt begins with %v, want epoch 2", next.m)
	}
}

// TestListedAndGone is a log whose newest entry is listed and never there, and one that has an entry which is never
// listed. Both end, and neither says that anything was lost.
func TestListedAndGone(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	mem := store.NewMem(vfs.Default)
	if _, _, err := store.OpenJob(mem, "job", store.JobOptions{}).Claim(ctx, 0); err != nil {
		t.Fatal(err)
	}
	gone := storetest.NewFaulty(mem, 1, storetest.Faults{})
	gone.Hook(func(op, key string) error {
		if op == "get" {
			return fmt.Errorf("%w: %s", store.ErrNotFound, key)
		}
		return nil
	})
	hidden := lists{mem, func([]store.Info) ([]store.Info, error) { return nil, nil }}
	for _, st := range []store.Storage{gone, hidden} {
		_, _, err := store.OpenJob(st, "job", store.JobOptions{Retry: quick}).Claim(ctx, 0)
		if !errors.Is(err, store.ErrTemporary) || errors.Is(err, store.ErrNotFound) || strings.Contains(err.Error(), "anew") {
			t.Errorf("%T: %v", st, err)
		}
	}
}

// TestNewerLog is a log that a newer release has written: nothing of it is lost, and the job is not to begin anew.
func TestNewerLog(t *testing.T) {
	t.Parallel()
	b := open(t, store.JobOptions{})
	b.must(b.commit(1, 10))
	path := filepath.Join(b.dir.String(), fmt.Sprintf("jobs/job/log/%020d", 2))
	entry, err := os.ReadFile(path)
	b.must(err)
	entry[4] += 2 // the version
	body := entry[:len(entry)-4]
	binary.LittleEndian.PutUint32(entry[len(body):], crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	b.must(os.WriteFile(path, entry, 0o600))
	_, _, err = b.j.Claim(t.Context(), 0)
	if !errors.Is(err, checkpoint.ErrVersion) || !strings.Contains(err.Error(), "newer") || strings.Contains(err.Error(), "anew") {
		t.Error(err)
	}
}
