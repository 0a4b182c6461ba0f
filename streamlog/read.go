package streamlog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// cursor visits the batches of a partition in offset order, up to the end that the partition had when the cursor was
// created. It follows spans that are rewritten meanwhile.
type cursor struct {
	*Reader
	partition *partition
	Range
	// offset is the first offset that has not been visited, and limit the one at which the cursor stops.
	offset, limit int64
	// These are as the partition had them when the cursor was created.
	stable      int64
	aborted     abortedTxns
	compactions int
	tenure      uint64
	foreign     bool
	timeFilter
	// skipEmpty lets the cursor skip the batches without records.
	skipEmpty bool
	// lease is the greatest age of the [readLease], or 0 if the read needs none.
	lease time.Duration
}

func (r *Reader) newCursor(name Partition) (cursor, error) {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	st, p, err := r.log.mu.state.lookupReadable(name)
	if err != nil {
		return cursor{}, err
	}
	c := r.cursorLocked(p)
	if st.policy.compacts && r.log.Spread() {
		c.lease = st.policy.readLease()
	}
	return c, nil
}

func (r *Reader) cursorLocked(p *partition) cursor {
	c := cursor{Reader: r, partition: p, Range: Range{p.Start, p.End}, offset: p.Start, limit: p.End, timeFilter: anyTime,
		stable: p.stable(), aborted: p.txns.Aborted, compactions: p.compactions, tenure: p.moves.Tenure, foreign: p.foreign}
	if r.Committed {
		c.limit = c.stable
	}
	return c
}

// nextSpan returns the next span to visit, or one without a file at the end.
func (c *cursor) nextSpan() (span, error) {
	for c.offset < c.limit {
		s, err := c.nextInMemory()
		if !s.isReference() {
			return s, err
		}
		s, err = c.descend(s)
		if s.exists() || err != nil && !errors.Is(err, errReplaced) {
			return s, err
		}
	}
	return span{}, nil
}

// checkLocked returns an error if the partition has been deleted or has moved, or if the cursor's offset has been deleted.
func (c *cursor) checkLocked() error {
	p := c.partition
	switch {
	case c.log.mu.state.partition(p.id) == nil:
		return ErrNotFound
	case p.foreign != c.foreign || p.moves.Tenure != c.tenure:
		return ErrNotLeader
	case c.offset < p.Start:
		c.Start = min(p.Start, c.End)
		return fmt.Errorf("%w: the records before offset %d have been deleted", ErrOutOfRange, p.Start)
	}
	return nil
}

func missingOffsets(r Range) error {
	return fmt.Errorf("%w: offsets %d to %d are in a file that is missing or unreadable", ErrCorrupt, r.Start, r.End-1)
}

// nextInMemory is like nextSpan, but may return a reference.
func (c *cursor) nextInMemory() (span, error) {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	if err := c.checkLocked(); err != nil {
		return span{}, err
	}
	p := c.partition
	next := p.End
	for _, s := range p.spansFrom(c.offset) {
		if s.Start > c.offset {
			next = s.Start
			break
		}
		if c.passes(s.MaxTimestamp, s.LastAppend) || c.foreign && s.remote { // Only the leader knows the times of other shards.
			return s, nil
		}
		c.offset = s.End
		if c.offset >= c.limit {
			return span{}, nil
		}
	}
	if c.offset < next {
		return span{}, missingOffsets(Range{c.offset, next})
	}
	return span{}, nil
}

// errStop is returned by a visitor that needs no more batches.
var errStop = errors.New("stop")

func (c *cursor) each(visit func(*file, location) error) error {
	for c.offset < c.limit {
		s, err := c.nextSpan()
		if err != nil || s.file == nil {
			return err
		}
		x, err := c.readIndex(s)
		x = x.from(c.offset)
		for i := 0; err == nil && i < x.len() && c.offset < c.limit; i++ {
			at := x.at(i)
			if at.end() > c.limit {
				return nil // compaction has merged the remaining offsets into a later batch, whose transaction the cursor does not know
			} else if c.passes(at.maxTimestamp, at.appendTime) && !(c.skipEmpty && at.size == batch.EmptySize) {
				err = visit(s.file, at)
			}
			if err == nil {
				c.offset = at.end()
			}
		}
		if errors.Is(err, errStop) {
			return nil
		}
		if err != nil && !errors.Is(err, errReplaced) {
			return err
		}
	}
	return nil
}

