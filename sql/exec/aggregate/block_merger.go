package aggregate

import (
	"context"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
)

// mergeEnv is what the mergers of an operator share.
type mergeEnv struct {
	ctx       context.Context
	dir       spillfile.Dir
	limits    *hashLimits
	keyGroups int
}

func reserveForGroups(ctx context.Context) *mempool.Reservation {
	return mempool.Reserve(ctx, "the hash aggregation", "")
}

// blockMerger merges any number of blocks in bounded memory.
//
// While the groups are few, it merges blocks as they arrive. Once its table is full, it only stores them by partition, and
// in the end it merges one partition after another in that same table, which stays in the CPU's cache. A partition that
// fills the table is divided again in the same way. Each pass merges what it can, so a frequent key does not keep a
// partition large.
//
// Dividing groups cannot divide the values of one group. So if the groups of a partition fit in memory, they are pinned:
// their ids stay valid, and their values overflow to mergers of their own, which partition them by their own hash.
type blockMerger struct {
	mergeEnv
	groups *groupSet
	// values are the mergers of the sets of values. They are finished before the groups are emitted.
	values []*blockMerger
	// emit receives groups that are complete.
	emit   func(*groupSet) error
	memory *mempool.Reservation
	// store is nil until the table overflows. depth is that of its partitions.
	store *blockStore
	depth int
	// workers is the number of goroutines that may merge the partitions of a set without nested values.
	workers int
}

func newBlockMerger(env mergeEnv, groups *groupSet, emit func(*groupSet) error) *blockMerger {
	return &blockMerger{mergeEnv: env, groups: groups, emit: emit, memory: reserveForGroups(env.ctx)}
}

// receive adds a block of a key group.
func (m *blockMerger) receive(keyGroup int, block string) error {
	if m.store != nil {
		m.store.add(keyGroup, block)
		return m.trim()
	}
	if !m.groups.stage(block, m.limits) {
		return nil
	}
	if err := m.groups.absorb(); err != nil {
		return err
	}
	return m.relieve(m.limits.scatterRows / 2)
}

// relieve empties the table if it has more than so many rows, or too many bytes.
func (m *blockMerger) relieve(maxRows int) error {
	if m.store != nil {
		maxRows = m.limits.scatterRows
	}
	switch rows := m.groups.rows(); {
	case m.groups.list:
		return m.finish()
	case rows <= maxRows && m.groups.fits(m.limits, m.memory):
		return nil
	case rows == 1 || m.depth == maxDepth:
		m.memory.Set(m.groups.size())
		return nil
	}
	if err := m.flush(); err != nil {
		return err
	}
	return m.trim()
}

// flush moves the groups to the store.
func (m *blockMerger) flush() error {
	if m.store == nil {
		by := radix{m.keyGroups, m.depth}
		m.store = &blockStore{radix: by, partitions: make([]blockPartition, by.count()), memory: reserveForGroups(m.ctx),
			file: spillfile.File{Dir: m.dir}, compactAt: m.limits.compactionBytes}
	}
	defer m.groups.reset()
	return m.groups.export(m.store.radix, func(partition int, block string) error {
		m.store.add(partition, block)
		return nil
	})
}

// compactionGrowth is the factor by which the blocks in memory grow between two compactions.
const compactionGrowth = 4

// trim limits the blocks in memory. The table must be empty.
func (m *blockMerger) trim() error {
	s := m.store
	if s.buffered >= s.compactAt {
		if err := m.compact(); err != nil {
			return err
		}
		s.compactAt = max(m.limits.compactionBytes, compactionGrowth*s.buffered)
	}
	return s.reserve(m.limits.freeBytes)
}

