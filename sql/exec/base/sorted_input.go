package base

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/engine/extsort"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/rowenc"
)

const (
	// sortAfter is the number of state lookups on disk after which an operator's input is sorted.
	sortAfter = 2048
	// A sorter has at least minSortBytes of memory, and at most maxSortBytes. It spills the rest.
	minSortBytes = 1 << 20
	maxSortBytes = 32 << 20
	// maxSortPause is how long sorted input waits for more. The output of timers is not followed by a barrier until it has reached the sink.
	maxSortPause = 5 * time.Second
)

// diskStore is a state backend that counts its lookups on disk.
type diskStore interface{ DiskLookups() int64 }

// keyedOperator is an operator that embeds [Operator], and implements no other optional interface.
type keyedOperator interface {
	operator.Operator
	operator.Keeper
	operator.Stopper
}

// WithSortedInput makes the instances of a keyed operator process a large input in the order of their state on disk. It is for jobs in
// which only the result at each barrier counts, and it must be applied after the other options.
//
// Records with random keys read one block of an SST each once the state exceeds its cache, which is a hundred times slower than a hit.
// After sortAfter such lookups, the operator therefore sorts its records until the next barrier or watermark. It then loads each key
// once, for each port, and reads the blocks in order. The records of one key and port keep their order.
func WithSortedInput(impl *operator.Impl) {
	instance := impl.New
	impl.New = func() operator.Operator { return &sortedInput{keyedOperator: instance().(keyedOperator)} }
}

type sortedInput struct {
	keyedOperator
	ctx    *operator.Context
	store  diskStore // nil if the state is in memory
	inlets []operator.Receiver[rowenc.Encoded]

	// lookups is the store's count at the last release.
	lookups int64
	// The key of an entry is a key group, a port, a key after its length as in the store, and a sequence number. Its value is the row.
	sorter extsort.Sorter
	memory *mempool.Reservation
	// records is the number of entries, and checked was that number when pause was last started.
	records, checked uint64
	pause            *time.Timer

	hashes []flow.Hash
	key    []byte
	batch  flow.Batch[rowenc.Encoded]
}

// wrappedTask is the task as the inner operator sees it. The task knows only the outer one.
type wrappedTask struct {
	operator.Task
	outer operator.Operator
}

func (t wrappedTask) WakeAt(_ operator.Operator, at flow.Time) { t.Task.WakeAt(t.outer, at) }

func (t wrappedTask) Advance(_ operator.Operator, to flow.Time) error {
	return t.Task.Advance(t.outer, to)
}

func (s *sortedInput) Open(ctx *operator.Context) error {
	s.ctx, s.memory = ctx, mempool.Reserve(ctx.Task.Context(), "the sorted input of "+ctx.Name, "")
	s.store, _ = ctx.State.(diskStore)
	s.sorter.Dir.FS = ctx.Batch.FS
	s.sorter.Dir.Path = ctx.Batch.Dir
	s.sorter.Reserve = func(size int64) bool { return size <= minSortBytes || size <= maxSortBytes && s.memory.TryResize(size) }
	inner := *ctx
	inner.Task = wrappedTask{ctx.Task, s}
	return s.keyedOperator.Open(&inner)
}

func (s *sortedInput) Inlet(p flow.Port) any {
	for len(s.inlets) <= int(p) {
		s.inlets = append(s.inlets, nil)
	}
	s.inlets[p] = s.keyedOperator.Inlet(p).(operator.Receiver[rowenc.Encoded])
	return &sortedInlet{s, p}
}

type sortedInlet struct {
	*sortedInput
	port flow.Port
}

func (in *sortedInlet) Receive(b *flow.Batch[rowenc.Encoded]) error {
	if in.records == 0 {
		if in.store == nil || in.store.DiskLookups()-in.lookups < sortAfter {
			return in.inlets[in.port].Receive(b)
		}
		in.watchPause()
	}
	in.hashes = slices.Grow(in.hashes[:0], b.Len())
	hashes := operator.HashesOf(b, HashRecords, in.hashes)
	for i, r := range b.Values {
		in.key = binary.BigEndian.AppendUint16(in.key[:0], uint16(flow.KeyGroupOf(hashes[i], in.ctx.MaxParallelism)))
		in.key = binary.BigEndian.AppendUint64(rowenc.AppendText(append(in.key, byte(in.port)), r.Key), in.records)
		key := len(in.key)
		in.key = append(in.key, r.Row...)
		in.records++
		if err := in.sorter.Add(in.ctx.Task.Context(), in.key[:key], in.key[key:]); err != nil {
			return err
		}
	}
	return nil
}

// watchPause releases the records unless more arrive within maxSortPause.
func (s *sortedInput) watchPause() {
	s.stopPause()
	s.checked = s.records
	s.pause = time.AfterFunc(maxSortPause, func() {
		s.ctx.Task.Mail(func() error {
			if s.records > s.checked {
				s.watchPause()
				return nil
			}
			return s.release()
		})
	})
}

func (s *sortedInput) stopPause() {
	if s.pause != nil {
		s.pause.Stop()
	}
}

// release passes the sorted records to the operator.
func (s *sortedInput) release() (err error) {
	if s.records > 0 {
		s.stopPause()
		s.records = 0
		err = errors.Join(s.replay(), s.sorter.Close())
		s.memory.Free()
	}
	if s.store != nil {
		s.lookups = s.store.DiskLookups()
	}
	return err
}

func (s *sortedInput) replay() error {
	sorted, err := s.sorter.Sort(s.ctx.Task.Context())
	if err != nil {
		return err
	}
	var arena rowenc.Arena
	for port, unstepped := byte(0), 0; ; {
		e, err := sorted.Next()
		if err != nil {
			return err
		}
		if n := s.batch.Len(); n > 0 && (e == nil || e.Key[2] != port || n == eval.RowsPerChunk) {
			s.batch.Hashes = HashRecords(s.batch.Values, s.batch.Hashes[:0])
			err = s.inlets[port].Receive(&s.batch)
			clear(s.batch.Values)
			s.batch.Values = s.batch.Values[:0]
			unstepped += n
			if err == nil && unstepped >= eval.RowsPerChunk {
				s.ctx.State.Step() // It keeps the state within its memory, which the task does between batches.
				unstepped = 0
				err = errors.Join(s.ctx.State.Err(), s.ctx.Task.Context().Err())
			}
		}
		if e == nil || err != nil {
			return err
		}
		key, _ := rowenc.CutText(rowenc.Lent(e.Key[3:]))
		port = e.Key[2]
		s.batch.Values = append(s.batch.Values, rowenc.Encoded{Key: arena.Clone(key), Row: arena.Copy(e.Value)})
	}
}

func (s *sortedInput) Watermark(t flow.Time) (flow.Time, error) {
	if err := s.release(); err != nil {
		return t, err
	}
	return s.keyedOperator.Watermark(t)
}

func (s *sortedInput) Barrier(b flow.Barrier) ([]byte, error) {
	if err := s.release(); err != nil {
		return nil, err
	}
	return s.keyedOperator.Barrier(b)
}

func (s *sortedInput) EndInput(p flow.Port) error {
	if err := s.release(); err != nil {
		return err
	}
	return s.keyedOperator.EndInput(p)
}

func (s *sortedInput) Close() error {
	s.stopPause()
	s.memory.Free()
	return errors.Join(s.sorter.Close(), s.keyedOperator.Close())
}
