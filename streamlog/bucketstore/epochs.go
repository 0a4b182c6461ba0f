package bucketstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/weirflow/weir/internal/base/fencedlog"
	"github.com/weirflow/weir/streamlog/journal"
)

// epochs returns a log that consists of claims alone.
func (s *Store) epochs() fencedlog.Log {
	return fencedlog.Log{Objects: claimObjects{s.bucket}, Prefix: epochDir, Digits: epochDigits}
}

// claim starts the next epoch.
func (s *Store) claim(ctx context.Context) (err error) {
	text := []byte("Never delete this object.\n")
	if s.epoch, err = s.epochs().Claim(ctx, 0, text); err != nil {
		return fmt.Errorf("claiming the next epoch: %w", err)
	}
	return s.epochs().Probe(ctx, s.epoch, text)
}

// Confirm implements [journal.Store].
func (s *Store) Confirm(ctx context.Context) error {
	err := s.epochs().Confirm(ctx, s.epoch, s.epoch, func([]byte) bool { return false })
	if !errors.Is(err, fencedlog.ErrTaken) {
		return s.classify(err)
	}
	s.resign(journal.ErrFenced)
	return journal.ErrFenced
}

// claimObjects are objects of which only the existence matters.
type claimObjects struct{ bucket Bucket }

// Create implements [fencedlog.Objects]. The errors of a [Bucket] do not say whether the condition has failed.
func (o claimObjects) Create(ctx context.Context, key string, data []byte) (bool, error) {
	err := o.bucket.Put(ctx, key, data, true)
	if err == nil {
		return true, nil
	}
	if _, found, _ := o.Read(ctx, key); found { // Otherwise the first error says more.
		return false, nil
	}
	return false, err
}

// Read implements [fencedlog.Objects].
func (o claimObjects) Read(ctx context.Context, key string) ([]byte, bool, error) {
	_, err := o.bucket.Size(ctx, key)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	return nil, err == nil, err
}

// Keys implements [fencedlog.Objects].
func (o claimObjects) Keys(ctx context.Context, prefix string) ([]string, error) {
	sizes, err := o.bucket.List(ctx, prefix)
	return slices.Collect(maps.Keys(sizes)), err
}
