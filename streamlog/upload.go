package streamlog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/tenant"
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
	// token has begun the upload, and is charged for all of it.
	token   string
	charged uploadUsage
	// While a request is writing, it owns the spool, which may be nil.
	writing *Commit
	spool   *spool
}

// The resources that uploads share.
const (
	uploadMemory = iota
	uploadDisk
	uploadFiles
	uploadBatches
	uploadNames
	uploadResources
)

// uploadUsage has an amount of each resource.
type uploadUsage [uploadResources]int64

// uploadTable is guarded by the log's lock.
type uploadTable struct {
	byKey map[uploadKey]*sinkUpload
	total [uploadResources]tenant.Usage
	// share is [Limits.TokenShare].
	share int
	// added wakes runUploadExpiry.
	added chan struct{}
}

// Upload validates and copies batches for partitions that this log leads, for a later [Transaction.AddUpload]. The
// sequence number, from 1, rises with each request of the upload. A partition ignores a request that is not its latest.
// The token, which may be empty, gets its share of the room for uploads.
func (l *Log) Upload(token string, to Stream, id string, sequence int64, frames []Frame) error {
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
	u, err := l.awaitUploadLocked(token, to, key, batches)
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
func (l *Log) awaitUploadLocked(token string, to Stream, key uploadKey, batches []stagedBatch) (*sinkUpload, error) {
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
		u = &sinkUpload{token: token, sequences: map[int32]int64{}}
	}
	return u, nil
}

// admit reserves room for batches: in memory while the upload is small, and otherwise on the disk.
func (t *uploadTable) admit(key uploadKey, u *sinkUpload, batches []stagedBatch, small, free int64) (onDisk bool, _ error) {
	var size int64
	for _, b := range batches {
		size += int64(b.size)
	}
	limits := uploadUsage{uploadMemory: maxUploadMemory, uploadDisk: free / 4, uploadFiles: maxUploadFiles,
		uploadBatches: maxTransactionBatches, uploadNames: maxSinkUploads}
	fits := func(resource int, n int64) bool {
		return t.total[resource].Admit(tenant.Limit{Size: limits[resource], Share: t.share}, u.token, n) == nil
	}
	cost := uploadUsage{uploadBatches: int64(len(batches)), uploadNames: 1 - u.charged[uploadNames]}
	onDisk = u.charged[uploadMemory]+size > small || !fits(uploadMemory, size)
	if onDisk {
		cost[uploadDisk] = size
		cost[uploadFiles] = 1 - u.charged[uploadFiles]
	} else {
		cost[uploadMemory] = size
	}
	for resource, n := range cost {
		if !fits(resource, n) {
			return false, fmt.Errorf("%w: this broker has no room for more uploads of the token; send the batches with the commit", ErrUnavailable)
		}
	}
	t.charge(u, cost, 1)
	t.byKey[key] = u
	u.used = time.Now()
	signal(t.added)
	return onDisk, nil
}

func (t *uploadTable) charge(u *sinkUpload, cost uploadUsage, sign int64) {
	for resource, n := range cost {
		t.total[resource].Add(u.token, sign*n)
		u.charged[resource] += sign * n
	}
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
				t.charge(u, u.charged, -1)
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
