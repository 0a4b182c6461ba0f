package exec

import (
	"fmt"
	"reflect"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// Target is where the rows of a query go: it adds to a graph what takes them.
type Target func(b *build, rows []graph.Edge) error

// Records makes a record of each row, for a sink that knows nothing of SQL.
func Records[T any](to operator.Sink[T], record func(c *table.Chunk, row int) (T, error)) Target {
	return func(b *build, rows []graph.Edge) error {
		made, _ := records(b, rows, -1, func(c *table.Chunk, row int, to *T) (err error) {
			*to, err = record(c, row)
			return err
		})
		return sink(b, reflect.TypeFor[T]().String(), made, to)
	}
}

// Routed has rows that are not taken back come to the task of a target which has all with the same values in some columns. Two tasks that write a key in one epoch
// would each keep their row, or wait for each other.
func Routed(columns []table.Column, key []int, to Target) Target {
	return func(b *build, rows []graph.Edge) error {
		packed, err := b.packBy(rows, columns, key)
		if err != nil {
			return err
		}
		return to(b, b.add(&graph.Operator{Name: "unpack", Kind: "unpack", Inputs: []graph.Input{{Name: "in", Type: packedType, Edges: packed}},
			Impl: &operator.Impl{New: func() operator.Operator { return &unpacker{build: rowenc.NewBuilder(typesOf(columns))} }}}, chunks))
	}
}

// unpacker makes a chunk of each batch of rows.
type unpacker struct {
	step[table.Chunk]
	build *rowenc.Builder
}

func (u *unpacker) Inlet(flow.Port) any { return u }

func (u *unpacker) Receive(b *flow.Batch[rowenc.Encoded]) error {
	u.Metrics.RecordsIn.Add(int64(len(b.Values)))
	for _, p := range b.Values {
		u.build.Read(p.Row, 0, len(u.build.Types))
		u.build.Rows++
	}
	return u.send(u.build.Take())
}

// records adds the operator that fills a record for each row. Its event time is in a column, unless that is -1.
func records[T any](b *build, rows []graph.Edge, time int, fill func(c *table.Chunk, row int, to *T) error) ([]graph.Edge, *graph.Operator) {
	made, o, _ := inChain(b, "records", "", rows, func() (*recorder[T], error) { return &recorder[T]{fill: fill, time: time}, nil }) // which can't fail
	o.Outputs[0] = graph.Output{Type: reflect.TypeFor[T]().String(), Impl: operator.EdgeOf[T]()}
	return made, o
}

func sink[T any](b *build, typ string, in []graph.Edge, to operator.Sink[T]) error {
	if v, ok := to.(interface{ Validate() error }); ok {
		if err := v.Validate(); err != nil {
			return fmt.Errorf("the rows cannot be written: %w", err)
		}
	}
	info := to.Info()
	in, parallelism := b.beside(in)
	b.add(b.named(&graph.Operator{Name: info.Kind, Kind: graph.KindSink, Parallelism: parallelism, Attrs: info.Attrs, Guarantee: info.Guarantee,
		Inputs: []graph.Input{{Name: "in", Type: typ, Edges: in}},
		Impl:   &operator.Impl{New: func() operator.Operator { return operator.NewSink(to) }, Sink: &operator.SinkImpl{Committer: to.Committer}}}, "rows"), nil)
	return nil
}

// recorder makes records of rows.
type recorder[T any] struct {
	step[T]
	fill  func(c *table.Chunk, row int, to *T) error
	time  int
	batch flow.Batch[T]
}

func (r *recorder[T]) Inlet(flow.Port) any { return r }

func (r *recorder[T]) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		r.count(c)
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
			if err := r.out.Send(&r.batch); err != nil {
				return err
			}
		}
	}
	return nil
}
