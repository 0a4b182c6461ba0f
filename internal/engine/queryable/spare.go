package queryable

import (
	"runtime"
	"sync/atomic"
	"time"
)

// spare is a processor more for Go's scheduler while this process is asked for state.
//
// Tasks that are busy take all there are. Then the scheduler looks at connections only when a task has nothing to do, or
// every 10 ms, which is how long a look-up would take. With one more than the machine has, a thread waits for
// connections, and the operating system lets it run as soon as there is something to read.
var spare spareProcessor

type spareProcessor struct {
	asked atomic.Int64 // when somebody has last, in nanoseconds since 1970
	there atomic.Bool
	with  int // what GOMAXPROCS is while it is there
}

// quiet is after how long without a question it is given back.
const quiet = 10 * time.Second

func (s *spareProcessor) want() {
	s.asked.Store(time.Now().UnixNano())
	if !s.there.Load() && s.there.CompareAndSwap(false, true) {
		s.with = runtime.GOMAXPROCS(0) + 1
		runtime.GOMAXPROCS(s.with)
		time.AfterFunc(quiet, s.look)
	}
}

func (s *spareProcessor) look() {
	if left := quiet - time.Since(time.Unix(0, s.asked.Load())); left > 0 {
		time.AfterFunc(left, s.look)
		return
	}
	// The default would not do: an agent gives its executors fewer processors than the machine has.
	if runtime.GOMAXPROCS(0) == s.with {
		runtime.GOMAXPROCS(s.with - 1)
	}
	s.there.Store(false)
}
