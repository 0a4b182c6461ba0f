package environment

import (
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

// restarts is the restart policy of a slot: whether to replace a dead worker, and after what delay. It has no clock.
type restarts struct {
	limit  int
	window time.Duration
	past   []time.Time // the times of the restarts within the window
}

// The range of the delay before a restart.
const (
	firstPause = 100 * time.Millisecond
	lastPause  = 10 * time.Second
)

// next records that a worker died at now. It returns the delay before the restart, or false if the limit is reached.
func (r *restarts) next(now time.Time) (pause time.Duration, ok bool) {
	for len(r.past) > 0 && now.Sub(r.past[0]) >= r.window {
		r.past = r.past[1:]
	}
	if len(r.past) >= r.limit {
		return 0, false
	}
	// The delay doubles twice with each restart, because a slot has only a few.
	pause = retry.Backoff{Min: firstPause, Max: lastPause}.Limit(1 + 2*len(r.past))
	r.past = append(r.past, now)
	return pause, true
}
