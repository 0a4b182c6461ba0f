package accumulator

import (
	"unsafe"

	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// textCells has one string for each group, in shared pages. A string is overwritten in place if it fits. Otherwise its cell
// moves and at least doubles, so the abandoned space is never more than that of the cells.
type textCells struct {
	cells []textCell
	pages [][]byte
	// current is the first page that may have room, and used is the size of all cells, including abandoned ones.
	current int
	used    int64
}

type textCell struct{ page, offset, length, capacity uint32 }

const (
	minTextPage = 1 << 10
	maxTextPage = 256 << 10
)

func (t *textCells) resize(groups int) {
	t.cells = resized(t.cells, groups)
	if groups > 0 {
		return
	}
	kept := t.pages[:0]
	for _, page := range t.pages {
		if len(page) > 0 && cap(page) <= maxTextPage {
			kept = append(kept, page[:0])
		}
	}
	clear(t.pages[len(kept):])
	*t = textCells{cells: t.cells, pages: kept}
}

func (t *textCells) bytes() int64 {
	return int64(len(t.cells))*int64(unsafe.Sizeof(textCell{})) + t.used
}

// get returns a string that is valid until the group's next one is set.
func (t *textCells) get(id int32) string {
	c := t.cells[id]
	if c.length == 0 {
		return ""
	}
	return rowenc.Lent(t.pages[c.page][c.offset : c.offset+c.length])
}

// prefetchedCells is the number of strings whose cache misses overlap.
const prefetchedCells = 32

// prefetch requests the strings of the groups at some positions of ids.
func (t *textCells) prefetch(ids, positions []int32) {
	if t.used < maxTextPage {
		return
	}
	var lines [prefetchedCells]unsafe.Pointer
	for k, i := range positions {
		c := &t.cells[ids[i]]
		lines[k] = unsafe.Add(unsafe.Pointer(unsafe.SliceData(t.pages[c.page])), c.offset)
	}
	prefetch.Lines(&lines[0], len(positions))
}

func (t *textCells) set(id int32, s string) {
	c := &t.cells[id]
	if len(s) > int(c.capacity) {
		*c = t.allocate(max(len(s), 2*int(c.capacity)))
	}
	c.length = uint32(len(s))
	if s != "" {
		copy(t.pages[c.page][c.offset:], s)
	}
}

func (t *textCells) allocate(size int) textCell {
	for t.current < len(t.pages) && cap(t.pages[t.current])-len(t.pages[t.current]) < size {
		t.current++
	}
	if t.current == len(t.pages) {
		t.pages = append(t.pages, make([]byte, 0, max(size, minTextPage, int(min(t.used, maxTextPage)))))
	}
	page := t.pages[t.current]
	t.pages[t.current] = page[:len(page)+size]
	t.used += int64(size)
	return textCell{page: uint32(t.current), offset: uint32(len(page)), capacity: uint32(size)}
}

// extremeTexts has minima or maxima of strings.
type extremeTexts struct {
	counts
	best     textCells
	greatest bool
}

func (a *extremeTexts) resize(groups int) {
	a.counts.resize(groups)
	a.best.resize(groups)
}

func (a *extremeTexts) bytes() int64 { return a.counts.bytes() + a.best.bytes() }

func (a *extremeTexts) update(args []*table.Vector, s *selection) error {
	values := args[0].Texts
	for i, row := range s.rows {
		id := s.ids[i]
		x := values[row]
		if best := a.best.get(id); a.rows[id] == 0 || a.greatest && x > best || !a.greatest && x < best {
			a.best.set(id, x)
		}
		a.rows[id] += s.weight(row)
	}
	return nil
}

func (a *extremeTexts) stateTypes() []table.Type { return []table.Type{table.Bytes.Of()} }

func (a *extremeTexts) states(ids []int32, to []output) {
	texts := to[0].flat(table.InTexts, len(ids)).Texts
	for i, id := range ids {
		texts[i] = a.best.get(id)
	}
}

func (a *extremeTexts) merge(states []*table.Vector, s *selection) error { return a.update(states, s) }

func (a *extremeTexts) export(id int) eval.Partial {
	return eval.Partial{Rows: a.rows[id], Text: a.best.get(int32(id))}
}

func (a *extremeTexts) load(p *eval.Partial, s *selection) error {
	return a.update([]*table.Vector{{Texts: []string{p.Text}}}, s)
}

func (a *extremeTexts) finish(_ *eval.AggregateFunction, from, n int, to *output) error {
	texts := to.flat(table.InTexts, n).Texts
	for i := range texts {
		texts[i] = a.best.get(int32(from + i))
	}
	a.markEmpty(from, n, to)
	return nil
}
