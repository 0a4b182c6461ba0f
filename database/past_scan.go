package database

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// pastRows is the part of a [storedTable] that has changed since the epoch that a query reads.
type pastRows struct {
	epoch uint64
	// appended indicates that the rows of that epoch are a prefix of the relation's blocks.
	appended bool
}

// rewinds reports whether a scan of the table must undo changes.
func (t *storedTable) rewinds() bool { return t.past != nil && !t.past.appended }

// withoutLaterBlocks removes the records that a query of the past must not see from the result of [blockRanges].
func (t *storedTable) withoutLaterBlocks(ranges []keyRange) []keyRange {
	if t.past == nil || !t.past.appended {
		return ranges
	}
	for i, r := range ranges {
		if bytes.Equal(r.to, keyOf(logKeys, t.object.ID+1)) {
			ranges[i].to = logKey(t.object.ID, t.past.epoch+1)
		}
	}
	return slices.DeleteFunc(ranges, func(r keyRange) bool { return bytes.Equal(r.from, r.to) })
}

// rewindScanner returns the stored rows minus the changes after an epoch. It sorts those changes, on disk if they are many, and merges
// them with the rows, which have the same order. Rows in blocks have no order, so they are sorted with the changes.
type rewindScanner struct {
	ctx    context.Context
	table  *storedTable
	layout *zset.Layout
	rows   *zset.Decoder
	// ranges are those that stored has not begun to read.
	ranges []keyRange
	stored *logCursor

	// undo has the inverse of the changes, once sorted is set. block is the rest of the one before nextBlock.
	sorted    bool
	undo      *zset.Changes
	block     string
	nextBlock int
	// current is the row whose copies are being returned.
	current zset.Entry
	key     []byte
	arena   rowenc.Arena
}

func (s *tableSource) rewind(ctx context.Context) *rewindScanner {
	r := &rewindScanner{ctx: ctx, table: s.table, layout: s.access.layout, rows: zset.NewDecoder(s.access.layout.Types, s.columns),
		key: keyOf(rowKeys, s.table.object.Storage)}
	for _, keys := range s.access.ranges {
		if keys.to == nil {
			keys.to = successor(keys.from)
		}
		if !r.layout.Append {
			r.ranges = append(r.ranges, keys)
		}
	}
	return r
}

// storedKey returns the key of an entry's row, which is valid until the next call.
func (r *rewindScanner) storedKey(e zset.Entry) []byte {
	r.key = r.layout.AppendStoredKey(r.key[:prefixLength], e)
	return r.key
}

func (r *rewindScanner) inRanges(key []byte) bool {
	i, starts := slices.BinarySearchFunc(r.ranges, key, func(keys keyRange, key []byte) int { return bytes.Compare(keys.from, key) })
	return starts || i > 0 && bytes.Compare(key, r.ranges[i-1].to) < 0
}

func (r *rewindScanner) sortChanges() (err error) {
	t := r.table
	order := &zset.Layout{Types: r.layout.Types, Key: r.layout.Key} // The key of a replaced view may not have been unique.
	buffer := zset.NewBuffer(order, t.d.dir)
	defer buffer.Close()
	keys := zset.NewKeyer(order)
	err = t.snapshot.replay(r.ctx, []metadata.ID{t.object.ID}, t.past.epoch, func(_ metadata.ID, block string, _ flow.Time) error {
		return keys.Each(block, func(e zset.Entry) error {
			if !r.layout.Append && !r.inRanges(r.storedKey(e)) {
				return nil
			}
			e.Weight = -e.Weight
			return buffer.Add(r.ctx, e)
		})
	}, nil)
	if err == nil && r.layout.Append {
		err = t.snapshot.rows(r.ctx, t.object, &t.object.Version, func(_ metadata.ID, block string, _ flow.Time) error {
			return buffer.AddBlock(r.ctx, block, 1)
		})
	}
	if err == nil {
		r.undo, err = buffer.Seal(r.ctx)
	}
	r.sorted = err == nil
	return err
}

// fill makes stored and block have their next rows, unless they have ended.
func (r *rewindScanner) fill() (err error) {
	for err == nil {
		switch {
		case !r.sorted:
			err = r.sortChanges()
		case r.stored != nil && !r.stored.Valid():
			err = r.stored.Close()
			r.stored = nil
		case r.stored == nil && len(r.ranges) > 0:
			r.stored, err = r.table.snapshot.openRecords(r.ranges[0])
			r.ranges = r.ranges[1:]
		case r.block == "":
			r.block, err = r.undo.Block(r.nextBlock)
			if r.block == "" {
				return err
			}
			r.nextBlock++
			err = context.Cause(r.ctx)
		default:
			return nil
		}
	}
	return err
}

// advance makes the least row of both inputs the current one, with the sum of its weights. One of them has a row.
func (r *rewindScanner) advance() error {
	if r.stored == nil {
		r.current, r.block = zset.Cut(r.block)
		return nil
	}
	value, err := r.stored.ValueAndErr()
	if err != nil {
		return err
	}
	row, count := r.layout.Stored(r.stored.Key(), value)
	if r.block != "" {
		e, rest := zset.Cut(r.block)
		switch order := cmp.Or(bytes.Compare(r.storedKey(e), r.stored.Key()), strings.Compare(e.Row, row)); {
		case order < 0:
			r.current = e
			r.block = rest
			return nil
		case order == 0:
			count += e.Weight
			r.block = rest
		}
	}
	r.current = zset.Entry{Weight: count}
	if count > 0 {
		r.current.Row = r.arena.Clone(row)
	}
	r.stored.Next()
	return nil
}

func (r *rewindScanner) next() (*table.Chunk, error) {
	for r.rows.Len() < eval.RowsPerChunk {
		if r.current.Weight > 0 {
			r.current.Weight--
			r.rows.Add(r.current.Row, false)
			continue
		} else if r.current.Weight < 0 {
			return nil, Errorf("XX001", "the changes of %s do not add up to its rows, so its past is unknown", r.table.object.Name).
				WithHint("if it is a source, check that its changelog has the complete old row of each update and deletion")
		}
		if err := r.fill(); err != nil {
			return nil, err
		} else if r.stored == nil && r.block == "" {
			break
		} else if err := r.advance(); err != nil {
			return nil, err
		}
	}
	if r.rows.Len() == 0 {
		return nil, nil
	}
	return r.rows.Take(), nil
}

func (r *rewindScanner) close() {
	r.undo.Close()
	if r.stored != nil {
		_ = r.stored.Close() // The scan has ended early.
		r.stored = nil
	}
}
