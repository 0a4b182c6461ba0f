package exec

import (
	"reflect"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// chunkWriter is a sink's writer that may take chunks in place of its records.
type chunkWriter interface {
	TakesChunks() bool
	// WriteChunk writes some rows of a chunk, which may be lent.
	WriteChunk(c *table.Chunk, rows []int32) error
}

// sinkInlet is the input port of a sink.
type sinkInlet interface {
	Writer() any
	Bypass(records int, write func() error) error
}

// RowsOrChunks is like [Records] for a stateless conversion, and has the same graph operators. If the sink's writer
// takes chunks, those that are valid reach it without being converted.
func RowsOrChunks(to operator.Sink[connector.Row], record Recorder[connector.Row], valid func(*table.Chunk) bool) Target {
	fill := func(c *table.Chunk, row int, to *connector.Row) (err error) {
		*to, err = record(c, row)
		return err
	}
	return func(b *build, rows []graph.Edge) error {
		o := newRecorder(b, rows, -1, func() func(*table.Chunk, int, *connector.Row) error { return fill })
		o.Impl = &operator.Impl{New: func() operator.Operator {
			return &bypassRecorder{recorder: recorder[connector.Row]{fill: fill, time: -1}, valid: valid}
		}}
		return addSink(b, reflect.TypeFor[connector.Row]().String(), b.Add(o, nil), to, sinkInstance(to))
	}
}

// bypassRecorder is a recorder that passes chunks to the writer of its sink, provided that the sink is chained to it
// and that nobody taps the records. It is its own output port, in order to know that.
type bypassRecorder struct {
	recorder[connector.Row]
	valid func(*table.Chunk) bool
	sink  sinkInlet
	clock *obs.OperatorClock // of the sink; it may be nil
	taps  map[shuffle.Taker]bool
}

func (r *bypassRecorder) Inlet(flow.Port) any { return r }

func (r *bypassRecorder) Outlet(p flow.Outlet) operator.Attacher {
	if p != 0 {
		return nil
	}
	return r
}

func (r *bypassRecorder) Attach(receiver any) error { return r.AttachChained(receiver, nil) }

func (r *bypassRecorder) AttachChained(receiver any, clock *obs.OperatorClock) error {
	r.sink, _ = receiver.(sinkInlet)
	r.clock = clock
	return r.Out.AttachChained(receiver, clock)
}

func (r *bypassRecorder) Tap(to shuffle.Taker) error {
	if r.taps == nil {
		r.taps = map[shuffle.Taker]bool{}
	}
	r.taps[to] = true
	return r.Out.Tap(to)
}

func (r *bypassRecorder) Detach(to shuffle.Taker) {
	delete(r.taps, to)
	r.Out.Detach(to)
}

// Borrows reports whether chunks can bypass the conversion.
func (r *bypassRecorder) Borrows() bool {
	if r.sink == nil || len(r.taps) > 0 {
		return false
	}
	w, ok := r.sink.Writer().(chunkWriter)
	return ok && w.TakesChunks()
}

func (r *bypassRecorder) Receive(b *flow.Batch[table.Chunk]) (err error) {
	if !r.Borrows() {
		return r.recorder.Receive(b)
	}
	for i := 0; i < len(b.Values) && err == nil; i++ {
		if c := &b.Values[i]; r.valid(c) {
			err = r.bypass(c)
		} else {
			err = r.recorder.Receive(&flow.Batch[table.Chunk]{Values: []table.Chunk{vector.Own(c)}})
		}
	}
	return err
}

func (r *bypassRecorder) bypass(c *table.Chunk) error {
	r.Count(c)
	r.Metrics.RecordsOut.Add(int64(c.Len()))
	var own *obs.OperatorClock
	if r.clock != nil {
		own = r.clock.Enter()
	}
	err := r.sink.Bypass(c.Len(), func() error { return r.sink.Writer().(chunkWriter).WriteChunk(c, eval.Selection(c)) })
	if err == nil && own != nil {
		own.Enter()
	}
	return err
}
