package block

import (
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// IsFrame reports whether the row of a record consists of frames.
func IsFrame(row string) bool { return row != "" && row[0] == Mark }

// frameRows returns the number of rows in the first frame.
func frameRows(data string) int {
	data = data[1:]
	return int(rowenc.Uvarint(&data))
}

// Decoder reads frames. It trusts its input, which an [Encoder] of the same job has written.
type Decoder struct {
	types        []table.Type
	columns      []table.Vector
	buffers      []vector.Buffer
	dictionaries []vector.Dictionary
	scratch      []int64
	rest         string
	rows         *rowenc.Builder
	spilled      []byte // the block of a spill file that is being read
}

// NewDecoder returns a decoder for rows of some types.
func NewDecoder(types []table.Type) *Decoder {
	n := len(types)
	return &Decoder{types: types, columns: make([]table.Vector, n), buffers: make([]vector.Buffer, n), dictionaries: make([]vector.Dictionary, n)}
}

// Decode returns the first frame as a lent chunk, which is valid until the next call. Its strings are parts of data.
func (d *Decoder) Decode(data string) (c table.Chunk, rest string) {
	d.rest = data[1:]
	n := d.count()
	for j, t := range d.types {
		if t.Kind == 0 {
			continue
		}
		var nulls []bool
		if d.count() != 0 {
			nulls = d.bits(d.buffers[j].Nulls(n))
		}
		d.columns[j] = d.values(j, n)
		d.columns[j].Nulls = nulls
	}
	return table.Chunk{Rows: n, Columns: d.columns, Lent: true}, d.rest
}

// Each lends each frame of data to a function.
func (d *Decoder) Each(data string, each func(*table.Chunk) error) error {
	var c table.Chunk
	for data != "" {
		c, data = d.Decode(data)
		if err := each(&c); err != nil {
			return err
		}
	}
	return nil
}

// Records lends the rows of records to a function. Each record has frames, or one row with all columns.
func (d *Decoder) Records(records []rowenc.Encoded, each func(*table.Chunk) error) (err error) {
	for len(records) > 0 && err == nil {
		n := min(len(records), eval.RowsPerChunk)
		switch frame := slices.IndexFunc(records[:n], func(r rowenc.Encoded) bool { return IsFrame(r.Row) }); {
		case frame == 0:
			err = d.Each(records[0].Row, each)
			records = records[1:]
			continue
		case frame > 0:
			n = frame
		}
		if d.rows == nil {
			d.rows = rowenc.NewBuilder(d.types)
		}
		for _, r := range records[:n] {
			d.rows.Read(r.Row, 0, len(d.types))
			d.rows.Rows++
		}
		c := d.rows.Lend()
		c.Lent = true
		err = each(&c)
		records = records[n:]
	}
	return err
}

func (d *Decoder) values(column, n int) table.Vector {
	to := &d.buffers[column]
	store := d.types[column].Kind.Store()
	switch store {
	case table.InNumbers:
		return d.decimals(to, n)
	case table.InTexts:
		return d.texts(to, &d.dictionaries[column], n)
	}
	v := to.Reset(store, n)
	switch store {
	case table.InBools:
		d.bits(v.Bools)
	case table.InIntegers:
		d.integers(v.Integers)
	case table.InFloats:
		for i, x := range d.temporary(n) {
			v.Floats[i] = math.Float64frombits(uint64(x))
		}
	case table.InIntervals:
		months, days, micros := d.triples(n)
		for i := range n {
			v.Intervals[i] = table.Span{Months: int32(months[i]), Days: int32(days[i]), Micros: micros[i]}
		}
	}
	return *v
}

func (d *Decoder) decimals(to *vector.Buffer, n int) table.Vector {
	if scale := d.count() - 1; scale >= 0 {
		return vector.Narrow(d.integers(to.Reset(table.InIntegers, n).Integers), int32(scale), nil)
	}
	v := to.Reset(table.InNumbers, n)
	high, low, scales := d.triples(n)
	for i := range n {
		v.Numbers[i] = table.Number{High: high[i], Low: uint64(low[i]), Scale: int32(scales[i])}
	}
	return *v
}

func (d *Decoder) texts(to *vector.Buffer, dictionary *vector.Dictionary, n int) table.Vector {
	entries := d.count()
	if entries == 0 {
		return d.strings(to, n)
	}
	codes := to.Codes(n)
	for i, code := range d.temporary(n) {
		codes[i] = int32(code)
	}
	dictionary.Reset(d.strings(to, entries), entries)
	return vector.Coded(dictionary, codes, nil)
}

func (d *Decoder) strings(to *vector.Buffer, n int) table.Vector {
	all := to.Reset(table.InTexts, n).Texts
	lengths := d.temporary(n)
	rest := d.rest
	for i, length := range lengths {
		all[i] = rest[:length]
		rest = rest[length:]
	}
	d.rest = rest
	return table.Vector{Texts: all}
}

func (d *Decoder) count() int { return int(rowenc.Uvarint(&d.rest)) }

// take consumes n bytes, which must not be modified.
func (d *Decoder) take(n int) []byte {
	taken := unsafe.Slice(unsafe.StringData(d.rest[:n]), n)
	d.rest = d.rest[n:]
	return taken
}

func (d *Decoder) bits(to []bool) []bool {
	data := d.take((len(to) + 7) / 8)
	for i := range to {
		to[i] = data[i/8]>>(i%8)&1 != 0
	}
	return to
}

// temporary reads n integers, which are valid until the next call.
func (d *Decoder) temporary(n int) []int64 {
	d.scratch = slices.Grow(d.scratch[:0], n)
	return d.integers(d.scratch[:n])
}

// triples is like temporary for three sequences of integers.
func (d *Decoder) triples(n int) (_, _, _ []int64) {
	d.scratch = slices.Grow(d.scratch[:0], 3*n)
	return d.integers(d.scratch[:n]), d.integers(d.scratch[n : 2*n]), d.integers(d.scratch[2*n : 3*n])
}

func (d *Decoder) integers(to []int64) []int64 {
	width := d.count()
	least := rowenc.Varint(&d.rest)
	data := d.take(width * len(to))
	switch width {
	case 0:
		for i := range to {
			to[i] = least
		}
	case 1:
		for i := range to {
			to[i] = least + int64(data[i])
		}
	case 2:
		for i := range to {
			to[i] = least + int64(binary.LittleEndian.Uint16(data[2*i:2*i+2]))
		}
	case 4:
		for i := range to {
			to[i] = least + int64(binary.LittleEndian.Uint32(data[4*i:4*i+4]))
		}
	case 8:
		for i := range to {
			to[i] = least + int64(binary.LittleEndian.Uint64(data[8*i:8*i+8]))
		}
	}
	return to
}
