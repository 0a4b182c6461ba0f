package window

import (
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/sort"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
)

// pageFrames finds the frames of the rows in the current page of a [sortedOver].
type pageFrames struct{ from, to frameEdge }

// frameEdge finds the starts or the ends of frames.
type frameEdge struct {
	logical.FrameBound
	over   *sortedOver
	byRows bool
	last   int // 0 for the start, 1 for the end
	// at has the position for each row of the page.
	at []int

	// An offset in groups or values is searched in a column of the tape, from the previous result.
	searched int
	compare  function.Comparator
	cursor   cursor
	previous int
}

// newPageFrames also records the rows that the frames depend on, except for those at an unbounded start.
func newPageFrames(o *sortedOver, f logical.Frame) pageFrames {
	return pageFrames{newFrameEdge(o, f.Kind, f.From, 0), newFrameEdge(o, f.Kind, f.To, 1)}
}

func newFrameEdge(o *sortedOver, kind string, b logical.FrameBound, last int) frameEdge {
	e := frameEdge{FrameBound: b, over: o, byRows: kind == "rows", last: last, cursor: cursor{tape: o.tape}}
	switch {
	case b.Unbounded:
		o.dependsOn(last * wholePartition)
		return e
	case e.byRows:
		o.dependsOn(clampOffset(b.Offset))
		return e
	case b.Column >= 0:
		e.searched = o.node.Keys[0].Column
		e.compare = sort.KeysOf(o.node.Keys, o.types)[0].Comparator()
	case b.Offset != 0:
		e.searched = o.counterOf(-1)
	}
	o.usesPeers = true
	if b.Column >= 0 || b.Offset != 0 {
		o.dependsOn(-wholePartition)
		o.dependsOn(wholePartition)
	}
	return e
}

func (f *pageFrames) find() {
	f.from.find()
	f.to.find()
}

// of returns the frame of row i.
func (f *pageFrames) of(i int) span { return span{f.from.at[i], max(f.from.at[i], f.to.at[i])} }

func (e *frameEdge) side(s span) int {
	if e.last == 0 {
		return s.from
	}
	return s.to
}

func (e *frameEdge) find() {
	o := e.over
	e.at = eval.Sized(e.at, o.page.Rows)
	switch {
	case e.Unbounded:
		for i, partition := range o.partitions.of {
			e.at[i] = e.side(partition)
		}
	case e.byRows:
		first := o.page.from + clampOffset(e.Offset) + e.last
		for i, partition := range o.partitions.of {
			e.at[i] = min(max(first+i, partition.from), partition.to)
		}
	case e.Column >= 0:
		e.findValues()
	case e.Offset != 0:
		e.findGroups()
	default:
		for i, peers := range o.peers.of {
			e.at[i] = e.side(peers)
		}
	}
}

func (e *frameEdge) findGroups() {
	groups := &e.over.page.Columns[e.searched]
	for i, partition := range e.over.partitions.of {
		group := int(integerAt(groups, i)) + clampOffset(e.Offset) + e.last
		e.previous = searchFrom(partition, e.previous, func(position int) bool { return e.cursor.integer(e.searched, position) < group })
		e.at[i] = e.previous
	}
}

func (e *frameEdge) findValues() {
	o := e.over
	keys := &o.page.Columns[e.searched]
	bounds := &o.page.Columns[e.Column]
	for i, partition := range o.partitions.of {
		if keys.Null(i) || bounds.Null(i) { // The frame of a NULL is its peer group.
			e.at[i] = e.side(o.peers.of[i])
			continue
		}
		e.previous = searchFrom(partition, e.previous, func(position int) bool {
			p := e.cursor.seek(position)
			return e.compare(&p.Columns[e.searched], position-p.from, bounds, i) < e.last
		})
		e.at[i] = e.previous
	}
}
