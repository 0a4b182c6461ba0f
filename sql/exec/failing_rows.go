package exec

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// FailingRows is told of the rows for which an expression fails.
type FailingRows = base.FailingRows

// failingRowsOf returns the receiver of an operator's failing rows, or nil.
func (env *Env) failingRowsOf(o *physical.Operator) FailingRows {
	for len(o.Inputs) > 0 {
		o = o.Inputs[0].From
	}
	if supervisor, ok := env.Supervisors[o].(FailingRows); ok {
		return supervisor
	}
	return env.FailingRows
}

// deferringMap is a [chunkMap] that defers its errors.
type deferringMap struct {
	chunkMap
	deferred *base.DeferredErrors
}

// Barrier reports the failing rows.
func (m *deferringMap) Barrier(b flow.Barrier) ([]byte, error) { return nil, m.deferred.Settle(b) }

// reportsErrors reports whether the failing rows of an operator go to [Env.FailingRows].
func (b *build) reportsErrors(o *physical.Operator) bool { return b.FailingRows != nil && o.Unbounded }

// mapChunks adds b.Op as a filter or a projection.
func (b *build) mapChunks(kind string, instance func() (*chunkMap, error)) ([]graph.Edge, error) {
	if !b.deferErrors || !b.Op.Retracting() && !b.reportsErrors(b.Op) {
		return opgraph.Stateless(b.Builder, kind, instance)
	}
	return opgraph.Stateless(b.Builder, kind, b.deferring(0, instance))
}

// deferring makes an operator over an input of b.Op defer its errors.
func (b *build) deferring(input int, instance func() (*chunkMap, error)) func() (*deferringMap, error) {
	report := b.FailingRows
	columns := b.Op.Inputs[input].From.Columns()
	return func() (*deferringMap, error) {
		m, err := instance()
		deferred := base.NewDeferredErrors(columns, report)
		return &deferringMap{chunkMap{apply: deferred.Wrap(m.apply)}, deferred}, err
	}
}

// harmless has the operators that cannot fail.
var harmless = []string{"=", "<>", "<", "<=", ">", ">=", "and", "or", "not", "in", "is null", "is distinct from",
	"is not distinct from", "coalesce", "like"}

func mayFail(e logical.Expr) (found bool) {
	logical.Visit(e, func(e logical.Expr) {
		c, ok := e.(*logical.Call)
		found = found || ok && !slices.Contains(harmless, c.Name) && !isWideningCast(c)
	})
	return found
}

func isWideningCast(c *logical.Call) bool {
	if c.Name != "cast" {
		return false
	}
	numbers := []table.Kind{table.Int16, table.Int32, table.Int64, table.Decimal, table.Float64}
	from := slices.Index(numbers, c.Args[0].Type().Kind)
	return c.DataType.Kind == table.Text || from >= 0 && from < slices.Index(numbers, c.DataType.Kind)
}

// hasTransientRows reports whether an operator may emit rows that are retracted before the next barrier.
func hasTransientRows(o *physical.Operator) bool {
	return o.Retracting() && (o.StateID != "" && len(o.Inputs) > 0 ||
		slices.ContainsFunc(o.Inputs, func(in physical.Input) bool { return hasTransientRows(in.From) }))
}

// inputExprs returns the expressions that an operator evaluates for each row of an input. Some may be nil.
func inputExprs(o *physical.Operator, input int) (all []logical.Expr) {
	switch n := o.Node.(type) {
	case *logical.Join, *logical.TemporalJoin:
		return o.ExchangeKeys(input)
	case *logical.TemporalFilter:
		return []logical.Expr{n.Value, n.Unless}
	case *logical.ExtremumFilter:
		return append(slices.Clone(n.Keys), n.Value)
	case *logical.ProjectSet:
		for _, f := range n.Functions {
			all = append(all, f.Args...)
		}
	case *logical.Expand:
		for _, key := range n.Keys {
			all = append(all, key.Expr)
		}
	case *logical.Aggregate:
		all = o.ExchangeKeys(0)
		for _, call := range n.Aggregates {
			if arg := call.Arg; arg != nil && call.Filter != nil {
				all = append(all, &logical.Case{When: []logical.When{{If: call.Filter, Then: arg}}, DataType: arg.Type()})
			} else {
				all = append(all, arg, call.Filter)
			}
		}
	}
	return all
}

