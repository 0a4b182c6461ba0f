package file

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// TakesChunks reports whether SQL may call WriteChunk in place of Write.
func (w *writer[T]) TakesChunks() bool { return w.sink.chunks && w.sink.partition == nil }

// WriteChunk writes some rows of a chunk, which may be lent.
func (w *writer[T]) WriteChunk(c *table.Chunk, rows []int32) error {
	for len(rows) > 0 {
		p, err := w.part("")
		if err != nil {
			return err
		}
		n, err := any(p.enc).(*chunkEncoder).encodeSome(c, rows)
		if err != nil {
			return w.refused(p, err)
		}
		p.records += int64(n)
		rows = rows[n:]
		if err := w.roll(p); err != nil {
			return err
		}
	}
	w.count()
	return nil
}

// chunkEncoder is the Parquet encoder of rows. It also writes the vectors of chunks, in any encoding, without making
// rows of them.
type chunkEncoder struct {
	*parquetEncoder[connector.Row]
	columns []chunkColumn

	// Scratch space for one vector.
	nulls     []bool
	positions []int32
	numbers   []int64
	texts     []string
}

// chunkColumn is a column that is written.
type chunkColumn struct {
	table.Column
	index int // in the chunk
	leaf  *parquet.ColumnWriter
	// add adds one value. It serves the types that have no faster way, and reports the values that cannot be written.
	add func(*connector.Value) error
	// valid is the number of leading entries of the dictionary with this id that can be written.
	dictionary uint64
	valid      int
}

const (
	// chunkScale is how many times more rows of a chunk are encoded at once than records, which must stay in the cache.
	chunkScale = 8
	// maxTranslated is the size of the largest dictionary whose codes are passed to the file.
	maxTranslated = 1 << 16
)

// encodeSome writes the first of some rows, and returns their number. It takes few where they are large.
func (e *chunkEncoder) encodeSome(c *table.Chunk, rows []int32) (int, error) {
	rows = rows[:min(len(rows), chunkScale*e.some)]
	for i := range e.columns {
		column := &e.columns[i]
		if err := e.addVector(column, &c.Columns[column.index], rows); err != nil {
			return 0, err
		}
	}
	return len(rows), e.added(chunkScale * largeAtOnce)
}

func (e *chunkEncoder) addVector(c *chunkColumn, v *table.Vector, rows []int32) error {
	values, positions, nulls := e.present(v, rows)
	switch t := c.Type; {
	case t.Kind == table.Text || t.Kind == table.Bytes || t.Kind == table.UUID:
		if d := v.Form.Dictionary; d != nil && c.acceptsDictionary(d) {
			return c.leaf.Coded(d.ID, values.Texts[:d.Len], positions, nulls)
		}
		if e.gatherTexts(c, values, positions) {
			return c.leaf.Texts(e.texts, nulls)
		}
	case t.Kind == table.Bool || t.Kind == table.Decimal && t.Digits > inInt64:
		return c.addEach(v, rows)
	case e.gatherNumbers(t, values, positions):
		return c.leaf.Numbers(e.numbers, nulls)
	}
	return c.addAsRows(v, rows)
}

// present returns the vector that has the values of some rows, and their positions in it, without the NULLs. The flags
// are nil if there are none.
func (e *chunkEncoder) present(v *table.Vector, rows []int32) (values *table.Vector, positions []int32, nulls []bool) {
	e.positions = slices.Grow(e.positions[:0], len(rows))[:len(rows)]
	positions = rows
	if v.Nulls != nil {
		e.nulls = slices.Grow(e.nulls[:0], len(rows))[:len(rows)]
		n := 0
		for i, row := range rows {
			e.nulls[i] = v.Nulls[row]
			e.positions[n] = row
			n += numberOf(!v.Nulls[row])
		}
		if n < len(rows) {
			positions = e.positions[:n]
			nulls = e.nulls
		}
	}
	if v.Form.Dictionary == nil {
		return v, positions, nulls
	}
	codes := e.positions[:len(positions)]
	for i, row := range positions {
		codes[i] = v.Form.Codes[row]
	}
	return &v.Form.Dictionary.Values, codes, nulls
}

