package streamlog

import "slices"

// Watcher reports changes to partitions, for readers that have reached their end.
type Watcher struct {
	log        *Log
	changed    chan struct{}
	partitions []*partition
}

// Watch starts to watch partitions, and ignores those that do not exist. The caller must close the result.
func (l *Log) Watch(partitions []Partition) *Watcher {
	w := &Watcher{log: l, changed: make(chan struct{}, 1), partitions: make([]*partition, 0, len(partitions))}
	l.inspect(func(s *state) {
		for _, name := range partitions {
			if _, p, err := s.lookup(name); err == nil {
				p.watchers, w.partitions = append(p.watchers, w), append(w.partitions, p)
			}
		}
	})
	return w
}

// Changed receives a value after one of the partitions has grown or has been deleted.
func (w *Watcher) Changed() <-chan struct{} { return w.changed }

// Close stops watching.
func (w *Watcher) Close() {
	w.log.inspect(func(*state) {
		for _, p := range w.partitions {
			p.watchers = slices.DeleteFunc(p.watchers, func(other *Watcher) bool { return other == w })
		}
	})
}

func (p *partition) notify() {
	for _, w := range p.watchers {
		signal(w.changed)
	}
}