// inputCheck is an expression that must not fail for an input row. If ifNull is set, it is the error for NULL.
type inputCheck struct {
	expr   logical.Expr
	ifNull string
}

// notNullChecks returns the values of its input in which an operator cannot process NULL.
func notNullChecks(o *physical.Operator) (all []inputCheck) {
	time := func(column int) []inputCheck {
		return []inputCheck{{logical.Identity(o.Inputs[0].From.Columns())[column].Expr, "a row cannot be assigned to a window, because its time is NULL"}}
	}
	switch n := o.Node.(type) {
	case *logical.TimeWindow:
		return time(n.Column)
	case *logical.SessionWindow:
		return time(n.Column)
	case *logical.TimeSort:
		return time(n.Keys[0].Column)
	case *logical.Over:
		if n.Order == logical.EventTime {
			return time(n.Keys[0].Column)
		}
	case *logical.Aggregate:
		for _, call := range n.Aggregates {
			if packed, ok := call.Arg.(*logical.Call); ok && call.Name == "jsonb_object_agg" {
				key := packed.Args[0]
				if call.Filter != nil {
					empty := &logical.Const{DataType: key.Type(), Value: table.Vector{Texts: []string{""}}}
					key = &logical.Case{When: []logical.When{{If: call.Filter, Then: key}}, Else: empty, DataType: key.Type()}
				}
				all = append(all, inputCheck{key, "a key of jsonb_object_agg is NULL"})
			}
		}
	}
	return all
}

// screenInputs drops the rows for which the keys, the arguments or the time of b.Op fail, before they reach it.
func (b *build) screenInputs() error {
	for i, input := range b.Op.Inputs {
		checks := notNullChecks(b.Op)
		for _, e := range inputExprs(b.Op, i) {
			if e != nil && mayFail(e) {
				checks = append(checks, inputCheck{expr: e})
			}
		}
		if checks == nil || !hasTransientRows(input.From) && !b.reportsErrors(input.From) {
			continue
		}
		screen, err := opgraph.Chained(b.Builder, "screen", "Screen", b.Input(i), b.deferring(i, func() (*chunkMap, error) {
			return newScreen(checks)
		}))
		if err != nil {
			return err
		}
		b.ReplaceInput(i, b.Add(screen, opgraph.ChunkEdge))
	}
	return nil
}

func newScreen(checks []inputCheck) (*chunkMap, error) {
	exprs := make([]logical.Expr, len(checks))
	for i, check := range checks {
		exprs[i] = check.expr
	}
	programs, err := eval.CompileAll(exprs)
	return &chunkMap{apply: func(c *table.Chunk) (table.Chunk, error) {
		for i, program := range programs {
			v, err := program(c, c.Chosen)
			if err != nil {
				return *c, err
			}
			isNull := func(row int32) bool { return v.Null(int(row)) }
			if checks[i].ifNull != "" && v.Nulls != nil && slices.ContainsFunc(eval.Selection(c), isNull) {
				return *c, parse.Errorf(parse.Place{}, "", "%s", checks[i].ifNull)
			}
		}
		return *c, nil
	}}, err
}

// projectSet adds the operator of some table functions.
func (b *build) projectSet(n *logical.ProjectSet) ([]graph.Edge, error) {
	report := b.FailingRows
	reports := b.reportsErrors(b.Op)
	return opgraph.Stateless(b.Builder, "each", func() (*projectSet, error) {
		e, err := newProjectSet(n)
		if err == nil && reports {
			e.deferred = base.NewDeferredErrors(n.Input.Columns(), report)
		}
		return e, err
	})
}
