package streamlog

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"time"

	"github.com/weirflow/weir/streamlog/journal"
)

// Bucket stores offloaded files. It must be safe for concurrent use. The log never overwrites an object.
type Bucket interface {
	// Upload creates an object.
	Upload(ctx context.Context, name string, data io.Reader) error
	// Read fills p from a position. Its error wraps ErrNoObject if the object is missing, and ErrCorrupt if it is too short.
	Read(ctx context.Context, name string, p []byte, position int64) error
	// Delete removes an object, and any incomplete upload of it. A missing object is no error.
	Delete(ctx context.Context, name string) error
}

const (
	uploadTimeout    = 30 * time.Minute
	maxFailedUploads = 100
	// wideSortUptime is how long a new leader sorts only one extent at a time, because it may not last for more.
	wideSortUptime = 30 * time.Second
)

// runOffload has its own goroutine, so that slow uploads do not delay retention.
func (l *Log) runOffload(ctx context.Context) {
	ticker := time.NewTicker(l.o.MaintenanceInterval)
	defer ticker.Stop()
	rolled := l.rolled
	for {
		select {
		case <-ticker.C:
		case <-rolled:
		case <-ctx.Done():
			return
		}
		rolled = l.rolled
		if err := l.offload(ctx); err != nil && ctx.Err() == nil {
			l.o.Log.Error("cannot offload stream files to the bucket; they stay on the disk until a retry succeeds", "err", err)
			rolled = nil
		}
	}
}

// offload moves the files that are due to the bucket, and deletes the objects that are no longer needed.
func (l *Log) offload(ctx context.Context) (err error) {
	l.offloading.Lock()
	defer l.offloading.Unlock()
	defer func() { l.inspect(func(*state) { l.mu.stats.BucketFailure = err }) }()
	if err := l.checkMarker(ctx); err != nil {
		return err
	}
	for {
		// Uploads need no permission to delete. However, each failed one leaves an object, and those must not pile up.
		deleteErr := l.deleteObjects(ctx)
		if deleteErr != nil && l.offloading.failed && l.countUnreferenced() >= maxFailedUploads {
			return deleteErr
		}
		f, err := l.prepareUpload(ctx)
		if f != nil {
			err = l.upload(ctx, f)
			l.offloading.failed = err != nil
		}
		if f == nil || err != nil {
			return errors.Join(err, deleteErr)
		}
	}
}

// prepareUpload seals and sorts extents until a file is ready for the bucket. It returns nil if none is due.
func (l *Log) prepareUpload(ctx context.Context) (*file, error) {
	l.maintaining.Lock()
	defer l.maintaining.Unlock()
	for {
		if err := l.removeUnreferenced(ctx); err != nil {
			return nil, err
		}
		l.measureFreeSpace()
		var plan offloadPlan
		l.inspect(func(s *state) {
			wide := l.crowdedLocked() && l.uptime() >= wideSortUptime
			plan = s.planOffload(l.quotaPartLocked(l.o.LocalBytes, 4), l.o.ExtentSize, l.mu.free/2, wide, l.shortLocked())
		})
		var err error
		switch {
		case plan.sealActive:
			err = l.sealActive(ctx)
		case plan.sortPack != nil:
			err = l.sortPacked(ctx, plan.sortPack)
		case len(plan.inputs) > 0:
			err = l.rewrite(ctx, plan.rewritePlan)
		default:
			return plan.upload, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// upload copies a file to the bucket and reads it back. The journal has the object's name before the object exists, so
// a crash cannot leave an unknown object. The name is random because a restored log uses file numbers again.
func (l *Log) upload(ctx context.Context, f *file) error {
	unpin, ok := l.pin(f)
	if !ok {
		return nil
	}
	defer unpin()
	r := l.newBackgroundReader()
	defer r.Close()
	if err := r.copyFile(ctx, io.Discard, f, f.Size); err != nil {
		return err
	}
	name := fmt.Sprintf("%s/%s.%s", l.objectDir(), f.Name, rand.Text())
	if err := l.changeObjects(ctx, objectsChange{Register: []string{name}}); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, uploadTimeout)
	defer cancel()
	if err := l.o.Bucket.Upload(limited, name, journal.Scan(r.handle, f.Size)); err != nil {
		return fmt.Errorf("uploading %s: %w", name, err)
	}
	if err := journal.Copy(io.Discard, scan(object{ctx, l.o.Bucket, name}, f.Size), 0, f.Size); err != nil {
		return fmt.Errorf("reading back the uploaded object %s: %w", name, err)
	}
	if err := l.writeIndexFile(f, r); err != nil {
		return err
	}
	return l.changeObjects(ctx, objectsChange{Uploaded: map[string]string{f.Name: name}})
}

// writeIndexFile keeps the seal on the disk until the file is archived, so that recovery does not depend on the bucket.
func (l *Log) writeIndexFile(f *file, r *Reader) error {
	if f.Pack != nil {
		return nil
	}
	var entry journal.Entry
	_, seal := entry.Add(make([]byte, f.Size-f.Seal))
	err := r.use(f, func(handle io.ReaderAt) error {
		if err := journal.ReadAt(handle, seal, f.Seal); err != nil {
			return err
		}
		return journal.Copy(io.Discard, bytes.NewReader(seal), f.Seal, f.Size)
	})
	if err != nil {
		return err
	}
	return journal.WriteFile(l.store, f.indexName(), &entry)
}

func (l *Log) changeObjects(ctx context.Context, c objectsChange) error {
	return l.execute(ctx, func(*state) (*command, error) { return &command{Objects: &c}, nil })
}

// deleteObjects deletes the objects that the journal lists as unreferenced. It never lists the bucket.
func (l *Log) deleteObjects(ctx context.Context) error {
	var names map[string]bool
	err := l.inspectSettled(ctx, func(s *state) {
		if l.mu.archiveReaders > 0 {
			return
		}
		names = maps.Clone(s.unreferenced)
		for f := range l.mu.pins {
			delete(names, f.Object)
		}
	})
	var deleted []string
	for name := range names { // in random order, so that one object cannot block the others
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		err = l.o.Bucket.Delete(limited, name)
		cancel()
		if err != nil {
			err = fmt.Errorf("deleting the unused object %s: %w", name, err)
			break
		}
		deleted = append(deleted, name)
	}
	if len(deleted) == 0 {
		return err
	}
	return errors.Join(err, l.changeObjects(ctx, objectsChange{Deleted: deleted}))
}
