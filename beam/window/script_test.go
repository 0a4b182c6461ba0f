package window

import (
	"fmt"
	"strings"
	"testing"
	"time"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weirflow/weir/beam/urn"
)

// TestScripts runs testdata/*: strategies in Beam's words, elements, clocks, and the
// panes that leave.
//
//	strategy [fn] [size=..] [period=..] [offset=..] [gap=..] [lateness=..] [accumulating]
//	         [output=earliest|latest] [close-always] [on-time-if-nonempty]
//	TRIGGER
//	add [key=k] VALUE@TIME ...           together, as one batch of the key
//	add [key=k] VALUE@TIME/NAME@LAST ... in an SDK's own window
//	watermark TIME|max [out=TIME]        out: the output watermark is only there yet
//	watermark TIME timers-later          its timers fire with the next one
//	clock TIME [sync=TIME]
//	kept                                 what state there is
//	triggers                             the compiled strategy
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if strings.Contains(path, "fuzz") {
			t.Skip("a corpus")
		}
		var d *driver
		var was Dropped
		datadriven.RunTest(t, path, func(t *testing.T, td *datadriven.TestData) string {
			var b strings.Builder
			switch td.Cmd {
			case "strategy":
				p, err := strategyOf(td)
				if err != nil {
					td.Fatalf(t, "%v", err)
				}
				compile := Compile
				if td.HasArg("python") {
					compile = CompilePython
				}
				s, err := compile(p)
				if err != nil {
					return err.Error() + "\n"
				}
				d, was = newDriver(t, s), Dropped{}
				fmt.Fprintf(&b, "%s merging=%t direct=%t one-pane=%t\n", s.Trigger, s.Merging, s.fastPath, s.OnePane())
				return b.String()
			case "add":
				key := "k"
				var es []Element
				for _, a := range td.CmdArgs {
					if a.Key == "key" {
						key = a.Vals[0]
						continue
					}
					e, err := elementsOf(d.s, a.Key)
					if err != nil {
						td.Fatalf(t, "%v", err)
					}
					es = append(es, e...)
				}
				d.add(t, key, es...)
			case "watermark":
				at := MaxTime
				if td.CmdArgs[0].Key != "max" {
					fmt.Sscan(td.CmdArgs[0].Key, &at)
				}
				d.in = max(d.in, at)
				d.m.Advance(d.in, d.out)
				if td.HasArg("timers-later") {
					return "nothing\n"
				}
				d.fire(t, EventTime, d.in)
				if td.HasArg("out") {
					td.ScanArgs(t, "out", (*int64)(&d.out))
					d.m.Advance(d.in, d.out)
				} else {
					d.passOn()
				}
			case "clock":
				var at, sync Time
				fmt.Sscan(td.CmdArgs[0].Key, &at)
				if td.HasArg("sync") {
					td.ScanArgs(t, "sync", (*int64)(&sync))
				}
				d.clock(t, at, sync)
			case "kept":
				return strings.TrimSpace(d.st.kept()) + "\n"
			default:
				td.Fatalf(t, "no such command")
			}
			for _, g := range d.take() {
				fmt.Fprintf(&b, "%v\n", g)
			}
			if n := d.m.Dropped(); n != was {
				fmt.Fprintf(&b, "dropped: %d late, %d closed\n", n.Late-was.Late, n.Closed-was.Closed)
				was = n
			}
			if td.Cmd == "watermark" && d.out != d.in {
				fmt.Fprintf(&b, "output watermark %v\n", d.out)
			}
			if b.Len() == 0 {
				return "nothing\n"
			}
			return b.String()
		})
	})
}