// Extract describes the batches of a read.
type Extract struct {
	// Range is that of the partition. It is also set with [ErrOutOfRange].
	Range
	// Bytes is the size of the batches, and NextBytes that of the first batch that did not fit, or 0.
	Bytes, NextBytes int
	// Stable is the partition's last stable offset.
	Stable int64
	// Aborted lists the transactions that a committed read overlaps. The consumer must skip their batches.
	Aborted []AbortedTxn
}

// Measure reports what [Reader.Read] would return, without reading records.
func (r *Reader) Measure(from Partition, offset int64, maxBytes int) (Extract, error) {
	e, _, err := r.fetch(new(cursor), from, offset, maxBytes, func(*file, location) error { return nil })
	if r.forwards(err) {
		reply, err := r.forward(from, readRequest{Kind: readMeasure, Offset: offset, Size: maxBytes})
		return reply.Extract, err
	}
	return e, err
}

// fetch is like extract, but omits the batches without records. If there are no others, it returns a marker in their place.
func (r *Reader) fetch(c *cursor, from Partition, offset int64, maxBytes int, visit func(*file, location) error) (Extract, batch.Batch, error) {
	c.skipEmpty = true
	e, err := r.extract(c, from, offset, maxBytes, visit)
	if err != nil || e.Bytes > 0 || e.NextBytes > 0 || c.offset == offset {
		return e, nil, err
	}
	marker := batch.GapMarker(offset, c.offset)
	if len(marker) > maxBytes {
		e.NextBytes = len(marker)
		return e, nil, nil
	}
	e.Bytes = len(marker)
	return e, marker, nil
}

// Read appends whole batches to dst, up to maxBytes. The first batch ends after the offset, and may begin before it. If
// a later batch cannot be read, Read returns those before it, and the error is left for the next call. Every batch
// has a record: see [batch.GapMarker].
func (r *Reader) Read(dst []byte, from Partition, offset int64, maxBytes int) ([]byte, Extract, error) {
	for before := len(dst); ; dst = dst[:before] {
		var c cursor
		e, marker, err := r.fetch(&c, from, offset, maxBytes, func(f *file, at location) (err error) {
			dst, err = r.readBatch(dst, f, at)
			return err
		})
		if r.forwards(err) {
			reply, err := r.forward(from, readRequest{Kind: readBatches, Offset: offset, Size: maxBytes})
			return append(dst, reply.Batches...), reply.Extract, err
		}
		dst = append(dst, marker...)
		if r.Committed && e.Bytes > 0 {
			e.Aborted = c.aborted.overlapping(Range{offset, c.offset})
		}
		// Without the marker of a listed transaction, the consumer would skip the producer's later batches too.
		if len(e.Aborted) == 0 || !c.compactedSince() {
			c.countRead(e.Bytes)
			return dst, e, err
		}
	}
}

// countRead adds to the load of the partition.
func (c *cursor) countRead(bytes int) {
	if bytes > 0 {
		c.log.countRead(c.partition, bytes)
	}
}

func (c *cursor) compactedSince() (changed bool) {
	c.log.inspect(func(*state) { changed = c.partition.compactions != c.compactions })
	return changed
}

// ReadRange appends the committed batches that overlap a range to dst, until they have reached a size. A negative end means
// no end. Empty batches stand for the offsets of aborted and removed ones. Errors are deferred as in [Reader.Read].
func (r *Reader) ReadRange(dst []byte, from Partition, within Range, size int) ([]byte, error) {
	var c cursor
	before := len(dst)
	r.Committed = true
	e, err := r.extract(&c, from, within.Start, math.MaxInt, func(f *file, at location) (err error) {
		start := len(dst)
		r.sparse = int64(size) <= r.log.blocks.size/4
		r.wanted = size - (start - before)
		if dst, err = r.readBatch(dst, f, at); err != nil {
			return err
		}
		if b := batch.Batch(dst[start:]); c.aborted.contain(b) {
			dst = batch.AppendEmpty(dst[:start], at.offset, at.count)
		} else if b.Offset() > c.offset {
			dst = slices.Insert(dst, start, batch.AppendEmpty(nil, c.offset, int32(b.Offset()-c.offset))...)
		}
		if len(dst)-before >= size || within.End >= 0 && at.end() >= within.End {
			return errStop
		}
		return nil
	})
	if r.forwards(err) {
		reply, err := r.forward(from, readRequest{Kind: readRange, Offset: within.Start, End: within.End, Size: size})
		return append(dst, reply.Batches...), err
	}
	c.countRead(len(dst) - before)
	if err == nil && within.End > e.End {
		return dst[:before], fmt.Errorf("%w: %s ends at %d", ErrOutOfRange, from, e.End)
	}
	return dst, err
}

