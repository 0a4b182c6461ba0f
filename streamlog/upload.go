package streamlog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/batch"
)

// An upload has the batches that one task of a sink has sent to this shard for one checkpoint, so that the commit need not
// carry them. It is only a cache, in memory or in a temporary file: the checkpoint has the durable copy. If it were the only
// copy, it would have to follow every move, and could never expire, because a savepoint may be restored at any time.

const (
	maxUploadID = 64
	// The limits of all uploads of a shard together. Their files may take a quarter of the free disk space.
	maxSinkUploads  = 1 << 16
	maxUploadFiles  = 512
	maxUploadMemory = 32 << 20
	// uploadLease is how long an unused upload is kept.
	uploadLease = 30 * time.Minute
)

// Frame is one batch for a partition.
type Frame struct {
	Partition int32
	Data      []byte
}

type uploadKey struct {
	Stream [16]byte
	ID     string
}

type sinkUpload struct {
	batches []stagedBatch
	// sequences has the latest request with batches for each partition.
	sequences map[int32]int64
	used      time.Time
	charged   uploadUsage
	// While a request is writing, it owns the spool, which may be nil.
	writing *Commit
	spool   *spool
}

type uploadUsage struct{ memory, disk, files, batches int64 }

func (u *uploadUsage) add(other uploadUsage, sign int64) {
	u.memory += sign * other.memory
	u.disk += sign * other.disk
	u.files += sign * other.files
	u.batches += sign * other.batches
}

// uploadTable is guarded by the log's lock.
type uploadTable struct {
	byKey map[uploadKey]*sinkUpload
	total uploadUsage
	// added wakes runUploadExpiry.
	added chan struct{}
}

// Upload validates and copies batches for partitions that this log leads, for a later [Transaction.AddUpload]. The
// sequence number, from 1, rises with each request of the upload. A partition ignores a request that is not its latest.
func (l *Log) Upload(to Stream, id string, sequence int64, frames []Frame) error {
	if id == "" || len(id) > maxUploadID || sequence < 1 {
		return fmt.Errorf("%w: an upload needs an id of up to %d bytes, and a positive sequence number", batch.ErrInvalid, maxUploadID)
	}
	batches := make([]stagedBatch, 0, len(frames))
	for _, f := range frames {
		b, err := l.validateOutput(to.Name, f.Partition, f.Data)
		if err != nil {
			return err
		}
		batches = append(batches, b)
	}
	key := uploadKey{to.ID, id}
	free := l.dir.Free()
	l.mu.Lock()
	defer l.mu.Unlock()
	u, err := l.awaitUploadLocked(to, key, batches)
	if err != nil {
		return err
	}
	batches = slices.DeleteFunc(batches, func(b stagedBatch) bool { return sequence <= u.sequences[b.to.Index] })
	if len(batches) == 0 {
		return nil
	}
	onDisk, err := l.mu.staging.uploads.admit(key, u, batches, l.o.testing.maxInline, free-l.o.MinFree)
	if err != nil {
		return err
	}
	u.writing = &Commit{done: make(chan struct{})}
	err = l.whileUnlocked(func() error { return u.keep(l, batches, onDisk) })
	u.writing.finish(nil)
	u.writing = nil
	if l.mu.staging.uploads.byKey[key] != u {
		return l.whileUnlocked(func() error {
			u.spool.close()
			return fmt.Errorf("%w: the upload has been discarded", ErrUnavailable)
		})
	}
	if err != nil {
		return err
	}
	for _, b := range batches {
		u.sequences[b.to.Index] = sequence
	}
	u.batches = append(u.batches, batches...)
	return nil
}

// awaitUploadLocked returns an upload that no other request is writing, and completes the partitions of the batches.
func (l *Log) awaitUploadLocked(to Stream, key uploadKey, batches []stagedBatch) (*sinkUpload, error) {
	u := l.mu.staging.uploads.byKey[key]
	for u != nil && u.writing != nil && l.awaitLocked(l.ctx, u.writing) == nil {
		u = l.mu.staging.uploads.byKey[key]
	}
	if l.ctx.Err() != nil {
		return nil, ErrClosed
	}
	if _, err := l.mu.state.matching(to); err != nil {
		return nil, err
	}
	for i := range batches {
		_, p, err := l.mu.state.lookupLed(Partition{to.Name, batches[i].to.Index})
		if err != nil {
			return nil, err
		}
		batches[i].to = p.id
	}
	if u == nil {
		u = &sinkUpload{sequences: map[int32]int64{}}
	}
	return u, nil
}

