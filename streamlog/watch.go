package streamlog

import (
	"slices"
	"sync/atomic"
)

// Watcher reports changes to partitions, for readers that have reached their end.
type Watcher struct {
	log        *Log
	changed    chan struct{}
	partitions []*partition
	// dirty has a flag for each argument of Watch.
	dirty       []atomic.Bool
	definitions int
}

// watch is a watcher's interest in one partition.
type watch struct {
	watcher *Watcher
	dirty   *atomic.Bool
}

// Watch starts to watch partitions, and ignores those that do not exist. The caller must close the result.
func (l *Log) Watch(partitions []Partition) *Watcher {
	w := &Watcher{log: l, changed: make(chan struct{}, 1), partitions: make([]*partition, 0, len(partitions))}
	w.dirty = make([]atomic.Bool, len(partitions))
	l.inspect(func(s *state) {
		w.definitions = s.definitions
		for i, name := range partitions {
			if _, p, err := s.lookup(name); err == nil {
				p.watchers = append(p.watchers, watch{w, &w.dirty[i]})
				w.partitions = append(w.partitions, p)
			}
		}
	})
	return w
}

// Changed receives a value after one of the partitions has grown, or has been trimmed or deleted.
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
	w.log.inspect(func(*state) {
		for _, p := range w.partitions {
			p.watchers = slices.DeleteFunc(p.watchers, func(other watch) bool { return other.watcher == w })
		}
	})
}

func (p *partition) notify() {
	for _, w := range p.watchers {
		w.dirty.Store(true)
		signal(w.watcher.changed)
	}
}
