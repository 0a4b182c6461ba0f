package streamlog

import "slices"

// copiedNamespaces are those that every broker needs. Only the root changes them, and all shards have a copy. Any other
// namespace belongs to one log.
var copiedNamespaces = []Namespace{
	storedDefaults, storedHolds, "schemas", "client quotas", "ACLs", "SCRAM credentials", "group settings", "exports", exportedOffsets,
	AssignedReplicas,
}

func (in Namespace) copied() bool { return slices.Contains(copiedNamespaces, in) }

// defines reports whether the log's own decisions depend on a copied namespace, and so wait for its changes. If they waited
// for the others too, clients that keep a change in flight would hold them up for ever.
func (in Namespace) defines() bool {
	return in == storedDefaults || in == storedHolds || in == exportedOffsets
}

// trackCopyLocked keeps an order until the pending entry, which has its values, is applied.
func (l *Log) trackCopyLocked(o *order) {
	shards := &l.mu.shards
	shards.copying = append(shards.copying, encodeMessage(o))
	l.mu.pending.applied = append(l.mu.pending.applied, func(*state) {
		shards.copying[0] = nil
		shards.copying = shards.copying[1:]
	})
}

// ValuesChanged returns a channel that is closed when a namespace next changes.
func (l *Log) ValuesChanged(in Namespace) (changed <-chan struct{}) {
	l.inspect(func(s *state) {
		if s.valuesChanged[in] == nil {
			s.valuesChanged[in] = make(chan struct{})
		}
		changed = s.valuesChanged[in]
	})
	return changed
}

func (s *state) notifyValues(in Namespace) {
	if changed := s.valuesChanged[in]; changed != nil {
		close(changed)
		delete(s.valuesChanged, in)
	}
}

// afterCopiesLocked returns a commit that ends when the shards have copied a decision.
func (l *Log) afterCopiesLocked(decided *Commit) *Commit {
	if !l.mu.state.spread() || l.ctx.Err() != nil {
		return decided
	}
	copied := &Commit{done: make(chan struct{})}
	l.goroutines.Go(func() {
		<-decided.done
		if decided.err == nil {
			_ = l.AwaitCopies(l.ctx) // If the log closes, the next root delivers the copies.
		}
		copied.finish(decided.err)
	})
	return copied
}
