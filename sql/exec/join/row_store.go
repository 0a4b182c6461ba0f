package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/rowenc"
)

// rowStore holds the input of an operator that cannot process it yet. A job with checkpoints stores the records in an
// input log and loads them when they are needed. Other jobs partition them at once.
type rowStore struct {
	log    *recordstore.InputLog
	ports  [2]*recordstore.Partitions
	memory [2]*mempool.Reservation
}

// open prepares the store. name describes the operator in memory reports.
func (s *rowStore) open(ctx *operator.Context, checkpoints bool, name string) (err error) {
	for port := range s.ports {
		s.ports[port] = recordstore.NewPartitions(ctx, 0)
		s.memory[port] = mempool.Reserve(ctx.Task.Context(), name, "")
	}
	s.log, err = recordstore.OpenInputLog(ctx, checkpoints)
	return err
}

// add stores records. hashes is nil if the records do not belong to the subtask's key groups.
func (s *rowStore) add(port int, records []rowenc.Encoded, hashes []flow.Hash) error {
	if s.log != nil {
		s.log.Append(port, records, hashes)
		return nil
	}
	return s.ports[port].AddAll(records, hashes, s.memory[port])
}

// load moves the records of one key group from the log to the partitions.
func (s *rowStore) load(group int) error {
	defer s.log.ClearGroup(group)
	return s.log.ReplayGroup(group, func(port int, records []rowenc.Encoded) error {
		return s.ports[port].AddAll(records, nil, s.memory[port])
	})
}

// drain passes all records of port 0 to a function, and removes them.
func (s *rowStore) drain(task operator.Task, to func([]rowenc.Encoded) error) error {
	defer s.reset()
	defer s.log.Clear()
	for i := range recordstore.PartitionCount {
		if err := s.ports[0].Read(task.Context(), i, to); err != nil {
			return err
		}
	}
	return s.log.Replay(func(_ int, records []rowenc.Encoded) error { return to(records) })
}

// reset empties the partitions. It may be called before open.
func (s *rowStore) reset() {
	for port := range s.ports {
		s.ports[port].Close()
		s.memory[port].Free()
	}
}
