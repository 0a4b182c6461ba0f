package streamlog

import (
	"errors"
	"math"

	"github.com/weirflow/weir/streamlog/batch"
)

// timeFilter lets a cursor skip the batches whose records are all older than a timestamp, or that were appended before a time.
type timeFilter struct{ MinTimestamp, MinAppendTime int64 }

var anyTime = timeFilter{math.MinInt64, math.MinInt64}

func (f timeFilter) passes(maxTimestamp, appendTime int64) bool {
	return maxTimestamp >= f.MinTimestamp && appendTime >= f.MinAppendTime
}

// Timestamped is the offset and the timestamp of a record. Both are -1 if there is no such record.
type Timestamped struct{ Offset, Timestamp int64 }

// FirstAt returns the first record whose timestamp, in Unix milliseconds, is t or later.
func (r *Reader) FirstAt(in Partition, t int64) (Timestamped, error) {
	found, err := r.search(in, func(*cursor) int64 { return t }, false)
	if r.forwards(err) {
		reply, err := r.forward(in, readRequest{Kind: readFirstAt, Time: t})
		return reply.Found, err
	}
	return found, err
}

// Latest returns the first record that has the partition's greatest timestamp.
func (r *Reader) Latest(in Partition) (Timestamped, error) {
	moved := false
	found, err := r.search(in, func(c *cursor) int64 {
		moved = c.tenure != 0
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
	if err == nil && found.Offset < 0 && moved { // The bound may have come from a clipped span, which has lost that record.
		found, err = r.search(in, func(*cursor) int64 { return 0 }, true)
	}
	if r.forwards(err) {
		reply, err := r.forward(in, readRequest{Kind: readLatest})
		return reply.Found, err
	}
	return found, err
}

// firstAppendedAfter returns the offset of the first batch that was appended after a time, or else the cursor's limit.
func (c *cursor) firstAppendedAfter(t int64) (int64, error) {
	c.MinAppendTime = t + 1
	for {
		found := c.limit
		err := c.each(func(_ *file, at location) error {
			found = at.offset
			return errStop
		})
		if !errors.Is(err, ErrOutOfRange) {
			return found, err
		}
		c.offset = c.Start // retention has overtaken the search
	}
}

// search finds the first record whose timestamp reaches a bound or, with greatest, the one that exceeds it most.
func (r *Reader) search(in Partition, bound func(*cursor) int64, greatest bool) (Timestamped, error) {
	var data []byte
	r.sparse = true
	r.wanted = 0
	for {
		found := Timestamped{-1, -1}
		c, err := r.newCursor(in)
		if err != nil {
			return found, err
		}
		c.MinTimestamp = bound(&c)
		err = c.each(func(f *file, at location) (err error) {
			if data, err = r.readBatch(data[:0], f, at); err != nil {
				return err
			}
			decoder := <-r.log.decoders
			defer func() { r.log.decoders <- decoder }()
			err = decoder.Records(data, func(record batch.Record) {
				better := found.Offset < 0 || greatest && record.Timestamp > found.Timestamp
				if better && record.Offset >= c.Start && record.Timestamp >= c.MinTimestamp {
					found = Timestamped{record.Offset, record.Timestamp}
				}
			})
			if err != nil || found.Offset < 0 {
				return err
			}
			if !greatest || found.Timestamp == math.MaxInt64 {
				return errStop
			}
			c.MinTimestamp = found.Timestamp + 1
			return nil
		})
		if !errors.Is(err, ErrOutOfRange) { // retention has overtaken the search
			return found, err
		}
	}
}
