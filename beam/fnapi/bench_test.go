package fnapi

import (
	"errors"
	"testing"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// BenchmarkBundle sends 100,000 elements of 20 bytes to a worker, which sends as much
// back, in messages as the Go SDK makes them. The worker's share is in the figures.
func BenchmarkBundle(b *testing.B) {
	s := serve(b, Options{})
	w := add(b, s, WorkerOptions{ID: "w1"})
	f := work(b, s, w)
	d := plain(b)
	const elements, size, batch = 100_000, 20, 1000
	in := make([]byte, batch*size)
	out := make([]byte, elements*size)
	go func() {
		for {
			e, err := f.data.Recv()
			if err != nil {
				return
			}
			for _, part := range e.GetData() {
				if !part.GetIsLast() {
					continue
				}
				id := part.GetInstructionId()
				_ = f.data.Send(&fnpb.Elements{Data: []*fnpb.Elements_Data{{InstructionId: id, TransformId: "sink", Data: out}}})
				_ = f.data.Send(&fnpb.Elements{Data: []*fnpb.Elements_Data{{InstructionId: id, TransformId: "sink", IsLast: true}}})
				_ = f.control.Send(finished(id, new(fnpb.ProcessBundleResponse)))
			}
		}
	}()
	go func() {
		for {
			if _, err := f.control.Recv(); err != nil {
				return
			}
		}
	}()
	b.SetBytes(2 * elements * size)
	b.ReportAllocs()
	for b.Loop() {
		sink := &counter{done: make(chan error, 1)}
		bundle, err := w.Begin(d, BundleOptions{}, sink)
		if err != nil {
			b.Fatal(err)
		}
		for range elements / batch {
			bundle.SendTo(0, in)
		}
		bundle.CloseInput()
		if err := <-sink.done; err != nil || sink.bytes != len(out) {
			b.Fatal(err, sink.bytes)
		}
	}
	b.ReportMetric(float64(elements)*float64(b.N)/b.Elapsed().Seconds(), "elements/s")
}

// counter counts what comes.
type counter struct {
	bytes int
	done  chan error
}

func (c *counter) Output(_ string, k *Chunk)    { c.bytes += len(k.Data); k.Release() }
func (c *counter) Timers(_, _ string, k *Chunk) { k.Release() }
func (c *counter) State(q *StateCall)           { q.Fail(errors.ErrUnsupported) }
func (c *counter) Resume()                      {}
func (c *counter) Spill()                       {}
func (c *counter) Done(_ *Result, err error)    { c.done <- err }

// BenchmarkRead compares this package's reading of a message of 1 MiB with the usual one.
func BenchmarkRead(b *testing.B) {
	e := &fnpb.Elements{Data: []*fnpb.Elements_Data{{InstructionId: "1", TransformId: "sink", Data: make([]byte, 1<<20)}}}
	raw, err := proto.Marshal(e)
	if err != nil {
		b.Fatal(err)
	}
	// A message comes in frames of 16 KiB.
	var frames mem.BufferSlice
	for len(raw) > 0 {
		n := min(len(raw), 16<<10)
		frames = append(frames, mem.SliceBuffer(raw[:n]))
		raw = raw[n:]
	}
	b.Run("ours", func(b *testing.B) {
		b.SetBytes(1 << 20)
		b.ReportAllocs()
		for b.Loop() {
			var in inbound
			if err := newCodec().Unmarshal(frames, &in); err != nil {
				b.Fatal(err)
			}
			in.buf.Free()
		}
	})
	b.Run("usual", func(b *testing.B) {
		b.SetBytes(1 << 20)
		b.ReportAllocs()
		for b.Loop() {
			var in fnpb.Elements
			if err := newCodec().Unmarshal(frames, &in); err != nil {
				b.Fatal(err)
			}
		}
	})
}
