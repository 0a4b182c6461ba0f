package exec

import (
	"errors"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/join"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// Between two barriers, joins and aggregates emit rows that no consistent state of their inputs has, and retract them again: a join of
// a count with a sum has seen only one of the two updates. An expression may fail for such a row, as by a division by zero. With
// [Env.DeferErrors] the row is dropped and counted, and the job fails at the next barrier unless the row has been retracted by then.

// FailingRows is told of the rows for which an expression fails. Tasks call it concurrently.
type FailingRows interface {
	// Touch announces a report, which needs a barrier even if the job emits nothing, as when a timer has retracted a failing row.
	Touch()
	// Report receives the rows since the previous barrier, before the barrier passes their operator. count is negative for
	// retractions. cause is nil for the rows beyond [maxCauses].
	Report(b flow.Barrier, cause error, count int64)
}

// maxCauses bounds the different errors that an operator reports at one barrier.
const maxCauses = 100

// isDataError reports whether an error depends only on the row, so that the row's retraction fails in the same way.
func isDataError(err error) bool {
	_, inQuery := errors.AsType[*parse.Error](err)
	return inQuery && flow.CodeOf(err) != flow.CodeOutOfMemory
}

// deferringMap is a [chunkMap] that defers its errors.
type deferringMap struct {
	chunkMap
	// failing has the dropped rows by the text of their error.
	failing map[string]failingRows
	report  FailingRows
}

type failingRows struct {
	count int64
	err   error
}

func newDeferringMap(apply eval.ChunkFunc, report FailingRows) *deferringMap {
	m := &deferringMap{failing: map[string]failingRows{}, report: report}
	m.apply = func(c *table.Chunk) (table.Chunk, error) {
		out, err := apply(c)
		if err == nil {
			return out, nil
		}
		if report != nil {
			report.Touch()
		}
		rest := *c
		if rest.Chosen = m.withoutFailing(apply, rest, eval.Selection(c), []int32{}); len(rest.Chosen) == 0 {
			return rest, nil
		}
		return apply(&rest)
	}
	return m
}

// withoutFailing appends those of some rows for which apply succeeds, and counts the others. It finds them by bisection.
func (m *deferringMap) withoutFailing(apply eval.ChunkFunc, c table.Chunk, rows, passed []int32) []int32 {
	c.Chosen = rows
	_, err := apply(&c)
	if err == nil {
		return append(passed, rows...)
	} else if half := len(rows) / 2; half > 0 {
		return m.withoutFailing(apply, c, rows[half:], m.withoutFailing(apply, c, rows[:half], passed))
	}
	text := err.Error()
	if m.report != nil && len(m.failing) >= maxCauses && m.failing[text].count == 0 && isDataError(err) {
		text = ""
		err = nil
	}
	failing := failingRows{m.failing[text].count + 1, err}
	if c.Back(int(rows[0])) {
		failing.count -= 2
	}
	m.failing[text] = failing
	if failing.count == 0 {
		delete(m.failing, text)
	}
	return passed
}

// Barrier reports the rows that have not been retracted, or returns the error of one.
func (m *deferringMap) Barrier(b flow.Barrier) ([]byte, error) {
	for _, rows := range m.failing {
		if m.report == nil || rows.err != nil && !isDataError(rows.err) {
			return nil, rows.err
		}
		m.report.Report(b, rows.err, rows.count)
	}
	clear(m.failing)
	return nil, nil
}

// reportsErrors reports whether the failing rows of an operator go to [Env.FailingRows].
func (b *build) reportsErrors(o *physical.Operator) bool { return b.failingRows != nil && o.Unbounded }

// mapChunks adds b.Op as a filter or a projection.
func (b *build) mapChunks(kind string, instance func() (*chunkMap, error)) ([]graph.Edge, error) {
	if !b.deferErrors || !b.Op.Retracting() && !b.reportsErrors(b.Op) {
		return opgraph.Stateless(b.Builder, kind, instance)
	}
	return opgraph.Stateless(b.Builder, kind, b.deferring(instance))
}

func (b *build) deferring(instance func() (*chunkMap, error)) func() (*deferringMap, error) {
	report := b.failingRows
	return func() (*deferringMap, error) {
		m, err := instance()
		return newDeferringMap(m.apply, report), err
	}
}

// harmless has the operators that fail at most by an overflow, which is not worth evaluating an expression twice.
var harmless = []string{"+", "-", "*", "=", "<>", "<", "<=", ">", ">=", "and", "or", "not", "in", "is null", "is distinct from",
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

// screenInputs drops the rows for which the keys or the arguments of b.Op fail, before they reach it.
func (b *build) screenInputs() error {
	var exprs [2][]logical.Expr
	switch n := b.Op.Node.(type) {
	case *logical.Join:
		exprs = [2][]logical.Expr{n.LeftKeys, n.RightKeys}
	case *logical.Expand:
		for _, key := range n.Keys {
			exprs[0] = append(exprs[0], key.Expr)
		}
	case *logical.Aggregate:
		exprs[0] = b.Op.ExchangeKeys(0)
		for _, call := range n.Aggregates {
			if arg := call.Arg; arg != nil && call.Filter != nil {
				exprs[0] = append(exprs[0], &logical.Case{When: []logical.When{{If: call.Filter, Then: arg}}, DataType: arg.Type()})
			} else {
				exprs[0] = append(exprs[0], arg, call.Filter)
			}
		}
	}
	for i, all := range exprs {
		all = slices.DeleteFunc(slices.Clone(all), func(e logical.Expr) bool { return e == nil || !mayFail(e) })
		if len(all) == 0 || !hasTransientRows(b.Op.Inputs[i].From) && !b.reportsErrors(b.Op.Inputs[i].From) {
			continue
		}
		screen, err := opgraph.Chained(b.Builder, "screen", "Screen", b.Input(i), b.deferring(func() (*chunkMap, error) {
			programs, err := eval.CompileAll(all)
			return &chunkMap{apply: func(c *table.Chunk) (table.Chunk, error) {
				_, err := eval.EvaluateAll(programs, c)
				return *c, err
			}}, err
		}))
		if err != nil {
			return err
		}
		b.ReplaceInput(i, b.Add(screen, opgraph.ChunkEdge))
	}
	return nil
}

// join adds a join. An inner join whose errors are deferred leaves its residual condition to a filter.
func (b *build) join(n *logical.Join) ([]graph.Edge, error) {
	if !b.deferErrors || b.Op.Kind != physical.StreamJoin || n.Kind != logical.Inner || n.Residual == nil || !b.Op.Retracting() || !mayFail(n.Residual) {
		return join.Build(b.Builder, b.stages, n)
	}
	pairs := *n
	pairs.Residual = nil
	out, err := join.Build(b.Builder, b.stages, &pairs)
	if err != nil {
		return nil, err
	}
	filter, err := opgraph.Chained(b.Builder, "filter", "Filter", out, b.deferring(func() (*chunkMap, error) {
		return newFilter(&logical.Filter{Predicate: n.Residual})
	}))
	if err != nil {
		return nil, err
	}
	return b.Add(filter, opgraph.ChunkEdge), nil
}
