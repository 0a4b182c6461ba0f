// Package spawn starts processes that must die with this one.
package spawn

import (
	"runtime"
	"sync"
)

// Thread is an operating system thread that runs until Close. With PR_SET_PDEATHSIG, Linux kills a child when the
// thread that started it exits, rather than the process. Children must therefore be started by a thread that outlives
// them.
type Thread struct {
	jobs chan func()
	wg   sync.WaitGroup
}

// NewThread starts a Thread.
func NewThread() *Thread {
	t := &Thread{jobs: make(chan func())}
	t.wg.Go(func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		for do := range t.jobs {
			do()
		}
	})
	return t
}

// Do runs start on the thread, and waits for it. It may be called from any goroutine.
func (t *Thread) Do(start func()) {
	done := make(chan struct{})
	t.jobs <- func() {
		defer close(done)
		start()
	}
	<-done
}

// Close ends the thread. Its children must have exited, and Do must not be called again.
func (t *Thread) Close() {
	close(t.jobs)
	t.wg.Wait()
}
