package streamlog

import (
	"sync"
	"sync/atomic"
)

// ValuesCache tells when something that was derived from a namespace is outdated. The zero value is outdated.
type ValuesCache struct {
	loading sync.Mutex
	changed atomic.Pointer[<-chan struct{}]
}

// Refresh calls load if the namespace has changed since load last succeeded. Otherwise it takes no lock.
func (c *ValuesCache) Refresh(l *Log, in Namespace, load func() error) error {
	if !c.outdated() {
		return nil
	}
	c.loading.Lock()
	defer c.loading.Unlock()
	if !c.outdated() {
		return nil
	}
	changed := l.ValuesChanged(in)
	err := load()
	if err == nil {
		c.changed.Store(&changed)
	}
	return err
}

func (c *ValuesCache) outdated() bool {
	changed := c.changed.Load()
	if changed == nil {
		return true
	}
	select {
	case <-*changed:
		return true
	default:
		return false
	}
}
