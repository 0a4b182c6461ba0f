package window

import (
	"errors"
	"fmt"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weirflow/weir/beam/urn"
)

// ErrUnsupported is wrapped by errors about features that Beam names but does not define.
var ErrUnsupported = errors.New("window: not supported")

// ErrInvalid is wrapped by errors about an inconsistent strategy.
var ErrInvalid = errors.New("window: invalid windowing strategy")

// Compile validates and compiles a strategy. Unspecified fields get the SDKs' defaults: discarding mode, output at the
// end of the window, a final pane only if it is not empty, and always an on-time pane.
func Compile(p *pipepb.WindowingStrategy) (*Strategy, error) {
	if p.GetWindowFn() == nil {
		return nil, fmt.Errorf("no window function: %w", ErrInvalid)
	}
	s := &Strategy{Lateness: Time(p.GetAllowedLateness())}
	if s.Lateness < 0 {
		return nil, fmt.Errorf("allowed lateness of %d ms: %w", s.Lateness, ErrInvalid)
	}
	s.Lateness = min(s.Lateness, MaxTime)
	fn, err := compileFn(p.GetWindowFn())
	if err != nil {
		return nil, err
	}
	s.Fn = fn
	switch st := p.GetMergeStatus(); st {
	case pipepb.MergeStatus_NON_MERGING, pipepb.MergeStatus_ALREADY_MERGED:
	case pipepb.MergeStatus_NEEDS_MERGE:
		if fn.kind < sessions {
			return nil, fmt.Errorf("%s does not merge windows, but is declared as merging: %w", fn.URN, ErrInvalid)
		}
		s.Merging = true
	case pipepb.MergeStatus_UNSPECIFIED:
		if fn.kind == custom {
			return nil, fmt.Errorf("%s: unspecified whether its windows merge: %w", fn.URN, ErrInvalid)
		}
		s.Merging = fn.kind == sessions
	default:
		return nil, fmt.Errorf("%s: merge status %v: %w", fn.URN, st, ErrUnsupported)
	}
	switch m := p.GetAccumulationMode(); m {
	case pipepb.AccumulationMode_UNSPECIFIED, pipepb.AccumulationMode_DISCARDING:
	case pipepb.AccumulationMode_ACCUMULATING:
		s.Accumulating = true
	default:
		return nil, fmt.Errorf("accumulation mode %v (Beam's model does not define it; use ACCUMULATING): %w", m, ErrUnsupported)
	}
	switch o := p.GetOutputTime(); o {
	case pipepb.OutputTime_UNSPECIFIED, pipepb.OutputTime_END_OF_WINDOW:
	case pipepb.OutputTime_LATEST_IN_PANE:
		s.OutputTime = Latest
	case pipepb.OutputTime_EARLIEST_IN_PANE:
		s.OutputTime = Earliest
	default:
		return nil, fmt.Errorf("output time %v: %w", o, ErrUnsupported)
	}
	switch c := p.GetClosingBehavior(); c {
	case pipepb.ClosingBehavior_UNSPECIFIED, pipepb.ClosingBehavior_EMIT_IF_NONEMPTY:
	case pipepb.ClosingBehavior_EMIT_ALWAYS:
		s.CloseAlways = true
	default:
		return nil, fmt.Errorf("closing behaviour %v: %w", c, ErrUnsupported)
	}
	switch o := p.GetOnTimeBehavior(); o {
	case pipepb.OnTimeBehavior_UNSPECIFIED, pipepb.OnTimeBehavior_FIRE_ALWAYS:
		s.OnTimeAlways = true
	case pipepb.OnTimeBehavior_FIRE_IF_NONEMPTY:
	default:
		return nil, fmt.Errorf("on-time behaviour %v: %w", o, ErrUnsupported)
	}
	if s.Trigger, err = compileTrigger(p.GetTrigger()); err != nil {
		return nil, err
	}
	s.neverCloses = s.Trigger.nodes[0].op == afterProcessingTime
	// The fast path recognises a pane's first element by an empty bag, so the bag must not outlive its pane.
	s.fastPath = s.OutputTime == EndOfWindow && s.Trigger.waits(s.Merging) && (!s.Accumulating || s.Lateness == 0)
	s.onePane = fn.Native() || !s.Merging
	return s, nil
}

// CompilePython is Compile for a strategy from the Python SDK. That SDK always sets EMIT_ALWAYS, but means a final pane
// of the remaining elements: its own runners retain elements that arrive after a trigger has finished, and emit an
// empty pane only if the trigger fires.
func CompilePython(p *pipepb.WindowingStrategy) (*Strategy, error) {
	s, err := Compile(p)
	if err == nil && s.CloseAlways {
		s.CloseAlways, s.neverCloses, s.finalIfRemaining = false, true, true
	}
	return s, err
}

func compileFn(spec *pipepb.FunctionSpec) (Fn, error) {
	f := Fn{URN: spec.GetUrn(), Payload: spec.GetPayload()}
	bad := func(err error) (Fn, error) {
		return Fn{}, fmt.Errorf("payload of %s: %w: %w", f.URN, err, ErrInvalid)
	}
	var size, period *durationpb.Duration
	var offset *timestamppb.Timestamp
	switch f.URN {
	case "":
		return Fn{}, fmt.Errorf("a window function without a URN: %w", ErrInvalid)
	case urn.GlobalWindows:
		return f, nil
	case urn.FixedWindows:
		var p pipepb.FixedWindowsPayload
		if err := proto.Unmarshal(f.Payload, &p); err != nil {
			return bad(err)
		}
		f.kind = fixed
		size = p.GetSize()
		period = p.GetSize()
		offset = p.GetOffset()
	case urn.SlidingWindows:
		var p pipepb.SlidingWindowsPayload
		if err := proto.Unmarshal(f.Payload, &p); err != nil {
			return bad(err)
		}
		f.kind = sliding
		size = p.GetSize()
		period = p.GetPeriod()
		offset = p.GetOffset()
	case urn.SessionWindows:
		var p pipepb.SessionWindowsPayload
		if err := proto.Unmarshal(f.Payload, &p); err != nil {
			return bad(err)
		}
		f.kind = sessions
		size = p.GetGapSize()
		period = p.GetGapSize()
	default:
		f.kind = custom
		return f, nil
	}
	var err error
	if f.Size, err = millis(size.GetSeconds(), size.GetNanos()); err != nil {
		return bad(err)
	}
	if f.Period, err = millis(period.GetSeconds(), period.GetNanos()); err != nil {
		return bad(err)
	}
	if f.Offset, err = millis(offset.GetSeconds(), offset.GetNanos()); err != nil {
		return bad(err)
	}
	if f.Size <= 0 || f.Period <= 0 {
		return bad(fmt.Errorf("size %d ms, period %d ms: both must be at least 1 ms", f.Size, f.Period))
	}
	f.Offset %= f.Period
	return f, nil
}

// millis converts to milliseconds, and rejects values outside the timestamp range.
func millis(s int64, ns int32) (Time, error) {
	if s > int64(MaxTime/1000) || s < int64(MinTime/1000) {
		return 0, fmt.Errorf("%d s exceeds the maximum timestamp", s)
	}
	return Time(s*1000 + int64(ns)/1_000_000), nil
}
