package batch

import (
	"context"
	"errors"
	"fmt"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/shuffle/spill"
)

// GrouperOptions configure a Grouper. Merge is required.
type GrouperOptions[A any] struct {
	// New returns an empty accumulator. Default: the zero value.
	New func() A
	// Merge merges two accumulators, as in operator.Aggregator.
	Merge func(into, from *A)
	// Memory is the budget in bytes. Default 64 MB, at least 512 kB.
	//
	// Accumulators that grow, because they contain slices or maps, are measured periodically and may exceed the budget
	// in between. One group must fit in memory.
	Memory int
	// FS and Dir specify where groups are spilled. Default: the operating system's temporary directory.
	FS  vfs.FS
	Dir string
	// Compression is the compression of spilled data. Default none.
	Compression spill.Compression
}

// GrouperStats holds the statistics of a Grouper.
type GrouperStats struct {
	Records int64 // number of calls of Upsert and Merge
	Groups  int64 // number of groups emitted
	// Spilled is the number of groups written to disk, and SpilledBytes their bytes.
	Spilled, SpilledBytes int64
	// Depth is the number of times that spilled data had to be repartitioned. Sorted is the number of partitions that
	// were sorted because repartitioning was not enough.
	Depth, Sorted int
	// Memory is the peak memory use.
	Memory int
}

func (s *GrouperStats) add(o GrouperStats) {
	s.Groups += o.Groups
	s.Spilled += o.Spilled
	s.SpilledBytes += o.SpilledBytes
	s.Depth = max(s.Depth, o.Depth)
	s.Sorted += o.Sorted
	s.Memory = max(s.Memory, o.Memory)
}

const (
	fanBits = 5
	fan     = 1 << fanBits // parts
	// maxDepth is how often groups are divided by hash: 20 bits of it. What does not fit
	// then has few hashes, or next to no memory, and is sorted.
	maxDepth = 4
	// minGroupMemory is the smallest budget.
	minGroupMemory = 512 << 10
)

// Grouper is a hybrid hash aggregation, for more keys than fit in memory. Groups are partitioned by hash, and each
// partition has a table. When memory runs out, a partition is spilled to disk and its table is emptied; partitions that
// are never spilled stay in memory until the end. A spilled partition continues to aggregate in its table, so a
// frequent key is written once for many records. At the end, each spilled partition is read back and aggregated
// separately, using more bits of the hash.
type Grouper[K comparable, A any] struct {
	opt     GrouperOptions[A]
	codec   *codec.Codec[operator.KeyValue[K, A]]
	file    spillfile.File
	depth   int
	limit   int // of tables
	mem     *chunks[K, A]
	parts   [fan]table[K, A]
	besides int // of all tables, as of their last change of size
	spilled [fan]bool
	out     *spill.Output
	host    *files
	senders []shuffle.Sender
	batch   flow.Batch[operator.KeyValue[K, A]]
	check   int // calls until accumulators are measured
	stats   GrouperStats
	err     error
}

// NewGrouper returns a Grouper. The error names the part of K or A that cannot be encoded.
func NewGrouper[K comparable, A any](opt GrouperOptions[A]) (*Grouper[K, A], error) {
	if opt.Merge == nil {
		return nil, errors.New("operator/batch: a Grouper requires Merge")
	}
	if opt.New == nil {
		opt.New = func() (a A) { return a }
	}
	if opt.Memory == 0 {
		opt.Memory = DefaultMemory
	}
	opt.Memory = max(opt.Memory, minGroupMemory)
	return newGrouper[K](opt, 0)
}

func newGrouper[K comparable, A any](opt GrouperOptions[A], depth int) (*Grouper[K, A], error) {
	c, err := codec.For[operator.KeyValue[K, A]]()
	if err != nil {
		return nil, fmt.Errorf("operator/batch: groups: %w", err)
	}
	keys, err := codec.For[K]()
	if err != nil {
		return nil, fmt.Errorf("operator/batch: groups: %w", err)
	}
	accs, err := codec.For[A]()
	if err != nil {
		return nil, fmt.Errorf("operator/batch: groups: %w", err)
	}
	// An eighth is for what is being written.
	g := &Grouper[K, A]{opt: opt, codec: c, depth: depth, limit: opt.Memory / 8 * 7, mem: newChunks(keys, accs, opt.Memory), check: minCheck}
	g.stats.Depth = depth
	g.file.Dir = spillfile.Dir{FS: opt.FS, Path: opt.Dir}
	for p := range g.parts {
		g.parts[p] = table[K, A]{mem: g.mem}
	}
	return g, nil
}

