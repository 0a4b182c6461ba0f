package bucketstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/semaphore"

	"github.com/weirflow/weir/streamlog/journal"
)

// Open starts an epoch, and replaces the contents of the cache directory with the files in the bucket. The store works
// until ctx ends or another epoch starts. In the second case it calls resign, which must end ctx.
func Open(ctx context.Context, resign context.CancelCauseFunc, bucket Bucket, cache journal.Dir) (*Store, error) {
	s := &Store{ctx: ctx, resign: resign, bucket: bucket, cache: cache, concurrency: maxRequests}
	return s, s.recover()
}

func (s *Store) recover() error {
	if err := s.each(s.claim); err != nil {
		return err
	}
	objects, err := s.list()
	if err != nil {
		return err
	}
	previous := latest(objects, manifestDir)
	manifest, err := s.readManifest(objects, previous)
	if err != nil {
		return err
	}
	files, garbage := resolve(objects, manifest, previous)
	if len(files) == 0 && (len(manifest) > 0 || previous == 0 && len(garbage) > 0) {
		return cmp.Or(s.each(s.Confirm), fmt.Errorf("%w: objects have been deleted from the journal in streams.bucket; "+
			"restore them, or choose another directory to start without streams", journal.ErrCorrupt))
	}
	s.mu.files = files
	manifest = nil
	for _, f := range files {
		manifest = append(manifest, f.names()...)
	}
	slices.Sort(manifest)
	entry := journal.Entry{Metadata: []byte(strings.Join(manifest, "\n") + "\n")}
	if err := s.put(numbered(manifestDir, s.epoch), entry.Encode(0)); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		if strings.HasPrefix(name, manifestDir) {
			garbage = append(garbage, name)
		}
	}
	if err := s.delete(garbage); err != nil {
		s.cache.Log.Warn("cannot delete unused objects of the stream journal", "err", err)
	}
	return s.download()
}

func (s *Store) list() (map[string]int64, error) {
	ctx, cancel := context.WithTimeout(s.ctx, 10*requestTimeout)
	defer cancel()
	objects, err := s.bucket.List(ctx, "")
	return objects, s.classify(err)
}

func (s *Store) readManifest(objects map[string]int64, epoch uint64) ([]string, error) {
	if epoch == 0 {
		return nil, nil
	}
	name := numbered(manifestDir, epoch)
	data := make([]byte, objects[name])
	if err := s.each(func(ctx context.Context) error { return s.bucket.Get(ctx, name, data) }); err != nil {
		return nil, err
	}
	text, err := journal.ReadMetadata(bytes.NewReader(data), int64(len(data)), 0)
	if err != nil {
		return nil, fmt.Errorf("the object %s: %w", name, err)
	}
	return strings.Fields(string(text)), nil
}

// download fills the cache. The log verifies what it reads from there.
func (s *Store) download() error {
	if err := ClearCache(s.cache); err != nil {
		return err
	}
	var requests []func(context.Context) error
	memory := semaphore.NewWeighted(downloadMemory)
	for _, name := range slices.Sorted(maps.Keys(s.mu.files)) {
		if f := s.mu.files[name]; f.missing == nil {
			for _, p := range f.parts {
				requests = append(requests, func(context.Context) error {
					if err := memory.Acquire(s.ctx, min(p.size, downloadMemory)); err != nil {
						return err
					}
					defer memory.Release(min(p.size, downloadMemory))
					ctx, cancel := context.WithTimeout(s.ctx, requestTimeout*downloadMemory/partSize) // the downloads share the link
					defer cancel()
					return s.downloadPart(ctx, f, p)
				})
			}
		}
	}
	return s.each(requests...)
}

func (s *Store) downloadPart(ctx context.Context, f *file, p part) error {
	data := make([]byte, p.size)
	err := s.bucket.Get(ctx, p.name(), data)
	s.mu.Lock()
	defer s.mu.Unlock()
	if errors.Is(err, fs.ErrNotExist) { // the previous leader may still be removing the file
		f.lacks(p.position)
		return nil
	} else if err != nil {
		return err
	}
	handle, err := s.cache.FS.OpenReadWrite(s.cache.Join(p.file), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = handle.WriteAt(data, p.position)
	return errors.Join(err, handle.Close())
}

// ClearCache deletes the files in a cache directory, which no store may be using.
func ClearCache(cache journal.Dir) error {
	names, err := cache.List()
	for _, name := range names {
		if name != "lost+found" {
			err = errors.Join(err, cache.Remove(name))
		}
	}
	return err
}
