package exec

import (
	"reflect"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/table"
)

// Feed is a table whose rows are the records of a program's stream.
type Feed struct {
	schema                table.Schema
	edges                 []graph.Edge
	producers             []*graph.Operator // of the edges; their ids change when the graph is completed
	typ                   string
	unbounded, retracting bool
	feeder                func(columns []int, clock *clockWatermarks) operator.Operator
}

// FeedOf returns a table over the records T on some edges of a graph. row returns the struct R in a record, and whether
// it is a retraction, which requires changes. time, unless it is "", names a column with the records' event time, which
// is added or replaces a field.
func FeedOf[T, R any](g *graph.Graph, edges []graph.Edge, time string, changes bool, row func(*T) (r *R, gone bool)) (*Feed, error) {
	s, columns, err := table.Bind(reflect.TypeFor[R]())
	if err != nil {
		return nil, err
	}
	if s.Columns[0].Name == "" {
		s.Columns[0].Name = "value"
	}
	at := -1
	s.Time = time
	if time != "" {
		if at = s.Find(time); at < 0 {
			at, s.Columns = len(s.Columns), append(s.Columns, table.Column{})
		}
		s.Columns[at] = table.Column{Name: time, Type: table.Instant.Of(), Optional: true}
	}
	producers := make([]*graph.Operator, len(edges))
	for i, e := range edges {
		producers[i] = g.Operator(e.From)
	}
	return &Feed{schema: s, edges: edges, producers: producers, typ: reflect.TypeFor[T]().String(), retracting: changes,
		unbounded: changes || unbounded(g, edges, map[flow.OperatorID]bool{}),
		feeder: func(of []int, clock *clockWatermarks) operator.Operator {
			return &feeder[T, R]{row: row, columns: columns, time: at, projection: of, clock: clock, watermark: flow.MinTime}
		}}, nil
}

// Edges returns the edges on which the records arrive.
func (f *Feed) Edges() []graph.Edge {
	edges := slices.Clone(f.edges)
	for i := range edges {
		edges[i].From = f.producers[i].ID
	}
	return edges
}

// unbounded reports whether an unbounded source is upstream of some edges.
func unbounded(g *graph.Graph, edges []graph.Edge, seen map[flow.OperatorID]bool) bool {
	return slices.ContainsFunc(edges, func(e graph.Edge) bool {
		if seen[e.From] {
			return false
		}
		seen[e.From] = true
		o := g.Operator(e.From)
		return o.Unbounded || slices.ContainsFunc(o.Inputs, func(in graph.Input) bool { return unbounded(g, in.Edges, seen) })
	})
}

// Schema returns the columns of the records.
func (f *Feed) Schema() table.Schema { return f.schema }

// Properties implements [logical.Provider]. A changelog is treated as unbounded.
func (f *Feed) Properties() table.Properties {
	return table.Properties{Unbounded: f.unbounded, Retracting: f.retracting}
}

// Statistics implements [logical.Provider]. Nothing is known about a stream.
func (*Feed) Statistics(...string) table.Statistics { return table.Statistics{} }

// Supports implements [logical.Provider].
func (*Feed) Supports(table.Predicate) table.Support { return table.Unsupported }

// feeder converts each batch of records into a chunk.
type feeder[T, R any] struct {
	base.Operator[table.Chunk]
	row        func(*T) (*R, bool)
	records    []*R // projection the current batch
	columns    []table.Binding
	time       int   // the event-time column, or -1
	projection []int // the columns that are read
	// clock, if set, replaces the stream's watermarks. passed is the last watermark that was emitted.
	clock     *clockWatermarks
	watermark flow.Time
}

// tick is the interval at which the clock is read, in microseconds.
const tick = 200_000

func (f *feeder[T, R]) Open(ctx *operator.Context) error {
	if f.clock != nil {
		ctx.Task.WakeAt(f, ctx.Task.Now()+tick)
	}
	return f.Operator.Open(ctx)
}

func (f *feeder[T, R]) ProcessingTime(now flow.Time) error {
	if f.clock == nil || f.watermark == flow.MaxTime { // A task also calls operators that have set no timer.
		return nil
	}
	f.Task.WakeAt(f, now+tick)
	f.watermark = max(f.watermark, f.clock.Watermark())
	return f.Task.Advance(f, f.watermark)
}

func (f *feeder[T, R]) Watermark(t flow.Time) (flow.Time, error) {
	if f.clock == nil || t == flow.MaxTime {
		f.watermark = t
	}
	return f.watermark, nil
}

func (f *feeder[T, R]) Inlet(flow.Port) any { return f }

func (f *feeder[T, R]) Receive(b *flow.Batch[T]) error {
	n := b.Len()
	f.Metrics.RecordsIn.Add(int64(n))
	c := table.Chunk{Rows: n, Columns: make([]table.Vector, len(f.projection))}
	for j, at := range f.projection {
		store := table.InIntegers
		if at != f.time {
			store = f.columns[at].Type.Kind.Store()
		}
		c.Columns[j] = table.NewVector(store, n)
	}
	f.records = eval.Sized(f.records, n)
	for i := range b.Values {
		r, gone := f.row(&b.Values[i])
		if gone {
			if c.Gone == nil {
				c.Gone = make([]bool, n)
			}
			c.Gone[i] = true
		}
		f.records[i] = r
	}
	for j, at := range f.projection {
		to := &c.Columns[j]
		if at != f.time {
			table.PutAll(&f.columns[at], to, f.records)
			continue
		}
		for i := range n {
			to.Integers[i] = int64(b.Time(i))
			if b.Time(i) == flow.MinTime {
				to.SetNull(i, n)
			}
		}
	}
	clear(f.records)
	return f.Send(c)
}
