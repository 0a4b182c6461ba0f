package zset

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// sortBytes is the memory in which a [Buffer] sorts before it spills.
const sortBytes = 32 << 20

// fewBytes is the size up to which a [Buffer] needs no sorter, whose set-up would cost a small transaction more than its rows.
const fewBytes = 512

// Buffer collects changes in any order, and consolidates them. It belongs to one goroutine at a time.
type Buffer struct {
	layout *Layout
	dir    string
	// An entry of the sorter has the sort key and the row as its key. Its value is the weight and the length of the sort key.
	sorter   extsort.Sorter
	few      []summedRow // instead of the sorter, up to fewBytes
	appended *Changes    // instead of the sorter, for an append-only layout
	bytes    int64

	entry, value []byte
	keys         *Keyer
}

// NewBuffer returns an empty buffer that spills to a directory.
func NewBuffer(l *Layout, dir string) *Buffer {
	b := &Buffer{layout: l, dir: dir}
	b.sorter.Dir.Path = dir
	b.sorter.Reserve = func(size int64) bool { return size <= sortBytes }
	return b
}

// Bytes returns the size of what was added since the buffer was last sealed.
func (b *Buffer) Bytes() int64 { return b.bytes }

// AddChunk adds the selected rows of a chunk that has all columns.
func (b *Buffer) AddChunk(ctx context.Context, c *table.Chunk) error {
	for i := range c.Len() {
		row, weight := i, int64(1)
		if c.Chosen != nil {
			row = int(c.Chosen[i])
		}
		if c.Back(row) {
			weight = -1
		}
		if err := b.AddRow(ctx, c, row, weight); err != nil {
			return err
		}
	}
	return nil
}

// AddRow adds one row of a chunk that has all columns.
func (b *Buffer) AddRow(ctx context.Context, c *table.Chunk, row int, weight int64) error {
	b.entry = b.layout.AppendKey(b.entry[:0], c, row)
	key := len(b.entry)
	b.entry = b.layout.AppendRow(b.entry, c, row)
	return b.add(ctx, key, weight)
}

// Add adds an entry that has the key of the buffer's layout.
func (b *Buffer) Add(ctx context.Context, e Entry) error {
	b.entry = append(append(b.entry[:0], e.Key...), e.Row...)
	return b.add(ctx, len(e.Key), e.Weight)
}

// AddChanges adds changes that have the buffer's layout.
func (b *Buffer) AddChanges(ctx context.Context, c *Changes) error {
	return c.Each(func(e Entry) error { return b.Add(ctx, e) })
}

// AddBlock adds the rows of a block, whatever its keys are, with their weights multiplied by sign.
func (b *Buffer) AddBlock(ctx context.Context, block string, sign int64) error {
	if b.keys == nil {
		b.keys = NewKeyer(b.layout)
	}
	return b.keys.Each(block, func(e Entry) error {
		e.Weight *= sign
		return b.Add(ctx, e)
	})
}

// add adds b.entry, which begins with a sort key of the given length.
func (b *Buffer) add(ctx context.Context, key int, weight int64) error {
	b.bytes += int64(len(b.entry)) + 3
	if b.layout.Append {
		if b.appended == nil {
			b.appended = NewChanges(b.dir)
		}
		return b.appended.Add(Entry{Weight: weight, Row: rowenc.Lent(b.entry[key:])})
	}
	if b.bytes <= fewBytes {
		b.few = append(b.few, summedRow{slices.Clone(b.entry), key, weight})
		return nil
	}
	for _, r := range b.few {
		if err := b.sort(ctx, r); err != nil {
			return err
		}
	}
	b.few = b.few[:0]
	return b.sort(ctx, summedRow{b.entry, key, weight})
}

func (b *Buffer) sort(ctx context.Context, r summedRow) error {
	b.value = binary.AppendUvarint(binary.AppendVarint(b.value[:0], r.weight), uint64(r.key))
	return b.sorter.Add(ctx, r.entry, b.value)
}

// Seal empties the buffer, and returns its changes in the order of their keys, with one entry for each row whose weight is not 0. The
// retractions of a unique key precede its insertion.
func (b *Buffer) Seal(ctx context.Context) (_ *Changes, err error) {
	if b.bytes == 0 {
		return nil, nil
	}
	b.bytes = 0
	if b.layout.Append {
		c := b.appended
		b.appended = nil
		return c, c.Finish()
	}
	to := consolidator{unique: b.layout.Unique, changes: NewChanges(b.dir)}
	if len(b.few) > 0 {
		err = b.drainFew(&to)
	} else {
		err = errors.Join(b.drainSorter(ctx, &to), b.sorter.Close())
	}
	if err != nil {
		to.changes.Close()
		return nil, err
	}
	return to.changes, errors.Join(to.endRow(), to.endKey(), to.changes.Finish())
}

func (b *Buffer) drainFew(to *consolidator) (err error) {
	slices.SortFunc(b.few, func(x, y summedRow) int { return bytes.Compare(x.entry, y.entry) })
	for i := 0; i < len(b.few) && err == nil; i++ {
		err = to.add(b.few[i])
	}
	b.few = b.few[:0]
	return err
}

func (b *Buffer) drainSorter(ctx context.Context, to *consolidator) error {
	sorted, err := b.sorter.Sort(ctx)
	if err != nil {
		return err
	}
	for {
		e, err := sorted.Next()
		if e == nil || err != nil {
			return err
		}
		value := rowenc.Lent(e.Value)
		weight := rowenc.Varint(&value)
		if err := to.add(summedRow{e.Key, int(rowenc.Uvarint(&value)), weight}); err != nil {
			return err
		}
	}
}

// Close discards the changes.
func (b *Buffer) Close() {
	b.appended.Close()
	b.appended = nil
	b.few = nil
	b.bytes = 0
	_ = b.sorter.Close() // Its contents are no longer needed.
}

// consolidator sums the weights of sorted entries.
type consolidator struct {
	unique  bool
	changes *Changes
	// current is the row whose weights are being summed, and held the insertion that waits for the end of its unique key.
	current, held summedRow
}

type summedRow struct {
	entry  []byte
	key    int
	weight int64
}

func (r *summedRow) asEntry() Entry {
	return Entry{Weight: r.weight, Key: rowenc.Lent(r.entry[:r.key]), Row: rowenc.Lent(r.entry[r.key:])}
}

func (c *consolidator) add(r summedRow) error {
	if !bytes.Equal(r.entry, c.current.entry) {
		if err := c.endRow(); err != nil {
			return err
		}
		c.current.entry = append(c.current.entry[:0], r.entry...)
	}
	c.current.key = r.key
	c.current.weight += r.weight
	return nil
}

func (c *consolidator) endRow() (err error) {
	if c.current.weight == 0 {
		return nil
	}
	e := c.current.asEntry()
	sameKey := c.held.weight != 0 && c.held.asEntry().Key == e.Key
	if c.unique && (e.Weight > 1 || e.Weight > 0 && sameKey) && c.changes.Duplicate == nil {
		c.changes.Duplicate = new((&summedRow{slices.Clone(c.current.entry), c.current.key, e.Weight}).asEntry())
	}
	if !sameKey || e.Weight > 0 {
		err = c.endKey()
	}
	if c.unique && e.Weight > 0 {
		c.held, c.current = c.current, c.held
	} else if err == nil {
		err = c.changes.Add(e)
	}
	c.current.weight = 0
	return err
}

func (c *consolidator) endKey() error {
	if c.held.weight == 0 {
		return nil
	}
	e := c.held.asEntry()
	c.held.weight = 0
	return c.changes.Add(e)
}
