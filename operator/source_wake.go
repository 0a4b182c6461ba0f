package operator

import (
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/flow"
)

// wakes notices a reader that waits to be woken and never calls Wake: its records would never be
// read. Until the first call it is asked every unwokenAfter all the same.
type wakes struct {
	called atomic.Bool // by the reader, from any goroutine
	// waits says that the reader waits for a Wake since then, and has been given nothing to read meanwhile.
	waits bool
	since flow.Time
	told  bool
}

const (
	unwokenAfter = 10 * time.Second
	// A shorter wait proves nothing: the reader may be about to call Wake.
	sureAfter = time.Second
)

// calls is what a reader gets for wake.
func (w *wakes) calls(wake func()) func() {
	return func() {
		if !w.called.Load() {
			w.called.Store(true)
		}
		wake()
	}
}

// expectWake looks at the outcome of a read, of which the reader said st.
func (s *source) expectWake(st Status, p *Pulled, worked bool) {
	w := &s.wakes
	waits := st.Wait && st.Until == 0 && !st.Settle
	if w.called.Load() || !waits && !w.waits {
		return
	}
	now := s.Task.Now()
	if worked && w.waits && !w.told && now >= w.since.Add(sureAfter) {
		w.told = true
		const text = "its reader had records while waiting for Wake, but never called it: it must call ReaderContext.Wake when records arrive, or return WaitUntil; it is polled every 10 s for now"
		if s.Metrics.Remark("wake", text) {
			s.Log.Warn("source "+s.Name+": "+text, "split", s.got.Split)
		}
	}
	if worked || !w.waits {
		w.since = now
	}
	w.waits = waits
	if at := now.Add(unwokenAfter); waits && p.Wait && (p.Until == 0 || at < p.Until) {
		p.Until = at
	}
}
