//go:build !linux

package lease

import "time"

// Clock returns the time since the process started. On systems other than Linux, it may stop while the machine is
// suspended.
func Clock() time.Duration { return time.Since(started) }

var started = time.Now()
