package stage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// TestTestStreamResumes reads events, and resumes from each position: the clock is where it was,
// outputs hear of their watermarks once more, and the events that are left follow.
func TestTestStreamResumes(t *testing.T) {
	element := &pipepb.TestStreamPayload_TimestampedElement{EncodedElement: []byte("e"), Timestamp: 1}
	src := &testStream{outputs: 2, step: &translate.Step{Outputs: []string{"a", "b"}, Tags: map[string]string{"a": "a", "b": "b", "nobody reads it": "c"}}}
	for _, e := range []*pipepb.TestStreamPayload_Event{
		{Event: &pipepb.TestStreamPayload_Event_WatermarkEvent{WatermarkEvent: &pipepb.TestStreamPayload_Event_AdvanceWatermark{NewWatermark: 5, Tag: "b"}}},
		{Event: &pipepb.TestStreamPayload_Event_ProcessingTimeEvent{ProcessingTimeEvent: &pipepb.TestStreamPayload_Event_AdvanceProcessingTime{AdvanceDuration: 7}}},
		{Event: &pipepb.TestStreamPayload_Event_ElementEvent{ElementEvent: &pipepb.TestStreamPayload_Event_AddElements{
			Elements: []*pipepb.TestStreamPayload_TimestampedElement{element, element}, Tag: "a"}}},
		{Event: &pipepb.TestStreamPayload_Event_ElementEvent{ElementEvent: &pipepb.TestStreamPayload_Event_AddElements{
			Elements: []*pipepb.TestStreamPayload_TimestampedElement{element}, Tag: "nobody reads it"}}},
		{Event: &pipepb.TestStreamPayload_Event_ProcessingTimeEvent{ProcessingTimeEvent: &pipepb.TestStreamPayload_Event_AdvanceProcessingTime{AdvanceDuration: 1 << 62}}},
	} {
		src.events = append(src.events, eventOf(e, src.output))
	}
	now := flow.Time(1_000_999)
	reader := func(data []byte) operator.Reader[testRecord] {
		r, err := src.Reader(&operator.ReaderContext{Now: func() flow.Time { return now }})
		if err == nil {
			err = r.Add(operator.Split{ID: testSplit, Data: data})
		}
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	// read reads to the end, and returns the positions in front of each read.
	read := func(r operator.Reader[testRecord]) (lines []string, at [][]byte) {
		for {
			s, err := r.Snapshot()
			if err != nil {
				t.Fatal(err)
			}
			at = append(at, s[0].Data)
			var in operator.Records[testRecord]
			st, err := r.Read(&in, 10)
			if err != nil {
				t.Fatal(err)
			}
			if in.Done {
				return lines, at
			}
			line := fmt.Sprintf("%d:", st.Clock)
			for _, p := range in.Values {
				line += fmt.Sprintf(" %d %d %s", p.Output, p.Count, p.Watermark)
			}
			lines = append(lines, line)
		}
	}
	const mark = "1970-01-01T00:00:00.005Z"
	const zero = "1970-01-01T00:00:00Z"
	far := maxClock.Time()
	want := []string{
		"1000000: 0 0 min 1 0 min", "1000000: 1 0 " + mark, "1007000:", "1007000: 0 2 " + zero, "1007000:",
		fmt.Sprintf("%d:", far), fmt.Sprintf("%d: 0 0 max 1 0 max", far), "0:",
	}
	lines, at := read(reader(nil))
	if !slices.Equal(lines, want) {
		t.Errorf("got\n%q\nwant\n%q", lines, want)
	}
	now += 5_000_000
	again := []string{
		"", "1000000: 0 0 min 1 0 min", "1000000: 0 0 min 1 0 " + mark, "1007000: 0 0 min 1 0 " + mark, "1007000: 0 0 min 1 0 " + mark,
		"1007000: 0 0 min 1 0 " + mark, fmt.Sprintf("%d: 0 0 min 1 0 %s", far, mark), fmt.Sprintf("%d: 0 0 max 1 0 max", far), fmt.Sprintf("%d: 0 0 max 1 0 max", far),
	}
	for i, data := range at[1:] {
		lines, _ := read(reader(data))
		if rest := want[min(i+1, len(want)-1):]; lines[0] != again[i+1] || !slices.Equal(lines[1:], rest) {
			t.Errorf("from %d:\ngot\n%q\nwant\n%q and\n%q", i+1, lines, again[i+1], rest)
		}
	}
	for _, bad := range []string{"\x80", "\x02", "\x02\x00x", "\x02\x07"} {
		r, err := src.Reader(&operator.ReaderContext{})
		if err != nil {
			t.Fatal(err)
		}
		err = r.Add(operator.Split{ID: testSplit, Data: []byte(bad)})
		if err == nil {
			_, err = r.Read(new(operator.Records[testRecord]), 1)
		}
		if err == nil {
			t.Errorf("%x is taken for a position", bad)
		}
	}
}

// TestTestStreamService has events come from a service, and that fail.
func TestTestStreamService(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	const many = 50
	asked := make(chan string, 10)
	var fail atomic.Bool
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		name, _ := grpc.MethodFromServerStream(stream)
		request := new(emptypb.Empty)
		if err := stream.RecvMsg(request); err != nil {
			return err
		}
		asked <- name + " " + string(request.ProtoReflect().GetUnknown())
		for i := range many {
			if fail.Load() && i == many/2 {
				return errors.New("no more")
			}
			e := &pipepb.TestStreamPayload_Event{Event: &pipepb.TestStreamPayload_Event_WatermarkEvent{
				WatermarkEvent: &pipepb.TestStreamPayload_Event_AdvanceWatermark{NewWatermark: int64(i)}}}
			if err := stream.SendMsg(e); err != nil {
				return err
			}
		}
		return nil
	}))
	served := make(chan error, 1)
	go func() { served <- server.Serve(lis) }()
	defer func() {
		server.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()
	src := &testStream{outputs: 1, service: lis.Addr().String(), step: &translate.Step{Outputs: []string{"c"}, Tags: map[string]string{"out": "c"}}}
	read := func(data []byte) (marks []flow.Time, err error) {
		woken := make(chan struct{}, 1)
		wake := func() {
			select {
			case woken <- struct{}{}:
			default:
			}
		}
		r, err := src.Reader(&operator.ReaderContext{Context: t.Context(), Wake: wake, Now: func() flow.Time { return 5000 }})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if err := r.Add(operator.Split{ID: testSplit, Data: data}); err != nil {
			t.Fatal(err)
		}
		for {
			var in operator.Records[testRecord]
			st, err := r.Read(&in, 1)
			if err != nil || in.Done {
				return marks, err
			}
			if st == operator.WaitForWake {
				<-woken
			}
			for _, p := range in.Values {
				marks = append(marks, p.Watermark)
			}
		}
	}
	marks, err := read(nil)
	if err != nil || len(marks) != many+2 || marks[many] != coder.Millis(many-1).Time() || marks[many+1] != flow.MaxTime {
		t.Errorf("%v, %v", marks, err)
	}
	if got, want := <-asked, eventsMethod+" \x0a\x03out"; got != want {
		t.Errorf("asked %q, want %q", got, want)
	}
	marks, err = read(binary.AppendUvarint(binary.AppendVarint(nil, 5), many-1))
	if err != nil || len(marks) != 3 || marks[0] != coder.Millis(many-2).Time() || marks[1] != coder.Millis(many-1).Time() {
		t.Errorf("from an event on: %v, %v", marks, err)
	}
	fail.Store(true)
	if marks, err := read(nil); err == nil || !strings.Contains(err.Error(), "no more") || len(marks) != many/2+1 {
		t.Errorf("%v, %v", marks, err)
	}
}
