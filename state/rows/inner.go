package rows

// inner is a page above the leaves. Integers are little-endian.
//
//	header   1 (1 byte) · children (2) · the last page number that was used (8, only in the root)
//	ends     for each child, the offset in the data at which it ends (4)
//	data     for each child, its page number (8) and its separator
//
// A child has the keys from its separator up to the next one. The separator of the first child is ignored.
type inner []byte

const (
	innerHeader = 11
	endSize     = 4
	numberSize  = 8

	// An inner page is split when it has more than innerSize bytes, and at least minChildren children.
	innerSize   = 4 << 10
	minChildren = 8
)

func isInner(page []byte) bool { return page[0] != 0 }

func newInner() inner { return inner{0: 1, innerHeader - 1: 0} }

func (p inner) len() int               { return int(le.Uint16(p[1:])) }
func (p inner) lastNumber() uint64     { return le.Uint64(p[3:]) }
func (p inner) setLastNumber(n uint64) { le.PutUint64(p[3:], n) }
func (p inner) overfull() bool         { return len(p) > innerSize && p.len() >= minChildren }

// data returns the offset of the data.
func (p inner) data() int { return innerHeader + endSize*p.len() }

// start returns the offset of child i in the data.
func (p inner) start(i int) int {
	if i == 0 {
		return 0
	}
	return int(le.Uint32(p[innerHeader+endSize*(i-1):]))
}

func (p inner) child(i int) uint64     { return le.Uint64(p[p.data()+p.start(i):]) }
func (p inner) separator(i int) []byte { return p[p.data():][p.start(i)+numberSize : p.start(i+1)] }

// route returns the index of the child whose range contains a key.
func (p inner) route(key []byte) int {
	data := p[p.data():]
	i := 1
	for end := p.len(); i < end; {
		middle := (i + end) >> 1
		bounds := le.Uint64(p[innerHeader+endSize*(middle-1):])
		if string(data[uint32(bounds)+numberSize:bounds>>32]) <= string(key) {
			i = middle + 1
		} else {
			end = middle
		}
	}
	return i - 1
}

// insert adds a child at index i.
func (p inner) insert(i int, number uint64, separator []byte) inner {
	var buffer [64]byte
	start := p.start(i)
	p = spliceWithSpare(p, p.data()+start, p.data()+start, append(le.AppendUint64(buffer[:0], number), separator...), len(p)/4)
	p = splice(p, innerHeader+endSize*i, innerHeader+endSize*i, le.AppendUint32(buffer[:0], uint32(start)))
	le.PutUint16(p[1:], uint16(p.len()+1))
	p.shiftEnds(i, numberSize+len(separator))
	return p
}

// remove deletes the children in [from, to).
func (p inner) remove(from, to int) inner {
	start, end := p.start(from), p.start(to)
	p = splice(p, p.data()+start, p.data()+end, nil)
	p = splice(p, innerHeader+endSize*from, innerHeader+endSize*to, nil)
	le.PutUint16(p[1:], uint16(p.len()-(to-from)))
	p.shiftEnds(from, start-end)
	return p
}

// shiftEnds adds n to the ends of the children from index i on.
func (p inner) shiftEnds(i, n int) {
	for ends := p[innerHeader+endSize*i : p.data()]; len(ends) >= endSize; ends = ends[endSize:] {
		le.PutUint32(ends, le.Uint32(ends)+uint32(n))
	}
}
