package exec

import (
	"testing"

	"github.com/weirflow/weir/flow"
)

// TestFeedWithoutClock: the time that another operator of the chain has asked for moves nothing.
func TestFeedWithoutClock(t *testing.T) {
	f := &feeder[int, int]{watermark: flow.MinTime}
	if err := f.ProcessingTime(1); err != nil || f.watermark != flow.MinTime {
		t.Errorf("event time is %v: %v", f.watermark, err)
	}
}
