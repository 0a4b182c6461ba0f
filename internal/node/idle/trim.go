package idle

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// A process is quiet if it allocates less than quietBytes in trimInterval.
	trimInterval = 5 * time.Second
	quietBytes   = 1 << 20
	// garbageBytes is how much must have been allocated for another collection to be worthwhile.
	garbageBytes = 64 << 20
)

// Trim returns the heap's garbage to the system whenever the process has become quiet, until ctx ends. The runtime would keep several
// times the live heap for minutes.
func Trim(ctx context.Context) {
	tick := time.NewTicker(trimInterval)
	defer tick.Stop()
	allocated := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	for previous, trimmed := uint64(0), uint64(0); ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		metrics.Read(allocated)
		now := allocated[0].Value.Uint64()
		if now-previous < quietBytes && now-trimmed >= garbageBytes {
			debug.FreeOSMemory()
			trimmed = now
		}
		previous = now
	}
}
