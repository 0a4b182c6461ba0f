package streamlog

import (
	"maps"
	"math"
	"slices"
)

// Txns returns the status of each transactional id.
func (l *Log) Txns() map[string]TxnStatus {
	all := map[string]TxnStatus{}
	l.inspect(func(s *state) {
		for name, t := range s.txns.all {
			all[name] = l.statusLocked(t)
		}
	})
	return all
}

func (l *Log) statusLocked(t *txn) TxnStatus {
	status := t.Status
	switch {
	case status.State == TxnOngoing || !l.isEndingLocked(t.Name):
	case status.State == TxnCommitted:
		status.State = TxnCommitting
	default:
		status.State = TxnAborting
	}
	return status
}

// HasOpenTxn reports whether any producer has an open transaction.
func (l *Log) HasOpenTxn() (open bool) {
	l.inspect(func(s *state) {
		for _, t := range s.txns.all {
			open = open || t.Status.State == TxnOngoing
		}
	})
	return open
}

// Txn returns the status of a transactional id, which is zero if it is unknown, and the partitions of its open transaction,
// grouped by stream.
func (l *Log) Txn(name string) (status TxnStatus, partitions []Partition) {
	l.inspect(func(s *state) {
		if t := s.txns.all[name]; t != nil {
			status = l.statusLocked(t)
			for _, id := range t.Partitions {
				if st := s.streams[id.Stream]; st != nil {
					partitions = append(partitions, Partition{st.Name, id.Index})
				}
			}
		}
	})
	return status, partitions
}

// PendingOffsets returns the partitions in which an undecided transaction has an offset of a group. The caller must read
// the committed offsets afterwards.
func (l *Log) PendingOffsets(group string) map[Partition]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, pending := l.mu.state, map[Partition]bool{}
	for _, table := range []*txnTable{s.txns, l.mu.txns} {
		for id := range table.staged[group] {
			if s.partition(id) != nil {
				pending[Partition{s.streams[id.Stream].Name, id.Index}] = true
			}
		}
	}
	return pending
}

// ProducerStatus is what a partition knows about an idempotent producer.
type ProducerStatus struct {
	ProducerEpoch
	LastSequence int32
	// TxnStart is the first offset of its open transaction, or -1.
	AppendTime, TxnStart int64
}

// Producers returns the producers of a partition that the log leads, sorted by id.
func (l *Log) Producers(of Partition) (all []ProducerStatus, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, p, err := l.mu.state.lookupReadable(of)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Sorted(maps.Keys(p.Producers)) {
		latest := p.Producers[id].latest()
		s := ProducerStatus{ProducerEpoch{id, p.Producers[id].Epoch}, (latest.Sequence + latest.Count - 1) & math.MaxInt32, latest.AppendTime, -1}
		if latest.Count == 0 {
			s.LastSequence = -1
		}
		if at := p.txns.openIndex(id); at >= 0 {
			s.TxnStart = p.txns.Open[at].First
		}
		all = append(all, s)
	}
	return all, nil
}