// Diverges reports whether the batch at an offset has another [batch.Batch.PrefixChecksum] than a reader has seen. It
// returns false if the batch has been deleted or compacted, or its index is corrupt.
func (r *Reader) Diverges(in Partition, offset int64, checksum uint32) (diverges bool, err error) {
	var c cursor
	_, err = r.extract(&c, in, offset, math.MaxInt, func(_ *file, at location) error {
		if at.prefixChecksum != checksum {
			r.log.mu.Lock()
			defer r.log.mu.Unlock()
			diverges = !c.partition.isRewritten(offset)
			return cmp.Or(c.checkLocked(), errStop)
		}
		return errStop
	})
	if r.forwards(err) {
		reply, err := r.forward(in, readRequest{Kind: readDiverges, Offset: offset, Checksum: checksum})
		return reply.Diverges, err
	}
	if errors.Is(err, ErrOutOfRange) || errors.Is(err, ErrCorrupt) {
		return false, nil
	}
	return diverges, err
}

// Prefetch waits until [Reader.Records] can read the batch at an offset without waiting for the bucket.
func (r *Reader) Prefetch(from Partition, offset int64) error {
	_, err := r.extract(new(cursor), from, offset, math.MaxInt, func(f *file, at location) error {
		if f.remote != nil {
			r.wanted = 0
			return cmp.Or(r.requestBatches(f.remote, at), errStop)
		}
		return cmp.Or(r.use(f, func(handle io.ReaderAt) (err error) {
			if _, offloaded := handle.(*offloadedFile); offloaded {
				_, err = io.Copy(io.Discard, io.NewSectionReader(handle, int64(at.position), int64(at.size)))
			}
			return err
		}), errStop)
	})
	if r.forwards(err) {
		_, err = r.forward(from, readRequest{Kind: readPrefetch, Offset: offset})
	}
	return err
}

// Records visits the committed records from an offset on, until the last stable offset or until visit returns false. It
// returns the offset after the last batch that visit has accepted. A record is valid during the call, which must be quick and
// must not use the log. Errors are deferred as in [Reader.Read].
func (r *Reader) Records(from Partition, offset int64, visit func(batch.Record) bool) (next int64, err error) {
	var data []byte
	var c cursor
	r.Committed = true
	read := 0
	_, err = r.extract(&c, from, offset, math.MaxInt, func(f *file, at location) (err error) {
		r.wanted = max(read, firstRecordsBytes)
		read += int(at.size)
		if data, err = r.readBatch(data[:0], f, at); err != nil || c.aborted.contain(data) {
			return err
		}
		return r.visitRecords(data, offset, visit)
	})
	if r.forwards(err) {
		return r.forwardRecords(from, offset, visit)
	}
	c.countRead(read)
	return max(c.offset, offset), err
}

// visitRecords visits the records of a batch from an offset on. It returns errStop if visit returns false.
func (r *Reader) visitRecords(b batch.Batch, offset int64, visit func(batch.Record) bool) error {
	decoder := <-r.log.decoders
	defer func() { r.log.decoders <- decoder }()
	more := true
	err := decoder.Records(b, func(record batch.Record) { more = more && (record.Offset < offset || visit(record)) })
	if err == nil && !more {
		return errStop
	}
	return err
}

// extract opens the cursor c at an offset, and visits batches up to a size.
func (r *Reader) extract(c *cursor, from Partition, offset int64, maxBytes int, visit func(*file, location) error) (e Extract, err error) {
	r.sparse = int64(maxBytes) <= r.log.blocks.size/4
	skipEmpty := c.skipEmpty
	if *c, err = r.newCursor(from); err != nil {
		return e, err
	}
	c.skipEmpty = skipEmpty
	c.offset = offset
	if offset < c.Start || offset > c.End {
		return Extract{Range: c.Range, Stable: c.stable}, fmt.Errorf("%w: %s starts at %d and ends at %d", ErrOutOfRange, from, c.Start, c.End)
	}
	if c.lease > 0 && offset < c.limit {
		if err := r.log.confirmWithin(c.lease); err != nil {
			return e, fmt.Errorf("%s: %w", from, err)
		}
	}
	err = c.each(func(f *file, at location) error {
		if int(at.size) > maxBytes-e.Bytes {
			e.NextBytes = int(at.size)
			return errStop
		}
		r.wanted = maxBytes - e.Bytes
		err := visit(f, at)
		if err == nil {
			e.Bytes += int(at.size)
		}
		return err
	})
	e.Range = c.Range
	e.Stable = c.stable
	if err != nil && e.Bytes == 0 {
		return e, fmt.Errorf("%s: %w", from, err)
	}
	return e, nil
}
