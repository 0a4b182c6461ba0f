package streamlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/streamlog/batch"
)

// stageMethod is how the root passes a shard its part of an open commit.
const stageMethod Method[stageRequest, stageReply] = "stage"

type stageRequest struct {
	Commit uint64
	// Sequence counts the requests of the commit from 0. Size is that of the batches in all of them.
	Sequence int
	Size     int64
	Items    []stageItem
	// The last request stops the append clocks, provided that the partitions of a mirror end at After.
	Last  bool
	After map[int32]int64
}

// stageItem is a valid batch, or a part of an upload.
type stageItem struct {
	Partition    partitionID
	MaxTimestamp int64
	Data         []byte
	Upload       *uploadPart
}

// stageReply has the time of the stopped clocks, after the last request.
type stageReply struct{ Stopped int64 }

// stagingProgress follows the requests of one commit.
type stagingProgress struct {
	// sequence, done and reply belong to the latest request. A repetition gets the same answer.
	sequence int
	done     *Commit
	reply    stageReply
	// indexes has the position of each partition in the commit, and in counts.
	indexes map[partitionID]int
	counts  []int64
	uploads []uploadKey
}

// errNotStaging makes the root try again.
var errNotStaging = fmt.Errorf("%w: the commit has been aborted, or its batches have been lost", ErrNotLeader)

func (l *Log) stage(ctx context.Context, q stageRequest) (stageReply, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.mu.state.staging.staged[q.Commit]
	if c == nil || c.ended {
		return stageReply{}, errNotStaging
	}
	switch p := c.progress; {
	case p == nil && q.Sequence == 0 && c.batches.End == 0 && c.stop == nil:
		c.progress = &stagingProgress{indexes: map[partitionID]int{}, counts: make([]int64, len(c.Partitions))}
		for i, id := range c.Partitions {
			c.progress.indexes[id] = i
		}
	case p != nil && q.Sequence == p.sequence:
		err := l.awaitLocked(ctx, p.done)
		return p.reply, err
	case p == nil || q.Sequence != p.sequence+1:
		return stageReply{}, errNotStaging
	}
	done := &Commit{done: make(chan struct{})}
	c.progress.sequence = q.Sequence
	c.progress.done = done
	err := l.stageLocked(ctx, c, q)
	done.finish(err)
	return c.progress.reply, err
}

func (l *Log) stageLocked(ctx context.Context, c *stagedCommit, q stageRequest) error {
	if q.Sequence == 0 {
		// The limits apply once, so that a commit is not refused for the space that its own first batches take.
		err := l.checkSpaceLocked()
		if err == nil && l.isLarge(c.Kind, q.Size) {
			err = l.whileUnlocked(func() error { return l.checkRoom(q.Size, l.store.Free()) })
		}
		if err != nil {
			return err
		}
	}
	for _, item := range q.Items {
		if err := l.stageItemLocked(ctx, c, item); err != nil {
			return err
		}
	}
	if !q.Last {
		return nil
	}
	if err := l.stopClocksLocked(ctx, c, q.After); err != nil {
		return err
	}
	return l.awaitLocked(ctx, l.requestCommitLocked())
}

