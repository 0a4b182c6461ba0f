package window

import (
	"strings"

	"github.com/weirflow/weir/sql/accumulator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// frameAggregate evaluates an aggregate over the frame of each row of a [sortedOver].
//
// A frame whose start advances is a queue of two stacks, because subtracting rows would not work for min and max, and
// would accumulate rounding errors:
//
//	| front: each row has the aggregate from itself to the front's end | back: accumulated in sum |
//
// Only one page of the front has these suffixes at a time. For the other pages, marks has what follows them, from which
// their suffixes are computed again. The memory therefore hardly depends on the size of the frame.
type frameAggregate struct {
	*folder
	pageResult
	over   *sortedOver
	frames pageFrames
	// evaluate sets row i to the aggregate of a frame.
	evaluate func(frame span, i int) error
	// last has the result for the frame of the previous row.
	last      pageResult
	lastFrame span
	emitted   span // the rows whose results still hold strings

	entering, leaving cursor
	back              span
	sum, merged       eval.Partial
	loaded            span // the rows that have suffixes
	suffixes          []eval.Partial
	marks             []frontMark // the last is that of the next page

	collects bool
	// large evaluates the frames whose collected values may not fit in memory. It is nil until there is one.
	large *accumulator.Set
	// links is set for DISTINCT.
	links    *valueLinks
	selected []int32
}

// frontMark has the rows of the front in one page, and the aggregate of those after them.
type frontMark struct {
	rows  span
	after eval.Partial
}

func newFrameAggregate(o *sortedOver, f *logical.WindowFunction) *frameAggregate {
	a := &frameAggregate{folder: newFolder(f.Aggregate), over: o, frames: newPageFrames(o, f.Frame), lastFrame: span{noRow, noRow},
		entering: cursor{tape: o.tape}, leaving: cursor{tape: o.tape}}
	a.last.reset(a.DataType, 1)
	a.collects = a.Own != nil && a.Own.Collects
	switch {
	case a.Distinct:
		a.links = newValueLinks(o, a.folder)
		a.evaluate = a.rescan
		o.dependsOn(-wholePartition)
		o.dependsOn(wholePartition)
	case hasMovingPercentile(f.Aggregate):
		a.evaluate = (&movingPercentile{frameAggregate: a}).move
		o.dependsOn(-wholePartition)
	case a.collects:
		a.evaluate = a.rescan
		o.dependsOn(-wholePartition)
	case f.Frame.From.Unbounded:
		a.evaluate = a.grow
	default:
		a.evaluate = a.slide
	}
	return a
}

func (a *frameAggregate) begin() error {
	a.reset(a.DataType, a.over.page.Rows)
	clear(a.result.Texts)
	a.emitted = span{}
	a.frames.find()
	if a.links != nil {
		return a.links.extend()
	}
	return nil
}

// fitting returns the end of the leading rows whose results are computed together. The result of a collecting aggregate
// can be as large as its frame.
func (a *frameAggregate) fitting(rows span) int {
	if !a.collects || a.result.Texts == nil {
		return rows.to
	}
	const leastValueBytes = 16
	room := base.BytesPerChunk / max(a.over.page.size/a.over.page.Rows, leastValueBytes)
	for i := rows.from + 1; i < rows.to; i++ {
		if frame := a.frames.of(i); frame != a.frames.of(i-1) {
			room -= frame.len()
		}
		if room < 0 {
			return i
		}
	}
	return rows.to
}

func (a *frameAggregate) compute(rows span) (table.Vector, error) {
	if a.result.Texts != nil {
		clear(a.result.Texts[a.emitted.from:a.emitted.to])
		a.emitted = rows
	}
	store := a.DataType.Kind.Store()
	neverShrinks := a.frames.from.Unbounded && !a.Distinct // As in a stream, even if the offset of its end varies.
	for i := rows.from; i < rows.to; i++ {
		frame := a.frames.of(i)
		if neverShrinks && frame.from == a.lastFrame.from {
			frame.to = max(frame.to, a.lastFrame.to)
		}
		switch {
		case frame != a.lastFrame:
			a.lastFrame = frame
			if err := a.evaluate(frame, i); err != nil {
				return table.Vector{}, err
			}
		case i == rows.from:
			a.set(i, store, a.last.result, 0)
		default:
			a.set(i, store, a.result, i-1)
		}
	}
	a.last.set(0, store, a.result, rows.to-1)
	return a.finished(rows), nil
}

// restart empties the back.
func (a *frameAggregate) restart(position int) {
	a.back = span{position, position}
	a.sum = eval.Partial{}
}

// extend adds the rows before a position to the back.
func (a *frameAggregate) extend(to int) error {
	for a.back.to < to {
		p := a.entering.seek(a.back.to)
		end := min(to, p.to)
		if err := a.add(&a.sum, p, a.back.to-p.from, end-p.from); err != nil {
			return err
		}
		a.back.to = end
	}
	return nil
}

// grow evaluates a frame that starts with its partition.
func (a *frameAggregate) grow(frame span, i int) error {
	if frame.from != a.back.from {
		a.restart(frame.from)
	}
	if err := a.extend(frame.to); err != nil {
		return err
	}
	return a.finish(&a.sum, a.result, i)
}

// slide evaluates a frame whose start advances.
func (a *frameAggregate) slide(frame span, i int) (err error) {
	if start := a.over.partitions.of[i].from; a.loaded.from < start {
		a.restart(start)
		a.loaded = a.back
	}
	if frame.from < a.loaded.from || frame.from > a.back.from || frame.to < a.back.to {
		err = a.flip(frame)
	} else {
		err = a.extend(frame.to)
	}
	a.merged = eval.Partial{}
	if err == nil && frame.from < a.back.from {
		if frame.from >= a.loaded.to {
			err = a.advanceFront(frame.from)
		}
		if err == nil {
			err = a.merge(&a.merged, &a.suffixes[frame.from-a.loaded.from])
		}
	}
	if err == nil {
		err = a.merge(&a.merged, &a.sum)
	}
	if err != nil {
		return err
	}
	return a.finish(&a.merged, a.result, i)
}

// flip makes a frame the front.
func (a *frameAggregate) flip(frame span) error {
	a.restart(frame.to)
	a.loaded = a.back
	a.marks = a.marks[:0]
	var mark frontMark
	for a.loaded.from > frame.from {
		mark.rows = span{max(a.leaving.seek(a.loaded.from-1).from, frame.from), a.loaded.from}
		if err := a.loadSuffixes(&mark); err != nil || mark.rows.from == frame.from {
			return err
		}
		a.marks = append(a.marks, mark)
		if text := mark.after.Text; text == a.suffixes[0].Text {
			a.suffixes[0].Text = text
		} else {
			a.suffixes[0].Text = strings.Clone(a.suffixes[0].Text) // It would keep its page in memory.
		}
		mark.after = a.suffixes[0]
	}
	return nil
}

// advanceFront loads the suffixes of the page that has a position.
func (a *frameAggregate) advanceFront(position int) error {
	for !a.marks[len(a.marks)-1].rows.has(position) {
		a.marks = a.marks[:len(a.marks)-1]
	}
	return a.loadSuffixes(&a.marks[len(a.marks)-1])
}

func (a *frameAggregate) loadSuffixes(mark *frontMark) error {
	a.loaded = mark.rows
	a.suffixes = append(append(a.suffixes[:0], make([]eval.Partial, mark.rows.len())...), mark.after)
	p := a.leaving.seek(mark.rows.from)
	first := mark.rows.from - p.from
	for i := mark.rows.len() - 1; i >= 0; i-- {
		if err := a.add(&a.suffixes[i], p, first+i, first+i+1); err != nil {
			return err
		}
		if err := a.merge(&a.suffixes[i], &a.suffixes[i+1]); err != nil {
			return err
		}
	}
	return nil
}

func (a *frameAggregate) close() error {
	if a.large != nil {
		a.large.Free()
	}
	if a.links != nil {
		return a.links.tape.close()
	}
	return nil
}
