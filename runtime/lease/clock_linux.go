package lease

import (
	"time"

	"golang.org/x/sys/unix"
)

// Clock returns the time since boot. Unlike the monotonic clock of package time, it advances while the machine is
// suspended, and unlike the wall clock, it cannot be set. It cannot detect a pause of a virtual machine that also stops
// its clocks; fencing by attempt number covers that case.
func Clock() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		return time.Since(started) // only on kernels before 2.6.39
	}
	return time.Duration(ts.Nano())
}

var started = time.Now()