// compact merges the blocks in memory, so that their size follows the number of groups and not that of the input rows.
// Partitions are samples of the whole, so it stops as soon as they do not shrink by half.
func (m *blockMerger) compact() error {
	if m.groups.collects {
		return nil
	}
	s := m.store
	var before, after int64
	for i := 0; i < len(s.partitions) && (2*after <= before || before < m.limits.batchBytes); i++ {
		before += s.partitions[i].buffered
		blocks := s.takeBuffered(i)
		for k, block := range blocks {
			blocks[k] = ""
			last := k == len(blocks)-1
			if !m.groups.stage(block, m.limits) && !last {
				continue
			}
			err := m.groups.absorb()
			if err == nil && (last || !m.groups.fits(m.limits, m.memory)) {
				err = m.flush()
			}
			if err != nil {
				return err
			}
		}
		after += s.partitions[i].buffered
	}
	return m.ctx.Err()
}

// size returns an upper bound of the bytes that export would pass on, apart from the headers of blocks.
func (m *blockMerger) size() int64 {
	size := m.groups.size() + int64(m.groups.stagedBytes)
	if m.store != nil {
		size += m.store.size()
	}
	return size
}

// export passes on blocks that are equivalent to those which the merger has received.
func (m *blockMerger) export(to blockSink) error {
	if m.store == nil {
		if err := m.groups.absorb(); err != nil {
			return err
		}
		return m.groups.export(radix{keyGroups: m.keyGroups}, to)
	}
	for i := range m.store.partitions {
		if err := m.store.read(&m.store.partitions[i], func(block string) error { return to(i, block) }); err != nil {
			return err
		}
	}
	return nil
}

// finish emits and removes all groups.
func (m *blockMerger) finish() error {
	if err := m.groups.absorb(); err != nil {
		return err
	}
	if m.store != nil {
		return m.finishStore()
	}
	defer m.groups.reset()
	for _, v := range m.values {
		if err := v.finish(); err != nil {
			return err
		}
	}
	return m.emit(m.groups)
}

func (m *blockMerger) finishStore() error {
	if err := m.flush(); err != nil {
		return err
	}
	s := m.store
	m.store = nil
	defer s.close()
	runs := s.batches(m.limits.batchBytes)
	if workers := min(m.workers, len(runs), int(s.size()/m.limits.freeBytes)); workers > 1 {
		return m.mergeInParallel(s, runs, workers)
	}
	for _, run := range runs {
		if err := m.merge(s, run); err != nil {
			return err
		}
		s.drop(run)
		if err := s.reserve(m.limits.freeBytes); err != nil {
			return err
		}
	}
	return nil
}

// merge emits the groups of some partitions of a store.
func (m *blockMerger) merge(s *blockStore, run []*blockPartition) error {
	m.depth = s.depth + 1
	defer func() { m.depth = s.depth }()
	growing := []*blockMerger{m}
	if len(m.groups.values) > 0 && m.pin(run) {
		growing = m.values[:len(m.groups.values)]
	}
	add := func(block string) error {
		if !m.groups.stage(block, m.limits) {
			return nil
		}
		if err := m.groups.absorb(); err != nil {
			return err
		}
		for _, g := range growing {
			if err := g.relieve(m.limits.tableRows); err != nil {
				return err
			}
		}
		return m.ctx.Err()
	}
	for _, p := range run {
		if err := s.read(p, add); err != nil {
			return err
		}
	}
	return m.finish()
}

// bytesPerColumn is a generous estimate of the memory for one key or state of a group, without the bytes of a string.
const bytesPerColumn = 32

// pin reserves memory for the groups of some partitions, as if all were different, and reports whether they fit.
func (m *blockMerger) pin(run []*blockPartition) bool {
	columns := 1 + len(m.groups.keys) + len(m.groups.states.StateTypes()) + len(m.values)
	var size int64
	for _, p := range run {
		size += p.groupBytes + p.groups*int64(columns*bytesPerColumn)
	}
	return len(m.groups.keys) == 0 || m.depth == maxDepth || size <= m.limits.freeBytes || m.memory.TryResize(2*size)
}

func (m *blockMerger) close() {
	if m.store != nil {
		m.store.close()
	}
	m.memory.Free()
}
