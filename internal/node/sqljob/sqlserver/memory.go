package sqlserver

import (
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
)

// memoryCeiling returns the live heap at which a server with a memory limit exits. Operators spill or fail long before that, so only an
// expression with huge values gets there. It cannot be interrupted, and would take the memory of the agent's host.
func memoryCeiling(limit int64) uint64 { return uint64(max(2*limit, limit+1<<30)) }

// watchMemory returns a channel that receives an error when a garbage collection leaves more than ceiling bytes.
func watchMemory(ctx context.Context, ceiling uint64) <-chan error {
	exceeded := make(chan error, 1)
	var afterCollection func(struct{})
	afterCollection = func(struct{}) {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(live)
		if live[0].Value.Uint64() > ceiling {
			exceeded <- fmt.Errorf("a statement or a view has made it use %d MB of memory; process smaller values, or increase database.memory",
				live[0].Value.Uint64()>>20)
		} else if ctx.Err() == nil {
			runtime.AddCleanup(new(*byte), afterCollection, struct{}{})
		}
	}
	afterCollection(struct{}{})
	return exceeded
}