// strategyOf reads a strategy's command.
func strategyOf(td *datadriven.TestData) (*pipepb.WindowingStrategy, error) {
	p := &pipepb.WindowingStrategy{
		AccumulationMode: pipepb.AccumulationMode_DISCARDING, OutputTime: pipepb.OutputTime_END_OF_WINDOW,
		ClosingBehavior: pipepb.ClosingBehavior_EMIT_IF_NONEMPTY, OnTimeBehavior: pipepb.OnTimeBehavior_FIRE_ALWAYS,
		MergeStatus: pipepb.MergeStatus_NON_MERGING,
	}
	num := map[string]int64{}
	fn := "global"
	for _, a := range td.CmdArgs {
		switch a.Key {
		case "global", "fixed", "sliding", "sessions", "custom", "merging-custom":
			fn = a.Key
		case "accumulating":
			p.AccumulationMode = pipepb.AccumulationMode_ACCUMULATING
		case "retracting":
			p.AccumulationMode = pipepb.AccumulationMode_RETRACTING
		case "output":
			p.OutputTime = map[string]pipepb.OutputTime_Enum{"earliest": pipepb.OutputTime_EARLIEST_IN_PANE, "latest": pipepb.OutputTime_LATEST_IN_PANE}[a.Vals[0]]
		case "python": // sets the rest of what it always sets
			p.ClosingBehavior = pipepb.ClosingBehavior_EMIT_ALWAYS
		case "close-always":
			p.ClosingBehavior = pipepb.ClosingBehavior_EMIT_ALWAYS
		case "on-time-if-nonempty":
			p.OnTimeBehavior = pipepb.OnTimeBehavior_FIRE_IF_NONEMPTY
		default:
			var n int64
			if _, err := fmt.Sscan(a.Vals[0], &n); err != nil {
				return nil, fmt.Errorf("%s: %w", a.Key, err)
			}
			num[a.Key] = n
		}
	}
	p.AllowedLateness = num["lateness"]
	p.WindowFn = fnOf(fn, num["size"], num["period"], num["offset"], num["gap"])
	if fn == "sessions" || fn == "merging-custom" {
		p.MergeStatus = pipepb.MergeStatus_NEEDS_MERGE
	}
	var err error
	if td.Input != "" {
		p.Trigger, err = parseTrigger(td.Input)
	}
	return p, err
}

func fnOf(fn string, size, period, offset, gap int64) *pipepb.FunctionSpec {
	dur := func(n int64) *durationpb.Duration { return durationpb.New(time.Duration(n) * time.Millisecond) }
	off := timestamppb.New(time.UnixMilli(offset))
	var m proto.Message = &pipepb.GlobalWindowsPayload{}
	name := urn.GlobalWindows
	switch fn {
	case "fixed":
		name, m = urn.FixedWindows, &pipepb.FixedWindowsPayload{Size: dur(size), Offset: off}
	case "sliding":
		name, m = urn.SlidingWindows, &pipepb.SlidingWindowsPayload{Size: dur(size), Period: dur(period), Offset: off}
	case "sessions":
		name, m = urn.SessionWindows, &pipepb.SessionWindowsPayload{GapSize: dur(gap)}
	case "custom", "merging-custom":
		name = "beam:window_fn:letters:v1"
	}
	b, err := proto.Marshal(m)
	if err != nil {
		panic(err)
	}
	return &pipepb.FunctionSpec{Urn: name, Payload: b}
}

// elementsOf reads VALUE@TIME[/NAME@LAST]: an element in each of its windows.
func elementsOf(s *Strategy, arg string) ([]Element, error) {
	arg, win, _ := strings.Cut(arg, "/")
	value, at, ok := strings.Cut(arg, "@")
	var e Element
	if _, err := fmt.Sscan(at, &e.Time); err != nil || !ok {
		return nil, fmt.Errorf("element %q: %v", arg, err)
	}
	e.Value = []byte(value)
	if win != "" {
		name, at, _ := strings.Cut(win, "@")
		var last Time
		if _, err := fmt.Sscan(at, &last); err != nil {
			return nil, fmt.Errorf("window %q: %w", win, err)
		}
		e.Window = Custom(name, last)
		return []Element{e}, nil
	}
	var es []Element
	for _, w := range s.Fn.Assign(nil, e.Time) {
		e.Window = w
		es = append(es, e)
	}
	return es, nil
}
