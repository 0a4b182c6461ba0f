// Package startup postpones the first garbage collection of a process.
//
// Go collects when the heap reaches 4 MB. The initializers of weir's dependencies allocate more than that, so each process
// would collect twice before its main function, and free little.
package startup

import (
	"os"
	"runtime"
	"runtime/debug"
	"sync"
)

// initialPercent is the GOGC at which the first collection begins near 16 MB.
const initialPercent = 400

// restore is set during package initialization, and constant afterwards.
var restore = func() {}

// PostponeGC raises GOGC until the first collection or [RestoreGC], unless the environment sets it. It must be called
// by a package initializer.
func PostponeGC() {
	if os.Getenv("GOGC") != "" {
		return
	}
	percent := debug.SetGCPercent(initialPercent)
	restore = sync.OnceFunc(func() { debug.SetGCPercent(percent) })
	runtime.AddCleanup(new(*byte), func(f func()) { f() }, restore) // The first collection frees this object.
}

// RestoreGC undoes PostponeGC, if that is still in effect. It must precede any other change of GOGC.
func RestoreGC() { restore() }
