package window

import (
	"encoding/binary"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/table"
)

const (
	// partitionState has the rows of each partition in the order of the window: see [storedRow].
	partitionState = "partition"
	// peersState has each row whose arrival number is at least scannedPeers, followed by that number. A retraction thus
	// finds its row among any number of peers.
	peersState   = "later peers"
	scannedPeers = 32
	// arrivalBytes is the size of an arrival number, and afterPeers is greater than any.
	arrivalBytes = 8
	afterPeers   = "\xff"
)

// storedRow is an entry of [partitionState].
type storedRow struct {
	// key is the sort key, followed by a number that orders peers by their arrival.
	key string
	// computed has, for each function, the result that was emitted and the carry, both length-prefixed. It is empty until
	// the row is evaluated, which happens before the next checkpoint.
	computed string
	row      string
}

func decodeStoredRow(entry string) (r storedRow) {
	entry, r.row = sortkey.SplitEntry(entry)
	r.key, r.computed = sortkey.SplitEntry(entry)
	return r
}

// encode returns the entry in the memory of b.
func (r storedRow) encode(b []byte) []byte {
	b = sortkey.FinishEntry(append(b[:0], r.key...), len(r.key), r.computed)
	return sortkey.FinishEntry(b, len(b), r.row)
}

func (r storedRow) sortKey() string { return r.key[:len(r.key)-arrivalBytes] }

func (r storedRow) arrival() uint64 {
	return binary.BigEndian.Uint64([]byte(r.key[len(r.key)-arrivalBytes:]))
}

// cutComputed returns the result and the carry of the first function in [storedRow.computed], which may be empty.
func cutComputed(computed string) (result, carry, rest string) {
	if computed == "" {
		return "", "", ""
	}
	result, rest = rowenc.CutText(computed)
	carry, rest = rowenc.CutText(rest)
	return result, carry, rest
}

// storedPartition accesses the rows of one partition after another, by value or by position, in logarithmic time.
type storedPartition struct {
	order []sortkey.Column
	// afterAll is greater than all entries, also those whose sort keys are all NULL.
	afterAll          string
	allRows, allPeers *ordered.Multisets
	rows, peers       ordered.Set

	// Scratch memory.
	decoder    *rowenc.Builder
	decoded    table.Chunk
	key, entry []byte
}

func newStoredPartition(n *logical.Over) *storedPartition {
	types := logical.ColumnTypes(n.Input.Columns())
	p := &storedPartition{afterAll: strings.Repeat(afterPeers, len(n.Keys)+1), decoder: rowenc.NewBuilder(types)}
	for _, k := range n.Keys {
		p.order = append(p.order, sortkey.Column{Index: k.Column, Type: types[k.Column], Descending: k.Descending, NullsFirst: k.NullsFirst})
	}
	return p
}

// use selects a partition. It must be called again after each step of the store.
func (p *storedPartition) use(h flow.Hash, key string) {
	p.rows = p.allRows.Of(h, key)
	p.peers = p.allPeers.Of(h, key)
}

func (p *storedPartition) len() int { return p.position(p.afterAll) }

// position returns the number of rows before a key.
func (p *storedPartition) position(key string) int { return int(p.rows.Rank(key)) }

// peerEdge returns the position of the first row with a sort key if last is 0, and that after the last if it is 1.
func (p *storedPartition) peerEdge(sortKey string, last int) int {
	p.entry = append(append(p.entry[:0], sortKey...), afterPeers[:last]...)
	return p.position(rowenc.Lent(p.entry))
}

// at returns the row at a position, if there is one. It is valid until the partition is modified.
func (p *storedPartition) at(position int) (r storedRow, ok bool) {
	if position < 0 {
		return r, false
	}
	entry, ok := p.rows.Select(int64(position))
	if !ok {
		return r, false
	}
	return decodeStoredRow(entry), true
}

// decode returns a chunk of one row, which is valid until the next call.
func (p *storedPartition) decode(row string) *table.Chunk {
	p.decoder.Read(row, 0, len(p.decoder.Types))
	p.decoder.Rows++
	p.decoded = p.decoder.Lend()
	return &p.decoded
}

// sortKeyOf sets p.key to the sort key of a row, and returns it.
func (p *storedPartition) sortKeyOf(row string) string {
	p.key = sortkey.Append(p.key[:0], p.order, p.decode(row), 0)
	return rowenc.Lent(p.key)
}

// insert adds a row after its peers. The key that it returns is valid until the next call.
func (p *storedPartition) insert(row string) (key string) {
	sortKey := p.sortKeyOf(row)
	var arrival uint64
	if c := p.rows.Seek(sortKey); c.Valid() && strings.HasPrefix(c.Value(), sortKey) {
		if last, ok := p.at(p.peerEdge(sortKey, 1) - 1); ok {
			arrival = last.arrival() + 1
		}
	}
	p.key = binary.BigEndian.AppendUint64(p.key, arrival)
	r := storedRow{key: rowenc.Lent(p.key), row: row}
	p.change(r, 1)
	return r.key
}

// change inserts (sign 1) or deletes (sign -1) a row, which must not refer to the state.
func (p *storedPartition) change(r storedRow, sign int64) {
	p.entry = r.encode(p.entry)
	p.rows.Add(rowenc.Lent(p.entry), sign)
	if r.arrival() >= scannedPeers {
		p.entry = binary.BigEndian.AppendUint64(append(p.entry[:0], r.row...), r.arrival())
		p.peers.Add(rowenc.Lent(p.entry), sign)
	}
}

// replace stores a row in the place of an entry with the same key. Neither may refer to the state.
func (p *storedPartition) replace(entry string, r storedRow) {
	p.entry = r.encode(p.entry)
	p.rows.Add(entry, -1)
	p.rows.Add(rowenc.Lent(p.entry), 1)
}

// find returns the entry of the earliest copy of a row, or "". It is valid until the partition is modified.
func (p *storedPartition) find(row string) (entry string) {
	sortKey := p.sortKeyOf(row)
	for c := p.rows.Seek(sortKey); c.Valid() && strings.HasPrefix(c.Value(), sortKey); c.Next() {
		r := decodeStoredRow(c.Value())
		if r.row == row {
			return c.Value()
		}
		if r.arrival() >= scannedPeers {
			break
		}
	}
	peer := p.peers.Seek(row)
	if !peer.Valid() || !strings.HasPrefix(peer.Value(), row) {
		return ""
	}
	p.key = append(p.key, peer.Value()[len(row):]...)
	if c := p.rows.Seek(rowenc.Lent(p.key)); c.Valid() {
		return c.Value()
	}
	return ""
}
