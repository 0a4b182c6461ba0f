package sortop

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/operator"
)

// KeyFunc appends one normalised key of the record at an address.
type KeyFunc func(dst []byte, record unsafe.Pointer) []byte

// RecordSort creates the operators that sort Go values. The value of an entry is 0 and the encoded record, or 1, the
// timestamp in 8 bytes and the encoded record.
type RecordSort struct {
	Type  *codec.Type
	Keys  []KeyFunc
	Ports Ports
}

// Ports creates the parts of an operator that depend on the record type. It is [Records] for that type.
type Ports func() ports

type ports interface {
	inlet(receive func(*flow.Rows) error, cursor *operator.Cursor) any
	outlet() operator.Attacher
	send(b *flow.Rows) error
}

// Records implements [Ports].
func Records[T any]() ports { return &typedPorts[T]{} } //nolint:revive // Only this package calls it.

type typedPorts[T any] struct {
	receive func(*flow.Rows) error
	cursor  *operator.Cursor
	out     operator.Output[T]
}

func (p *typedPorts[T]) inlet(receive func(*flow.Rows) error, cursor *operator.Cursor) any {
	p.receive = receive
	p.cursor = cursor
	return p
}

func (p *typedPorts[T]) outlet() operator.Attacher { return &p.out }
func (p *typedPorts[T]) send(b *flow.Rows) error   { return p.out.Send(flow.BatchOf[T](b)) }

func (p *typedPorts[T]) Receive(b *flow.Batch[T]) error {
	operator.Enter(p.cursor, b)
	return p.receive(flow.RowsOf(b))
}

func (s *RecordSort) appendKey(dst []byte, record unsafe.Pointer) []byte {
	for _, key := range s.Keys {
		dst = key(dst, record)
	}
	return dst
}

// NewProducer returns the operator that sorts runs.
func (s *RecordSort) NewProducer() operator.Operator { return &recordProducer{sort: s} }

type recordProducer struct {
	operator.Base
	sort       *RecordSort
	runs       Producer
	cursor     operator.Cursor
	key, value []byte
}

func (o *recordProducer) Open(ctx *operator.Context) error {
	o.runs.Open(ctx)
	return o.Base.Open(ctx)
}

func (o *recordProducer) Inlet(flow.Port) any                  { return o.sort.Ports().inlet(o.receive, &o.cursor) }
func (o *recordProducer) Outlet(flow.Outlet) operator.Attacher { return &o.runs.Out }
func (o *recordProducer) Barrier(flow.Barrier) ([]byte, error) { return nil, o.runs.Flush() }
func (o *recordProducer) EndInput(flow.Port) error             { return o.runs.EndInput() }
func (o *recordProducer) Failing() string                      { return o.cursor.Failing() }
func (o *recordProducer) Close() error                         { o.runs.Close(); return nil }

func (o *recordProducer) receive(b *flow.Rows) error {
	o.Metrics.RecordsIn.Add(int64(b.Values.Len))
	for i := range b.Values.Len {
		o.cursor.I = i
		record := o.sort.Type.Layout().At(b.Values.Data, i)
		o.value = append(o.value[:0], 0)
		if len(b.Times) > 0 {
			o.value = binary.LittleEndian.AppendUint64(append(o.value[:0], 1), uint64(b.Times[i]))
		}
		o.key, o.value = o.sort.appendKey(o.key[:0], record), o.sort.Type.Append(o.value, record)
		if err := o.runs.Add(o.key, o.value); err != nil {
			return err
		}
	}
	o.cursor.Leave()
	return o.runs.EndBatch()
}

// NewMerger returns the operator that merges the runs in streaming mode. It has the state [State].
func (s *RecordSort) NewMerger() operator.Operator {
	return &recordMerger{sort: s, ports: s.Ports(), checkpointed: true}
}

// NewBatchMerger returns the operator that merges the runs in batch mode.
func (s *RecordSort) NewBatchMerger() operator.Operator {
	return &recordMerger{sort: s, ports: s.Ports()}
}

type recordMerger struct {
	operator.Base
	sort                  *RecordSort
	ports                 ports
	runs                  Merger
	checkpointed, stopped bool
	batch                 flow.Rows
	bytes                 int // of the entries in batch
	key                   []byte
}

// maxBatchBytes limits an output batch of large records.
const maxBatchBytes = 1 << 20

func (o *recordMerger) Open(ctx *operator.Context) error {
	o.Context = ctx
	if err := o.runs.Open(ctx, o.checkpointed); err != nil {
		return err
	}
	schema, err := json.Marshal(o.sort.Type.Schema())
	if err == nil && !o.runs.HasFormat(schema) {
		return errChanged("record type")
	}
	return err
}

func errChanged(what string) error {
	return flow.CodeStateUnusable.Wrap(
		fmt.Errorf("%w: the %s of the sort has changed since the checkpoint, which holds sorted runs", operator.ErrUser, what),
		flow.StartFresh.Remedy().Prefix("finish the job with the previous program, or "))
}

func (o *recordMerger) Inlet(flow.Port) any                    { return &o.runs }
func (o *recordMerger) Outlet(flow.Outlet) operator.Attacher   { return o.ports.outlet() }
func (o *recordMerger) Watermark(flow.Time) (flow.Time, error) { return flow.MinTime, nil }
func (o *recordMerger) Stop() error                            { o.stopped = true; return nil }
func (o *recordMerger) Close() error                           { return o.runs.Close() }

// EndInput emits the records. If the job was stopped before the end of its input, the runs stay in the state.
func (o *recordMerger) EndInput(flow.Port) error {
	if !o.stopped {
		if err := o.runs.Emit(func(e *extsort.Entry) (bool, error) { return true, o.add(e) }); err != nil {
			return err
		}
		if err := o.flush(); err != nil {
			return err
		}
	}
	return o.Task.Advance(o, flow.MaxTime)
}

func (o *recordMerger) add(e *extsort.Entry) error {
	layout, b := o.sort.Type.Layout(), &o.batch
	t, value := flow.MinTime, e.Value[1:]
	if e.Value[0] == 1 {
		t = flow.Time(binary.LittleEndian.Uint64(value))
		value = value[8:]
	}
	if t != flow.MinTime || len(b.Times) > 0 {
		for len(b.Times) < b.Values.Len {
			b.Times = append(b.Times, flow.MinTime)
		}
		b.Times = append(b.Times, t)
	}
	layout.Grow(&b.Values, 1)
	record := layout.At(b.Values.Data, b.Values.Len)
	b.Values.Len++
	if _, err := o.sort.Type.Decode(value, record); err != nil {
		return fmt.Errorf("decoding a sorted record: %w", err)
	}
	if o.Restored != 0 { // Functions cannot be compared, but their results can.
		if o.key = o.sort.appendKey(o.key[:0], record); !bytes.Equal(o.key, e.Key) {
			return errChanged("key")
		}
	}
	o.bytes += len(value)
	if b.Values.Len >= o.BatchSize || o.bytes >= maxBatchBytes {
		return o.flush()
	}
	return nil
}

func (o *recordMerger) flush() error {
	if o.batch.Values.Len == 0 {
		return nil
	}
	o.Metrics.RecordsOut.Add(int64(o.batch.Values.Len))
	err := o.ports.send(&o.batch)
	o.batch.Reset(o.sort.Type.Layout())
	o.bytes = 0
	return err
}
