package zset

import (
	"encoding/binary"

	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// PartKind says where the rows of a [Part] are.
type PartKind byte

// The kinds of parts.
const (
	Inline   PartKind = iota // Data is a block.
	InFile                   // Data is an extent of a block file.
	InStream                 // Data is a reference to records, as package streamref encodes it.
)

// Part is a block, or a reference to changes that are stored elsewhere.
type Part struct {
	Kind PartKind `msgpack:"kind,omitempty"`
	Data string   `msgpack:"data"`
	// Rows and Size are by how much the number of rows and their size in bytes grow. [DecodePart] sets them only for a reference.
	Rows int64 `msgpack:"rows"`
	Size int64 `msgpack:"size"`
	// Chunks has the same rows with all columns, if they are still in memory.
	Chunks []table.Chunk `msgpack:"-"`
}

// Append appends the stored form of the part. A reference begins with the weight 0, which no entry has.
func (p *Part) Append(b []byte) []byte {
	if p.Kind != Inline {
		b = binary.AppendVarint(append(b, 0, byte(p.Kind)), p.Rows)
		b = binary.AppendVarint(b, p.Size)
	}
	return append(b, p.Data...)
}

// DecodePart is the inverse of [Part.Append]. The checksum of its input has been verified.
func DecodePart(stored string) (p Part) {
	if stored != "" && stored[0] == 0 {
		p.Kind = PartKind(stored[1])
		stored = stored[2:]
		p.Rows = rowenc.Varint(&stored)
		p.Size = rowenc.Varint(&stored)
	}
	p.Data = stored
	return p
}
