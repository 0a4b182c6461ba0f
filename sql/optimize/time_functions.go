package optimize

import (
	"time"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// resolveTimeFunctions gives each call of now() its meaning, so that no other rule sees one.
//
// In a bounded query now() is a constant: the start of the job. In a streaming query, a comparison with now() in a
// filter becomes a [logical.TemporalFilter], and any other call is the time at which a row is processed.
func resolveTimeFunctions(n logical.Node, o *Options) (logical.Node, error) {
	found := false
	logical.Walk(n, func(n logical.Node) { found = found || countNow(n) > 0 })
	switch {
	case !found:
		return n, nil
	case logical.HasUnboundedInput(n) && !o.Version1:
		return streamingTime(n)
	case o.Now.IsZero():
		return constantTime(n, time.Now()), nil
	}
	return constantTime(n, o.Now), nil
}

func constantTime(n logical.Node, now time.Time) logical.Node {
	n = logical.MapInputs(n, func(in logical.Node) logical.Node { return constantTime(in, now) })
	return replaceNow(n, func(at parse.Place) logical.Expr {
		return &logical.Const{Place: at, Value: table.Vector{Integers: []int64{now.UnixMicro()}}, DataType: table.Instant.Of()}
	})
}

func streamingTime(n logical.Node) (_ logical.Node, err error) {
	n = logical.MapInputs(n, func(in logical.Node) logical.Node {
		if err == nil {
			in, err = streamingTime(in)
		}
		return in
	})
	if err != nil {
		return nil, err
	}
	calls := countNow(n)
	if calls == 0 {
		return n, nil
	}
	if f, ok := n.(*logical.Filter); ok {
		return temporalFilters(f)
	}
	if err := checkPerRow(n); err != nil {
		return nil, err
	}
	switch n.(type) {
	case *logical.Project, *logical.Aggregate:
		if calls > 1 { // One column gives all calls the same value for a row.
			input := n.Children()[0]
			clock := &logical.Project{Input: *input, Items: logical.Identity((*input).Columns())}
			clock.Items = append(clock.Items, logical.Item{Expr: processingTime(firstNow(n)), Name: "now"})
			*input = clock
			return replaceNow(n, func(at parse.Place) logical.Expr {
				return &logical.Column{Place: at, Index: len(clock.Items) - 1, Name: "now", DataType: table.Instant.Of()}
			}), nil
		}
	}
	return replaceNow(n, processingTime), nil
}

// checkPerRow rejects the uses of now() in which evaluating it once per row would freeze a condition unnoticed.
func checkPerRow(n logical.Node) error {
	const once = "or write proctime() to evaluate the time only once for each row"
	switch n := n.(type) {
	case *logical.Join, *logical.TemporalJoin:
		return parse.Errorf(firstNow(n), "", "the current time cannot be maintained in this join condition of a streaming query").
			Instead("filter the input in a subquery, as in JOIN (SELECT * FROM t WHERE at > now() - INTERVAL '1' HOUR)").
			WithState(parse.FeatureNotSupported)
	case *logical.Aggregate:
		for _, a := range n.Aggregates {
			if a.Filter != nil && usesNow(a.Filter) {
				return parse.Errorf(a.Place, a.Name, "has the current time in its FILTER clause, which a streaming query cannot maintain").
					Instead("compute the aggregate in a subquery with WHERE at > now() - INTERVAL '1' HOUR, " + once).
					WithState(parse.FeatureNotSupported)
			}
		}
	}
	readsTable := false
	logical.Walk(n, func(n logical.Node) {
		_, ok := n.(*logical.Scan)
		readsTable = readsTable || ok
	})
	if !readsTable {
		return parse.Errorf(firstNow(n), "", "the current time would never advance in a part of a streaming query that reads no table").
			Instead("compare with now() directly, as in WHERE at > now() - INTERVAL '1' HOUR, " + once).WithState(parse.FeatureNotSupported)
	}
	return nil
}

func processingTime(at parse.Place) logical.Expr {
	return &logical.Call{Place: at, Name: "proctime", DataType: table.Instant.Of()}
}

func replaceNow(n logical.Node, with func(parse.Place) logical.Expr) logical.Node {
	return logical.RewriteExprs(n, func(e logical.Expr) logical.Expr { return logical.ReplaceNow(e, with) })
}

// countNow returns the number of calls of now() in the expressions of a node, not counting its inputs.
func countNow(n logical.Node) (calls int) {
	visitExprs(n, func(e logical.Expr) {
		if logical.IsNow(e) {
			calls++
		}
	})
	return calls
}

// firstNow returns the position of the first call of now() in the expressions of a node.
func firstNow(n logical.Node) (at parse.Place) {
	visitExprs(n, func(e logical.Expr) {
		if logical.IsNow(e) && at == (parse.Place{}) {
			at = logical.PlaceOf(e)
		}
	})
	return at
}

func usesNow(e logical.Expr) (found bool) {
	logical.Visit(e, func(e logical.Expr) { found = found || logical.IsNow(e) })
	return found
}

// visitExprs calls f for each expression of a node, and for all their subexpressions.
func visitExprs(n logical.Node, f func(logical.Expr)) {
	logical.RewriteExprs(n, func(e logical.Expr) logical.Expr {
		logical.Visit(e, f)
		return e
	})
}
