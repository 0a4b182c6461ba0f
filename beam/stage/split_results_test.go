package stage

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/urn"
	"github.com/weirflow/weir/beam/window"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state/memory"
)

func channelSplit(source string, last, first int64) *fnpb.ProcessBundleSplitResponse {
	return &fnpb.ProcessBundleSplitResponse{ChannelSplits: []*fnpb.ProcessBundleSplitResponse_ChannelSplit{
		{TransformId: source, LastPrimaryElement: last, FirstResidualElement: first}}}
}

// However a bundle's input is split, and how often, what the worker has processed and what is
// left are the input.
func TestReturned(t *testing.T) {
	in := pairs(t, global)
	st, err := window.Compile(global)
	if err != nil {
		t.Fatal(err)
	}
	value := func(i int) []byte { return element(st, window.Time(100+i), "k", fmt.Sprint(i)) }
	rapid.Check(t, func(t *rapid.T) {
		var input []piece
		n := 0
		for range rapid.IntRange(1, 4).Draw(t, "pieces") {
			var p piece
			for range rapid.IntRange(1, 4).Draw(t, "elements") {
				p.data = append(p.data, value(n)...)
				n++
			}
			input = append(input, p)
		}
		r := newSplitResults()
		first, cut := n, map[int]bool{}
		for range rapid.IntRange(0, 3).Draw(t, "splits") {
			to := first
			if len(cut) == 0 { // else it may not go back
				to = rapid.IntRange(0, first).Draw(t, "first residual")
			}
			s := channelSplit(rapid.SampledFrom([]string{"source", ""}).Draw(t, "source"), int64(to-1), int64(to))
			if to > 0 && !cut[to-1] && len(cut) == 0 && rapid.Bool().Draw(t, "within") {
				// A part of the element before is left too.
				cut[to-1] = true
				s.ChannelSplits[0].LastPrimaryElement--
				s.ResidualRoots = []*fnpb.DelayedBundleApplication{{Application: &fnpb.BundleApplication{TransformId: "sdf", Element: value(to - 1)}}}
			}
			if err := r.split(s, "source"); err != nil {
				t.Fatal(err)
			}
			first = to
		}
		if first < n && !cut[first-1] && rapid.Bool().Draw(t, "bogus") {
			first++ // the worker has processed one more than it had said
		}
		read := &pipepb.MonitoringInfo{Urn: urn.MetricDataChannelReadIndex, Labels: map[string]string{"PTRANSFORM": "source"},
			Payload: coder.AppendVarint(nil, int64(first))}
		if err := r.ended(&fnapi.Result{Metrics: []*pipepb.MonitoringInfo{read}}, "source"); err != nil {
			t.Fatal(err)
		}
		rests, err := r.residuals(input, in.Windowed, "sdf", 5)
		if err != nil {
			t.Fatal(err)
		}
		var got, want []string
		for _, x := range rests {
			count, hold, err := earliest(in.Windowed, x.Data)
			if err != nil || count != int(x.Count) || hold != x.Hold || x.due != 5 {
				t.Fatalf("%d elements of %d, hold %v of %v, due %v, %v", x.Count, count, x.Hold, hold, x.due, err)
			}
			for data := x.Data; len(data) > 0; {
				size, err := in.Windowed.Skip(data)
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, string(data[:size]))
				data = data[size:]
			}
		}
		for i := range n {
			if i >= first || cut[i] {
				want = append(want, string(value(i)))
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("%d elements are left, and should be %d", len(got), len(want))
		}
	})
}

// Delays and watermarks of remainders are kept; nonsense is an error.
func TestRemainders(t *testing.T) {
	in := pairs(t, global)
	st, err := window.Compile(global)
	if err != nil {
		t.Fatal(err)
	}
	at := func(ms int64) *timestamppb.Timestamp { return timestamppb.New(time.UnixMilli(ms)) }
	d := &fnpb.DelayedBundleApplication{RequestedTimeDelay: durationpb.New(3 * time.Microsecond), Application: &fnpb.BundleApplication{
		TransformId: "sdf", Element: element(st, 100, "k", "v"), OutputWatermarks: map[string]*timestamppb.Timestamp{"a": at(900), "b": at(700)}}}
	r := newSplitResults()
	r.remainders = append(r.remainders, d)
	rests, err := r.residuals(nil, in.Windowed, "sdf", 10)
	if err != nil || len(rests) != 1 || rests[0].due != 13 || rests[0].Hold != window.Time(700).Time() {
		t.Errorf("%+v, %v", rests, err)
	}
	for want, f := range map[string]func(*fnpb.DelayedBundleApplication){
		`"other"`:    func(d *fnpb.DelayedBundleApplication) { d.Application.TransformId = "other" },
		"0 elements": func(d *fnpb.DelayedBundleApplication) { d.Application.Element = nil },
		"2 elements": func(d *fnpb.DelayedBundleApplication) {
			d.Application.Element = slices.Repeat(d.Application.Element, 2)
		},
		"of an elemen": func(d *fnpb.DelayedBundleApplication) { d.Application.Element = d.Application.Element[1:] },
	} {
		bad := &fnpb.DelayedBundleApplication{Application: &fnpb.BundleApplication{TransformId: "sdf", Element: d.Application.Element}}
		f(bad)
		r.remainders = []*fnpb.DelayedBundleApplication{bad}
		if _, err := r.residuals(nil, in.Windowed, "sdf", 10); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %s, got %v", want, err)
		}
	}
	for _, s := range []*fnpb.ProcessBundleSplitResponse{
		channelSplit("elsewhere", 0, 1), channelSplit("source", 1, 1), channelSplit("source", -2, 1), {ResidualRoots: []*fnpb.DelayedBundleApplication{d}},
	} {
		if err := r.split(s, "source"); err == nil {
			t.Errorf("taken: %v", s)
		}
	}
}

// Rests come back when they are due, hold the watermark until then, and are the task's whose
// keys they have.
func TestRests(t *testing.T) {
	store := memory.New(memory.Options{})
	ctx := opContext(t)
	ctx.State, ctx.MaxParallelism, ctx.KeyGroups = store, flow.DefaultMaxParallelism, flow.KeyGroupRange{First: 20, End: 40}
	var r residuals
	if err := r.open(ctx); err != nil {
		t.Fatal(err)
	}
	hold := func() window.Time { return r.holds.Bound(window.MaxTime) }
	ms := func(n window.Time) flow.Time { return n.Time() }
	for i := range 50 {
		r.add(residual{Data: []byte{byte(i)}, Count: 1, Hold: ms(window.Time(100 - i))}, ms(window.Time(i)))
	}
	r.ctx = nil
	store = reopen(t, store)
	ctx.State = store
	r = residuals{}
	if err := r.open(ctx); err != nil {
		t.Fatal(err)
	}
	r.add(residual{Data: []byte{50}, Count: 1, Hold: ms(50), Truncated: true}, ms(50))
	if r.len() != 51 || hold() != 50 {
		t.Errorf("%d, hold %v", r.len(), hold())
	}
	for i := range 51 {
		if _, ok := r.next(ms(window.Time(i)) - 1); ok {
			t.Fatalf("%d is there too early", i)
		}
		x, ok := r.next(ms(window.Time(i)))
		if !ok || x.Data[0] != byte(i) || x.Truncated != (i == 50) {
			t.Fatalf("%d: %v %v", i, x, ok)
		}
	}
	if r.len() != 0 || hold() != window.MaxTime {
		t.Errorf("%d, hold %v", r.len(), hold())
	}
}
