package storage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/weirflow/weir/checkpoint/store"
)

// base is the manifest of a base snapshot.
type base struct {
	Version int `json:"version"`
	// Sequence is the last log entry whose effects the files certainly contain.
	Sequence uint64 `json:"sequence"`
	// Files maps the names in Pebble's directory to keys below the store's prefix.
	Files map[string]string `json:"files"`
	// Claims are the entries that must not be deleted.
	Claims []uint64 `json:"claims"`
	// Moved is set in the mark of a move, which is no snapshot.
	Moved *store.MovedError `json:"moved,omitempty"`
}

const (
	baseVersion = 1
	// keptClaims is the number of earlier writers that remain fenced.
	keptClaims = 1000
)

// latestBase returns the zero value if there is no base snapshot.
func (s *Store) latestBase(ctx context.Context) (b base, _ error) {
	all, err := s.sequences(ctx, "base")
	if err != nil || len(all) == 0 {
		return b, err
	}
	key := s.key("base", all[len(all)-1])
	data, err := s.get(ctx, key)
	if err == nil {
		err = json.Unmarshal(data, &b)
	}
	if err == nil && b.Moved != nil {
		return base{}, b.Moved
	}
	if err == nil && b.Version != baseVersion {
		err = fmt.Errorf("it has version %d, which this release cannot read; upgrade this server", b.Version)
	}
	if err != nil {
		return b, fmt.Errorf("the base snapshot %s: %w", key, err)
	}
	return b, nil
}

func (s *Store) takeBases(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.due:
		}
		if err := s.takeBase(ctx); err != nil && ctx.Err() == nil {
			s.o.Log.Warn("taking a base snapshot; the log keeps growing until one succeeds", "err", err)
		}
	}
}

// takeBase publishes a base snapshot, and deletes what it supersedes.
func (s *Store) takeBase(ctx context.Context) (err error) {
	next := base{Version: baseVersion, Sequence: s.applied.Load(), Files: map[string]string{},
		Claims: s.base.Claims[max(len(s.base.Claims)-keptClaims, 0):]}
	if next.Sequence == s.base.Sequence {
		return nil
	}
	if err := s.flush(ctx); err != nil {
		return err
	}
	dir := filepath.Join(s.o.Dir, "base")
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := s.db.Checkpoint(dir); err != nil {
		return err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		key := s.base.Files[f.Name()]
		if kind := filepath.Ext(key); kind != ".sst" && kind != ".blob" { // Other files change under the same name.
			key = fmt.Sprintf("files/%020d-%s", next.Sequence, f.Name())
			if err := s.o.Storage.PutFile(ctx, s.o.Prefix+key, filepath.Join(dir, f.Name())); err != nil {
				return err
			}
		}
		next.Files[f.Name()] = key
	}
	manifest, err := json.Marshal(&next)
	if err != nil {
		return err
	}
	if err := s.o.Storage.PutIfAbsent(ctx, s.key("base", next.Sequence), manifest); err != nil {
		return err
	}
	s.base = next
	// A successor that claims the log after this check sees the new base.
	if err := s.CheckClaim(ctx); err != nil {
		return err
	}
	return s.collect(ctx)
}

func (s *Store) flush(ctx context.Context) error {
	s.flushingEarly.Store(s.db.Metrics().MemTable.Count == 1)
	defer s.flushingEarly.Store(false)
	flushed, err := s.db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// collect deletes the bases, entries and files that are older than the latest base, and that it does not need.
func (s *Store) collect(ctx context.Context) error {
	needed := map[string]bool{s.key("base", s.base.Sequence): true}
	for key := range maps.Values(s.base.Files) {
		needed[s.o.Prefix+key] = true
	}
	for claim := range slices.Values(s.base.Claims) {
		needed[s.key("log", claim)] = true
	}
	for _, directory := range []string{"base", "log", "files", tailDirectory} {
		var obsolete []string
		for info, err := range s.o.Storage.List(ctx, s.o.Prefix+directory+"/") {
			if err != nil {
				return err
			}
			if info.Key < s.key(directory, s.base.Sequence+1) && !needed[info.Key] {
				obsolete = append(obsolete, info.Key)
			}
		}
		for _, key := range obsolete {
			if err := s.o.Storage.Delete(ctx, key); err != nil {
				return err
			}
		}
	}
	return nil
}
