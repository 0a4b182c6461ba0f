package base

import (
	"strings"

	"github.com/weirflow/weir/flow"
)

// Rename records that a member has another name. It keeps the time of its latest write.
func (e *Expiry) Rename(h flow.Hash, key, from, to string) {
	if e == nil {
		return
	}
	stored := e.written.Find(h, key, strings.Clone(from))
	if stored == nil {
		return
	}
	times := *stored
	e.Forget(h, key, from)
	e.Forget(h, key, to)
	to = strings.Clone(to)
	e.written.Put(h, key, to, times)
	e.timers.Add(h, key, to, times.Timer)
}
