package rowenc

import "github.com/weirflow/weir/table"

// Encoded is a row with its key, as it is sent over a hash exchange.
type Encoded struct{ Key, Row string }

// SharesStrings lets a remote exchange decode the strings of a batch into shared memory, as [SplitRecords] does.
func (Encoded) SharesStrings() {}

// RetractionPrefix is the prefix of an encoded row that is a retraction. No row begins with this byte.
const RetractionPrefix = "\xff"

// CutSign returns an encoded row without the retraction prefix, and 1 for an insertion or -1 for a retraction.
func CutSign(row string) (string, int64) {
	if len(row) > 0 && row[0] == RetractionPrefix[0] {
		return row[1:], -1
	}
	return row, 1
}

// SplitRecords appends the records whose keys and rows end at the given offsets. They share one copy of buf.
func SplitRecords(to []Encoded, buf []byte, ends []int) []Encoded {
	memory, from := string(buf), 0
	for i := 0; i < len(ends); i += 2 {
		to = append(to, Encoded{Key: memory[from:ends[i]], Row: memory[ends[i]:ends[i+1]]})
		from = ends[i+1]
	}
	return to
}

// DecodeRows returns the rows of records, none of which is a retraction, as a chunk.
func DecodeRows(b *Builder, records []Encoded) table.Chunk {
	for i := range records {
		b.Read(records[i].Row, 0, len(b.Types))
		b.Rows++
	}
	return b.Take()
}
