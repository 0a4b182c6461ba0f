package stage

import (
	"slices"
	"strconv"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// testStream is the source for Beam's TestStream. It plays each event only after the effects of the previous ones have
// propagated through the whole job. The job's clock is frozen, and only events advance it. It starts at the time of the
// job's first attempt.
//
//	source ──► one operator for each output ──► its consumers
//
// Each output has its own watermark, but the engine has one per operator. A watermark therefore travels as a record
// until it reaches its output's operator.
type testStream struct {
	step    *translate.Step
	events  []testEvent
	service string // the address of the TestStreamService, if the events are not in the pipeline
	outputs int
}

// testEvent is an event: records, or an advance of the clock.
type testEvent struct {
	records []testRecord
	advance coder.Millis
}

// testRecord carries elements for one output of a TestStream or, if Count is 0, that output's watermark.
type testRecord struct {
	Output    int32     `msgpack:"o"`
	Count     int32     `msgpack:"n"`
	Data      []byte    `msgpack:"d"`
	Watermark flow.Time `msgpack:"w"`
}

const testRecordType = "stage.play"

// testStream adds a TestStream.
func (b *builder) testStream(s *translate.Step) error {
	t := &testStream{step: s, outputs: len(s.Outputs), service: s.Test.GetEndpoint().GetUrl()}
	for _, e := range s.Test.GetEvents() {
		t.events = append(t.events, eventOf(e, t.output))
	}
	src := b.add(&graph.Operator{
		Name: s.Name, Kind: graph.KindSource, Parallelism: 1, Unbounded: true,
		Outputs: []graph.Output{{Name: s.Name, Type: testRecordType, Impl: operator.EdgeOf[testRecord]()}},
		Impl: &operator.Impl{
			New:    func() operator.Operator { return operator.NewSource(operator.SourceConfig[testRecord]{Source: t}) },
			Source: &operator.SourceImpl{Assign: t.Info().Assign, Enumerator: t.Enumerator},
		},
	})
	for i, c := range s.Outputs {
		o := b.add(&graph.Operator{
			Name: s.Name + "/" + strconv.Itoa(i), Kind: "output", Parallelism: 1,
			Inputs:  []graph.Input{{Type: testRecordType, Edges: []graph.Edge{{From: src.ID}}}},
			Outputs: []graph.Output{chunks(b.plan.Collections[c].Name)},
			Impl:    &operator.Impl{New: func() operator.Operator { return &testOutput{output: int32(i), watermark: flow.MinTime} }},
		})
		b.setProducer(o, []string{c}, graph.Rebalance)
	}
	return nil
}

// output returns the index of the output with the given tag, or -1 if it has no consumer.
func (t *testStream) output(tag string) int {
	return slices.Index(t.step.Outputs, t.step.Tags[tag])
}

// eventOf converts an event proto. output is testStream.output.
func eventOf(e *pipepb.TestStreamPayload_Event, output func(tag string) int) testEvent {
	switch e := e.GetEvent().(type) {
	case *pipepb.TestStreamPayload_Event_ElementEvent:
		if at := output(e.ElementEvent.GetTag()); at >= 0 {
			return testEvent{records: elementsOf(int32(at), e.ElementEvent.GetElements())}
		}
	case *pipepb.TestStreamPayload_Event_WatermarkEvent:
		if at := output(e.WatermarkEvent.GetTag()); at >= 0 {
			return testEvent{records: []testRecord{{Output: int32(at), Watermark: coder.Millis(e.WatermarkEvent.GetNewWatermark()).Time()}}}
		}
	case *pipepb.TestStreamPayload_Event_ProcessingTimeEvent:
		return testEvent{advance: coder.Millis(max(0, e.ProcessingTimeEvent.GetAdvanceDuration()))}
	}
	return testEvent{}
}

// elementsOf encodes elements in the global window, in chunks.
func elementsOf(output int32, all []*pipepb.TestStreamPayload_TimestampedElement) (records []testRecord) {
	p := testRecord{Output: output}
	for i, e := range all {
		h := coder.Header{Time: coder.Millis(e.GetTimestamp()), Count: 1, Pane: coder.NoPane}
		p.Data = append(coder.AppendHeader(p.Data, &h), e.GetEncodedElement()...)
		p.Count++
		if i == len(all)-1 || p.Count == chunkCount || len(p.Data) >= chunkBytes {
			records = append(records, p)
			p = testRecord{Output: output}
		}
	}
	return records
}

// Info implements operator.Source.
func (*testStream) Info() operator.SourceInfo {
	return operator.SourceInfo{Kind: "test stream", Unbounded: true, Assign: operator.AssignOnDemand}
}

// Enumerator returns the enumerator of the single split.
func (*testStream) Enumerator() (operator.Enumerator, error) { return &oneSplit{id: testSplit}, nil }

// Reader implements operator.Source.
func (t *testStream) Reader(ctx *operator.ReaderContext) (operator.Reader[testRecord], error) {
	r := &testReader{eventSource: &listedEvents{t.events}, now: ctx.Now, marks: make([]flow.Time, t.outputs)}
	if t.service != "" {
		r.eventSource = newServedEvents(ctx, t)
	}
	return r, nil
}

// testSplit is the id of the single split. It is stored in checkpoints.
const testSplit = "events"

// testOutput is the operator for one output of a TestStream.
type testOutput struct {
	operator.Base
	output    int32
	watermark flow.Time
	out       operator.Output[Chunk]
	batch     flow.Batch[Chunk]
}

func (o *testOutput) Inlet(flow.Port) any { return o }

func (o *testOutput) Outlet(flow.Outlet) operator.Attacher { return &o.out }

func (o *testOutput) Open(ctx *operator.Context) error {
	o.out.Metrics = ctx.Metrics
	return o.Base.Open(ctx)
}

// Receive handles the records for this output.
func (o *testOutput) Receive(b *flow.Batch[testRecord]) error {
	for i := range b.Values {
		p := &b.Values[i]
		if p.Output != o.output {
			continue
		}
		if p.Count > 0 {
			o.batch.Values = append(o.batch.Values, Chunk{Data: p.Data, Count: p.Count})
			continue
		}
		if err := o.flush(); err != nil {
			return err
		}
		o.watermark = max(o.watermark, p.Watermark)
		if err := o.Task.Advance(o, o.watermark); err != nil {
			return err
		}
	}
	return o.flush()
}

func (o *testOutput) flush() error { return sendBatch(&o.out, &o.batch) }

// Watermark returns the watermark that the events have set, until the source ends.
func (o *testOutput) Watermark(t flow.Time) (flow.Time, error) {
	if t == flow.MaxTime {
		o.watermark = t
	}
	return o.watermark, nil
}
