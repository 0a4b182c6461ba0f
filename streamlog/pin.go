package streamlog

import "sync"

// pin keeps a sealed file, and its object, from being deleted. It fails if the file has already been replaced.
func (l *Log) pin(f *file) (unpin func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.state.sealed[f.Name] != f {
		return nil, false
	}
	return l.pinLocked(f), true
}

// pinLocked returns a function that takes the lock, and may be called more than once.
func (l *Log) pinLocked(f *file) (unpin func()) {
	l.mu.pins[f]++
	return sync.OnceFunc(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.mu.pins[f]--
		if l.mu.pins[f] == 0 {
			delete(l.mu.pins, f)
		}
	})
}
