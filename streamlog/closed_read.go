package streamlog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// The leader reads a closed range by offset and never by file, so the other shard may rewrite or offload it meanwhile.
const (
	// closedSpans divides some offsets as the shard's spans do. If they are in one span, it returns their index.
	closedSpans Method[closedRequest, closedReply] = "closed.spans"
	// closedIndex returns consecutive locations from the first one that passes the filter, or none.
	closedIndex Method[closedRequest, closedReply] = "closed.index"
	// closedBatches returns the batches of some offsets, or at least the first.
	closedBatches Method[closedRequest, closedReply] = "closed.batches"
)

const (
	// remoteWait limits a read in another shard, which may itself wait for the bucket.
	remoteWait = bucketWait + 5*time.Second
	// remoteBytes is the size of the batches that a reader requests at once.
	remoteBytes = 1 << 20
	// A reply of closedIndex ends at the first of these limits.
	remoteIndexBatches = 1024
	remoteIndexFiles   = 16
	remoteIndexBytes   = 8 * remoteBytes
)

type closedRequest struct {
	Partition partitionID
	Tenure    uint64
	Offsets   Range
	Filter    timeFilter
}

type closedReply struct {
	// Gone means that the shard no longer has the offsets from that tenure.
	Gone    bool
	Spans   []spanInfo
	Index   []byte
	Batches []byte
}

// remoteFile stands for the files of another shard that have the batches of an index.
type remoteFile struct {
	closedRange
	partition partitionID
	index     index
}

// key identifies batches that never change.
func (f remoteFile) key() cacheKey {
	return cacheKey{file: fmt.Sprintf("%d/%d/%d/%d", f.Shard, f.Tenure, f.partition.Stream, f.partition.Index)}
}

func (f remoteFile) span(x index) span {
	f.index = x
	return spanOf(f.partition, &file{remote: &f}, x)
}

// remoteBatches are batches that a reader has received before it needs them.
type remoteBatches struct {
	file  *remoteFile
	index index
	data  []byte
}

// locateClosed returns errReplaced if some offsets are no longer in one closed range.
func (l *Log) locateClosed(id partitionID, offsets Range) (remoteFile, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.mu.state.partition(id)
	if p == nil || p.foreign || offsets.Start < p.Start {
		return remoteFile{}, errReplaced
	}
	rest := p.moves.elsewhereFrom(offsets.Start)
	if len(rest) == 0 || rest[0].offsets().intersect(offsets) != offsets {
		return remoteFile{}, errReplaced
	}
	return remoteFile{closedRange: rest[0], partition: id}, nil
}

// callClosed does not ask a shard again that has failed the reader, so a request waits for it only once.
func (r *Reader) callClosed(m Method[closedRequest, closedReply], f *remoteFile, offsets Range, filter timeFilter) (closedReply, error) {
	if err := r.unreachable[f.Shard]; err != nil {
		return closedReply{}, err
	}
	ctx, cancel := context.WithTimeout(r.log.ctx, remoteWait)
	defer cancel()
	reply, err := m.Call(ctx, r.log, f.Shard, closedRequest{f.partition, f.Tenure, offsets, filter})
	switch {
	case r.log.ctx.Err() != nil:
		return reply, ErrClosed
	case errors.Is(err, ErrCorrupt):
		return reply, fmt.Errorf("shard %d: %w", f.Shard, err)
	case err != nil:
		if !errors.Is(err, ErrBucket) {
			err = unavailableError{fmt.Errorf("older records are in shard %d, which cannot be read at the moment: %w", f.Shard, err)}
		}
		r.markUnreachable(f.Shard, err)
		return reply, err
	case !reply.Gone:
		return reply, nil
	}
	current, err := r.log.locateClosed(f.partition, offsets)
	if err != nil || current.key() != f.key() {
		return reply, errReplaced
	}
	return reply, unavailableError{fmt.Errorf("shard %d does not have offset %d, so one of the shards has a new owner; try again", f.Shard, offsets.Start)}
}

func (r *Reader) markUnreachable(shard Shard, err error) {
	if r.unreachable == nil {
		r.unreachable = map[Shard]error{}
	}
	r.unreachable[shard] = err
}

// unavailableError is the error of a read that may be repeated. It matches only [ErrUnavailable], whose text is about writes.
type unavailableError struct{ error }

// Is implements the interface of errors.Is.
func (unavailableError) Is(target error) bool { return target == ErrUnavailable }

// expandRemote returns narrower references, or one span with its index.
func (r *Reader) expandRemote(reference span) (children []span, _ error) {
	f, err := r.log.locateClosed(reference.Partition, reference.offsets())
	if err != nil {
		return nil, err
	}
	reply, err := r.callClosed(closedSpans, &f, reference.offsets(), anyTime)
	if err != nil {
		return nil, err
	}
	if len(reply.Index) > 0 {
		return []span{f.span(reply.Index)}, nil
	}
	for _, info := range reply.Spans {
		children = append(children, span{spanInfo: info, remote: true})
	}
	return children, nil
}

// descendRemote is descend for a remote reference. It caches the latest index of each partition, because a fetch measures
// batches before it reads them, and the next fetch continues after them.
func (c *cursor) descendRemote(reference span) (span, error) {
	wanted := Range{c.offset, reference.End}
	if c.foreign {
		return span{}, fmt.Errorf("%w: offset %d is in another shard", ErrOutOfRange, c.offset)
	}
	f, err := c.log.locateClosed(reference.Partition, wanted)
	if err != nil {
		return span{}, err
	}
	if x := index(c.log.indexes.get(f.key())).within(wanted); len(x) > 0 && x.at(0).offset <= c.offset {
		return f.span(x), nil
	}
	reply, err := c.callClosed(closedIndex, &f, wanted, c.timeFilter)
	if err != nil {
		return span{}, err
	}
	if len(reply.Index) == 0 {
		c.offset = wanted.End
		return span{}, nil
	}
	c.log.indexes.put(f.key(), reply.Index, len(reply.Index))
	return f.span(reply.Index), nil
}