func (c *chunkColumn) accepts(text string) bool {
	if c.Type.Kind == table.UUID {
		return len(text) == 16
	}
	return c.Type.Kind == table.Bytes || validText(text)
}

func (c *chunkColumn) acceptsDictionary(d *vector.Dictionary) bool {
	if d.Len > maxTranslated {
		return false
	}
	if c.dictionary != d.ID {
		c.dictionary = d.ID
		c.valid = 0
	}
	for c.valid < d.Len && c.accepts(d.Values.Texts[c.valid]) {
		c.valid++
	}
	return c.valid >= d.Len
}

// gatherTexts sets e.texts, and reports whether all of them can be written.
func (e *chunkEncoder) gatherTexts(c *chunkColumn, v *table.Vector, positions []int32) bool {
	e.texts = e.texts[:0]
	for _, at := range positions {
		if !c.accepts(v.Texts[at]) {
			return false
		}
		e.texts = append(e.texts, v.Texts[at])
	}
	return true
}

// gatherNumbers sets e.numbers. It returns false if the type is not stored as a number, or a value is out of range.
func (e *chunkEncoder) gatherNumbers(t table.Type, v *table.Vector, positions []int32) bool {
	e.numbers = slices.Grow(e.numbers[:0], len(positions))[:len(positions)]
	numbers := e.numbers
	within := func(low, high int64) bool {
		least, greatest := kernel.MinMax(numbers)
		return low <= least && greatest <= high
	}
	switch {
	case t.Kind.Store() == table.InIntegers:
		kernel.Gather(numbers, v.Integers, positions)
		return schemaOf(t).Physical == parquet.Int64 || within(math.MinInt32, math.MaxInt32)
	case t.Kind == table.Float64:
		for i, at := range positions {
			numbers[i] = int64(math.Float64bits(v.Floats[at]))
		}
	case t.Kind == table.Float32:
		for i, at := range positions {
			numbers[i] = int64(math.Float32bits(float32(v.Floats[at])))
		}
	case t.Kind != table.Decimal:
		return false
	case v.Form.Narrow && int(v.Form.Scale) == t.Scale:
		kernel.Gather(numbers, v.Integers, positions)
		most := int64(math.Pow10(t.Digits)) - 1
		return within(-most, most)
	default:
		for i, at := range positions {
			n, err := vector.NumberAt(v, int(at)).Fit(t)
			if err != nil {
				return false
			}
			numbers[i] = int64(n.Low)
		}
	}
	return true
}

// addEach adds booleans or wide decimals.
func (c *chunkColumn) addEach(v *table.Vector, rows []int32) (err error) {
	size := bytesFor(c.Type.Digits)
	for i := 0; i < len(rows) && err == nil; i++ {
		switch values, at := vector.Entry(v, int(rows[i])); {
		case v.Null(int(rows[i])):
			err = c.leaf.Null()
		case c.Type.Kind == table.Bool:
			err = c.leaf.Bool(values.Bools[at])
		default:
			n, unfit := vector.NumberAt(values, at).Fit(c.Type)
			if unfit != nil {
				return c.addAsRows(v, rows[i:])
			}
			err = addWideDecimal(c.leaf, n, size)
		}
	}
	return err
}

// addWideDecimal adds the unscaled value of a decimal in a number of bytes.
func addWideDecimal(c *parquet.ColumnWriter, n table.Number, size int) error {
	var units [16]byte
	binary.BigEndian.PutUint64(units[:], uint64(n.High))
	binary.BigEndian.PutUint64(units[8:], n.Low)
	return c.Text(string(units[len(units)-size:]))
}

// addAsRows adds the values in the form that they have in a [connector.Row].
func (c *chunkColumn) addAsRows(v *table.Vector, rows []int32) error {
	flat := table.Chunk{Rows: len(rows), Columns: []table.Vector{vector.Copy(v, rows)}}
	for i := range rows {
		if err := c.add(&connector.RowOf([]table.Column{c.Column}, &flat, i)[0]); err != nil {
			return err
		}
	}
	return nil
}
