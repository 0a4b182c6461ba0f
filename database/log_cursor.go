package database

import (
	"context"
	"encoding/binary"
	"math"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/rowenc"
)

// logCursor reads the records in a range of keys, and resolves their references.
type logCursor struct {
	*pebble.Iterator
	snapshot *snapshot
	id       metadata.ID
	stream   *streamRows
	// reader has the rest of the current record's part, which watermark follows. It is nil before the first block of a record.
	reader    blockReader
	watermark flow.Time
}

// openLog returns a cursor at the first block after a position.
func (s *snapshot) openLog(id metadata.ID, after uint64) (*logCursor, error) {
	if s.stats.of(id).Floor > after {
		return nil, errExpired
	}
	return s.openRecords(keyRange{logKey(id, after+1), keyOf(logKeys, id+1)})
}

// openRecords returns a cursor at the first record in a range of the keys of one id.
func (s *snapshot) openRecords(r keyRange) (*logCursor, error) {
	it, err := s.data.NewIter(&pebble.IterOptions{LowerBound: r.from, UpperBound: r.to})
	if err != nil {
		return nil, err
	}
	it.First()
	return &logCursor{Iterator: it, snapshot: s, stream: &streamRows{}, id: metadata.ID(binary.BigEndian.Uint32(r.from[1:]))}, nil
}

// epoch returns that of the current block, or the greatest number at the end.
func (c *logCursor) epoch() uint64 {
	if !c.Valid() {
		return math.MaxUint64
	}
	return epochOfKey(c.Key())
}

// record returns the current record, which is valid until the cursor moves.
func (c *logCursor) record() (logRecord, error) {
	value, err := c.ValueAndErr()
	if err != nil {
		return logRecord{}, err
	}
	return decodeLogRecord(rowenc.Lent(value)), nil
}

// take returns the current block, which may be empty, and the watermark after it, and advances.
func (c *logCursor) take(ctx context.Context) (string, flow.Time, error) {
	if c.reader == nil {
		r, err := c.record()
		if err != nil {
			return "", flow.MinTime, err
		}
		r.part.Data = strings.Clone(r.part.Data)
		if r.part.Kind == zset.Inline {
			c.Next()
			return r.part.Data, r.watermark, nil
		}
		c.reader, err = c.stream.open(ctx, c.snapshot, c.id, c.Key(), r.part)
		if err != nil {
			return "", flow.MinTime, err
		}
		c.watermark = r.watermark
	}
	if block, err := c.reader.next(ctx); block != "" || err != nil {
		return block, flow.MinTime, err
	}
	c.reader.close()
	c.reader = nil
	c.Next()
	return "", c.watermark, nil
}

// pass takes the current block, and calls f with it.
func (c *logCursor) pass(ctx context.Context, f blockFunc) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	block, watermark, err := c.take(ctx)
	if err != nil {
		return err
	}
	return f(c.id, block, watermark)
}

// Close returns the error that has ended the cursor early, if there is one.
func (c *logCursor) Close() error {
	if c.reader != nil {
		c.reader.close()
	}
	return c.Iterator.Close()
}
