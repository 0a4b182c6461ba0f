package fnapi

import "sync/atomic"

// budget counts the unreleased bytes received from a worker. It is checked before each read, so one message may exceed
// the limit.
type budget struct {
	limit int64
	used  atomic.Int64
	freed chan struct{} // signalled on each release
}

func newBudget(limit int64) *budget {
	return &budget{limit: limit, freed: make(chan struct{}, 1)}
}

func (b *budget) take(n int64) { b.used.Add(n) }

func (b *budget) release(n int64) {
	if n == 0 {
		return
	}
	b.used.Add(-n)
	select {
	case b.freed <- struct{}{}:
	default:
	}
}

// exceeded reports whether reading must pause.
func (b *budget) exceeded() bool { return b.used.Load() > b.limit }
