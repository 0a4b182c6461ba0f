package match

import (
	"slices"

	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/timeorder"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// evaluator is the [pattern.Evaluator] of a MATCH_RECOGNIZE clause. A summary has the length-prefixed contents of each
// register: first of those on which the conditions of later rows depend, and then of the others.
type evaluator struct {
	node       *logical.MatchRecognize
	registers  []*register
	layout     []int // the registers in the order of a summary
	contextual int   // how many of them conditions depend on
	conditions []condition
	measures   []eval.Program
	rows       recentRows
	out        *timeorder.Output

	contents []string    // of each register, in the summary that is being read
	values   table.Chunk // one row, with a column for each register
	scratch  []byte
}

// condition is the definition of a pattern variable.
type condition struct {
	program eval.Program
	reads   []int // registers
	// contextual indicates that it depends on earlier rows of the match. Otherwise holds is its result for all partial
	// matches, for the given version of the rows.
	contextual, holds bool
	version           int64
}

func newEvaluator(n *logical.MatchRecognize) (*evaluator, error) {
	e := &evaluator{node: n, contents: make([]string, len(n.Values)), values: table.Chunk{Rows: 1}}
	e.rows.decoder = rowenc.NewBuilder(logical.ColumnTypes(n.Input.Columns()))
	for variable, definition := range n.Variables {
		if err := e.addCondition(variable, definition.Expr); err != nil {
			return nil, err
		}
	}
	e.contextual = len(e.layout)
	for i, v := range n.Values {
		r, err := newRegister(v, &e.rows)
		if err != nil {
			return nil, err
		}
		e.registers, e.values.Columns = append(e.registers, r), append(e.values.Columns, table.NewVector(v.Type().Kind.Store(), 1))
		if !slices.Contains(e.layout[:e.contextual], i) {
			e.layout = append(e.layout, i)
		}
	}
	for _, m := range n.Measures {
		p, err := eval.Compile(m.Expr, false)
		if err != nil {
			return nil, err
		}
		e.measures = append(e.measures, p)
	}
	return e, nil
}

func (e *evaluator) addCondition(variable int, definition logical.Expr) (err error) {
	c := condition{reads: logical.ColumnsOf(definition)}
	for _, i := range c.reads {
		if !e.node.Values[i].IsLatest(variable) {
			c.contextual = true
			e.layout = logical.UnionOf(e.layout, []int{i})
		}
	}
	c.program, err = eval.Compile(definition, false)
	e.conditions = append(e.conditions, c)
	return err
}

// split sets the contents of the registers.
func (e *evaluator) split(summary string) {
	if summary == "" {
		clear(e.contents)
		return
	}
	for _, i := range e.layout {
		e.contents[i], summary = rowenc.CutText(summary)
	}
}

func (e *evaluator) Context(summary string) string {
	rest := summary
	for range e.contextual {
		_, rest = rowenc.CutText(rest)
	}
	return summary[:len(summary)-len(rest)]
}

func (e *evaluator) Extend(summary string, variable int) (string, bool, error) {
	e.split(summary)
	if holds, err := e.test(variable); !holds {
		return "", false, err
	}
	e.scratch = e.scratch[:0]
	for _, i := range e.layout {
		contents, err := e.registers[i].update(e.contents[i], variable)
		if err != nil {
			return "", false, err
		}
		e.scratch = rowenc.AppendText(e.scratch, contents)
	}
	if rowenc.Lent(e.scratch) == summary {
		return summary, true, nil
	}
	return e.out.Retain(rowenc.Lent(e.scratch)), true, nil
}

// test evaluates the condition of a variable, as if the current row were mapped to it.
func (e *evaluator) test(variable int) (_ bool, err error) {
	c := &e.conditions[variable]
	if !c.contextual && c.version == e.rows.version {
		return c.holds, nil
	}
	for _, i := range c.reads {
		contents, err := e.registers[i].update(e.contents[i], variable)
		if err != nil {
			return false, err
		}
		if e.values.Columns[i].Texts != nil { // A user's function may retain its argument.
			contents = e.out.Retain(contents)
		}
		if err := e.registers[i].read(contents, &e.values.Columns[i]); err != nil {
			return false, err
		}
	}
	c.version = e.rows.version
	c.holds, err = isTrue(c.program, &e.values)
	return c.holds, err
}

func (e *evaluator) Emit(summary string) error {
	e.split(summary)
	for i, r := range e.registers {
		if err := r.read(e.contents[i], &e.values.Columns[i]); err != nil {
			return err
		}
	}
	row, types := e.scratch[:0], e.out.Types
	for i, column := range e.node.Partition {
		row = rowenc.AppendNullable(row, types[i], &e.rows.back(0).Columns[column], 0)
	}
	for i, measure := range e.measures {
		v, err := measure(&e.values, nil)
		if err != nil {
			return err
		}
		row = rowenc.AppendNullable(row, types[len(e.node.Partition)+i], v, 0)
	}
	e.scratch = row
	e.out.Read(e.out.Retain(rowenc.Lent(row)), 0, len(types))
	return e.out.Emit()
}
