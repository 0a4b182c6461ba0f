package node

import (
	"os"
	"runtime/debug"
	"runtime/metrics"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/startup"
)

// engineMemory, or half of a small process, is for batches under way, the program itself,
// and what the garbage collector leaves lying until it comes round; the rest is for state.
const engineMemory = 96_000_000

// StateMemory is what of the memory of a process is for state.
func StateMemory(process int64) int64 { return process - min(process/2, engineMemory) }

// collectAt is how much garbage may lie about, in percent of the memory in use, in a process that has a limit:
// it is collected earlier when that comes near. Go's own 100 is for processes without one. It costs a tenth more
// memory and up to a quarter less processor time, seen with the Nexmark queries that keep most.
const collectAt = 300

// LimitMemory limits the process to a number of bytes until restore is called: it sets the limit of Go's garbage
// collector, and sizes the memory pool. Only the owner of the process should call it. A lower GOMEMLIMIT and any GOGC in
// the environment take precedence.
func LimitMemory(process int64) (restore func()) {
	limit := debug.SetMemoryLimit(-1)
	pool := mempool.Process().SetLimit(StateMemory(process))
	debug.SetMemoryLimit(min(limit, process))
	percent, setPercent := 0, os.Getenv("GOGC") == ""
	if setPercent {
		startup.RestoreGC()
		percent = debug.SetGCPercent(collectAt)
	}
	return func() {
		mempool.Process().SetLimit(pool)
		debug.SetMemoryLimit(limit)
		if setPercent {
			debug.SetGCPercent(percent)
		}
	}
}

// CollectSooner undoes the change of GOGC by [LimitMemory] until restore is called. Without that change it does nothing.
func CollectSooner() (restore func()) {
	current := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(current)
	if current[0].Value.Uint64() != collectAt || os.Getenv("GOGC") != "" {
		return func() {}
	}
	debug.SetGCPercent(100)
	return func() { debug.SetGCPercent(collectAt) }
}
