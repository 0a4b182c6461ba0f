package compile

import (
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/optimize"
	"github.com/weirflow/weir/sql/internal/physical"
)

// Evaluator runs bounded parts of a query while it is compiled. The resulting plan cannot be stored.
type Evaluator struct {
	// Row runs a plan that has at most one row, and returns its values, or nil if there is no row.
	Row func(*physical.Plan) ([]*logical.Const, error)
	// HashTable runs a plan, and indexes its rows by a key. It returns nil if they do not fit in memory. It may be nil.
	HashTable func(p *physical.Plan, key []int) (logical.BuildSide, error)
}

// optimize applies the rules to a bound query.
func (o *Options) optimize(n logical.Node) (_ logical.Node, err error) {
	if o.Evaluator != nil && !logical.HasUnboundedInput(n) { // In a streaming query, now() in a subquery is not a constant.
		if n, err = optimize.EvaluateScalarSubqueries(n, o.scalarSubquery); err != nil {
			return nil, err
		}
	}
	return o.applyRules(n)
}

func (o *Options) applyRules(n logical.Node) (logical.Node, error) {
	n, err := optimize.Apply(n, o.Rules)
	if err != nil || o.Evaluator == nil || o.Evaluator.HashTable == nil || logical.HasUnboundedInput(n) {
		return n, err
	}
	return optimize.BuildStages(n, func(part logical.Node, key []int) (logical.BuildSide, error) {
		p, err := physical.Build([]physical.Output{{Node: part}}, physical.Options{})
		if err != nil {
			return nil, err
		}
		return o.Evaluator.HashTable(p, key)
	})
}

func (o *Options) scalarSubquery(n logical.Node) (values []*logical.Const, evaluated bool, err error) {
	if logical.HasUnboundedInput(n) {
		return nil, false, nil
	}
	if n, err = o.applyRules(n); err != nil {
		return nil, false, err
	}
	p, err := physical.Build([]physical.Output{{Node: n}}, physical.Options{})
	if err != nil {
		return nil, false, err
	}
	values, err = o.Evaluator.Row(p)
	return values, true, err
}
