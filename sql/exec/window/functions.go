package window

import (
	"cmp"
	"sort"
	"unsafe"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// windowFunctions evaluates the functions of an Over node for consecutive rows of one partition of a stream, in memory.
type windowFunctions struct {
	node       *logical.Over
	types      []table.Type // of the input
	compare    func(c *table.Chunk, a, b int32) int
	aggregates []*eval.AggregateFunction // nil for functions that are not aggregates
	input      *rowenc.Builder
	build      *rowenc.Builder
	emit       func(table.Chunk) error
	usesPeers  bool
	// current and results are reused, because there may be millions of small partitions.
	current windowPartition
	results []table.Vector

	memory   *mempool.Reservation
	reserved int64
	perRow   int64 // bytes that evaluate needs for a row, besides its encoding
}

func newWindowFunctions(n *logical.Over, emit func(table.Chunk) error) *windowFunctions {
	types := logical.ColumnTypes(n.Input.Columns())
	w := &windowFunctions{node: n, types: types, compare: eval.CompareBy(n.Keys, types), emit: emit,
		input: rowenc.NewBuilder(types), build: rowenc.NewBuilder(logical.ColumnTypes(n.Columns()))}
	w.perRow = 32 + 16*int64(len(n.Columns()))
	var partials int64
	for _, f := range n.Functions {
		var a *eval.AggregateFunction
		if f.Aggregate != nil {
			if a = eval.AggregateOf(f.Aggregate); !f.Frame.From.Unbounded || a.Distinct {
				partials = 2 * int64(unsafe.Sizeof(eval.Partial{}))
			}
		}
		w.aggregates, w.results = append(w.aggregates, a), append(w.results, table.Vector{})
		byRows := f.Frame.Kind == "rows" || f.Frame.From.Unbounded && f.Frame.To.Unbounded
		w.usesPeers = w.usesPeers || f.Name == "percent_rank" || f.Name == "cume_dist" || !byRows && !f.IsOffset()
	}
	w.perRow += partials
	return w
}

func (w *windowFunctions) open(ctx *operator.Context) {
	w.memory = mempool.Reserve(ctx.Task.Context(), "one partition of the window function "+w.node.Functions[0].Name,
		"add columns to PARTITION BY")
}

func (w *windowFunctions) close() {
	w.memory.Free()
	w.reserved = 0
	w.current = windowPartition{}
	clear(w.results)
}

// reserve reserves the memory to evaluate a partition, unless that has been done for a larger one. bytes is the size of
// the encoded rows.
func (w *windowFunctions) reserve(rows int, bytes int64) error {
	const step = 64 << 10
	if need := bytes + int64(rows)*w.perRow; need >= w.reserved+step {
		w.reserved = need
		return w.memory.Resize(need)
	}
	return nil
}

// flush emits the rows that do not fill a chunk.
func (w *windowFunctions) flush() error { return w.emit(w.build.Take()) }

// evaluate emits the encoded rows of one partition with the results of the functions.
func (w *windowFunctions) evaluate(rows []string) error {
	var bytes int64
	for _, row := range rows {
		bytes += int64(len(row))
	}
	if err := w.reserve(len(rows), bytes); err != nil {
		return err
	}
	for _, row := range rows {
		w.input.Read(row, 0, len(w.types))
		w.input.Rows++
	}
	p, results := &w.current, w.results
	p.rows = w.input.Lend()
	c := &p.rows
	order := eval.AllRows(c.Rows)
	eval.SortRows(order, func(x, y int32) int { return w.compare(c, x, y) })
	for i := range c.Columns {
		c.Columns[i] = c.Columns[i].Pick(order)
	}
	w.begin(bytes)
	for j := range results {
		if err := w.computeResults(j); err != nil {
			return err
		}
	}
	for start := 0; start < c.Rows; {
		end := min(c.Rows, start+eval.RowsPerChunk-w.build.Rows)
		for j := range c.Columns {
			appendRange(&w.build.Columns[j], w.build.Rows, &c.Columns[j], start, end)
		}
		for j := range results {
			appendRange(&w.build.Columns[len(w.types)+j], w.build.Rows, &results[j], start, end)
		}
		w.build.Rows, start = w.build.Rows+end-start, end
		if w.build.Rows == eval.RowsPerChunk {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// begin prepares the evaluation of the sorted rows in w.current. bytes is the size of their encoding.
func (w *windowFunctions) begin(bytes int64) {
	p := &w.current
	p.windowFunctions = w
	p.Chunk = &p.rows
	p.bytes = bytes
	if w.usesPeers {
		p.findPeers()
	}
}

// computeResults evaluates function j for the rows in w.current.
func (w *windowFunctions) computeResults(j int) error {
	f := w.node.Functions[j]
	resetVector(&w.results[j], f.DataType.Kind.Store(), w.current.Rows)
	err := w.current.compute(f, w.aggregates[j], &w.results[j])
	w.results[j].Settle(w.current.Rows)
	return err
}

// resetVector gives a vector n zero values, and reuses its memory.
func resetVector(v *table.Vector, s table.Store, n int) {
	rowenc.Empty(v)
	for range n {
		v.Grow(s)
	}
}

// appendRange appends the rows [start, end) of from to a vector that has length rows.
func appendRange(to *table.Vector, length int, from *table.Vector, start, end int) {
	if from.Nulls != nil {
		to.Nulls = append(append(to.Nulls, make([]bool, length-len(to.Nulls))...), from.Nulls[start:end]...)
	}
	switch {
	case len(from.Integers) > 0:
		to.Integers = append(to.Integers, from.Integers[start:end]...)
	case len(from.Texts) > 0:
		to.Texts = append(to.Texts, from.Texts[start:end]...)
	case len(from.Floats) > 0:
		to.Floats = append(to.Floats, from.Floats[start:end]...)
	case len(from.Numbers) > 0:
		to.Numbers = append(to.Numbers, from.Numbers[start:end]...)
	case len(from.Bools) > 0:
		to.Bools = append(to.Bools, from.Bools[start:end]...)
	case len(from.Intervals) > 0:
		to.Intervals = append(to.Intervals, from.Intervals[start:end]...)
	}
}

// windowPartition holds the rows of one partition, in the order of the window.
type windowPartition struct {
	*windowFunctions
	*table.Chunk
	rows table.Chunk // what Chunk points to
	// peers is the peer group of each row: rows that are equal in the order are peers. first is the first row of each
	// peer group, followed by the number of rows.
	peers    []int
	first    []int
	suffixes []eval.Partial // see slide
	bytes    int64          // of the encoded rows and of the results that are strings
}

func (p *windowPartition) findPeers() {
	p.peers, p.first = eval.Sized(p.peers, p.Rows), p.first[:0]
	for i := range p.Rows {
		if i == 0 || p.compare(p.Chunk, int32(i-1), int32(i)) != 0 {
			p.first = append(p.first, i)
		}
		p.peers[i] = len(p.first) - 1
	}
	p.first = append(p.first, p.Rows)
}

// compute evaluates one function for all rows.
func (p *windowPartition) compute(f *logical.WindowFunction, a *eval.AggregateFunction, to *table.Vector) error {
	n := p.Rows
	if a != nil {
		return p.aggregate(f, a, to)
	}
	counted := p.countedRows(f)
	take := func(i, from int, v *table.Vector) {
		if from < 0 || from >= n || v.Null(from) {
			to.SetNull(i, n)
			return
		}
		function.Copy(f.DataType.Kind.Store(), to, i, v, from)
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
			from := counted.offset(i, int(by))
			v := &p.Columns[f.Args[0]]
			if (from < 0 || from >= n) && len(f.Args) > 2 {
				from = i
				v = &p.Columns[f.Args[2]]
			}
			take(i, from, v)
		case "first_value", "last_value", "nth_value":
			from, end := p.frame(f, i)
			from, end = counted.before(from), counted.before(end)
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
			take(i, counted.row(at), &p.Columns[f.Args[0]])
		case "ntile":
			v := &p.Columns[f.Args[0]]
			if v.Null(i) || v.Integers[i] < 1 {
				to.SetNull(i, n)
				continue
			}
			to.Integers[i] = tileOf(i, n, v.Integers[i])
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

// frame returns the window frame [from, end) of row i.
func (p *windowPartition) frame(f *logical.WindowFunction, i int) (from, end int) {
	if !f.Frame.From.Unbounded {
		from = p.edge(f.Frame.Kind, f.Frame.From, i, 0)
	}
	end = p.Rows
	if !f.Frame.To.Unbounded {
		end = p.edge(f.Frame.Kind, f.Frame.To, i, 1)
	}
	return from, max(from, end)
}

// edge returns the start of the frame of row i if last is 0, and its end if last is 1.
func (p *windowPartition) edge(kind string, e logical.FrameBound, i, last int) int {
	within := func(n, most int64) int { return int(min(max(n, 0), most)) }
	switch {
	case kind == "rows":
		return within(int64(i)+e.Offset+int64(last), int64(p.Rows))
	case e.Column < 0:
		return p.first[within(int64(p.peers[i])+e.Offset+int64(last), int64(len(p.first)-1))]
	}
	k := p.node.Keys[0]
	key, bound := &p.Columns[k.Column], &p.Columns[e.Column]
	if key.Null(i) || bound.Null(i) { // The frame of a NULL is its peer group.
		return p.first[p.peers[i]+last]
	}
	compare := function.ComparatorOf(p.types[k.Column])
	nullFirst := k.NullsFirst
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

// aggregate computes an aggregate over the frame of each row. A frame that only grows is accumulated incrementally.
func (p *windowPartition) aggregate(f *logical.WindowFunction, a *eval.AggregateFunction, to *table.Vector) error {
	finish := func(sum *eval.Partial, i int) error {
		if err := a.Finish(sum, to, i); err != nil || to.Texts == nil {
			return err
		}
		p.bytes += int64(len(to.Texts[i])) // The results of array_agg can be far larger than the partition.
		return p.reserve(p.Rows, p.bytes)
	}
	if a.Distinct {
		return p.distinctAggregate(f, a, finish)
	} else if f.Frame.From.Unbounded {
		var sum eval.Partial
		done := 0
		for i := range p.Rows {
			_, end := p.frame(f, i)
			if i > 0 && end == done && to.Texts == nil { // The frame is that of the previous row.
				function.Copy(f.DataType.Kind.Store(), to, i, to, i-1)
				if to.Nulls != nil && len(to.Nulls) >= i && to.Nulls[i-1] {
					to.SetNull(i, i+1)
				}
				continue
			}
			for ; done < end; done++ {
				if err := accumulate(a, &sum, p.Chunk, done); err != nil {
					return err
				}
			}
			if err := finish(&sum, i); err != nil {
				return err
			}
		}
		return nil
	}
	return p.slide(f, a, finish)
}

// slide aggregates frames whose start and end both advance, as a queue of two stacks. The frame is split at middle: each row
// before it has the aggregate from itself up to middle, and the rows after it are accumulated as they enter.
func (p *windowPartition) slide(f *logical.WindowFunction, a *eval.AggregateFunction, finish func(*eval.Partial, int) error) error {
	var tail, sum eval.Partial
	first, middle, done := 0, 0, 0
	for i := range p.Rows {
		from, end := p.frame(f, i)
		if from < first || from > middle || end < done {
			first = from
			middle = end
			done = end
			tail = eval.Partial{}
			if err := p.aggregateSuffixes(a, from, end); err != nil {
				return err
			}
		}
		var err error
		for ; done < end && err == nil; done++ {
			err = accumulate(a, &tail, p.Chunk, done)
		}
		sum = (eval.Partial{})
		if from < middle && err == nil {
			err = a.Merge(&sum, &p.suffixes[from-first])
		}
		if err = cmp.Or(err, a.Merge(&sum, &tail)); err == nil {
			err = finish(&sum, i)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *windowPartition) aggregateSuffixes(a *eval.AggregateFunction, from, end int) error {
	p.suffixes = eval.Sized(p.suffixes, end-from+1)
	clear(p.suffixes)
	bytes := p.bytes
	for i := end - from - 1; i >= 0; i-- {
		if err := cmp.Or(accumulate(a, &p.suffixes[i], p.Chunk, from+i), a.Merge(&p.suffixes[i], &p.suffixes[i+1])); err != nil {
			return err
		}
		if a.Own != nil && a.Own.Collects { // Each suffix has all of its values.
			bytes += int64(len(p.suffixes[i].Values)) * int64(unsafe.Sizeof(""))
			if err := p.reserve(p.Rows, bytes); err != nil {
				return err
			}
		}
	}
	return nil
}

// accumulate adds row i of a chunk to an accumulator, unless the aggregate skips it.
func accumulate(a *eval.AggregateFunction, to *eval.Partial, c *table.Chunk, i int) error {
	switch {
	case skips(a, c, i):
	case a.Arg == nil:
		to.Rows++
	default:
		return a.Add(to, &c.Columns[a.Arg.(*logical.Column).Index], i)
	}
	return nil
}

// skips reports whether row i of a chunk fails an aggregate's filter, or has a NULL argument.
func skips(a *eval.AggregateFunction, c *table.Chunk, i int) bool {
	if a.Filter != nil {
		if filter := &c.Columns[a.Filter.(*logical.Column).Index]; filter.Null(i) || !filter.Bools[i] {
			return true
		}
	}
	return a.Arg != nil && c.Columns[a.Arg.(*logical.Column).Index].Null(i)
}