func (l *Log) stageItemLocked(ctx context.Context, c *stagedCommit, item stageItem) error {
	if item.Upload == nil {
		return l.stageBatchLocked(ctx, c, item.Partition, item.Data, item.MaxTimestamp)
	}
	batches, ok := l.uploadedLocked(item.Upload)
	if !ok {
		return errNotStaging
	}
	c.progress.uploads = append(c.progress.uploads, item.Upload.Key)
	for _, b := range batches {
		if b.data == nil && l.whileUnlocked(b.load) != nil {
			return l.whileUnlocked(func() error {
				l.discardUploads([]uploadKey{item.Upload.Key})
				return errNotStaging
			})
		}
		if err := l.stageBatchLocked(ctx, c, b.to, b.data, b.maxTimestamp); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) stageBatchLocked(ctx context.Context, c *stagedCommit, to partitionID, b batch.Batch, maxTimestamp int64) error {
	if err := l.awaitRoomLocked(ctx); err != nil {
		return err
	}
	target := l.mu.state.partition(to)
	index, included := c.progress.indexes[to]
	if c.ended || target == nil || !included {
		return errNotStaging
	}
	if c.Kind == copiesCommit {
		end, _ := target.tail()
		c.progress.counts[index] = b.End() - end
	} else {
		if err := l.mu.state.streams[to.Stream].checkBatchSize(uint32(len(b))); err != nil {
			return err
		}
		c.progress.counts[index] += int64(b.Count())
	}
	op := c.batches.nextAppend(b, maxTimestamp, l.appendTimeLocked())
	op.count = int32(len(b))
	l.enqueueAsItIsLocked(c.batches, op, b, int32(index))
	l.requestCommitLocked()
	return nil
}

// stopClocksLocked keeps the partitions of a commit at a time that none of their batches exceeds. Producers go on.
func (l *Log) stopClocksLocked(ctx context.Context, c *stagedCommit, after map[int32]int64) error {
	if err := l.awaitUnblockedLocked(ctx, c.Partitions); err != nil {
		return err
	}
	if c.ended {
		return errNotStaging
	}
	s := l.mu.state
	stop := &clockStop{c.Number, l.appendTimeLocked(), c.progress.counts}
	for _, p := range s.existing(c.Partitions) {
		if c.Kind == copiesCommit && len(p.staging.stops) > 0 { // The end offset depends on the outcome of another commit.
			return errNotStaging
		}
		if err := s.checkEnd(p, after); err != nil {
			return err
		}
		_, latest := p.tail()
		stop.Time = max(stop.Time, latest, p.staging.clock(stop.Time))
	}
	s.stopClocks(c, stop.Time)
	l.queueLocked(&command{Staging: &stagingChange{Stop: stop}})
	c.progress.reply.Stopped = stop.Time
	return nil
}

// commitEnding is the order that ends a commit. The time 0 aborts it.
type commitEnding struct {
	Number uint64 `msgpack:"number"`
	Time   int64  `msgpack:"time,omitempty"`
}

func (l *Log) endStagedLocked(ctx context.Context, o *commitEnding) (err error) {
	end := &receipt{Number: o.Number}
	c := l.mu.state.staging.staged[o.Number]
	switch {
	case o.Time == 0:
	case c == nil || c.stop == nil:
		l.o.Log.Error("an unclean recovery has lost this shard's records of a commit", "commit", o.Number)
	default:
		if end.Starts, err = l.appendStagedLocked(ctx, c, o.Time); err != nil {
			return errors.Join(err, l.anticipateDeletionsLocked(ctx, c))
		}
	}
	if c != nil { // An abort may follow an order open that is still in flight.
		l.mu.state.restartClocks(c)
	}
	l.queueLocked(&command{Staging: &stagingChange{End: end}})
	return nil
}

// appendStagedLocked applies no quota, because the commit has been decided.
func (l *Log) appendStagedLocked(ctx context.Context, c *stagedCommit, appendTime int64) (offsets map[int32]int64, _ error) {
	if err := l.checkSegmentRoomLocked(c); err != nil { // A repetition need not read the batches to fail.
		return nil, err
	}
	s := l.mu.state
	r := l.newBackgroundReader()
	defer r.Close()
	part := &localPart{log: l, kind: c.Kind}
	source := stagedReader{r.cursorLocked(c.batches)}
	var uploads []uploadKey
	if c.progress != nil {
		uploads = c.progress.uploads
	}
	unread := l.whileUnlocked(func() error {
		l.discardUploads(uploads)
		return source.list(c.Partitions, part)
	})
	if unread != nil && !errors.Is(unread, ErrCorrupt) {
		return nil, unread
	}
	if unread == nil && l.isLarge(c.Kind, part.size) {
		c.measure(s, part.batches)
		if err := l.checkSegmentRoomLocked(c); err != nil {
			return nil, err
		}
	}
	if err := l.awaitUnblockedLocked(ctx, c.Partitions); err != nil {
		return nil, err
	}
	var targets []*stream
	for _, p := range s.existing(c.Partitions) {
		targets = append(targets, s.streams[p.id.Stream])
	}
	if unread != nil {
		l.o.Log.Error("the staged records of a commit are corrupt; reading their offsets will fail", "commit", c.Number, "err", unread)
		l.queueLossLocked(c, targets, appendTime)
		return nil, nil
	}
	part.batches = slices.DeleteFunc(part.batches, func(b stagedBatch) bool { return s.partition(b.to) == nil || c.deleted[b.to.Stream] })
	err := part.queueLocked(ctx, targets, &publication{Time: appendTime}, func() error { return l.awaitRoomLocked(ctx) })
	return part.offsets, err
}

// queueLossLocked gives a commit its offsets without their records, as if their file had been lost just after the commit.
// Skipping the commit would hide the loss, and waiting would stop all later orders.
func (l *Log) queueLossLocked(c *stagedCommit, targets []*stream, appendTime int64) {
	lost := &publication{Time: appendTime}
	for i, id := range c.Partitions {
		if p := l.mu.state.partition(id); p != nil {
			end, _ := p.tail()
			lost.Ends = append(lost.Ends, storedOffset{Partition: id, Offset: end + c.stop.Counts[i]})
		}
	}
	l.queuePublicationLocked(targets, lost)
}

// stagedReader reads the batches of a staged commit by their positions.
type stagedReader struct{ start cursor }

// list verifies the batches and adds them to a part, with their data unless they are large.
func (r *stagedReader) list(partitions []partitionID, part *localPart) error {
	var data []byte
	c := r.start
	return c.each(func(f *file, at location) (err error) {
		if data, err = c.readBatch(data[:0], f, at); err != nil {
			return err
		}
		b := stagedBatch{to: partitions[batch.Batch(data).LeaderEpoch()], size: at.size, maxTimestamp: at.maxTimestamp, from: r, position: at.offset}
		if !c.log.isLarge(part.kind, c.End) {
			b.data = data
			data = nil
		}
		part.add(b)
		return nil
	})
}

// ReadAt reads exactly one batch.
func (r *stagedReader) ReadAt(p []byte, position int64) (n int, _ error) {
	c := r.start
	c.offset = position
	err := c.each(func(f *file, at location) error {
		data, err := c.readBatch(p[:0], f, at)
		n = len(data)
		return cmp.Or(err, errStop)
	})
	return n, err
}

// receiptMethod asks a shard for the first offsets of a commit that it has appended.
const receiptMethod Method[receiptRequest, receipt] = "receipt"

type receiptRequest struct{ Commit uint64 }

var errNoReceipt = errors.New("the broker no longer knows the offsets of the records")

func (l *Log) findReceipt(_ context.Context, q receiptRequest) (r receipt, err error) {
	l.inspect(func(s *state) { r = s.staging.appended.find(q.Commit) })
	if len(r.Starts) == 0 {
		err = errNoReceipt
	}
	return r, err
}
