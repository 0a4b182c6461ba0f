package join

import (
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// Stages are the stages of a plan by their numbers.
type Stages map[int]*buildStage

func (all Stages) byNumbers(numbers []int) ([]*buildStage, error) {
	stages := make([]*buildStage, len(numbers))
	for i, n := range numbers {
		if stages[i] = all[n]; stages[i] == nil {
			return nil, fmt.Errorf("the plan refers to build stage %d, which it does not contain", n)
		}
	}
	return stages, nil
}

// withValues replaces the scalar subqueries in an expression by their values, or by NULL before they are complete.
func (all Stages) withValues(e logical.Expr) logical.Expr {
	return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		c, ok := e.(*logical.Call)
		if !ok || c.Name != logical.SubqueryValue {
			return e, false
		}
		result := all[c.Build].result()
		if result == nil || result.values == nil {
			return logical.NullOf(c.DataType), true
		}
		column := c.Args[0].(*logical.Const).Value.Integers[0]
		return &logical.Const{Place: c.Place, Value: result.values[column].First(1), DataType: c.DataType}, true
	})
}

// compilePredicate compiles a predicate that may read build stages. Before they are complete, it only checks it.
func (all Stages) compilePredicate(e logical.Expr) (eval.Predicate, error) {
	if len(logical.BuildsOf(e)) == 0 {
		return eval.CompilePredicate(e)
	}
	var conjuncts []eval.Predicate
	for _, conjunct := range logical.Conjuncts(all.withValues(e)) {
		var p eval.Predicate
		var err error
		if c, ok := conjunct.(*logical.Call); ok && c.Name == logical.RuntimeFilter {
			all[c.Build].filtered.Store(true)
			p, err = newRuntimeFilter(c.Args, all[c.Build].result())
		} else {
			p, err = eval.CompilePredicate(conjunct)
		}
		if err != nil {
			return nil, err
		}
		conjuncts = append(conjuncts, p)
	}
	return func(c *table.Chunk, rows []int32) (_ []int32, err error) {
		for i := 0; i < len(conjuncts) && len(rows) > 0 && err == nil; i++ {
			rows, err = conjuncts[i](c, rows)
		}
		return rows, err
	}, nil
}

// lazyPredicate compiles a predicate when it is first evaluated. A source may create its row filters before its stages
// are complete, but does not evaluate them.
func (all Stages) lazyPredicate(e logical.Expr) eval.Predicate {
	var p eval.Predicate
	return func(c *table.Chunk, rows []int32) (_ []int32, err error) {
		if p == nil {
			if p, err = all.compilePredicate(e); err != nil {
				return nil, err
			}
		}
		return p(c, rows)
	}
}

// A runtime filter measures its effect on filterSample rows. If more than three quarters pass, probing twice costs more
// than it saves, and the filter passes the next filterPause rows unchecked.
const (
	filterSample = 1 << 13
	filterPause  = 1 << 17
)

// newRuntimeFilter returns a predicate that passes at least the rows whose key is in the build side.
func newRuntimeFilter(key []logical.Expr, build *buildResult) (eval.Predicate, error) {
	programs, err := eval.CompileAllEncoded(key)
	if build == nil || build.filter == nil {
		return func(_ *table.Chunk, rows []int32) ([]int32, error) { return rows, nil }, err
	}
	selectRows := build.filter.selector()
	vectors := make([]*table.Vector, len(programs))
	var seen, passed, paused int
	return func(c *table.Chunk, rows []int32) (_ []int32, err error) {
		if paused > 0 {
			paused -= len(rows)
			return rows, nil
		}
		for i, p := range programs {
			if vectors[i], err = p(c, rows); err != nil {
				return nil, err
			}
		}
		found := selectRows(vectors, rows, c.Rows)
		seen, passed = seen+len(rows), passed+len(found)
		if seen >= filterSample {
			if 4*passed > 3*seen {
				paused = filterPause
			}
			seen, passed = 0, 0
		}
		return found, nil
	}, err
}

// compile returns the function of a filter or a projection that reads build stages.
func (all Stages) compile(n logical.Node) (eval.ChunkFunc, error) {
	switch n := n.(type) {
	case *logical.Filter:
		predicate, err := all.compilePredicate(n.Predicate)
		return eval.LendingFilter(predicate), err
	case *logical.Project:
		var items []logical.Item
		for _, item := range n.Items {
			items = append(items, logical.Item{Expr: all.withValues(item.Expr), Name: item.Name})
		}
		return eval.CompileLendingProjection(items)
	}
	return nil, fmt.Errorf("only filters and projections can read a build stage, not %s", n.Describe())
}

// stageMap is a filter or a projection that is compiled when the build stages that it reads are complete.
type stageMap struct {
	base.Operator[table.Chunk]
	node   logical.Node
	stages Stages
	reader stageReader
	apply  eval.ChunkFunc
}

func (s *stageMap) read(stages []*buildStage) { s.reader.read(stages) }

func (s *stageMap) Open(ctx *operator.Context) error {
	s.reader.open(nil)
	return s.Operator.Open(ctx)
}

func (s *stageMap) Inlet(flow.Port) any { return s }

// Borrows implements [base.Borrower].
func (*stageMap) Borrows() bool { return true }

func (s *stageMap) Receive(b *flow.Batch[table.Chunk]) (err error) {
	if s.apply == nil {
		if err := s.reader.wait(s.Task.Context()); err != nil {
			return err
		}
		if s.apply, err = s.stages.compile(s.node); err != nil {
			return err
		}
	}
	for i := range b.Values {
		s.Count(&b.Values[i])
		out, err := s.apply(&b.Values[i])
		if err != nil {
			return err
		}
		if err := s.Send(out); err != nil {
			return err
		}
	}
	return nil
}

func (s *stageMap) EndInput(flow.Port) error {
	s.apply = nil
	s.reader.finish()
	return nil
}

func (s *stageMap) Close() error {
	s.reader.close()
	return nil
}

// RowFilter returns the function that compiles a pushed predicate, which may read stages, for one reader of a table.
func (all Stages) RowFilter(e logical.Expr) (func() table.RowFilter, error) {
	_, err := all.compilePredicate(e)
	return func() table.RowFilter {
		passes := all.lazyPredicate(e)
		return func(c *table.Chunk) ([]int32, error) { return passes(c, eval.Selection(c)) }
	}, err
}
