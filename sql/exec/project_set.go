package exec

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// projectSet repeats each row for each result of its set-returning functions. The functions write their results to
// vectors, and the columns of the input are gathered when a chunk is sent.
type projectSet struct {
	base.Operator[table.Chunk]
	node     *logical.ProjectSet
	calls    []setCall
	deferred *base.DeferredErrors // or nil

	// sources has the input row of each pending row. results has their further columns, with room for a full chunk.
	sources []int32
	results []table.Vector

	gathered []vector.Buffer // for each column of the input
	columns  []table.Vector
	gone     []bool
}

// setCall is a call of a set-returning function.
type setCall struct {
	function setFunction
	programs []eval.Program
	buffers  []vector.Buffer
	args     []*table.Vector
	results  []table.Vector // its part of those of the operator
	active   bool           // the current row may have more results
	filled   int            // the number of results of the last call of fill
}

func newProjectSet(n *logical.ProjectSet) (*projectSet, error) {
	e := &projectSet{node: n, gathered: make([]vector.Buffer, len(n.Input.Columns()))}
	for _, s := range n.Functions {
		s = withoutArray(s)
		args, err := eval.CompileAllEncoded(s.Args)
		if err != nil {
			return nil, err
		}
		f := setFunctionOf(s)
		if f == nil {
			return nil, fmt.Errorf("the plan calls the table function %q, which this release does not implement", s.Name)
		}
		e.calls = append(e.calls, setCall{function: f, programs: args,
			buffers: make([]vector.Buffer, len(args)), args: make([]*table.Vector, len(args))})
	}
	return e, nil
}

func (e *projectSet) Inlet(flow.Port) any { return e }

// Borrows implements [base.Borrower].
func (e *projectSet) Borrows() bool { return true }

func (e *projectSet) Receive(b *flow.Batch[table.Chunk]) error {
	if e.results == nil {
		e.allocate()
	}
	for i := range b.Values {
		if err := e.chunk(&b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

func (e *projectSet) allocate() {
	for _, column := range e.node.Columns()[len(e.gathered):] {
		v := table.NewVector(column.Type.Kind.Store(), eval.RowsPerChunk)
		v.Nulls = make([]bool, eval.RowsPerChunk)
		e.results = append(e.results, v)
	}
	rest := e.results
	for j, s := range e.node.Functions {
		e.calls[j].results, rest = rest[:len(s.Columns)], rest[len(s.Columns):]
	}
}

func (e *projectSet) chunk(c *table.Chunk) error {
	e.Count(c)
	if c.Len() == 0 {
		return nil
	}
	if c.Lent && lendsLongStrings(c) { // A receiver would copy them once for each result.
		c = new(vector.Own(c))
	}
	for _, call := range e.calls {
		for k, program := range call.programs {
			v, err := program(c, c.Chosen)
			if err != nil {
				return err
			}
			call.args[k] = call.buffers[k].Flat(v, c.Chosen, c.Rows)
		}
	}
	for _, row := range eval.Selection(c) {
		if err := e.row(c, row); err != nil {
			return err
		}
	}
	return e.flush(c)
}

// lendsLongStrings reports whether a full chunk of copies of some lent string would exceed [base.BytesPerChunk].
func lendsLongStrings(c *table.Chunk) bool {
	for j := range c.Columns {
		if vector.StoreOf(&c.Columns[j]) != table.InTexts {
			continue
		}
		for _, row := range eval.Selection(c) {
			if v, i := vector.Entry(&c.Columns[j], int(row)); !v.Form.Stable && len(v.Texts[i]) > base.BytesPerChunk/eval.RowsPerChunk {
				return true
			}
		}
	}
	return false
}

func (e *projectSet) row(c *table.Chunk, row int32) error {
	for j := range e.calls {
		call := &e.calls[j]
		call.active = !slices.ContainsFunc(call.args, func(v *table.Vector) bool { return v.Null(int(row)) })
		if !call.active {
			continue
		}
		if err := call.function.start(call.args, int(row)); err != nil {
			return e.reject(c, row, err)
		}
	}
	for emitted := int64(0); ; {
		at := len(e.sources)
		n, err := e.fill(at)
		if err != nil {
			return err
		}
		e.sources = slices.Grow(e.sources, n)[:at+n]
		setAll(e.sources[at:], row)
		if e.node.Ordinality {
			setSeries(e.results[len(e.results)-1].Integers[at:at+n], emitted+1, 1)
		}
		emitted += int64(n)
		if len(e.sources) < eval.RowsPerChunk {
			return nil
		}
		if err := e.flush(c); err != nil {
			return err
		}
	}
}

// fill writes the next results of all functions from a row on, and returns the number of rows. The functions that have
// fewer results are padded with NULLs.
func (e *projectSet) fill(at int) (n int, err error) {
	room := eval.RowsPerChunk - at
	for j := range e.calls {
		call := &e.calls[j]
		call.filled = 0
		if call.active {
			if call.filled, err = call.function.fill(call.results, at, room); err != nil {
				return 0, err
			}
		}
		call.active = call.filled == room
		n = max(n, call.filled)
	}
	for j := range e.calls {
		call := &e.calls[j]
		for k := range call.results {
			setAll(call.results[k].Nulls[at+call.filled:at+n], true)
		}
	}
	return n, nil
}

func setAll[T any](s []T, value T) {
	for i := range s {
		s[i] = value
	}
}

// flush sends the pending rows, which all come from one chunk.
func (e *projectSet) flush(c *table.Chunk) error {
	n := len(e.sources)
	if n == 0 {
		return nil
	}
	e.columns = e.columns[:0]
	for j := range e.gathered {
		v := e.gathered[j].Gather(&c.Columns[j], e.sources)
		v.Form.Stable = v.Form.Stable || !c.Lent && v.Texts != nil
		e.columns = append(e.columns, *v)
	}
	for j := range e.results {
		e.columns = append(e.columns, e.results[j].First(n))
	}
	out := table.Chunk{Rows: n, Columns: e.columns}
	if c.Gone != nil {
		e.gone = e.gone[:0]
		for _, row := range e.sources {
			e.gone = append(e.gone, c.Back(int(row)))
		}
		out.Gone = e.gone
	}
	err := e.Lend(out)
	for j := range e.columns {
		clear(e.columns[j].Nulls)
		clear(e.columns[j].Texts) // They would keep the input alive.
	}
	e.sources = e.sources[:0]
	return err
}

// reject handles a row whose arguments a function does not accept.
func (e *projectSet) reject(c *table.Chunk, row int32, err error) error {
	if e.deferred == nil {
		return err
	}
	one := vector.Own(&table.Chunk{Rows: c.Rows, Chosen: []int32{row}, Columns: c.Columns, Gone: c.Gone, Lent: true})
	return e.deferred.Defer(parse.Errorf(parse.Place{}, "", "%v", err), &one, 0, 1)
}

// Barrier reports the failing rows.
func (e *projectSet) Barrier(b flow.Barrier) ([]byte, error) { return nil, e.deferred.Settle(b) }