// admit reserves room for batches: in memory while the upload is small, and otherwise on the disk.
func (t *uploadTable) admit(key uploadKey, u *sinkUpload, batches []stagedBatch, small, free int64) (onDisk bool, _ error) {
	cost := uploadUsage{batches: int64(len(batches))}
	for _, b := range batches {
		cost.memory += int64(b.size)
	}
	onDisk = u.charged.memory+cost.memory > small || t.total.memory+cost.memory > maxUploadMemory
	if onDisk {
		cost = uploadUsage{disk: cost.memory, files: 1 - u.charged.files, batches: cost.batches}
	}
	next := t.total
	next.add(cost, 1)
	if onDisk && next.disk > free/4 || next.files > maxUploadFiles || next.batches > maxTransactionBatches ||
		t.byKey[key] == nil && len(t.byKey) >= maxSinkUploads {
		return false, fmt.Errorf("%w: this broker has no room for more uploads; send the batches with the commit", ErrUnavailable)
	}
	t.total = next
	t.byKey[key] = u
	u.charged.add(cost, 1)
	u.used = time.Now()
	signal(t.added)
	return onDisk, nil
}

// keep makes batches independent of the memory of their request.
func (u *sinkUpload) keep(l *Log, batches []stagedBatch, onDisk bool) (err error) {
	if onDisk && u.spool == nil {
		u.spool, err = l.newSpool()
	}
	for i := 0; err == nil && i < len(batches); i++ {
		if onDisk {
			err = u.spool.store(&batches[i])
		} else {
			batches[i].data = slices.Clone(batches[i].data)
		}
	}
	return err
}

// discardUploads ignores the keys that it does not know.
func (l *Log) discardUploads(keys []uploadKey) {
	if len(keys) == 0 {
		return
	}
	var spools []*spool
	l.inspect(func(*state) {
		t := &l.mu.staging.uploads
		for _, key := range keys {
			if u := t.byKey[key]; u != nil {
				delete(t.byKey, key)
				t.total.add(u.charged, -1)
				if u.writing == nil {
					spools = append(spools, u.spool)
				}
			}
		}
	})
	for _, s := range spools {
		s.close()
	}
}

// runUploadExpiry looks for unused uploads once a minute, while there are any, and discards all when the log closes.
func (l *Log) runUploadExpiry(ctx context.Context) {
	t := &l.mu.staging.uploads
	for closed := false; !closed; {
		select {
		case <-t.added:
			_ = retry.Sleep(ctx, time.Minute) // the context is checked below
		case <-ctx.Done():
		}
		closed = ctx.Err() != nil
		var expired []uploadKey
		l.inspect(func(*state) {
			for key, u := range t.byKey {
				if closed || time.Since(u.used) > uploadLease {
					expired = append(expired, key)
				} else {
					signal(t.added)
				}
			}
		})
		l.discardUploads(expired)
	}
}

// uploadPart describes the batches that a shard has of an upload for some partitions, which are sorted.
type uploadPart struct {
	Key            uploadKey
	Partitions     []int32
	Batches, Bytes int64
}

// uploadsMethod asks a shard what it has of some uploads for some partitions, or tells it to discard them.
const uploadsMethod Method[uploadsRequest, uploadsReply] = "uploads"

type uploadsRequest struct {
	Keys       []uploadKey
	Partitions []partitionID
	Discard    bool
}

// uploadsReply has a part for each key.
type uploadsReply struct{ Parts []uploadPart }

func (l *Log) describeUploads(_ context.Context, q uploadsRequest) (reply uploadsReply, _ error) {
	if q.Discard {
		l.discardUploads(q.Keys)
		return reply, nil
	}
	wanted := map[partitionID]bool{}
	for _, id := range q.Partitions {
		wanted[id] = true
	}
	seen := map[uploadKey]bool{} // An upload that is named twice is missing the second time.
	for _, key := range q.Keys {
		var batches []stagedBatch
		l.inspect(func(*state) {
			if u := l.mu.staging.uploads.byKey[key]; u != nil && !seen[key] {
				u.used = time.Now()
				batches = u.batches
			}
		})
		seen[key] = true
		part := uploadPart{Key: key}
		partitions := map[int32]bool{}
		for _, b := range batches {
			if wanted[b.to] {
				partitions[b.to.Index] = true
				part.Batches++
				part.Bytes += int64(b.size)
			}
		}
		part.Partitions = slices.Sorted(maps.Keys(partitions))
		reply.Parts = append(reply.Parts, part)
	}
	return reply, nil
}

// uploadedLocked returns the batches of a part, unless the upload has changed since it was described.
func (l *Log) uploadedLocked(part *uploadPart) (batches []stagedBatch, ok bool) {
	if u := l.mu.staging.uploads.byKey[part.Key]; u != nil {
		for _, b := range u.batches {
			if _, found := slices.BinarySearch(part.Partitions, b.to.Index); found {
				batches = append(batches, b)
			}
		}
	}
	return batches, int64(len(batches)) == part.Batches
}
