package join

import (
	"errors"
	"reflect"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/operator"
)

// Table is a broadcast join with a small, static table. The first subtask that needs the table reads all of it before
// any record is processed, and all subtasks in a process share it. No exchange, event time or state is needed: a job
// that resumes elsewhere reads the table again.
type Table[K comparable, L, R any] struct {
	Source operator.Source[R]
	Key    func(L) K // extracts the key of a stream record
	RowKey func(R) K
	Kind   Kind
}

// NewTable returns a factory for the operator's instances, which share the table.
func NewTable[K comparable, L, R, Out any](cfg Table[K, L, R], out func(Pair[L, R]) Out) (func() operator.Operator, error) {
	switch {
	case out == nil:
		return nil, errNoResult
	case cfg.Source == nil:
		return nil, errors.New("join: the table's source is nil")
	case cfg.Key == nil || cfg.RowKey == nil:
		return nil, errors.New("join: no key; records and rows need one, of the same type")
	}
	hash, _ := keyhash.For[K]() // not all keys have one
	t, err := newTable(cfg.Kind, cfg.Source.Info(), cfg.Source.Enumerator, func(ctx *operator.ReaderContext) (_ rowReader, err error) {
		r := &rows[K, R]{key: cfg.RowKey, hash: hash, at: map[K]int32{}, rowList: newRowList(reflect.TypeFor[R]())}
		r.Reader, err = cfg.Source.Reader(ctx)
		return r, err
	})
	return func() operator.Operator { return &tabled[K, L, R, Out]{cfg: &cfg, make: out, table: t} }, err
}

// tabled is an instance.
type tabled[K comparable, L, R, Out any] struct {
	operator.Base
	cfg    *Table[K, L, R]
	make   func(Pair[L, R]) Out
	table  *table
	cursor operator.Cursor
	output operator.Output[Out]
	out    operator.Emitter[Out]
}

func (o *tabled[K, L, R, Out]) Inlet(flow.Port) any                  { return o }
func (o *tabled[K, L, R, Out]) Outlet(flow.Outlet) operator.Attacher { return &o.output }
func (o *tabled[K, L, R, Out]) Failing() string                      { return o.cursor.Failing() }

// Open reads the table, or waits for the subtask that does.
func (o *tabled[K, L, R, Out]) Open(ctx *operator.Context) error {
	o.Context = ctx
	o.output.Metrics = ctx.Metrics
	o.out.Bind(&o.output, max(1, ctx.BatchSize))
	return o.table.load(ctx, &o.cursor)
}

// Receive joins a batch.
func (o *tabled[K, L, R, Out]) Receive(b *flow.Batch[L]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	loaded := o.table.loaded.(*rows[K, R]) // final since Open
	operator.Enter(&o.cursor, b)
	for i := range b.Values {
		o.cursor.I = i
		of := loaded.with(o.cfg.Key(b.Values[i]))
		o.out.At(b.Time(i))
		for j := range of {
			o.out.Emit(o.make(both(b.Values[i], of[j])))
		}
		if len(of) == 0 && o.cfg.Kind.keepsLeft() {
			o.out.Emit(o.make(onlyLeft[L, R](b.Values[i])))
		}
	}
	o.cursor.Leave()
	return o.out.Flush()
}
