package streamlog

// AssignedReplicas has the lists of replicas that Kafka clients have assigned to partitions. Every shard has a copy.
const AssignedReplicas Namespace = "assigned replicas"

// OwnerOf returns [Options.Owner] of a shard, according to this shard's copy.
func (l *Log) OwnerOf(shard Shard) (owner string) {
	l.inspect(func(*state) { owner = l.publishedOwnerLocked(shard).Name })
	return owner
}

// Led returns the partitions that this log leads.
func (l *Log) Led() (all []Partition) {
	l.inspect(func(s *state) {
		for p := range s.streamPartitions() {
			if p.leads() {
				all = append(all, s.nameOf(p.id))
			}
		}
	})
	return all
}

// LocalRange returns the offsets and the last stable offset of a partition that this log leads, or [ErrNotLeader].
func (l *Log) LocalRange(of Partition) (_ Range, stable int64, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, p, err := l.mu.state.lookupLed(of)
	if err != nil {
		return Range{}, 0, err
	}
	return Range{p.Start, p.End}, p.stable(), nil
}

// ReportTo makes a result of [Log.WatchLocal] report further changes through the channel of another watcher, so that a
// broker can wait for several logs.
func (w *Watcher) ReportTo(other *Watcher) {
	w.log.inspect(func(*state) { w.changed = other.changed })
}
