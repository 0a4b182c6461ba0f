package exec

import (
	"slices"
	"sort"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// windower has the rows of its partitions, and sends them at the end of the input, with what functions over the partition give for each.
type windower struct {
	step[table.Chunk]
	of         *logical.Over
	types      []table.Type // of the rows
	compare    func(c *table.Chunk, a, b int32) int
	hash       operator.HashFunc[rowenc.Encoded]
	build      *rowenc.Builder
	aggregates []*eval.AggregateFunction // nil for other functions

	rows   lists
	hashes []flow.Hash
}

func newWindower(n *logical.Over) *windower {
	types := typesOf(n.Input.Columns())
	w := &windower{of: n, types: types, compare: eval.CompareBy(n.Keys, types), hash: packedHash, build: rowenc.NewBuilder(typesOf(n.Columns()))}
	for _, f := range n.Functions {
		var a *eval.AggregateFunction
		if f.Aggregate != nil {
			a = eval.AggregateOf(f.Aggregate)
		}
		w.aggregates = append(w.aggregates, a)
	}
	return w
}

func (w *windower) Open(ctx *operator.Context) (err error) {
	if err := w.step.Open(ctx); err != nil {
		return err
	}
	w.rows, err = newLists(ctx, "rows")
	return err
}

func (w *windower) Inlet(flow.Port) any { return w }

func (w *windower) Receive(b *flow.Batch[rowenc.Encoded]) error {
	w.Metrics.RecordsIn.Add(int64(len(b.Values)))
	w.hashes = w.hashes[:0]
	for i, h := range operator.HashesOf(b, w.hash, w.hashes) {
		w.rows.Append(h, b.Values[i].Key, b.Values[i].Row)
	}
	return nil
}

// EndInput sends the rows of all partitions, and forgets them.
func (w *windower) EndInput(flow.Port) error {
	if w.stopped {
		return nil
	}
	if err := w.rows.Take(func(_ flow.Hash, _ string, list []string) error { return w.partition(list) }); err != nil {
		return err
	}
	return w.send(w.build.Take())
}

func (w *windower) partition(list []string) error {
	b := rowenc.NewBuilder(w.types)
	for _, row := range list {
		b.Read(row, 0, len(w.types))
		b.Rows++
	}
	c := b.Take()
	places := eval.AllRows(c.Rows)
	slices.SortStableFunc(places, func(x, y int32) int { return w.compare(&c, x, y) })
	// All rows in their order: from here on a place is one in it.
	sorted := table.Chunk{Rows: c.Rows, Columns: make([]table.Vector, len(c.Columns))}
	for i := range c.Columns {
		sorted.Columns[i] = c.Columns[i].Pick(places)
	}
	p := &partition{windower: w, Chunk: &sorted}
	p.ranks()
	results := make([]table.Vector, len(w.of.Functions))
	for i, f := range w.of.Functions {
		results[i] = table.NewVector(f.DataType.Kind.Store(), c.Rows)
		if err := p.compute(f, w.aggregates[i], &results[i]); err != nil {
			return err
		}
		results[i].Settle(c.Rows)
	}
	for i, at := range places {
		w.build.Read(list[at], 0, len(w.types))
		for j := range results {
			store := w.of.Functions[j].DataType.Kind.Store()
			to := &w.build.Columns[len(w.types)+j]
			row := to.Grow(store)
			if results[j].Null(i) {
				to.SetNull(row, row+1)
			} else {
				eval.Copy(store, to, row, &results[j], i)
			}
		}
		if w.build.Rows++; w.build.Rows == eval.RowsPerChunk {
			if err := w.send(w.build.Take()); err != nil {
				return err
			}
		}
	}
	return nil
}

// partition are the rows of one, in their order.
type partition struct {
	*windower
	*table.Chunk
	// peers has for each row the number of those that are equal in the order, and first where each such group begins; the last one is the number of rows.
	peers []int
	first []int
}

func (p *partition) ranks() {
	p.peers = make([]int, p.Rows)
	for i := range p.Rows {
		if i == 0 || p.compare(p.Chunk, int32(i-1), int32(i)) != 0 {
			p.first = append(p.first, i)
		}
		p.peers[i] = len(p.first) - 1
	}
	p.first = append(p.first, p.Rows)
}

// compute sets each row of to.
func (p *partition) compute(f *logical.WindowFunction, a *eval.AggregateFunction, to *table.Vector) error {
	n := p.Rows
	if a != nil {
		return p.aggregate(f, a, to)
	}
	take := func(i, from int, v *table.Vector) {
		if from < 0 || from >= n || v.Null(from) {
			to.SetNull(i, n)
			return
		}
		eval.Copy(f.DataType.Kind.Store(), to, i, v, from)
	}
	for i := range n {
		switch f.Name {
		case "lag", "lead":
			by := int64(1)
			if len(f.Args) > 1 {
				v := &p.Columns[f.Args[1]]
				if v.Null(i) {
					to.SetNull(i, n)
					continue
				}
				by = min(max(v.Integers[i], -int64(n)), int64(n))
			}
			if f.Name == "lag" {
				by = -by
			}
			from, v := i+int(by), &p.Columns[f.Args[0]]
			if (from < 0 || from >= n) && len(f.Args) > 2 {
				from, v = i, &p.Columns[f.Args[2]]
			}
			take(i, from, v)
		case "first_value", "last_value", "nth_value":
			from, end := p.frame(f, i)
			at := from
			switch v := &p.Columns[f.Args[len(f.Args)-1]]; {
			case f.Name == "last_value":
				at = end - 1
			case f.Name == "nth_value" && !v.Null(i):
				at = from + int(min(max(v.Integers[i], 0), int64(n)+1)) - 1
			case f.Name == "nth_value":
				at = -1
			}
			if at < from || at >= end {
				at = -1
			}
			take(i, at, &p.Columns[f.Args[0]])
		case "ntile":
			v := &p.Columns[f.Args[0]]
			if v.Null(i) || v.Integers[i] < 1 {
				to.SetNull(i, n)
				continue
			}
			tiles := int(min(v.Integers[i], int64(n)))
			size, larger := n/tiles, n%tiles // the first ones have a row more
			if i < larger*(size+1) {
				to.Integers[i] = int64(i/(size+1)) + 1
			} else {
				to.Integers[i] = int64(larger+(i-larger*(size+1))/size) + 1
			}
		case "percent_rank":
			if n > 1 {
				to.Floats[i] = float64(p.first[p.peers[i]]) / float64(n-1)
			}
		case "cume_dist":
			to.Floats[i] = float64(p.first[p.peers[i]+1]) / float64(n)
		}
	}
	return nil
}

// frame are the rows [from, end) that a function looks at for row i.
func (p *partition) frame(f *logical.WindowFunction, i int) (from, end int) {
	if !f.Frame.From.Unbounded {
		from = p.edge(f.Frame.Kind, f.Frame.From, i, 0)
	}
	if end = p.Rows; !f.Frame.To.Unbounded {
		end = p.edge(f.Frame.Kind, f.Frame.To, i, 1)
	}
	return from, max(from, end)
}

// edge is where a frame begins, or with 1 for last where it ends.
func (p *partition) edge(kind string, e logical.FrameBound, i, last int) int {
	within := func(n, most int64) int { return int(min(max(n, 0), most)) }
	switch {
	case kind == "rows":
		return within(int64(i)+e.Offset+int64(last), int64(p.Rows))
	case e.Column < 0:
		return p.first[within(int64(p.peers[i])+e.Offset+int64(last), int64(len(p.first)-1))]
	}
	k := p.of.Keys[0]
	key, bound := &p.Columns[k.Column], &p.Columns[e.Column]
	if key.Null(i) || bound.Null(i) { // with those that are NULL, too
		return p.first[p.peers[i]+last]
	}
	compare, nullFirst := eval.ComparatorOf(p.types[k.Column]), k.NullsFirst
	return sort.Search(p.Rows, func(j int) bool {
		if key.Null(j) {
			return !nullFirst
		}
		c := compare(key, j, bound, i)
		if k.Descending {
			c = -c
		}
		return c > 0 || c == 0 && last == 0
	})
}

// aggregate computes one over the frame of each row. Frames that only grow take each row once; others are put together of parts that have
// 1, 2, 4, … rows.
func (p *partition) aggregate(f *logical.WindowFunction, a *eval.AggregateFunction, to *table.Vector) error {
	var arg, filter *table.Vector
	if a.Arg != nil {
		arg = &p.Columns[a.Arg.(*logical.Column).Index]
	}
	if a.Filter != nil {
		filter = &p.Columns[a.Filter.(*logical.Column).Index]
	}
	add := func(to *eval.Partial, i int) error {
		switch {
		case filter != nil && (filter.Null(i) || !filter.Bools[i]), arg != nil && arg.Null(i):
			return nil
		case arg == nil:
			to.Rows++
			return nil
		}
		return a.Add(to, arg, i)
	}
	if f.Frame.From.Unbounded {
		var sum eval.Partial
		done := 0
		for i := range p.Rows {
			_, end := p.frame(f, i)
			for ; done < end; done++ {
				if err := add(&sum, done); err != nil {
					return err
				}
			}
			if err := a.Finish(&sum, to, i); err != nil {
				return err
			}
		}
		return nil
	}
	levels := [][]eval.Partial{make([]eval.Partial, p.Rows)}
	for i := range p.Rows {
		if err := add(&levels[0][i], i); err != nil {
			return err
		}
	}
	for below := levels[0]; len(below) > 1; below = levels[len(levels)-1] {
		level := make([]eval.Partial, len(below)/2)
		for i := range level {
			for _, part := range below[2*i : 2*i+2] {
				if err := a.Merge(&level[i], &part); err != nil {
					return err
				}
			}
		}
		levels = append(levels, level)
	}
	for i := range p.Rows {
		from, end := p.frame(f, i)
		var sum eval.Partial
		for from < end {
			level := 0
			for level+1 < len(levels) && from&(1<<(level+1)-1) == 0 && from+1<<(level+1) <= end {
				level++
			}
			if err := a.Merge(&sum, &levels[level][from>>level]); err != nil {
				return err
			}
			from += 1 << level
		}
		if err := a.Finish(&sum, to, i); err != nil {
			return err
		}
	}
	return nil
}