// minCheck is the least number of calls between two measurements.
const minCheck = 256

// part is the part of a hash at this depth.
func (g *Grouper[K, A]) part(h flow.Hash) int {
	return int(uint64(h) * mixer << (fanBits * g.depth & 63) >> (64 - fanBits))
}

// Upsert returns the accumulator of a key whose hash is h, creating it if necessary. The pointer is valid until the
// next call.
func (g *Grouper[K, A]) Upsert(ctx context.Context, h flow.Hash, key K) (*A, error) {
	g.count(1)
	e, isNew, err := g.find(ctx, h, key)
	if err != nil {
		return nil, err
	}
	if isNew {
		e.Value = g.opt.New()
	}
	return &e.Value, nil
}

// Merge merges in a group that a [Partial] has produced.
func (g *Grouper[K, A]) Merge(ctx context.Context, h flow.Hash, kv *operator.KeyValue[K, A]) error {
	g.count(1)
	return g.merge(ctx, h, kv)
}

func (g *Grouper[K, A]) merge(ctx context.Context, h flow.Hash, kv *operator.KeyValue[K, A]) error {
	e, isNew, err := g.find(ctx, h, kv.Key)
	if err != nil {
		return err
	}
	if isNew {
		e.Value = kv.Value // nothing is to be merged
		return nil
	}
	g.opt.Merge(&e.Value, &kv.Value)
	return nil
}

// count counts records that come.
func (g *Grouper[K, A]) count(n int) {
	g.stats.Records += int64(n)
	g.check -= n
	if g.check <= 0 {
		g.measure()
	}
}

// mergeAll merges a batch of groups, and keeps the cursor at the current one. A key that is known, or that needs no more
// memory, takes a single search of the index.
func (g *Grouper[K, A]) mergeAll(ctx context.Context, hashes []flow.Hash, groups []group[K, A], cursor *operator.Cursor) error {
	fits := false
	for i, h := range hashes {
		if i%prefetch.Burst == 0 {
			g.count(min(prefetch.Burst, len(hashes)-i))
			g.fetch(hashes[i:])
			fits = g.mem.size()+g.besides <= g.limit
		}
		cursor.I = i
		from := &groups[i]
		if t := &g.parts[g.part(h)]; fits && t.n > 0 {
			tag := uint64(h) * mixer >> 32
			slots := t.index.slots
			at := tag & uint64(len(slots)-1)
			for min(slots[at], slots[at]>>32^tag) != 0 {
				at = (at + 1) & uint64(len(slots)-1)
			}
			if slots[at] != 0 {
				if to := t.group(uint32(slots[at])); to.Key == from.Key {
					g.opt.Merge(&to.Value, &from.Value)
					continue
				}
			} else if c := &t.chunks[len(t.chunks)-1]; g.mem.fixedKey && len(c.Values) < cap(c.Values) && !t.index.full() {
				c.Values = append(c.Values, *from)
				c.Hashes = append(c.Hashes, h)
				t.n++
				t.index.n++
				slots[at] = tag<<32 | uint64(t.n)
				continue
			}
		}
		if err := g.merge(ctx, h, from); err != nil {
			return err
		}
	}
	return nil
}

// fetch starts to load the index slots for the third burst of some hashes, and the groups for the second.
func (g *Grouper[K, A]) fetch(hashes []flow.Hash) {
	const burst = prefetch.Burst
	if g.besides < touchFrom || len(hashes) <= burst {
		return
	}
	var lines [2 * burst]unsafe.Pointer
	hashes = hashes[burst:min(3*burst, len(hashes))]
	for i, h := range hashes {
		t := &g.parts[g.part(h)]
		if t.n == 0 {
			continue
		}
		tag := uint64(h) * mixer >> 32
		slot := &t.index.slots[tag&uint64(len(t.index.slots)-1)]
		lines[i] = unsafe.Pointer(slot)
		if i < burst {
			// Without a branch: the group in the slot if its tag matches, and otherwise the first one.
			n := *slot ^ tag<<32 - 1 // less than 1<<32 only then
			n &= uint64(int64(n>>32-1) >> 63)
			lines[i] = unsafe.Pointer(t.group(uint32(n) + 1))
		}
	}
	prefetch.Lines(&lines[0], len(hashes))
}

func (g *Grouper[K, A]) find(ctx context.Context, h flow.Hash, key K) (*group[K, A], bool, error) {
	if g.err != nil {
		return nil, false, g.err
	}
	t := &g.parts[g.part(h)]
	need := t.growth()
	// Before the group is made, as what is written must be whole.
	if g.mem.size()+g.besides+need+g.mem.bytes > g.limit {
		if g.err = g.makeRoom(ctx, need); g.err != nil {
			return nil, false, g.err
		}
	}
	before := t.besides()
	e, isNew := t.find(h, key)
	g.besides += t.besides() - before
	return e, isNew, nil
}

