package environment

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/apache/beam/sdks/v2/go/pkg/beam"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/core/runtime/graphx"
	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/register"
	"github.com/apache/beam/sdks/v2/go/pkg/beam/runners/universal/extworker"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/urn"
)

func init() {
	register.Function3x0(pair)
	register.Iter1[[]byte]()
	register.Emitter1[[]byte]()
}

// pair appends the side input to each element.
func pair(element []byte, side func(*[]byte) bool, emit func([]byte)) {
	var s []byte
	for side(&s) {
		emit(append(append([]byte{}, element...), s...))
	}
	if bytes.Equal(element, []byte("bad")) {
		panic("a bad element")
	}
}

// stage makes the descriptor of the pipeline's ParDo, as a runner would.
func stage(t *testing.T, endpoint *pipepb.ApiServiceDescriptor) *fnapi.Descriptor {
	t.Helper()
	p := beam.NewPipeline()
	s := p.Root()
	beam.ParDo(s, pair, beam.Impulse(s), beam.SideInput{Input: beam.Impulse(s)})
	edges, _, err := p.Build()
	if err != nil {
		t.Fatal(err)
	}
	pb, err := graphx.Marshal(edges, &graphx.Options{Environment: &pipepb.Environment{Urn: urn.EnvDefault}})
	if err != nil {
		t.Fatal(err)
	}
	c := pb.GetComponents()
	d := &fnpb.ProcessBundleDescriptor{
		Id: "stage", Transforms: map[string]*pipepb.PTransform{}, Pcollections: c.GetPcollections(),
		WindowingStrategies: c.GetWindowingStrategies(), Coders: c.GetCoders(), Environments: c.GetEnvironments(),
		StateApiServiceDescriptor: endpoint,
	}
	// port adds a source or sink of a collection.
	port := func(name, u, pcol string) *pipepb.PTransform {
		of := c.GetPcollections()[pcol]
		coder := name + "-coder"
		d.Coders[coder] = &pipepb.Coder{
			Spec:              &pipepb.FunctionSpec{Urn: urn.CoderWindowedValue},
			ComponentCoderIds: []string{of.GetCoderId(), c.GetWindowingStrategies()[of.GetWindowingStrategyId()].GetWindowCoderId()},
		}
		payload, err := proto.Marshal(&fnpb.RemoteGrpcPort{ApiServiceDescriptor: endpoint, CoderId: coder})
		if err != nil {
			t.Fatal(err)
		}
		x := &pipepb.PTransform{UniqueName: name, Spec: &pipepb.FunctionSpec{Urn: u, Payload: payload}}
		d.Transforms[name] = x
		return x
	}
	for id, x := range c.GetTransforms() {
		if x.GetSpec().GetUrn() != urn.ParDo {
			continue
		}
		var pardo pipepb.ParDoPayload
		if err := proto.Unmarshal(x.GetSpec().GetPayload(), &pardo); err != nil {
			t.Fatal(err)
		}
		d.Transforms[id] = x
		for name, pcol := range x.GetInputs() {
			if _, side := pardo.GetSideInputs()[name]; !side {
				port("source", urn.DataSource, pcol).Outputs = map[string]string{"out": pcol}
			}
		}
		for _, pcol := range x.GetOutputs() {
			port("sink", urn.DataSink, pcol).Inputs = map[string]string{"in": pcol}
		}
	}
	r, err := fnapi.NewDescriptor("pair", d)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// windowed is an element in the global window.
func windowed(value string) []byte {
	b := binary.BigEndian.AppendUint64(nil, 1<<63) // time 0
	b = binary.BigEndian.AppendUint32(b, 1)        // one window, which has no bytes
	b = append(b, 0x0f)                            // the only pane
	return append(binary.AppendUvarint(b, uint64(len(value))), value...)
}

// collect is a sink for the SDK's bundles.
type collect struct {
	bytes []byte // of the output
	gets  int
	done  chan struct{}
	r     *fnapi.Result
	err   error
}

func (c *collect) Output(_ string, k *fnapi.Chunk)    { c.bytes = append(c.bytes, k.Data...); k.Release() }
func (c *collect) Timers(_, _ string, k *fnapi.Chunk) { k.Release() }
func (c *collect) Resume()                            {}
func (c *collect) Spill()                             {}

// State answers with a side input of two elements, in two pages.
func (c *collect) State(q *fnapi.StateCall) {
	c.gets++
	page := &fnpb.StateGetResponse{Data: []byte("\x02-a"), ContinuationToken: []byte("more")}
	if string(q.Request.GetGet().GetContinuationToken()) == "more" {
		page = &fnpb.StateGetResponse{Data: []byte("\x02-b")}
	}
	q.Reply(&fnpb.StateResponse{Response: &fnpb.StateResponse_Get{Get: page}})
}

func (c *collect) Done(r *fnapi.Result, err error) {
	c.r, c.err = r, err
	close(c.done)
}

// The Go SDK's own harness, started through its LOOPBACK pool.
func TestGoSDK(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	loopback, err := extworker.StartLoopback(ctx, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = loopback.Stop(ctx) }()
	pool, _ := run(t, Config{
		Environment: environ(t, urn.EnvExternal, &pipepb.ExternalPayload{Endpoint: &pipepb.ApiServiceDescriptor{Url: loopback.EnvironmentConfig(ctx)}}, urn.ProtocolWorkerStatus),
		Workers:     2,
	})
	d := stage(t, pool.c.Services.Endpoint())

	const bundles, elements = 4, 500
	var all []*collect
	for range bundles {
		w, err := pool.Worker(ctx)
		if err != nil {
			t.Fatal(err)
		}
		c := &collect{done: make(chan struct{})}
		b, err := w.Begin(d, fnapi.BundleOptions{}, c)
		if err != nil {
			t.Fatal(err)
		}
		for i := range elements {
			b.SendTo(0, windowed(fmt.Sprintf("element %d", i)))
		}
		b.CloseInput()
		all = append(all, c)
	}
	var want []byte
	for i := range elements {
		want = append(append(want, windowed(fmt.Sprintf("element %d-a", i))...), windowed(fmt.Sprintf("element %d-b", i))...)
	}
	for i, c := range all {
		select {
		case <-c.done:
		case <-ctx.Done():
			t.Fatalf("bundle %d is not done", i)
		}
		if c.err != nil {
			t.Fatal(c.err)
		}
		if !bytes.Equal(want, c.bytes) {
			t.Fatalf("bundle %d: %d bytes, want %d", i, len(c.bytes), len(want))
		}
		counts := map[string]int{}
		for _, m := range c.r.Metrics {
			counts[m.GetUrn()]++
		}
		if counts[urn.MetricElementCount] == 0 || counts[urn.MetricTotalMsecs] == 0 || c.gets == 0 {
			t.Errorf("bundle %d: metrics %v, %d questions", i, counts, c.gets)
		}
	}

	// The user's code fails: the bundle does, the worker does not.
	w, err := pool.Worker(ctx)
	if err != nil {
		t.Fatal(err)
	}
	c := &collect{done: make(chan struct{})}
	b, err := w.Begin(d, fnapi.BundleOptions{}, c)
	if err != nil {
		t.Fatal(err)
	}
	b.SendTo(0, windowed("bad"))
	b.CloseInput()
	<-c.done
	if c.err == nil || !strings.Contains(c.err.Error(), "a bad element") || w.Err() != nil {
		t.Errorf("got %v, the worker %v", c.err, w.Err())
	}
}
