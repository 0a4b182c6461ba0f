package exec

import (
	"cmp"
	"time"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/engine/sharedsource"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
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
	if err := b.share(); err != nil {
		return nil, err
	} else if member := b.sharedScans[b.Op]; member != nil {
		return b.sharedScan(member)
	}
	src, err := b.validSource(b.Op)
	if err != nil {
		return nil, err
	}
	if src.Info().Unbounded && !b.Op.Unbounded {
		return nil, parse.Errorf(n.Place, n.TableName(), "is unbounded, although its connector declared it as bounded")
	}
	if w, ok := src.(WatermarkSource); ok && t != nil {
		t.supplied = w.WatermarkGenerator
	}
	var bad BadRecords
	if configured, ok := n.Table.(BadRecordTable); ok {
		bad = *configured.BadRecords()
	}
	bad.Policy.Remedy = cmp.Or(bad.Policy.Remedy, "correct or remove the record")
	if t != nil && bad.MaxFuture > 0 && b.Op.Unbounded {
		src = checkEventTimes(src, n.Columns(), t.at, bad.MaxFuture)
	}
	rows := b.source(b.prunedByStages(n, src), t, bad.Policy, b.Op.Await)
	if bad.Table != "" {
		err = b.deadLetters(n, b.Producer(rows[0]), &bad)
	}
	if err == nil && b.supervisors[b.Op] != nil {
		return b.sharedScan(&sharedScan{member: onlyMember, own: src.Info(), from: rows})
	}
	return rows, err
}

// validSource returns the source of a scan, if its options are valid.
func (b *build) validSource(o *physical.Operator) (operator.Source[table.Chunk], error) {
	n := o.Node.(*logical.Scan)
	src, err := b.tableSource(n)
	if shared, ok := src.(sharedsource.Source); ok {
		shared.SetGeneration(o.Generation)
		if by := b.supervisors[o]; by != nil {
			shared.Supervise(by)
		}
	}
	if v, ok := src.(interface{ Validate() error }); ok {
		if err := v.Validate(); err != nil {
			return nil, parse.Errorf(n.Place, n.TableName(), "cannot be read: %v", err)
		}
	}
	return src, err
}

// tableSource returns the source of a scan.
func (b *build) tableSource(n *logical.Scan) (operator.Source[table.Chunk], error) {
	t, ok := n.Table.(Scanner)
	if !ok {
		return nil, parse.Errorf(n.Place, n.TableName(), "is a table that cannot be read")
	}
	r := table.ScanRequest{Columns: (&table.Schema{Columns: n.Columns()}).Names(), Limit: n.Limit}
	for _, pushed := range n.Predicates {
		p := pushed.Describe()
		newFilter, err := b.stages.RowFilter(pushed.Expr)
		if err != nil {
			return nil, err
		}
		p.NewFilter = func() table.RowFilter { return vector.Borrowing(newFilter()) }
		r.Predicates = append(r.Predicates, p)
	}
	return t.Source(r), nil
}

// timing returns the event time of a scan, or nil if it has none.
func (b *build) timing(n *logical.Scan) (*sourceEventTime, error) {
	e := b.Op.EventTime
	if e == nil {
		return nil, nil
	}
	if _, err := eval.Compile(e.Expr, false); err != nil {
		return nil, err
	}
	return &sourceEventTime{at: e.Expr, delay: time.Duration(e.Delay) * time.Microsecond, idle: n.Properties().IdleTimeout}, nil
}

// source adds the source operator of b.Op, which emits nothing before the stages in await are complete.
func (b *build) source(src operator.Source[table.Chunk], t *sourceEventTime, bad operator.BadPolicy, await []int) []graph.Edge {
	info := src.Info()
	whole := b.Unbounded && !b.Op.Unbounded
	var gate func(operator.Operator) operator.Operator
	b.gates = append(b.gates, func() (err error) {
		gate, err = b.stages.Gate(await, whole)
		return err
	})
	b.noteCDC(info)
	if restrict := b.thresholds.Offer(b.Builder); restrict != nil {
		src = restricted(src, restrict)
	}
	return b.Stateful(&graph.Operator{Name: info.Kind, Kind: graph.KindSource, Attrs: info.Attrs, Unbounded: info.Unbounded,
		Impl: &operator.Impl{
			New: func() operator.Operator {
				return gate(newSource(operator.SourceConfig[table.Chunk]{Source: src, Watermark: t.strategy(&info), Whole: whole, Bad: bad,
					Rows: func(c *table.Chunk) int { return c.Rows }}))
			},
			Source: &operator.SourceImpl{Assign: info.Assign, Enumerator: src.Enumerator, HoldBackfill: t.holdsBackfill(),
				Transactional: info.Transactional, Snapshot: info.Snapshot, Sequential: info.Sequential},
		}}, opgraph.ChunkEdge)
}

// noteCDC records whether the scan b.Op has a CDC source.
func (b *build) noteCDC(info operator.SourceInfo) {
	if info.Transactional && (info.Snapshot || b.Op.SharedSource() != "" || len(reusedKeyOf(info.Attrs)) > 0) {
		b.MarkCDC()
		b.reusedKeys[b.Op] = reusedKeyOf(info.Attrs)
	}
}

// feed adds the operator that converts the records of a program's stream into chunks.
func (b *build) feed(f *Feed, n *logical.Scan, t *sourceEventTime) []graph.Edge {
	var clock *clockWatermarks
	if t != nil && logical.IsClock(t.at) {
		clock = new(clockWatermarks(t.delay))
	}
	edges := f.Edges()
	if b.streamEdges != nil {
		edges = b.streamEdges(f)
	}
	in, parallelism := b.Forward(edges)
	return b.Pinned(b.Describe(&graph.Operator{IDName: n.Name, Kind: "table", Parallelism: parallelism,
		Inputs: []graph.Input{{Name: "in", Type: f.typ, Edges: in}},
		Impl:   &operator.Impl{New: func() operator.Operator { return f.feeder(n.Projection, clock) }}}), opgraph.ChunkEdge)
}
