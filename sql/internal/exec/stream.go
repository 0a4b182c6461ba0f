package exec

import (
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// timing is the event time of a source's rows.
type timing struct {
	at    logical.Expr // over its columns
	delay time.Duration
	idle  time.Duration
}

// timed has the source below a watermark tell the time: only there it is known for each split by itself.
func (b *build) timed(n *logical.Watermark) ([]graph.Edge, error) {
	scan, at := n.Source()
	if scan == nil {
		return nil, parse.Errorf(n.Place, "", "the event time is computed of several tables, which have none in common")
	}
	if _, err := eval.Compile(at, false); err != nil {
		return nil, err
	}
	t := &timing{at: at, delay: time.Duration(n.Delay) * time.Microsecond}
	t.idle = scan.Properties().IdleTimeout
	b.times[scan] = t
	return b.node(n.Input)
}

// strategy is that of one task. Where splits are read one after the other up to an end, time goes on at the end alone.
func (t *timing) strategy(info *operator.SourceInfo) (w operator.WatermarkStrategy[table.Chunk]) {
	if t == nil || !info.Unbounded && info.Assign == operator.AssignOnDemand {
		return w
	}
	at := eval.Must(eval.Compile(t.at, false))
	w.Timestamp = func(c table.Chunk, _ flow.Time) flow.Time {
		newest := flow.MinTime
		v, err := at(&c, nil)
		if err != nil {
			return newest // who computes the column tells it
		}
		for i, t := range v.Integers[:c.Rows] {
			if !v.Null(i) {
				newest = max(newest, flow.Time(t))
			}
		}
		return newest
	}
	w.Generator, w.Idle = operator.BoundedOutOfOrder(t.delay), t.idle
	if logical.IsClock(t.at) {
		w.Generator = func() operator.WatermarkGenerator { return wall(t.delay) }
	}
	return w
}

// wall has event time go by the clock on the wall, some time behind it, also where there are no rows.
type wall time.Duration

func (wall) Observe([]flow.Time) {}

// Watermark is the last moment that is over.
func (w wall) Watermark() flow.Time { return flow.Time(time.Now().Add(-time.Duration(w)).UnixMicro()) }

// running builds a group whose input has no end.
func (b *build) running(n *logical.Aggregate, in []graph.Edge, keys string) ([]graph.Edge, error) {
	r := runningOf(n, b.streams)
	combined, o, err := inChain(b, "combine", keys, in, func() (*runningCombiner, error) { return newRunningCombiner(r) })
	if err != nil {
		return nil, err
	}
	byPacked(o, combined)
	columns := n.Columns()
	g := &graph.Operator{Name: "group", Kind: "group", Inputs: []graph.Input{{Name: "in", Type: packedType, Edges: combined}},
		States: []graph.State{{Name: "running", Kind: "value", Key: "string", Value: "exec.runningGroup"}},
		Impl:   &operator.Impl{New: func() operator.Operator { return newRunningGrouper(r, columns) }}}
	if slices.Contains(r.kept, true) {
		g.States = append(g.States, counted("values"))
	}
	if len(r.closings) > 0 {
		g.States = append(g.States, ends)
	}
	if len(n.Keys) == 0 {
		g.Parallelism = 1 // there is one group
	}
	return b.add(b.named(g, b.streams.Name(n)), chunks), nil
}

// ends is the state of those who wait for event time.
var ends = graph.State{Name: "ends", Kind: "timers", Key: "string"}

// counted is a state that has how often there is what.
func counted(name string) graph.State {
	return graph.State{Name: name, Kind: "map", Key: "string", Value: "string to int64"}
}

// meeting makes a join one of inputs without end.
func (b *build) meeting(n *logical.Join, o *graph.Operator) {
	way := b.streams.JoinStrategy(n)
	o.States = nil
	if way.Interval != nil {
		o.States = []graph.State{counted("left rows"), counted("right rows"), ends}
		o.Impl = &operator.Impl{New: func() operator.Operator { return newIntervalJoin(n, way) }}
		return
	}
	listed := [2]bool{b.listed(n.Left, way), n.Kind != logical.Semi && n.Kind != logical.Anti && b.listed(n.Right, way)}
	for side := range listed {
		if way.BuildSide != 1-side {
			o.States = append(o.States, sideStates(side, listed[side])...)
		}
	}
	if way.BuildSide >= 0 {
		o.States = append(o.States, graph.State{Name: "waiting", Kind: "value", Key: "string", Value: "[]string"})
	} else if len(way.WatermarkKeys) > 0 {
		o.States = append(o.States, ends)
	}
	o.Impl = &operator.Impl{New: func() operator.Operator {
		m := newStreamJoin(n, way)
		m.listed = listed
		return m
	}}
}

// listed reports whether the rows of a side are kept without looking for equal ones: where none is taken back, and they end, are forgotten, or differ by a time.
func (b *build) listed(side logical.Node, way logical.JoinStrategy) bool {
	timed := slices.ContainsFunc(side.Columns(), func(c table.Column) bool { return c.Type.Kind == table.Timestamp || c.Type.Kind == table.Instant })
	s := b.streams.Of(side)
	return !s.Retracting && (!s.Unbounded || len(way.WatermarkKeys) > 0 || timed)
}