func (g *Grouper[K, A]) size() int { return g.mem.made*g.mem.bytes + g.besides }

// measure adds up what accumulators hold.
func (g *Grouper[K, A]) measure() {
	n := 0
	g.besides = 0
	for p := range g.parts {
		g.parts[p].measure()
		g.besides += g.parts[p].besides()
		n += g.parts[p].n
	}
	g.check = max(minCheck, n/4)
	if g.mem.fixedAcc {
		g.check = 1 << 30
	}
}

// makeRoom gives free chunks back; where that is not enough, it writes the part whose
// memory is worth most: one that is on disk already is preferred to another up to four
// times as large.
func (g *Grouper[K, A]) makeRoom(ctx context.Context, need int) error {
	need += g.mem.bytes
	g.stats.Memory = max(g.stats.Memory, g.mem.size()+g.besides)
	g.mem.drop(g.mem.size() + g.besides + need - g.limit)
	if g.size()+need <= g.limit {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	for g.size()+need > g.limit/16*15 {
		best, worth := -1, 0
		for p := range g.parts {
			w := g.parts[p].size()
			if g.spilled[p] {
				w *= 4
			}
			if g.parts[p].n > 0 && w > worth {
				best, worth = p, w
			}
		}
		if best < 0 {
			return nil
		}
		g.spilled[best] = true
		if err := g.evict(ctx, best); err != nil {
			return err
		}
	}
	return nil
}

// begin begins the file.
func (g *Grouper[K, A]) begin() (err error) {
	g.host = &files{}
	id := spill.ID{Job: "groups", Exchange: flow.EdgeID{To: "groups"}, Attempt: 1}
	t, err := shuffle.TypeOf[operator.KeyValue[K, A]]()
	if err != nil {
		return fmt.Errorf("operator/batch: groups: %w", err)
	}
	g.out, err = spill.NewOutput(t, g.file.AsFS(), g.host, id,
		spill.Options{Partitions: fan, Memory: g.opt.Memory / 8, Compression: g.opt.Compression, NoSync: true})
	if err != nil {
		return fmt.Errorf("operator/batch: groups: %w", err)
	}
	g.senders = g.out.Senders()
	return nil
}

// evict writes a part and empties its table.
func (g *Grouper[K, A]) evict(ctx context.Context, p int) error {
	if g.out == nil {
		if err := g.begin(); err != nil {
			return err
		}
	}
	t, to := &g.parts[p], g.senders[p]
	b := flow.BatchOf[operator.KeyValue[K, A]](to.Buffer())
	bytes := 0
	for _, c := range t.chunks {
		for i := range c.Values {
			b.Values = append(b.Values, c.Values[i])
			b.Hashes = append(b.Hashes, c.Hashes[i])
			if !g.mem.fixedAcc || !g.mem.fixedKey {
				bytes += g.codec.MemSize(b.Values[len(b.Values)-1:])
			}
			if len(b.Values) == evictBatch || bytes > g.opt.Memory/16 {
				bytes = 0
				if err := to.Send(ctx, flow.RowsOf(b), 0); err != nil {
					return fmt.Errorf("operator/batch: writing groups: %w", err)
				}
				b = flow.BatchOf[operator.KeyValue[K, A]](to.Buffer())
			}
		}
	}
	if err := to.Send(ctx, flow.RowsOf(b), 0); err != nil {
		return fmt.Errorf("operator/batch: writing groups: %w", err)
	}
	g.stats.Spilled += int64(t.n)
	g.besides -= t.besides()
	t.reset(false)
	return nil
}

// evictBatch is the number of groups that are written as one block.
const evictBatch = 256

// Stats returns the statistics so far.
func (g *Grouper[K, A]) Stats() GrouperStats { return g.stats }

// Close removes the files.
func (g *Grouper[K, A]) Close() error {
	if g.err == nil {
		g.err = errors.New("operator/batch: the grouper is closed")
	}
	g.release()
	return nil
}

// release gives memory and the file of this depth back.
func (g *Grouper[K, A]) release() {
	for p := range g.parts {
		g.parts[p] = table[K, A]{mem: g.mem}
	}
	g.mem.made, g.besides = 0, 0
	g.mem.trim()
	if g.out != nil {
		g.out.Abort()
		g.out = nil
	}
	_ = g.file.Close() // The data is not needed any more, and the file has no name.
}
