package wire

import (
	"bytes"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/invariants"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/shuffletest"
)

type reading struct {
	Sensor uint64
	Value  float64
}

// framed takes a batch through a frame and back, as two endpoints do, without a connection.
type framed struct {
	t      testing.TB
	typ    *shuffle.Type
	in     *flow.Batch[reading]
	out    flow.Batch[reading]
	buf    []byte
	stream bytes.Reader
	frames *frames
}

func newFramed(t testing.TB) *framed {
	f := &framed{t: t, typ: shuffletest.TypeOf[reading](t), in: &flow.Batch[reading]{}}
	for i := range 1024 {
		f.in.Append(reading{uint64(i), float64(i) / 8}, flow.Time(i))
	}
	f.frames = newFrames(&f.stream, readBuffer, 1<<20)
	return f
}

func (f *framed) step() {
	e, err := encode(newBatchCodec(f.typ.Type), None, 1<<20, flow.RowsOf(f.in), 0)
	if err != nil {
		f.t.Fatal(err)
	}
	f.buf = appendFrame(f.buf[:0], header{kind: kindBatch, flags: e.flags}, e.data)
	e.Release()
	f.stream.Reset(f.buf)
	_, body, err := f.frames.next()
	if err == nil {
		f.out.Reset()
		err = decode(newBatchCodec(f.typ.Type), body, flow.RowsOf(&f.out), maxCharge)
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

func TestFramesAllocateNothing(t *testing.T) {
	if invariants.Enabled || invariants.Race {
		t.Skip("only an ordinary build is free of allocations")
	}
	f := newFramed(t)
	if n := testing.AllocsPerRun(100, f.step); n != 0 {
		t.Errorf("%v allocations for a batch", n)
	}
	if len(f.out.Values) != 1024 || f.out.Values[1023] != f.in.Values[1023] {
		t.Errorf("%d records came out of the frame", len(f.out.Values))
	}
}

func BenchmarkFrame(b *testing.B) {
	f := newFramed(b)
	b.ReportAllocs()
	for b.Loop() {
		f.step()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1024, "ns/record")
}
