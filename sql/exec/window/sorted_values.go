package window

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// pageResult is the result of a function for a page.
type pageResult struct {
	buffer vector.Buffer
	result *table.Vector // flat
	units  []int64
}

func (r *pageResult) reset(t table.Type, rows int) {
	r.result = r.buffer.Reset(t.Kind.Store(), rows)
	r.result.Nulls = r.buffer.Nulls(rows)
}

// set copies a value in any encoding to row i.
func (r *pageResult) set(i int, store table.Store, v *table.Vector, j int) {
	r.result.Nulls[i] = v.Null(j)
	v, j = vector.Entry(v, j)
	switch {
	case store == table.InIntegers:
		r.result.Integers[i] = v.Integers[j]
	case v.Form.Narrow:
		r.result.Numbers[i] = vector.Number(v.Integers[j], v.Form.Scale)
	default:
		function.Copy(store, r.result, i, v, j)
	}
}

// finished returns a vector in which some rows have their results, as narrow decimals if possible.
func (r *pageResult) finished(rows span) table.Vector {
	v := *r.result
	nulls := v.Nulls[rows.from:rows.to]
	if !slices.Contains(nulls, true) {
		v.Nulls = nil
	}
	first := slices.Index(nulls, false)
	if v.Numbers == nil || first < 0 {
		return v
	}
	r.units = eval.Sized(r.units, len(v.Numbers))
	scale := max(v.Numbers[rows.from+first].Scale, 0)
	for i, x := range v.Numbers[rows.from:rows.to] {
		if x != vector.Number(int64(x.Low), scale) && !nulls[i] {
			return v
		}
		r.units[rows.from+i] = int64(x.Low)
	}
	return vector.Narrow(r.units, scale, v.Nulls)
}

// compute implements [pageFunction] for a function that evaluates the whole page when it begins.
func (r *pageResult) compute(rows span) (table.Vector, error) { return r.finished(rows), nil }

// distribution evaluates ntile, percent_rank and cume_dist.
type distribution struct {
	*logical.WindowFunction
	pageResult
	over *sortedOver
}

func newDistribution(o *sortedOver, f *logical.WindowFunction) *distribution {
	o.dependsOn(wholePartition)
	o.usesPeers = o.usesPeers || f.Name != "ntile"
	return &distribution{WindowFunction: f, over: o}
}

func (d *distribution) begin() error {
	o := d.over
	d.reset(d.DataType, o.page.Rows)
	switch d.Name {
	case "percent_rank":
		for i, partition := range o.partitions.of {
			d.result.Floats[i] = float64(o.peers.of[i].from-partition.from) / float64(max(partition.len()-1, 1))
		}
	case "cume_dist":
		for i, partition := range o.partitions.of {
			d.result.Floats[i] = float64(o.peers.of[i].to-partition.from) / float64(partition.len())
		}
	default:
		tiles := &o.page.Columns[d.Args[0]]
		for i, partition := range o.partitions.of {
			if n := integerAt(tiles, i); n < 1 || tiles.Null(i) {
				d.result.Nulls[i] = true
			} else {
				d.result.Integers[i] = tileOf(o.page.from+i-partition.from, partition.len(), n)
			}
		}
	}
	return nil
}

// tileOf returns the ntile of row i of n.
func tileOf(i, n int, tiles int64) int64 {
	count := int(min(tiles, int64(n)))
	size, larger := n/count, n%count // The first tiles have one more row.
	if i < larger*(size+1) {
		return int64(i/(size+1)) + 1
	}
	return int64(larger+(i-larger*(size+1))/size) + 1
}

// These values stand for the position of a row that does not exist.
const (
	noRow      = -1
	nullOffset = -2 // The result is NULL even if the function has a default.
)

// valueFunction evaluates lag, lead, first_value, last_value and nth_value. It finds a position for each row, and then
// copies the values page by page.
type valueFunction struct {
	*logical.WindowFunction
	pageResult
	over      *sortedOver
	frames    pageFrames
	positions []int
	distant   []int32 // the rows whose values are in other pages
	// counts is the [counter] of the argument, for IGNORE NULLS.
	counts         int
	counted, found cursor
	previous       int
}

