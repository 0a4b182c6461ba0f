package streamlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/journal"
	"github.com/weirflow/weir/streamlog/tenant"
)

// Errors about blobs wrap these.
var (
	ErrNoBlob     = errors.New("no such object")
	ErrBlobExists = errors.New("the object or a later one exists")
	// ErrBlobRejected means that a limit or an unfinished upgrade prevents a write, until an operator acts.
	ErrBlobRejected = errors.New("the cluster cannot store the object")
)

const (
	// BlobChunk is the size of a blob's chunks. A blob of up to this size is written with one journal entry.
	BlobChunk = 1 << 20
	// A conditional write of up to smallBlob bytes is an entry of a commit log. It may use reserves, because deleting a job
	// or a table begins with such a write.
	smallBlob = 64 << 10
	// maxUploads bounds the concurrent writes of more than smallBlob bytes, each of which has two buffers of a chunk.
	maxUploads = 64
)

// BlobWrite describes a blob to store.
type BlobWrite struct {
	Key  string
	Size int64
	If   BlobCondition
	// Nonce, unless it is 0, identifies the write. A repetition that finds its own blob succeeds without an effect.
	Nonce uint64
}

type chunkBuffer struct {
	data    []byte
	builder batch.Builder
}

var chunkBuffers = sync.Pool{New: func() any { return new(chunkBuffer) }}

// read returns a batch with the next bytes, which is valid until the next call.
func (c *chunkBuffer) read(from io.Reader, size int) (batch.Batch, error) {
	c.data = slices.Grow(c.data[:0], size)[:size]
	if _, err := io.ReadFull(from, c.data); err != nil {
		return nil, fmt.Errorf("receiving the object: %w", err)
	}
	c.builder.Add(&batch.Record{Value: c.data})
	return c.builder.Finish(batch.NoProducer), nil
}

// blobUpload is a write in progress.
type blobUpload struct {
	BlobWrite
	log *Log
	// id is 0 until the first chunk is queued.
	id                 uint64
	queued, appendTime int64
	// commit has the latest chunk. Once that of the last chunk is done, refused is valid.
	commit  *Commit
	refused bool
}

