package storage

import (
	"context"
	"maps"
	"slices"
	"time"
)

const (
	// A follower may keep the log of up to retainedBases base snapshots, with retainedBytes or the size of the store, whichever is more.
	// Beyond that, a base snapshot is faster to restore.
	retainedBases = 64
	retainedBytes = 1 << 30
	// releaseInterval is how often the store asks whether followers still need what it has kept for them.
	releaseInterval = 5 * time.Second
)

// Need is what followers may still read, besides the latest base snapshot and the log after it.
type Need struct {
	// From is the first entry of the log.
	From uint64
	// Files indicates that one may be fetching an earlier base snapshot.
	Files bool
}

// retention is what a writer knows about the superseded entries and files.
type retention struct {
	// bases are the recent base snapshots.
	bases []baseMark
	// kept is what the last collection has left, and pending says that this is more than the store itself needs.
	kept    Need
	pending bool
}

// baseMark is a base snapshot with the size of all commits before it.
type baseMark struct{ sequence, bytes uint64 }

func (r *retention) add(latest baseMark, storeBytes uint64) {
	r.bases = append(r.bases, latest)
	for len(r.bases) > retainedBases || len(r.bases) > 2 && latest.bytes-r.bases[0].bytes > max(retainedBytes, storeBytes) {
		r.bases = r.bases[1:]
	}
}

// Truncated returns the entry before which this writer has deleted the log. Any goroutine may call it.
func (s *Store) Truncated() uint64 { return s.truncated.Load() }

func (s *Store) need() Need {
	if s.o.Needed != nil {
		if n, ok := s.o.Needed(s.retention.bases[0].sequence); ok {
			n.From = min(n.From, s.base.Sequence)
			return n
		}
	}
	return Need{From: s.base.Sequence + 1}
}

// release deletes what followers no longer need, and reports whether they still keep something.
func (s *Store) release(ctx context.Context) (pending bool, err error) {
	s.flushing.Lock()
	defer s.flushing.Unlock()
	if s.retention.pending && s.need() != s.retention.kept {
		err = s.collect(ctx)
	}
	return s.retention.pending, err
}

// collect deletes the bases, entries and files that are older than the latest base, and that neither it nor a follower needs.
func (s *Store) collect(ctx context.Context) error {
	// A successor that claims the log after this check sees the latest base.
	if err := s.CheckClaim(ctx); err != nil {
		return err
	}
	needed := map[string]bool{s.key("base", s.base.Sequence): true}
	for key := range maps.Values(s.base.Files) {
		needed[s.o.Prefix+key] = true
	}
	for claim := range slices.Values(s.base.Claims) {
		needed[s.key("log", claim)] = true
	}
	n := s.need()
	s.truncated.Store(max(n.From, s.truncated.Load()))
	for _, directory := range []string{"base", "log", "files", tailDirectory} {
		end := s.base.Sequence + 1
		isLog := directory == "log" || directory == tailDirectory
		if isLog {
			end = n.From
		}
		if isLog && n.From == s.retention.kept.From || directory == "files" && n.Files {
			continue
		}
		if err := s.deleteBefore(ctx, directory, end, needed); err != nil {
			return err
		}
	}
	s.retention.kept = n
	s.retention.pending = n.Files || n.From < s.base.Sequence
	return nil
}

func (s *Store) deleteBefore(ctx context.Context, directory string, sequence uint64, needed map[string]bool) error {
	var obsolete []string
	end := s.key(directory, sequence)
	for info, err := range s.o.Storage.List(ctx, s.o.Prefix+directory+"/") {
		if err != nil {
			return err
		}
		if info.Key < end && !needed[info.Key] {
			obsolete = append(obsolete, info.Key)
		}
	}
	for _, key := range obsolete {
		if err := s.o.Storage.Delete(ctx, key); err != nil {
			return err
		}
	}
	return nil
}