func newValueFunction(o *sortedOver, w *logical.WindowFunction, input *physical.Operator) *valueFunction {
	f := &valueFunction{WindowFunction: w, over: o, counted: cursor{tape: o.tape}, found: cursor{tape: o.tape}}
	if w.IgnoreNulls {
		f.counts = o.counterOf(w.Args[0])
	}
	if !w.IsOffset() {
		f.frames = newPageFrames(o, w.Frame)
		if w.Frame.From.Unbounded {
			o.dependsOn(-wholePartition)
		}
	} else if distance, constant := constantDistance(w, input); constant && !w.IgnoreNulls {
		o.dependsOn(f.direction() * clampOffset(distance))
	} else {
		o.dependsOn(-wholePartition)
		o.dependsOn(wholePartition)
	}
	return f
}

func (f *valueFunction) direction() int { return 1 - 2*function.Bit(f.Name == "lag") }

func (f *valueFunction) begin() error {
	p := f.over.page
	f.reset(f.DataType, p.Rows)
	f.positions = eval.Sized(f.positions, p.Rows)
	if f.IsOffset() {
		f.findOffsets()
	} else {
		f.findInFrames()
	}
	store := f.DataType.Kind.Store()
	values := &p.Columns[f.Args[0]]
	f.distant = f.distant[:0]
	for i, position := range f.positions {
		switch {
		case p.has(position):
			f.set(i, store, values, position-p.from)
		case position >= 0:
			f.distant = append(f.distant, int32(i))
		case position == noRow && len(f.Args) > 2:
			f.set(i, store, &p.Columns[f.Args[2]], i)
		default:
			f.result.Nulls[i] = true
		}
	}
	f.copyDistant(store)
	return nil
}

func (f *valueFunction) copyDistant(store table.Store) {
	slices.SortFunc(f.distant, func(a, b int32) int { return f.positions[a] - f.positions[b] })
	for n, i := range f.distant {
		position := f.positions[i]
		if n > 0 && position == f.positions[f.distant[n-1]] {
			f.set(int(i), store, f.result, int(f.distant[n-1]))
			continue
		}
		p := f.found.seek(position)
		f.set(int(i), store, &p.Columns[f.Args[0]], position-p.from)
		if store == table.InTexts && position-f.positions[f.distant[0]] > eval.RowsPerChunk {
			f.result.Texts[i] = strings.Clone(f.result.Texts[i]) // Each string would keep another page in memory.
		}
	}
}

// distance returns the second argument in row i, whose default is 1. It returns false for NULL.
func (f *valueFunction) distance(i int) (int, bool) {
	if len(f.Args) < 2 {
		return 1, true
	}
	v := &f.over.page.Columns[f.Args[1]]
	return clampOffset(integerAt(v, i)), !v.Null(i)
}

func (f *valueFunction) findOffsets() {
	direction := f.direction()
	for i, partition := range f.over.partitions.of {
		row := f.over.page.from + i
		by, ok := f.distance(i)
		by *= direction
		switch {
		case !ok:
			f.positions[i] = nullOffset
		case !partition.has(row + by):
			f.positions[i] = noRow
		case by == 0 || !f.IgnoreNulls:
			f.positions[i] = row + by
		case by < 0:
			f.positions[i] = f.nth(span{partition.from, row}, by)
		default:
			f.positions[i] = f.nth(span{row + 1, partition.to}, by)
		}
	}
}

func (f *valueFunction) findInFrames() {
	f.frames.find()
	direction := 1 - 2*function.Bit(f.Name == "last_value")
	for i := range f.positions {
		f.positions[i] = noRow
		if n, ok := f.distance(i); ok && n > 0 {
			f.positions[i] = f.nth(f.frames.of(i), direction*n)
		}
	}
}

// nth returns the nth row of a span that the function counts, from the end if n is negative.
func (f *valueFunction) nth(rows span, n int) int {
	if max(n, -n) > rows.len() {
		return noRow
	}
	numbers := rows
	if f.IgnoreNulls {
		numbers = span{f.countBefore(rows.from), f.countBefore(rows.to)}
	}
	number := numbers.from + n - 1
	if n < 0 {
		number = numbers.to + n
	}
	switch {
	case !numbers.has(number):
		return noRow
	case !f.IgnoreNulls:
		return number
	}
	f.previous = searchFrom(rows, f.previous, func(position int) bool { return f.found.integer(f.counts, position) <= number })
	return f.previous
}

// countBefore returns the number of values before a position.
func (f *valueFunction) countBefore(position int) int {
	if position == 0 {
		return 0
	}
	return f.counted.integer(f.counts, position-1)
}