// PutBlob stores the next w.Size bytes of a reader, and returns when they are durable. If the condition does not hold, it
// returns [ErrBlobExists]. After other errors, the blob may have been stored if all its bytes were read.
func (l *Log) PutBlob(ctx context.Context, w BlobWrite, from io.Reader) error {
	if w.Key == "" || w.Size < 0 || w.If > IfLast {
		return fmt.Errorf("invalid write of %d bytes to the key %.100q with condition %d", w.Size, w.Key, w.If)
	}
	if !l.AcceptsBlobs() {
		return fmt.Errorf("%w until all servers run a release that supports weir://; finish the upgrade, or start the missing servers", ErrBlobRejected)
	}
	if w.Size > smallBlob {
		select {
		case l.uploads <- struct{}{}:
			defer func() { <-l.uploads }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	u := &blobUpload{BlobWrite: w, log: l}
	if err := u.queueAll(ctx, from); err != nil {
		if u.id != 0 {
			l.inspect(func(*state) { l.queueLocked(&command{Blob: &blobChange{Abandon: u.id}}) })
		}
		return err
	}
	if err := u.commit.Wait(ctx); err != nil {
		return err
	}
	if u.refused {
		return ErrBlobExists
	}
	return nil
}

// AcceptsBlobs reports whether the log already has the format for blobs, or may adopt it.
func (l *Log) AcceptsBlobs() (accepts bool) {
	l.inspect(func(s *state) { accepts = s.blobs.last > 0 })
	return accepts || l.o.MayStoreBlobs()
}

// queueAll receives each chunk while the one before it is committed. More chunks in flight would delay small commits.
func (u *blobUpload) queueAll(ctx context.Context, from io.Reader) error {
	buffer := chunkBuffers.Get().(*chunkBuffer)
	defer chunkBuffers.Put(buffer)
	for u.commit == nil || u.queued < u.Size {
		size := min(u.Size-u.queued, u.log.o.testing.blobChunk)
		chunk, err := buffer.read(from, int(size))
		if err == nil && u.commit != nil {
			err = u.commit.Wait(ctx)
		}
		if err == nil {
			err = u.queue(ctx, chunk, size)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// queue adds a chunk to the pending entry. The first one begins the blob, and the last one publishes it.
func (u *blobUpload) queue(ctx context.Context, chunk batch.Batch, size int64) error {
	l := u.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitRoomLocked(ctx); err != nil {
		return err
	}
	if err := l.admitBlobLocked(u.BlobWrite); err != nil {
		return err
	}
	if u.id == 0 {
		l.mu.lastBlob++
		u.id = l.mu.lastBlob
		l.queueLocked(&command{Blob: &blobChange{Begin: u.id}})
	}
	u.appendTime = max(u.appendTime, l.appendTimeLocked())
	if size > 0 {
		position, stored := l.mu.pending.Add(chunk)
		op := appendOp{kindAppend, blobPartition(u.id), batch.NoProducer, location{
			offset: u.queued, count: int32(size), position: uint32(position), size: uint32(len(chunk)), appendTime: u.appendTime,
		}}
		op.stamp(stored, policy{})
		l.mu.pending.Metadata = op.appendTo(l.mu.pending.Metadata)
		l.mu.stats.BlobWrittenBytes += size
		u.queued += size
	}
	if u.queued == u.Size {
		record := &blobRecord{ID: u.id, Key: u.Key, Size: u.Size, Modified: u.appendTime, Nonce: u.Nonce}
		l.queueLocked(&command{Blob: &blobChange{Publish: record, If: u.If}})
		l.mu.pending.applied = append(l.mu.pending.applied, func(s *state) { u.refused = s.blobs.refused[u.id] })
	}
	u.commit = l.requestCommitLocked()
	return nil
}

func (l *Log) blobLimit() tenant.Limit {
	return tenant.Limit{Size: l.o.testing.blobIndex, Share: l.o.Limits.TokenShare}
}

// admitBlobLocked applies limits that producers cannot exhaust: blobs are exempt from the quota, and may use half of the
// space that records must leave free.
func (l *Log) admitBlobLocked(w BlobWrite) error {
	const remedy = "delete savepoints, the checkpoints of ended jobs, or tables"
	minFree := l.o.MinFree / 2
	limit := l.blobLimit()
	if w.If != Always && w.Size <= smallBlob {
		minFree /= 2
		limit.Size += limit.Size / 8
	}
	usage := &l.mu.state.blobs.usage
	owner := blobOwner(w.Key)
	switch {
	case l.mu.free <= journal.NoMoreFiles:
		return fmt.Errorf("%w: stream storage has reached the limit on the number of its files; delete streams, or %s", ErrBlobRejected, remedy)
	case l.mu.free < minFree:
		return fmt.Errorf("%w: the disk has less than %d bytes free; free disk space, or %s", ErrBlobRejected, minFree, remedy)
	case usage.ByToken[owner]+blobCost(w.Key) > usage.Allowance(limit, owner):
		return fmt.Errorf("%w: %s has used its share of the index, which has %d objects; %s", ErrBlobRejected, owner, l.mu.state.blobs.byKey.Len(), remedy)
	}
	return nil
}

// DeleteBlob removes the blob with a key, if there is one.
func (l *Log) DeleteBlob(ctx context.Context, key string) error {
	if !l.AcceptsBlobs() { // There is nothing to delete, and an earlier release could not read the command.
		return l.Confirm(ctx)
	}
	return l.execute(ctx, func(*state) (*command, error) { return &command{Blob: &blobChange{Delete: key}}, nil })
}

// recoverBlobs abandons the uploads that were in progress when the log was last open.
func (l *Log) recoverBlobs() {
	l.inspect(func(s *state) {
		l.mu.lastBlob = s.blobs.last
		s.blobs.byID.Ascend(func(b blob) bool {
			if b.Key == "" {
				l.queueLocked(&command{Blob: &blobChange{Abandon: b.ID}})
			}
			return true
		})
	})
}
