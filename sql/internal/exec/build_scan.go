package exec

import (
	"time"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Scanner is a table that can be read; see connector.TableProvider.
type Scanner interface {
	logical.Table
	Source(r table.ScanRequest) operator.Source[table.Chunk]
}

func (b *build) scan(n *logical.Scan) ([]graph.Edge, error) {
	t, err := b.timing(n)
	if err != nil {
		return nil, err
	}
	if f, ok := n.Table.(*Feed); ok {
		return b.feed(f, n, t), nil
	}
	src, err := b.tableSource(n)
	if err != nil {
		return nil, err
	}
	if v, ok := src.(interface{ Validate() error }); ok {
		if err := v.Validate(); err != nil {
			return nil, &parse.Error{Place: n.Place, Word: n.Name, Reason: "cannot be read: " + err.Error()}
		}
	}
	if src.Info().Unbounded && !b.op.Unbounded {
		return nil, parse.Errorf(n.Place, n.Name, "is unbounded, although its connector declared it as bounded")
	}
	return b.source(src, t)
}

// tableSource returns the source of a scan.
func (b *build) tableSource(n *logical.Scan) (operator.Source[table.Chunk], error) {
	t, ok := n.Table.(Scanner)
	if !ok {
		return nil, parse.Errorf(n.Place, n.Name, "is a table that cannot be read")
	}
	r := table.ScanRequest{Columns: (&table.Schema{Columns: n.Columns()}).Names(), Limit: n.Limit}
	for _, pushed := range n.Predicates {
		p := pushed.Describe()
		var err error
		if p.NewFilter, err = b.rowFilter(pushed.Expr); err != nil {
			return nil, err
		}
		r.Predicates = append(r.Predicates, p)
	}
	return t.Source(r), nil
}

// rowFilter returns the function that compiles a pushed predicate for one reader.
func (b *build) rowFilter(e logical.Expr) (func() table.RowFilter, error) {
	stages := b.stages
	_, err := stages.compilePredicate(e)
	return func() table.RowFilter {
		passes := stages.lazyPredicate(e)
		return func(c *table.Chunk) ([]int32, error) { return passes(c, eval.Selection(c)) }
	}, err
}

// timing returns the event time of a scan, or nil if it has none.
func (b *build) timing(n *logical.Scan) (*timing, error) {
	e := b.op.EventTime
	if e == nil {
		return nil, nil
	}
	if _, err := eval.Compile(e.Expr, false); err != nil {
		return nil, err
	}
	return &timing{at: e.Expr, delay: time.Duration(e.Delay) * time.Microsecond, idle: n.Properties().IdleTimeout}, nil
}

func (b *build) source(src operator.Source[table.Chunk], t *timing) ([]graph.Edge, error) {
	info, whole := src.Info(), b.unbounded && !b.op.Unbounded
	awaited, err := b.stages.some(b.op.Await)
	if err != nil {
		return nil, err
	}
	return b.stateful(&graph.Operator{Name: info.Kind, Kind: graph.KindSource, Attrs: info.Attrs, Unbounded: info.Unbounded,
		Impl: &operator.Impl{
			New: func() operator.Operator {
				source := operator.NewSource(operator.SourceConfig[table.Chunk]{Source: src, Watermark: t.strategy(&info), Whole: whole})
				if len(awaited) > 0 {
					return newGatedSource(source, awaited, whole)
				}
				return source
			},
			Source: &operator.SourceImpl{Assign: info.Assign, Enumerator: src.Enumerator, HoldBackfill: t.holdsBackfill()},
		}}, chunks), nil
}

// feed adds the operator that converts the records of a program's stream into chunks.
func (b *build) feed(f *Feed, n *logical.Scan, t *timing) []graph.Edge {
	var clock *wall
	if t != nil && logical.IsClock(t.at) {
		clock = new(wall(t.delay))
	}
	edges := f.Edges()
	if b.StreamEdges != nil {
		edges = b.StreamEdges(f)
	}
	in, parallelism := b.forward(edges)
	return b.pinned(b.describe(&graph.Operator{IDName: n.Name, Kind: "table", Parallelism: parallelism,
		Inputs: []graph.Input{{Name: "in", Type: f.typ, Edges: in}},
		Impl:   &operator.Impl{New: func() operator.Operator { return f.feeder(n.Projection, clock) }}}), chunks)
}
