package window

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

// Release 0.3.0 stores a partition as a list in the order of arrival, without results: it relies on one evaluation of
// the whole partition to repeat what it has emitted. A streamOver sorts such a partition when it first changes.
//
// While that release may take a database over, the operator also keeps the lists up to date, and emits the results of
// such an evaluation. Checkpoints then have only the lists. Once that has ended, it never begins again.

// exportingStore is a state backend that can write checkpoints for release 0.3.0.
type exportingStore interface {
	AddExporter(rows.Exporter)
	Exports() bool
}

func (s *streamOver) exports() bool {
	store, ok := s.store.(exportingStore)
	return ok && store.Exports()
}

// exportLists leaves the sorted partitions out of the checkpoints for release 0.3.0.
func (s *streamOver) exportLists(op flow.OperatorID) {
	if !s.exports() {
		return
	}
	e := rows.Exporter{Operator: op, Write: func(state.Store, flow.OperatorID, func(string) *rows.Table) error { return nil }}
	for _, omitted := range slices.Concat(ordered.States(partitionState), ordered.States(peersState)) {
		e.Omit = append(e.Omit, omitted.Name)
	}
	s.store.(exportingStore).AddExporter(e)
}

// migrate sorts the list of the current partition, unless that has been done, and deletes it if it is no longer needed.
func (s *streamOver) migrate(h flow.Hash, key string) error {
	list := s.unsorted.Get(h, key)
	if len(list) == 0 {
		return nil
	}
	if s.partition.rows.Empty() {
		for _, row := range list {
			s.partition.insert(row)
		}
		s.reach.size = len(list)
		if err := s.updateAll(func(storedRow, string) error { return nil }); err != nil {
			return err
		}
	}
	if !s.keepsLists {
		s.unsorted.Delete(h, key)
	}
	return nil
}

// updateAll evaluates the current partition as one block.
func (s *streamOver) updateAll(emit func(r storedRow, computed string) error) error {
	if _, err := s.updateTotals(0); err != nil {
		return err
	}
	all := span{0, s.reach.size}
	_, err := s.updateBlock(all, all, emit)
	return err
}
