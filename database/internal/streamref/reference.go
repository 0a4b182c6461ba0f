// Package streamref describes rows of a source by the offsets of their records in a stream. It is pure, and
// docs/format/database.md specifies its encoding.
//
// A reference lists the records that have become rows, in the order of the rows. Whatever the source has skipped, such as a bad record
// or an aborted transaction, is therefore skipped again without repeating the decision. The checksums cover the decoded values and
// not the records, so they also reveal a decoder that has changed. There is one for each column, so a reader decodes only what it needs.
package streamref

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Run has the offsets of a partition from Start to End, excluding End.
type Run struct {
	Partition  int32
	Start, End int64
}

// Precedes reports whether the run begins before the offset of its partition. A partition without one has the offset 0.
func (r Run) Precedes(offsets []int64) bool {
	return int(r.Partition) < len(offsets) && r.Start < offsets[r.Partition]
}

// AppendRuns appends the positions of the rows of a chunk, whose last two columns are the partition and the offset.
func AppendRuns(runs []Run, c *table.Chunk) []Run {
	partitions := c.Columns[len(c.Columns)-2].Integers
	offsets := c.Columns[len(c.Columns)-1].Integers
	for _, row := range eval.Selection(c) {
		next := Run{int32(partitions[row]), offsets[row], offsets[row] + 1}
		if last := len(runs) - 1; last >= 0 && runs[last].Partition == next.Partition && runs[last].End == next.Start {
			runs[last].End = next.End
		} else {
			runs = append(runs, next)
		}
	}
	return runs
}

// Reference stands for some rows.
type Reference struct {
	// Decoding is the index of the source's description of how the records become rows.
	Decoding int
	// Checksums are those of a [Digest] of all columns.
	Checksums []uint32
	Runs      []Run
}

// Encode returns the stored form.
func (r *Reference) Encode() string {
	b := binary.AppendUvarint(nil, uint64(r.Decoding))
	b = binary.AppendUvarint(b, uint64(len(r.Checksums)))
	for _, checksum := range r.Checksums {
		b = binary.BigEndian.AppendUint32(b, checksum)
	}
	var end int64
	for _, run := range r.Runs {
		b = binary.AppendUvarint(b, uint64(run.Partition))
		b = binary.AppendVarint(b, run.Start-end)
		b = binary.AppendUvarint(b, uint64(run.End-run.Start))
		end = run.End
	}
	return string(b)
}

// Decode is the inverse of [Reference.Encode]. The storage has verified the checksum of the data.
func Decode(data string) *Reference {
	r := &Reference{Decoding: int(rowenc.Uvarint(&data))}
	r.Checksums = make([]uint32, rowenc.Uvarint(&data))
	for i := range r.Checksums {
		r.Checksums[i] = binary.BigEndian.Uint32([]byte(data[:4]))
		data = data[4:]
	}
	for end := int64(0); data != ""; {
		run := Run{Partition: int32(rowenc.Uvarint(&data))}
		run.Start = end + rowenc.Varint(&data)
		run.End = run.Start + int64(rowenc.Uvarint(&data))
		end = run.End
		r.Runs = append(r.Runs, run)
	}
	return r
}

// Digest has a checksum of each column of some rows, however they were divided into chunks.
type Digest struct {
	Checksums []uint32
	// Size is that of the rows if they were stored.
	Rows, Size int64

	types   []table.Type
	encoded []byte
}

// NewDigest returns the digest of no rows.
func NewDigest(types []table.Type) *Digest {
	return &Digest{types: types, Checksums: make([]uint32, len(types))}
}

// Reset removes all rows.
func (d *Digest) Reset() {
	clear(d.Checksums)
	d.Rows = 0
	d.Size = 0
}

// Add adds the selected rows of a chunk.
func (d *Digest) Add(c *table.Chunk) {
	rows := eval.Selection(c)
	d.Rows += int64(len(rows))
	for i, t := range d.types {
		d.encoded = appendColumn(d.encoded[:0], t, &c.Columns[i], rows)
		d.Size += int64(len(d.encoded))
		d.Checksums[i] = crc32.Update(d.Checksums[i], crc32.MakeTable(crc32.Castagnoli), d.encoded)
	}
}

// appendColumn encodes values as in a row. The common types avoid a call for each value.
func appendColumn(b []byte, t table.Type, v *table.Vector, rows []int32) []byte {
	store := t.Kind.Store()
	nulls := v.Nulls
	for _, row := range rows {
		switch {
		case nulls != nil && nulls[row]:
			b = append(b, 0)
		case store == table.InIntegers:
			b = binary.AppendVarint(append(b, 1), v.Integers[row])
		case store == table.InTexts:
			b = rowenc.AppendText(append(b, 1), v.Texts[row])
		default:
			b = rowenc.AppendValue(append(b, 1), t, v, int(row))
		}
	}
	return b
}
