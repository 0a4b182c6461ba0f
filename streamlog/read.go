package streamlog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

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
	// minTimestamp lets the cursor skip the batches whose records are all older.
	minTimestamp int64
	// skipEmpty lets it skip the batches without records.
	skipEmpty bool
}

func (r *Reader) newCursor(name Partition) (cursor, error) {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	_, p, err := r.log.mu.state.lookup(name)
	if err != nil {
		return cursor{}, err
	}
	return r.cursorLocked(p), nil
}

func (r *Reader) cursorLocked(p *partition) cursor {
	c := cursor{Reader: r, partition: p, Range: Range{p.Start, p.End}, offset: p.Start, limit: p.End, minTimestamp: math.MinInt64,
		stable: p.stable(), aborted: p.txns.Aborted, compactions: p.compactions}
	if r.Committed {
		c.limit = c.stable
	}
	return c
}

// nextSpan returns the next span to visit, or one without a file at the end.
func (c *cursor) nextSpan() (span, error) {
	for {
		s, err := c.nextInMemory()
		if !s.isReference() {
			return s, err
		}
		s, err = c.descend(s)
		if s.exists() || err != nil && !errors.Is(err, errReplaced) {
			return s, err
		}
	}
}

// nextInMemory is like nextSpan, but may return a reference.
func (c *cursor) nextInMemory() (span, error) {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	p := c.partition
	if c.log.mu.state.partition(p.id) == nil {
		return span{}, ErrNotFound
	}
	if c.offset < p.Start {
		c.Start = min(p.Start, c.End)
		return span{}, fmt.Errorf("%w: the records before offset %d have been deleted", ErrOutOfRange, p.Start)
	}
	next := p.End
	for _, s := range p.spansFrom(c.offset) {
		if s.Start > c.offset {
			next = s.Start
			break
		}
		if s.MaxTimestamp >= c.minTimestamp {
			return s, nil
		}
		c.offset = s.End
	}
	if c.offset < next {
		return span{}, fmt.Errorf("%w: offsets %d to %d are in a file that is missing or unreadable", ErrCorrupt, c.offset, next-1)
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
			} else if at.maxTimestamp >= c.minTimestamp && !(c.skipEmpty && at.size == batch.EmptySize) {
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
		dst = append(dst, marker...)
		if r.Committed && e.Bytes > 0 {
			e.Aborted = c.aborted.overlapping(Range{offset, c.offset})
		}
		// Without the marker of a listed transaction, the consumer would skip the producer's later batches too.
		if len(e.Aborted) == 0 || !c.compactedSince() {
			return dst, e, err
		}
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
			r.log.inspect(func(*state) { diverges = !c.partition.compaction.outdates(0, Range{offset, offset + 1}) })
		}
		return errStop
	})
	if errors.Is(err, ErrOutOfRange) || errors.Is(err, ErrCorrupt) {
		return false, nil
	}
	return diverges, err
}

// Prefetch waits until [Reader.Records] can read the batch at an offset without waiting for the bucket.
func (r *Reader) Prefetch(from Partition, offset int64) error {
	_, err := r.extract(new(cursor), from, offset, math.MaxInt, func(f *file, at location) error {
		return cmp.Or(r.use(f, func(handle io.ReaderAt) (err error) {
			if _, offloaded := handle.(*offloadedFile); offloaded {
				_, err = io.Copy(io.Discard, io.NewSectionReader(handle, int64(at.position), int64(at.size)))
			}
			return err
		}), errStop)
	})
	return err
}

// Records visits the committed records from an offset on, until the last stable offset or until visit returns false. It
// returns the offset after the last batch that visit has accepted. A record is valid during the call, which must be quick and
// must not use the log. Errors are deferred as in [Reader.Read].
func (r *Reader) Records(from Partition, offset int64, visit func(batch.Record) bool) (next int64, err error) {
	var data []byte
	var c cursor
	r.Committed = true
	_, err = r.extract(&c, from, offset, math.MaxInt, func(f *file, at location) (err error) {
		if data, err = r.readBatch(data[:0], f, at); err != nil || c.aborted.contain(data) {
			return err
		}
		decoder, more := <-r.log.decoders, true
		defer func() { r.log.decoders <- decoder }()
		err = decoder.Records(data, func(record batch.Record) { more = more && (record.Offset < offset || visit(record)) })
		if err == nil && !more {
			return errStop
		}
		return err
	})
	return max(c.offset, offset), err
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
	err = c.each(func(f *file, at location) error {
		if int(at.size) > maxBytes-e.Bytes {
			e.NextBytes = int(at.size)
			return errStop
		}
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

// Timestamped is the offset and the timestamp of a record. Both are -1 if there is no such record.
type Timestamped struct{ Offset, Timestamp int64 }

// FirstAt returns the first record whose timestamp, in Unix milliseconds, is t or later.
func (r *Reader) FirstAt(in Partition, t int64) (Timestamped, error) {
	return r.search(in, func(*cursor) int64 { return t }, false)
}

// Latest returns the first record that has the partition's greatest timestamp.
func (r *Reader) Latest(in Partition) (Timestamped, error) {
	return r.search(in, func(c *cursor) int64 {
		// Deleted records do not count, and the first span may have some. Only its complete batches give a lower bound.
		bound := int64(0)
		var first span
		include := func(spans []span) {
			first = span{}
			for _, s := range spans {
				if s.Start > c.Start && s.End <= c.End {
					bound = max(bound, s.MaxTimestamp)
				} else if !first.exists() {
					first = s
				}
			}
		}
		r.log.inspect(func(*state) { include(c.partition.spans) })
		for first.isReference() && first.Start <= c.Start {
			children, _ := r.children(first, c.Start) // as for the index below
			include(children)
		}
		if first.file != nil {
			x, _ := r.readIndex(first) // the search reports the error if it needs the span
			for i := range x.len() {
				if at := x.at(i); at.offset >= c.Start && at.end() <= c.End {
					bound = max(bound, at.maxTimestamp)
				}
			}
		}
		return bound
	}, true)
}

// search finds the first record whose timestamp reaches a bound or, with greatest, the one that exceeds it most.
func (r *Reader) search(in Partition, bound func(*cursor) int64, greatest bool) (Timestamped, error) {
	var data []byte
	r.sparse = true
	for {
		found := Timestamped{-1, -1}
		c, err := r.newCursor(in)
		if err != nil {
			return found, err
		}
		c.minTimestamp = bound(&c)
		err = c.each(func(f *file, at location) (err error) {
			if data, err = r.readBatch(data[:0], f, at); err != nil {
				return err
			}
			decoder := <-r.log.decoders
			defer func() { r.log.decoders <- decoder }()
			err = decoder.Records(data, func(record batch.Record) {
				better := found.Offset < 0 || greatest && record.Timestamp > found.Timestamp
				if better && record.Offset >= c.Start && record.Timestamp >= c.minTimestamp {
					found = Timestamped{record.Offset, record.Timestamp}
				}
			})
			if err != nil || found.Offset < 0 {
				return err
			}
			if !greatest || found.Timestamp == math.MaxInt64 {
				return errStop
			}
			c.minTimestamp = found.Timestamp + 1
			return nil
		})
		if !errors.Is(err, ErrOutOfRange) { // retention has overtaken the search
			return found, err
		}
	}
}
