package exec

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Target implements a sink of a plan: it adds the graph operators that receive the rows.
type Target func(b *build, rows []graph.Edge) error

// Recorder converts a row into a record.
type Recorder[T any] func(c *table.Chunk, row int) (T, error)

// Records returns a target that writes rows to a connector's sink. Each subtask calls open for its own conversion.
func Records[T any](to operator.Sink[T], open func() Recorder[T]) Target {
	return func(b *build, rows []graph.Edge) error {
		recorder := newRecorder(b, rows, -1, func() func(*table.Chunk, int, *T) error {
			record := open()
			return func(c *table.Chunk, row int, to *T) (err error) {
				*to, err = record(c, row)
				return err
			}
		})
		return addSink(b, reflect.TypeFor[T]().String(), b.Add(recorder, nil), to, sinkInstance(to))
	}
}

// Gathered returns a target that writes all chunks to a single subtask of a sink. parallel reports whether the job's
// parallelism exceeds 1.
func Gathered(to operator.Sink[table.Chunk], parallel bool) Target {
	return func(b *build, rows []graph.Edge) error {
		union, _ := opgraph.Chained(b.Builder, "gather", "Gather", slices.Clone(rows), newUnion) // It cannot fail.
		union.Parallelism = 1
		for i := range union.Inputs[0].Edges {
			if edge := &union.Inputs[0].Edges[i]; b.Producer(*edge).Parallelism != 1 && parallel {
				edge.Exchange.Kind = graph.Rebalance
			}
		}
		return addSink(b, opgraph.ChunkType, b.Add(union, opgraph.ChunkEdge), to, sinkInstance(to))
	}
}

// ChunkStream returns a target for a program that continues with the chunks. It sets last to the operator that emits
// them.
func ChunkStream(last **graph.Operator) Target {
	return func(b *build, rows []graph.Edge) error {
		if b.Op.StateID != "" { // The ids of the program's operators downstream are derived from this one.
			o, _ := opgraph.Chained(b.Builder, "union", "Output", rows, newUnion) // It cannot fail.
			rows = b.Pinned(o, opgraph.ChunkEdge)
		}
		*last = b.Producer(rows[0])
		return nil
	}
}

// RecordStream is like [ChunkStream] for a program that continues with records, which fill completes. time is the
// column with their event time, or -1.
func RecordStream[T any](last **graph.Operator, time int, fill func(c *table.Chunk, row int, to *T) error) Target {
	return func(b *build, rows []graph.Edge) error {
		*last = newRecorder(b, rows, time, func() func(*table.Chunk, int, *T) error { return fill })
		b.Pinned(*last, nil)
		return nil
	}
}

// newRecorder returns the operator that converts rows into records.
func newRecorder[T any](b *build, rows []graph.Edge, time int, newFill func() func(c *table.Chunk, row int, to *T) error) *graph.Operator {
	instance := func() (*recorder[T], error) { return &recorder[T]{fill: newFill(), time: time}, nil }
	o, _ := opgraph.Chained(b.Builder, "records", "ToRecords", rows, instance) // instance cannot fail.
	o.Outputs = []graph.Output{{Type: reflect.TypeFor[T]().String(), Impl: operator.EdgeOf[T]()}}
	return o
}

// untypedSink is an [operator.Sink] without the type of its records.
type untypedSink interface {
	Info() operator.SinkInfo
	Committer(*operator.CommitterContext) (operator.Committer, error)
}

func addSink(b *build, recordType string, in []graph.Edge, to untypedSink, instance func() operator.Operator) error {
	if v, ok := to.(interface{ Validate() error }); ok {
		if err := v.Validate(); err != nil {
			return fmt.Errorf("the rows cannot be written: %w", err)
		}
	}
	info := to.Info()
	in, parallelism := b.Forward(in)
	impl := &operator.SinkImpl{Committer: to.Committer}
	o := &graph.Operator{Name: info.Kind, Kind: graph.KindSink, Parallelism: parallelism, Attrs: info.Attrs,
		Guarantee: info.Guarantee, Inputs: []graph.Input{{Name: "in", Type: recordType, Edges: in}},
		Impl: &operator.Impl{New: instance, Sink: impl}}
	b.Stateful(o, nil)
	if sink := b.upsertSinks[b.Op.Inputs[0].From]; sink != nil {
		sink.set(o, b.Op)
		impl.Committer = upsertCommitter(to)
	}
	return nil
}

// sinkInstance returns the function that creates the operator of a sink.
func sinkInstance[T any](to operator.Sink[T]) func() operator.Operator {
	return func() operator.Operator { return operator.NewSink(to) }
}

// exchangeDecoder decodes each batch of encoded rows into a chunk.
type exchangeDecoder struct {
	base.Operator[table.Chunk]
	build *rowenc.Builder
}

func (u *exchangeDecoder) Inlet(flow.Port) any { return u }

func (u *exchangeDecoder) Receive(b *flow.Batch[rowenc.Encoded]) error {
	u.Metrics.RecordsIn.Add(int64(len(b.Values)))
	return u.Send(rowenc.DecodeRows(u.build, b.Values))
}

// recorder converts rows into records.
type recorder[T any] struct {
	base.Operator[T]
	fill  func(c *table.Chunk, row int, to *T) error
	time  int
	batch flow.Batch[T]
}

func (r *recorder[T]) Inlet(flow.Port) any { return r }

func (r *recorder[T]) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		r.Count(c)
		r.batch.Reset()
		err := eval.EachRow(c.Chosen, c.Rows, func(row int) error {
			var none T
			r.batch.Values = append(r.batch.Values, none)
			if r.time >= 0 {
				at := flow.MinTime
				if v := &c.Columns[r.time]; !v.Null(row) {
					at = flow.Time(v.Integers[row])
				}
				r.batch.Times = append(r.batch.Times, at)
			}
			return r.fill(c, row, &r.batch.Values[len(r.batch.Values)-1])
		})
		if err != nil {
			return err
		}
		if len(r.batch.Values) > 0 {
			if err := r.Out.Send(&r.batch); err != nil {
				return err
			}
		}
	}
	return nil
}
