package window

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/sort"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// maxCollectedBytes is the size of the values of a frame from which a collecting aggregate must be able to spill.
const maxCollectedBytes = 256 << 10

// rescan evaluates a DISTINCT or collecting aggregate, whose accumulators cannot be merged cheaply. It starts again when a
// value leaves the frame, except for a count.
func (a *frameAggregate) rescan(frame span, i int) error {
	if frame.from < a.back.from || frame.from >= a.back.to || frame.to < a.back.to || !a.dropBefore(frame.from) {
		a.restart(frame.from)
	}
	for a.back.to < frame.to {
		if a.collects && a.sum.Number.Low > maxCollectedBytes {
			return a.collectLarge(frame, i)
		}
		p, rows, err := a.nextValues(span{a.back.to, frame.to}, frame.from)
		collected := len(a.sum.Values)
		for n := 0; n < len(rows) && err == nil; n++ {
			err = a.add(&a.sum, p, int(rows[n]), int(rows[n])+1)
		}
		if err != nil {
			return err
		}
		if a.collects && frame.len() > eval.RowsPerChunk { // A few values would keep many pages in memory.
			table.Own(a.sum.Values[collected:])
		}
		a.back.to = min(p.to, frame.to)
	}
	if a.links != nil && a.links.tape.err != nil {
		return a.links.tape.err
	}
	return a.finish(&a.sum, a.result, i)
}

// dropBefore removes the rows before a position from the back. It returns false if the accumulator cannot remove them.
func (a *frameAggregate) dropBefore(position int) bool {
	for ; a.back.from < position; a.back.from++ {
		p := a.leaving.seek(a.back.from)
		switch {
		case !a.counts(p, a.back.from-p.from):
		case a.links != nil && a.links.leaving.integer(nextLink, a.back.from) < a.back.to:
		case a.kind == foldCount:
			a.sum.Rows--
		default:
			return false
		}
	}
	return true
}

// nextValues returns the first page of some rows, and those of them in it that count in a frame with a start.
func (a *frameAggregate) nextValues(rows span, start int) (_ *page, selected []int32, err error) {
	p := a.entering.seek(rows.from)
	a.selected = a.selected[:0]
	for position := rows.from; position < min(rows.to, p.to); position++ {
		if a.counts(p, position-p.from) && (a.links == nil || a.links.entering.integer(previousLink, position) < start) {
			a.selected = append(a.selected, int32(position-p.from))
		}
	}
	if a.links != nil {
		err = a.links.tape.err
	}
	if err == nil && rows.to > p.to {
		err = a.over.ctx.Task.Context().Err()
	}
	return p, a.selected, err
}

// collectLarge evaluates a frame with an accumulator that spills its values.
func (a *frameAggregate) collectLarge(frame span, i int) (err error) {
	if a.large == nil {
		if a.large, err = newAccumulators(a.over.ctx, []*logical.AggregateCall{a.AggregateCall}); err != nil {
			return err
		}
	}
	a.large.Reset()
	a.large.Grow(1)
	for rest := frame; rest.from < rest.to; {
		p, rows, err := a.nextValues(rest, frame.from)
		switch {
		case err != nil || len(rows) == 0:
		case a.Distinct:
			err = a.large.UpdateDistinct(0, &p.Columns[a.arg], rows, nil)
		default:
			err = update(a.large, &p.Chunk, rows, nil)
		}
		if err != nil {
			return err
		}
		rest.from = p.to
	}
	results, _, err := a.large.Finish(0)
	if err == nil {
		a.set(i, a.DataType.Kind.Store(), new(vector.Copy(results[0], eval.FirstRows[:1])), 0)
	}
	return err
}

// The columns of the tape of [valueLinks].
const (
	ownLink = iota
	previousLink
	nextLink
	linkColumns
)

// valueLinks has, for each row, the positions of the previous and the next row with the same argument of a DISTINCT
// aggregate. A row counts in a frame if the previous one is before the frame. Unlike a set of the values, the links can
// spill: they are found by sorting the rows by their value, and then by their position again.
type valueLinks struct {
	over              *sortedOver
	columns           []int // the argument and the filter
	tape              *tape
	entering, leaving cursor
	byValue           sort.Stage

	positions []int64
	input     []table.Vector
}

