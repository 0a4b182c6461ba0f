package translate

import (
	"errors"
	"fmt"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirflow/weir/beam/urn"
)

// Limits on a trigger tree.
const (
	maxTriggers     = 1000
	maxTriggerDepth = 50
)

// checkWindowing rejects a strategy that GroupByKey cannot execute.
func checkWindowing(s *pipepb.WindowingStrategy) error {
	if err := checkWindowFn(s.GetWindowFn()); err != nil {
		return err
	}
	switch s.GetAccumulationMode() {
	case pipepb.AccumulationMode_DISCARDING, pipepb.AccumulationMode_ACCUMULATING:
	default:
		return fmt.Errorf("accumulation mode %v: use discarding or accumulating", s.GetAccumulationMode())
	}
	switch s.GetMergeStatus() {
	case pipepb.MergeStatus_NON_MERGING, pipepb.MergeStatus_NEEDS_MERGE, pipepb.MergeStatus_ALREADY_MERGED:
	default:
		return fmt.Errorf("merge status %v is unknown", s.GetMergeStatus())
	}
	if s.GetAllowedLateness() < 0 {
		return fmt.Errorf("allowed lateness is negative: %d ms", s.GetAllowedLateness())
	}
	left := maxTriggers
	return checkTrigger(s.GetTrigger(), maxTriggerDepth, &left)
}

// checkWindowFn validates the window functions that the runner evaluates. Custom functions are left to the SDK.
func checkWindowFn(f *pipepb.FunctionSpec) error {
	bad := func(err error) error { return fmt.Errorf("window function %s: its payload: %w", f.GetUrn(), err) }
	switch f.GetUrn() {
	case "":
		return errors.New("it has no window function")
	case urn.FixedWindows:
		p := new(pipepb.FixedWindowsPayload)
		if err := proto.Unmarshal(f.GetPayload(), p); err != nil {
			return bad(err)
		}
		if p.GetSize().AsDuration() <= 0 {
			return bad(errors.New("the size is not positive"))
		}
	case urn.SlidingWindows:
		p := new(pipepb.SlidingWindowsPayload)
		if err := proto.Unmarshal(f.GetPayload(), p); err != nil {
			return bad(err)
		}
		if p.GetSize().AsDuration() <= 0 || p.GetPeriod().AsDuration() <= 0 {
			return bad(errors.New("size or period is not positive"))
		}
	case urn.SessionWindows:
		p := new(pipepb.SessionWindowsPayload)
		if err := proto.Unmarshal(f.GetPayload(), p); err != nil {
			return bad(err)
		}
		if p.GetGapSize().AsDuration() <= 0 {
			return bad(errors.New("the gap is not positive"))
		}
	}
	return nil
}

// subtriggers returns a trigger's subtriggers, and whether its kind is known.
func subtriggers(t *pipepb.Trigger) (sub []*pipepb.Trigger, known bool) {
	switch t := t.GetTrigger().(type) {
	case nil, *pipepb.Trigger_Never_, *pipepb.Trigger_Always_, *pipepb.Trigger_Default_, *pipepb.Trigger_ElementCount_,
		*pipepb.Trigger_AfterProcessingTime_, *pipepb.Trigger_AfterSynchronizedProcessingTime_:
		return nil, true
	case *pipepb.Trigger_AfterAll_:
		return t.AfterAll.GetSubtriggers(), true
	case *pipepb.Trigger_AfterAny_:
		return t.AfterAny.GetSubtriggers(), true
	case *pipepb.Trigger_AfterEach_:
		return t.AfterEach.GetSubtriggers(), true
	case *pipepb.Trigger_AfterEndOfWindow_:
		return []*pipepb.Trigger{t.AfterEndOfWindow.GetEarlyFirings(), t.AfterEndOfWindow.GetLateFirings()}, true
	case *pipepb.Trigger_OrFinally_:
		return []*pipepb.Trigger{t.OrFinally.GetMain(), t.OrFinally.GetFinally()}, true
	case *pipepb.Trigger_Repeat_:
		return []*pipepb.Trigger{t.Repeat.GetSubtrigger()}, true
	}
	return nil, false
}

// checkTrigger rejects unknown triggers, and trees that exceed the limits.
func checkTrigger(t *pipepb.Trigger, depth int, left *int) error {
	*left--
	if depth == 0 || *left < 0 {
		return fmt.Errorf("the trigger has more than %d parts, or is nested more than %d deep", maxTriggers, maxTriggerDepth)
	}
	sub, known := subtriggers(t)
	if !known {
		return fmt.Errorf("trigger %T is unknown", t.GetTrigger())
	}
	for _, s := range sub {
		if err := checkTrigger(s, depth-1, left); err != nil {
			return err
		}
	}
	return nil
}

// needsEveryElement reports whether a trigger must see each element, which combiner lifting would prevent.
func needsEveryElement(t *pipepb.Trigger) bool {
	switch t.GetTrigger().(type) {
	case *pipepb.Trigger_Always_, *pipepb.Trigger_ElementCount_:
		return true
	}
	sub, _ := subtriggers(t)
	for _, s := range sub {
		if needsEveryElement(s) {
			return true
		}
	}
	return false
}
