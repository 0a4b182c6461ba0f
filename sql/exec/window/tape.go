package window

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/sort"
	"github.com/weirflow/weir/table"
)

// tape has consecutive rows, which are read by their positions. It stores them in pages, each of which is a byte of flags
// for each row and a frame of package block. The pages spill, and only a few are decoded at a time, so a partition may
// have any size. The strings of a page are immutable.
type tape struct {
	types   []table.Type
	encoder *block.Encoder
	encoded []byte
	pages   *sort.Spool
	starts  []int // of each page, followed by the number of rows
	retired int   // the number of pages that are no longer read

	// cache has the decoded pages. It exceeds capacity only if pages are decoded repeatedly, and memory is granted.
	cache    []*page
	capacity int
	pinned   *page
	clock    int
	misses   int
	memory   *mempool.Reservation
	// err is the first error of a read. Such a read returns NULLs, so that only the results need to be discarded.
	err error
}

// page is a decoded page, whose memory the tape reuses for other pages.
type page struct {
	span
	table.Chunk
	index   int
	flags   string
	size    int // of the frame
	usedAt  int
	decoder *block.Decoder
}

// newTape returns a tape that is read at about so many places at a time.
func newTape(ctx *operator.Context, types []table.Type, readers int) *tape {
	return &tape{types: types, encoder: block.NewEncoder(types), pages: sort.NewSpool(ctx), starts: []int{0}, capacity: readers + 3,
		memory: sort.Reserve(ctx)}
}

// rows returns the number of rows that have been appended.
func (t *tape) rows() int { return t.starts[len(t.starts)-1] }

// append adds a page.
func (t *tape) append(columns []table.Vector, rows []int32, flags []byte) error {
	t.encoded = t.encoder.Append(append(t.encoded[:0], flags...), columns, rows)
	t.starts = append(t.starts, t.rows()+len(rows))
	return t.pages.Append(string(t.encoded))
}

// retire releases the pages before a position.
func (t *tape) retire(position int) {
	for ; t.retired < t.pages.Len() && t.starts[t.retired+1] <= position; t.retired++ {
		t.pages.Drop(t.retired)
	}
	t.misses = 0
}

// pageAt returns the page that has a position. Unless it is pinned, it is valid until the next call.
func (t *tape) pageAt(position int) *page {
	t.clock++
	var oldest *page
	for _, p := range t.cache {
		if p.has(position) {
			p.usedAt = t.clock
			return p
		}
		if p != t.pinned && (oldest == nil || p.usedAt < oldest.usedAt) {
			oldest = p
		}
	}
	t.misses++
	if oldest == nil || oldest.index >= t.retired && (len(t.cache) < t.capacity || t.mayGrow(oldest)) {
		oldest = &page{decoder: block.NewDecoder(t.types)}
		t.cache = append(t.cache, oldest)
	}
	index, _ := slices.BinarySearch(t.starts, position+1)
	t.load(oldest, index-1)
	return oldest
}

// mayGrow reserves one more page of about the size of p, if the rows are being read at random.
func (t *tape) mayGrow(p *page) bool {
	const maxPages, valueBytes = 256, 24
	return t.misses > t.capacity*(t.pages.Len()-t.retired) && len(t.cache) < maxPages &&
		t.memory.TryResize(t.memory.Size()+int64(p.size+valueBytes*p.Rows*len(t.types)))
}

func (t *tape) load(p *page, index int) {
	p.index = index
	p.span = span{t.starts[index], t.starts[index+1]}
	p.usedAt = t.clock
	data, err := t.pages.Read(index, new([]byte))
	if err == nil {
		p.size = len(data)
		p.flags = data[:p.len()]
		p.Chunk, _ = p.decoder.Decode(data[p.len():])
		return
	}
	t.err = cmp.Or(t.err, err)
	p.flags = string(make([]byte, p.len()))
	p.Chunk = table.Chunk{Rows: p.len()}
	for _, columnType := range t.types {
		p.Columns = append(p.Columns, eval.NullVector(columnType, p.Rows))
	}
}

func (t *tape) close() error {
	t.cache = nil
	t.memory.Free()
	return t.pages.Close()
}

func (s span) has(position int) bool { return s.from <= position && position < s.to }

// cursor reads a tape, and is fastest near its previous position.
type cursor struct {
	tape *tape
	page *page
}

// seek is [tape.pageAt].
func (c *cursor) seek(position int) *page {
	if c.page == nil || !c.page.has(position) {
		c.page = c.tape.pageAt(position)
	}
	return c.page
}

// integer returns a value of a column of integers without NULLs.
func (c *cursor) integer(column, position int) int {
	p := c.seek(position)
	return int(integerAt(&p.Columns[column], position-p.from))
}

func integerAt(v *table.Vector, i int) int64 {
	v, i = vector.Entry(v, i)
	return v.Integers[i]
}

// searchFrom returns the first position in a span that is not before a target, or its end. The time is logarithmic in
// the distance from a hint.
func searchFrom(within span, hint int, before func(position int) bool) int {
	hint = min(max(hint, within.from), within.to)
	if ahead := countLeading(within.to-hint, func(i int) bool { return before(hint + i) }); ahead > 0 {
		return hint + ahead
	}
	return hint - countLeading(hint-within.from, func(i int) bool { return !before(hint - 1 - i) })
}