func newValueLinks(o *sortedOver, f *folder) *valueLinks {
	linkTypes := slices.Repeat([]table.Type{table.Int64.Of()}, linkColumns)
	l := &valueLinks{over: o, columns: []int{f.arg}, tape: newTape(o.ctx, linkTypes, 2)}
	l.entering.tape = l.tape
	l.leaving.tape = l.tape
	if f.filter >= 0 {
		l.columns = append(l.columns, f.filter)
	}
	types := []table.Type{table.Int64.Of()}
	var keyColumns []int
	for _, c := range l.columns {
		keyColumns = append(keyColumns, len(types))
		types = append(types, o.types[c])
	}
	keys := sort.GroupingKeys(keyColumns, types)
	byPosition := sort.Sorted(o.ctx, linkTypes, sort.KeysOf([]logical.SortKey{{Column: ownLink}}, linkTypes), &tapeWriter{tape: l.tape})
	l.byValue = sort.Sorted(o.ctx, types, keys, &linker{Stage: byPosition, boundaries: sort.NewBoundaries(keys, nil)})
	return l
}

// extend links the rows of all complete partitions.
func (l *valueLinks) extend() (err error) {
	o := l.over
	l.tape.retire(o.partitions.of[0].from)
	if l.tape.rows() >= o.page.to {
		return nil
	}
	defer func() { err = cmp.Or(err, l.byValue.Close()) }()
	for rest := (span{l.tape.rows(), o.partitions.latest}); rest.from < rest.to; {
		p := o.tape.pageAt(rest.from)
		l.positions = eval.Sized(l.positions, p.Rows)
		for i := range l.positions {
			l.positions[i] = int64(p.from + i)
		}
		l.input = append(l.input[:0], table.Vector{Integers: l.positions})
		for _, c := range l.columns {
			l.input = append(l.input, p.Columns[c])
		}
		rows := eval.FirstRows[rest.from-p.from : min(rest.to, p.to)-p.from]
		if err := l.byValue.Add(&table.Chunk{Rows: p.Rows, Chosen: rows, Columns: l.input, Lent: true}); err != nil {
			return err
		}
		rest.from = p.to
	}
	return l.byValue.Finish()
}

// linker is the stage that links rows which are sorted by their value. It holds the last one back for its next link.
type linker struct {
	sort.Stage
	boundaries *sort.Boundaries
	links      [linkColumns]table.Vector
}

func (l *linker) Add(c *table.Chunk) error {
	rows := eval.Selection(c)
	own, previous, next := &l.links[ownLink].Integers, &l.links[previousLink].Integers, &l.links[nextLink].Integers
	for i, flag := range l.boundaries.Next(c.Columns, rows) {
		n := len(*own)
		*own = append(*own, integerAt(&c.Columns[0], int(rows[i])))
		*previous = append(*previous, noRow)
		*next = append(*next, wholePartition)
		if flag == 0 && n > 0 {
			(*previous)[n] = (*own)[n-1]
			(*next)[n-1] = (*own)[n]
		}
	}
	return l.send(len(*own) - 1)
}

func (l *linker) send(n int) error {
	err := l.Stage.Add(&table.Chunk{Rows: n, Columns: l.links[:], Lent: true})
	for i := range l.links {
		l.links[i].Integers = slices.Delete(l.links[i].Integers, 0, n)
	}
	return err
}

func (l *linker) Finish() error {
	if err := l.send(len(l.links[ownLink].Integers)); err != nil {
		return err
	}
	return l.Stage.Finish()
}

// tapeWriter is the stage that appends rows without flags to a tape.
type tapeWriter struct {
	tape  *tape
	flags []byte
}

func (w *tapeWriter) Add(c *table.Chunk) error {
	w.flags = eval.Sized(w.flags, c.Len())
	return w.tape.append(c.Columns, eval.Selection(c), w.flags)
}

func (*tapeWriter) Finish() error { return nil }
func (*tapeWriter) Close() error  { return nil }
