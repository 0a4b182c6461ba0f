package batch

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/engine/extsort"
)

// hoard sorts records by hash that all fit into memory, as they are: nothing is encoded.
type hoard struct {
	typ    *codec.Type
	chunks []*flow.Rows // the first used of them hold records
	used   int
	n      int // records
	bytes  int
	refs   []extsort.Ref // in order
	spare  []extsort.Ref
	next   int
}

// hoardRows is how many records a chunk has.
const hoardRows = 1024

// fits reports whether the records of a batch, which take so many bytes, fit into a budget with the others.
func (h *hoard) fits(records, bytes, budget int) bool {
	return h.bytes+bytes+(h.n+records+hoardRows)*(2*extsort.RefSize+16) <= budget
}

// add copies the records of a lent batch.
func (h *hoard) add(b *flow.Rows, hashes []flow.Hash, bytes int) {
	l := h.typ.Layout()
	for from := 0; from < b.Values.Len; {
		if h.used == 0 || h.chunks[h.used-1].Values.Len == hoardRows {
			h.used++
			if h.used > len(h.chunks) {
				c := &flow.Rows{Hashes: make([]flow.Hash, 0, hoardRows)}
				l.Grow(&c.Values, hoardRows)
				h.chunks = append(h.chunks, c)
			}
		}
		c := h.chunks[h.used-1]
		n := min(b.Values.Len-from, hoardRows-c.Values.Len)
		l.Copy(l.At(c.Values.Data, c.Values.Len), l.At(b.Values.Data, from), n)
		if len(b.Times) > 0 {
			for len(c.Times) < c.Values.Len {
				c.Times = append(c.Times, flow.MinTime)
			}
			c.Times = append(c.Times, b.Times[from:from+n]...)
		}
		c.Values.Len += n
		for len(c.Times) > 0 && len(c.Times) < c.Values.Len {
			c.Times = append(c.Times, flow.MinTime)
		}
		c.Hashes = append(c.Hashes, hashes[from:from+n]...)
		from += n
	}
	h.n += b.Values.Len
	h.bytes += bytes
}

// sort ends the input.
func (h *hoard) sort() {
	h.refs = slices.Grow(h.refs[:0], h.n)
	h.next = 0
	for i, c := range h.chunks[:h.used] {
		for j, hash := range c.Hashes {
			h.refs = append(h.refs, extsort.Ref{Prefix: uint64(hash), At: uint64(i)<<32 | uint64(j)})
		}
	}
	h.spare = slices.Grow(h.spare[:0], h.n)[:h.n]
	extsort.SortRefs(h.refs, h.spare)
}

// fill puts up to n records that come next into a batch, which is empty.
func (h *hoard) fill(b *flow.Rows, n int) {
	l := h.typ.Layout()
	refs := h.refs[h.next:min(h.next+n, len(h.refs))]
	h.next += len(refs)
	l.Grow(&b.Values, len(refs))
	for i, r := range refs {
		c, j := h.chunks[r.At>>32], int(uint32(r.At))
		l.Set(l.At(b.Values.Data, i), l.At(c.Values.Data, j))
		b.Values.Len++
		b.Hashes = append(b.Hashes, flow.Hash(r.Prefix))
		if t := flow.MinTime; j < len(c.Times) || len(b.Times) > 0 {
			if j < len(c.Times) {
				t = c.Times[j]
			}
			for len(b.Times) < i {
				b.Times = append(b.Times, flow.MinTime)
			}
			b.Times = append(b.Times, t)
		}
	}
}

// empty forgets the records, and keeps the memory for others.
func (h *hoard) empty() {
	for _, c := range h.chunks[:h.used] {
		c.Reset(h.typ.Layout())
	}
	h.used = 0
	h.n = 0
	h.bytes = 0
	h.next = 0
	h.refs = h.refs[:0]
}
