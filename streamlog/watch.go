package streamlog

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// Watcher reports changes to partitions, for readers that have reached their end.
type Watcher struct {
	log     *Log
	changed chan struct{}
	// partitions and dirty have an element for each argument of Watch. A partition that does not exist is nil.
	partitions  []*partition
	dirty       []atomic.Bool
	definitions int
	// stop ends the goroutine that follows other shards, if there is one.
	stop      func()
	following sync.WaitGroup
}

// watch is a watcher's interest in one partition.
type watch struct {
	watcher *Watcher
	dirty   *atomic.Bool
}

// Watch starts to watch partitions, and ignores those that do not exist. The changes in other shards are reported only while
// the caller receives from [Watcher.Changed]. The caller must close the result.
func (l *Log) Watch(partitions []Partition) *Watcher {
	w := l.WatchLocal(partitions)
	if l.o.Peers != nil {
		ctx, cancel := context.WithCancel(l.ctx)
		w.stop = cancel
		w.following.Go(func() { w.followLeaders(ctx) })
	}
	return w
}

// WatchLocal is like [Log.Watch], but reports nothing about a partition while another shard leads it.
func (l *Log) WatchLocal(partitions []Partition) *Watcher {
	return l.newWatcher(len(partitions), func(s *state, i int) *partition {
		_, p, _ := s.lookup(partitions[i]) // It is nil after an error.
		return p
	})
}

func (l *Log) newWatcher(n int, find func(*state, int) *partition) *Watcher {
	w := &Watcher{log: l, changed: make(chan struct{}, 1), partitions: make([]*partition, n), dirty: make([]atomic.Bool, n)}
	l.inspect(func(s *state) {
		w.definitions = s.definitions
		for i := range n {
			if p := find(s, i); p != nil {
				p.watchers = append(p.watchers, watch{w, &w.dirty[i]})
				w.partitions[i] = p
			}
		}
	})
	return w
}

// Changed receives a value after one of the partitions has grown, or has been trimmed, moved or deleted.
func (w *Watcher) Changed() <-chan struct{} { return w.changed }

// TakeChange reports whether the partition at an index of Watch's argument has changed since the previous call.
func (w *Watcher) TakeChange(i int) bool { return w.dirty[i].Load() && w.dirty[i].Swap(false) }

// Outdated reports whether a stream has been created, altered or deleted, so that the names may mean other partitions.
func (w *Watcher) Outdated() (outdated bool) {
	w.log.inspect(func(s *state) { outdated = s.definitions != w.definitions })
	return outdated
}

// Close stops watching.
func (w *Watcher) Close() {
	if w.stop != nil {
		w.stop()
		w.following.Wait()
	}
	w.log.inspect(func(*state) {
		for _, p := range w.partitions {
			if p != nil {
				p.watchers = slices.DeleteFunc(p.watchers, func(other watch) bool { return other.watcher == w })
			}
		}
	})
}

func (p *partition) notify() {
	for _, w := range p.watchers {
		w.dirty.Store(true)
		signal(w.watcher.changed)
	}
}