// readRemoteBatch is readBatch for a remote file.
func (r *Reader) readRemoteBatch(dst []byte, f *remoteFile, at location) ([]byte, error) {
	data := r.ahead.take(f, at)
	if data == nil {
		if err := r.requestBatches(f, at); err != nil {
			return dst, err
		}
		data = r.ahead.take(f, at)
	}
	if b, _, err := batch.Cut(data); err != nil || b.PrefixChecksum() != at.prefixChecksum {
		return dst, fmt.Errorf("%w: checksum mismatch in the batch of offsets %d to %d from shard %d", ErrCorrupt, at.offset, at.end()-1, f.Shard)
	}
	return append(dst, data...), nil
}

// requestBatches gets a batch, and those after it that the current read is likely to need.
func (r *Reader) requestBatches(f *remoteFile, first location) error {
	x := f.index.from(first.offset)
	wanted := Range{first.end() - 1, first.end()} // The batch's other offsets may have been deleted.
	room := min(r.wanted, remoteBytes) - int(first.size)
	for i := 1; i < x.len() && int(x.at(i).size) <= room; i++ {
		room -= int(x.at(i).size)
		wanted.End = x.at(i).end()
	}
	reply, err := r.callClosed(closedBatches, f, wanted, anyTime)
	if err == nil {
		r.ahead = remoteBatches{f, x, reply.Batches}
	}
	return err
}

// take returns the batch at a location, or nil. It discards those before it.
func (b *remoteBatches) take(f *remoteFile, wanted location) []byte {
	for b.file == f && len(b.index) > 0 && int(b.index.at(0).size) <= len(b.data) {
		at := b.index.at(0)
		data := b.data[:at.size]
		b.index = b.index[locationSize:]
		b.data = b.data[at.size:]
		if at.offset == wanted.offset {
			return data
		}
	}
	return nil
}

func (l *Log) serveClosedRanges() {
	closedSpans.Handle(l, l.withClosedRange((*cursor).listSpans))
	closedIndex.Handle(l, l.withClosedRange((*cursor).listLocations))
	closedBatches.Handle(l, l.withClosedRange((*cursor).copyBatches))
}

// withClosedRange returns a handler that calls read with a cursor over the offsets of the request.
func (l *Log) withClosedRange(read func(*cursor, *closedReply) error) func(context.Context, closedRequest) (closedReply, error) {
	return func(_ context.Context, q closedRequest) (reply closedReply, _ error) {
		r := l.NewReader()
		defer r.Close()
		var c cursor
		l.inspect(func(s *state) {
			if p := s.partition(q.Partition); p != nil && p.foreign && p.moves.Tenure == q.Tenure && q.Offsets.End <= p.End {
				c = r.cursorLocked(p)
			}
		})
		if c.partition == nil {
			return closedReply{Gone: true}, nil
		}
		c.offset = q.Offsets.Start
		c.limit = q.Offsets.End
		c.timeFilter = q.Filter
		err := read(&c, &reply)
		for errors.Is(err, errReplaced) {
			err = read(&c, &reply)
		}
		switch {
		case len(reply.Index)+len(reply.Batches) > 0: // Any error is left for the next request.
			return reply, nil
		case errors.Is(err, ErrOutOfRange), errors.Is(err, ErrNotFound), errors.Is(err, ErrNotLeader):
			return closedReply{Gone: true}, nil
		}
		return reply, err
	}
}

func (c *cursor) listSpans(reply *closedReply) (err error) {
	wanted := Range{c.offset, c.limit}
	var spans []span
	c.log.inspect(func(*state) {
		err = c.checkLocked()
		if err == nil && c.partition.firstCurrent(newestFile, wanted) != wanted {
			err = ErrOutOfRange
		}
		from, to := overlapping(c.partition.spans, wanted)
		spans = append(spans, c.partition.spans[from:to]...)
	})
	for err == nil && len(spans) == 1 && spans[0].isReference() {
		spans, err = c.children(spans[0].narrowed(wanted), wanted.Start)
	}
	switch {
	case err != nil:
		return err
	case len(spans) == 0:
		return missingOffsets(wanted)
	case len(spans) == 1:
		reply.Index, err = c.readIndex(spans[0].narrowed(wanted))
		return err
	}
	for _, s := range spans {
		reply.Spans = append(reply.Spans, s.clipped(s.offsets().intersect(Range{0, wanted.End})).narrowed(wanted).spanInfo)
	}
	return nil
}

func (c *cursor) listLocations(reply *closedReply) error {
	room := int64(remoteIndexBytes)
	if c.timeFilter != anyTime { // A search usually ends at its first batch.
		room = 0
	}
	files := map[*file]bool{}
	return c.each(func(f *file, at location) error {
		reply.Index = index(reply.Index).add(at)
		files[f] = true
		room -= int64(at.size)
		if room <= 0 || len(files) == remoteIndexFiles || index(reply.Index).len() == c.log.o.testing.remoteIndexBatches {
			return errStop
		}
		return nil
	})
}

func (c *cursor) copyBatches(reply *closedReply) error {
	return c.each(func(f *file, at location) (err error) {
		c.sparse = len(reply.Batches) == 0 && at.end() >= c.limit && int64(at.size) <= c.log.blocks.size/4
		reply.Batches, err = c.readBatch(reply.Batches, f, at)
		return err
	})
}
