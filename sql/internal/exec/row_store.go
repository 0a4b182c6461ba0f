package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/rowenc"
)

// rowStore holds the input of an operator that cannot process it yet. A job with checkpoints stores the records in an
// input log and loads them when they are needed. Other jobs partition them at once.
type rowStore struct {
	log    *inputLog
	ports  [2]*partitions
	memory [2]*mempool.Reservation
}

// open prepares the store. name describes the operator in memory reports.
func (s *rowStore) open(ctx *operator.Context, checkpoints bool, name string) (err error) {
	for port := range s.ports {
		s.ports[port], s.memory[port] = newPartitions(ctx, 0), mempool.Reserve(ctx.Task.Context(), name, "")
	}
	s.log, err = openInputLog(ctx, checkpoints)
	return err
}

// add stores records. hashes is nil if the records do not belong to the subtask's key groups.
func (s *rowStore) add(port int, records []rowenc.Encoded, hashes []flow.Hash) error {
	if s.log != nil {
		s.log.append(port, records, hashes)
		return nil
	}
	return s.ports[port].addAll(records, hashes, s.memory[port])
}

// load moves the records of one key group from the log to the partitions.
func (s *rowStore) load(group int) error {
	defer s.log.clearGroup(group)
	return s.log.replayGroup(group, func(port int, records []rowenc.Encoded) error {
		return s.ports[port].addAll(records, nil, s.memory[port])
	})
}

// drain passes all records of port 0 to a function, and removes them.
func (s *rowStore) drain(task operator.Task, to func([]rowenc.Encoded) error) error {
	defer s.reset()
	defer s.log.clear()
	for i := range partitionCount {
		if err := s.ports[0].read(task.Context(), i, to); err != nil {
			return err
		}
	}
	return s.log.replay(func(_ int, records []rowenc.Encoded) error { return to(records) })
}

// reset empties the partitions. It may be called before open.
func (s *rowStore) reset() {
	for port := range s.ports {
		s.ports[port].close()
		s.memory[port].Free()
	}
}
