package exec

import (
	"testing"

	"github.com/weirflow/weir/flow"
)

// TestFeedWithoutClock: the time that another operator of the chain has asked for moves nothing.
func TestFeedWithoutClock(t *testing.T) {
	f := &feeder[int, int]{passed: flow.MinTime}
	if err := f.ProcessingTime(1); err != nil || f.passed != flow.MinTime {
		t.Errorf("event time is %v: %v", f.passed, err)
	}
}
