package streamlog

import "slices"

// stagedOffsets has the offsets of open transactions by group and partition, in the order in which they were written.
//
// That order decides which offset a group keeps, and not the order of the commits (KAFKA-5247). Otherwise a transaction
// that commits late would move its group back, or restore a group that has been deleted.
type stagedOffsets map[string]map[partitionID][]stagedOffset

type stagedOffset struct {
	storedOffset
	txn string
	// superseded means that a later offset has been committed.
	superseded bool
}

func (s stagedOffsets) set(group string, id partitionID, list []stagedOffset) {
	if len(list) > 0 {
		if s[group] == nil {
			s[group] = map[partitionID][]stagedOffset{}
		}
		s[group][id] = list
		return
	}
	delete(s[group], id)
	if len(s[group]) == 0 {
		delete(s, group)
	}
}

func (s stagedOffsets) add(txn string, c offsetsChange) {
	for _, o := range c.Put {
		others := slices.DeleteFunc(s[c.Group][o.Partition], func(staged stagedOffset) bool { return staged.txn == txn })
		s.set(c.Group, o.Partition, append(others, stagedOffset{storedOffset: o, txn: txn}))
	}
}

// supersede applies a change that is not part of a transaction.
func (s stagedOffsets) supersede(c *offsetsChange) {
	for _, id := range c.Delete {
		s.set(c.Group, id, nil)
	}
	for _, o := range c.Put {
		markSuperseded(s[c.Group][o.Partition])
	}
}

func markSuperseded(list []stagedOffset) {
	for i := range list {
		list[i].superseded = true
	}
}

// end removes the offsets of a transaction, and returns those that take effect.
func (s stagedOffsets) end(t *txn, commit bool) (committed []offsetsChange) {
	for _, c := range t.Offsets {
		change := offsetsChange{Group: c.Group}
		for _, o := range c.Put {
			list := s[c.Group][o.Partition]
			at := slices.IndexFunc(list, func(staged stagedOffset) bool { return staged.txn == t.Name })
			if at < 0 {
				continue
			}
			if commit && !list[at].superseded {
				change.Put = append(change.Put, list[at].storedOffset)
				markSuperseded(list[:at])
			}
			s.set(c.Group, o.Partition, slices.Delete(list, at, at+1))
		}
		committed = append(committed, change)
	}
	return committed
}

// commands returns commands that reproduce the table, apart from the superseded offsets.
func (s *txnTable) commands() (all []*txn) {
	for _, t := range s.all {
		if t.Offsets != nil {
			t = &txn{Name: t.Name, Status: t.Status, Partitions: t.Partitions}
		}
		all = append(all, t)
	}
	for group, partitions := range s.staged {
		var ranks []map[string][]storedOffset // by position in a partition's list, and by transactional id
		for _, list := range partitions {
			for i, o := range list {
				if i == len(ranks) {
					ranks = append(ranks, map[string][]storedOffset{})
				}
				if !o.superseded {
					ranks[i][o.txn] = append(ranks[i][o.txn], o.storedOffset)
				}
			}
		}
		for _, rank := range ranks {
			for name, put := range rank {
				all = append(all, &txn{Name: name, Status: s.all[name].Status, Offsets: []offsetsChange{{Group: group, Put: put}}})
			}
		}
	}
	return all
}
