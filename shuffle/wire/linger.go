package wire

import (
	"time"
)

// linger bounds how long a batch waits for further ones, if its task neither sends them nor becomes idle.
const linger = 5 * time.Millisecond

// lingerLocked schedules the write of a batch that was just queued.
//
// A write wakes threads in both processes, which costs several times as much as packing a batch. The batches of a busy
// task are therefore written together: when they have taken half of the partition's credit, when no credit is left, or
// with a control record. A task that runs out of input flushes them, so they add no latency to a job that keeps up.
func (o *outbound) lingerLocked(e *encoded) {
	l := o.link
	first := len(l.mu.dirty) == 0
	l.markLocked(o)
	charged := o.lingering.Add(int64(e.charge))
	switch {
	case 2*charged >= o.window || o.credit.Load() <= 0:
		l.wakeLocked()
	case l.mu.timer == nil:
		l.mu.timer = time.AfterFunc(linger, l.flush)
	case first:
		l.mu.timer.Reset(linger)
	}
}

// Flush has the queued batches written now.
func (o *outbound) Flush() {
	if o.lingering.Load() > 0 {
		o.link.flush()
	}
}

func (l *link) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wakeLocked()
}
