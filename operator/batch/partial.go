package batch

import (
	"errors"
	"fmt"
	"math"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/operator"
)

// PartialOptions configure a Partial. Emit is required.
type PartialOptions[K comparable, A any] struct {
	// New returns an empty accumulator. Default: the zero value.
	New func() A
	// Emit receives groups, with their key hashes, in batches that are valid only during the call. A key may appear in
	// many batches.
	Emit func(b *flow.Batch[operator.KeyValue[K, A]]) error
	// Memory is the budget in bytes. Default 64 MB. The table grows beyond 4 MB only if it reduces the number of
	// records, or will once it holds all keys.
	Memory int
	// Gain is the fraction of records that the table must eliminate in order to be used. Default 0.25.
	Gain float64
}

// PartialStats holds the statistics of a Partial.
type PartialStats struct {
	Records int64 // in
	Groups  int64 // out
	// Passed is the number of records that bypassed the table.
	Passed int64
}

// Partial is a pre-aggregation before an exchange: a hash table that is flushed when its memory is full. If keys repeat
// too rarely for it to reduce the number of records, it is bypassed, and each record is emitted as its own group. It
// tries the table again later: first after as many records as it took to reach that decision, then after twice as many,
// up to 64 times as many.
type Partial[K comparable, A any] struct {
	pace
	opt   PartialOptions[K, A]
	table flat[K, A]
	out   flow.Batch[operator.KeyValue[K, A]] // what passes by, or leaves the table
	check int
	stats PartialStats
}

// pace decides how large the table of a Partial gets, and which records go by it.
type pace struct {
	memory int
	gain   float64
	limit  int // at which it is decided how to go on
	// round is what went into the table since it was empty, pass how many records are
	// still to go by it, factor how many rounds go by it next time.
	round, pass, factor int64
}

// filling is how a table is that has no room for one more key.
type filling struct {
	groups, slots, slotBytes, size int
	full                           bool // its slots are
}

func (p *pace) gains(groups int) bool {
	in := float64(p.round - 1)
	return in-float64(groups) >= p.gain*in
}

// grow reports whether the table gets room, and how many slots if it needs others. Beyond its limit it grows where many records have gone
// away, and where all keys will fit: then at once to that size, as moving groups and fresh memory cost more than all else.
func (p *pace) grow(t filling) (slots int, ok bool) {
	if t.full {
		slots = 2 * t.slots
	}
	if t.size+max(slots-t.slots, 0)*t.slotBytes <= p.limit {
		return slots, true
	}
	keys := keysOf(p.round-1, int64(t.groups))
	beside := float64(t.size-t.slots*t.slotBytes) / float64(t.groups)
	all := keys*(slotsPerKey*float64(t.slotBytes)+beside) < 0.8*float64(p.memory-t.size)
	if all && t.full {
		slots = max(t.slots*3/2, int(slotsPerKey*keys))
	}
	need := t.size + slots*t.slotBytes // The old slots are still there.
	if !p.gains(t.groups) && !all || need >= p.memory {
		return 0, false
	}
	p.limit = min(max(2*p.limit, need), p.memory)
	return slots, true
}

// next begins a round behind one that has made so many groups.
func (p *pace) next(groups int) {
	if p.gains(groups) {
		p.round, p.factor = 1, 1
		return
	}
	p.pass, p.round, p.factor = (p.round-1)*p.factor, 0, min(2*p.factor, 64)
}

// firstLimit is the size at which a table has to show that it is worth more.
const firstLimit = 4 << 20

// slotsPerKey leaves room for an estimate of the keys that is a little too low.
const slotsPerKey = 1.4

// firstSlots is how many a new table has.
const firstSlots = 8

// keysOf estimates how many keys there are, where so many records have had n different ones: were all keys equally
// frequent, k of them would give k(1 - exp(-in/k)). Where some are more frequent than others it is too little.
func keysOf(in, n int64) float64 {
	low, high := float64(n), float64(in)*float64(in)
	for high > 1.01*low {
		if k := math.Sqrt(low * high); -k*math.Expm1(-float64(in)/k) < float64(n) {
			low = k
		} else {
			high = k
		}
	}
	return low
}

// NewPartial returns a Partial. The error names the part of K or A whose size cannot be measured.
func NewPartial[K comparable, A any](opt PartialOptions[K, A]) (*Partial[K, A], error) {
	if opt.Emit == nil {
		return nil, errors.New("operator/batch: a Partial requires Emit")
	}
	if opt.New == nil {
		opt.New = func() (a A) { return a }
	}
	if opt.Memory <= 0 {
		opt.Memory = DefaultMemory
	}
	opt.Memory = max(opt.Memory, 16<<10)
	if opt.Gain <= 0 {
		opt.Gain = 0.25
	}
	keys, err := codec.For[K]()
	if err != nil {
		return nil, fmt.Errorf("operator/batch: groups: %w", err)
	}
	accs, err := codec.For[A]()
	if err != nil {
		return nil, fmt.Errorf("operator/batch: groups: %w", err)
	}
	p := &Partial[K, A]{opt: opt, pace: pace{memory: opt.Memory, gain: opt.Gain, limit: min(opt.Memory, firstLimit), factor: 1}, check: minCheck}
	p.table = flat[K, A]{keys: keys, accs: accs, floats: floatKeys[K]()}
	p.table.allocate(firstSlots)
	return p, nil
}

// Upsert returns the accumulator of a key whose hash is h, creating it if necessary. The pointer is valid until the
// next call.
func (p *Partial[K, A]) Upsert(h flow.Hash, key K) (*A, error) {
	if err := p.count(1); err != nil {
		return nil, err
	}
	return p.upsert(h, key)
}

// count counts records that come, and now and then the memory that accumulators have grown to.
func (p *Partial[K, A]) count(n int) error {
	p.stats.Records += int64(n)
	p.check -= n
	if p.check > 0 || p.table.accs.Pointerless() {
		return nil
	}
	p.check = max(minCheck, len(p.table.slots)/8)
	if p.pass > 0 {
		return nil
	}
	p.table.measure()
	if p.table.size() <= p.opt.Memory {
		return nil
	}
	return p.Flush()
}

func (p *Partial[K, A]) upsert(h flow.Hash, key K) (*A, error) {
	t, mark := &p.table, markOf(h)
	if p.pass > 0 || mark == 0 {
		return p.passBy(h, key)
	}
	p.round++
	at := t.find(mark, key)
	if t.tags[at] != 0 {
		return &t.slots[at].acc, nil
	}
	if t.n > 0 && (t.full() || t.size() > p.limit) {
		if err := p.full(); err != nil {
			return nil, err
		}
		if p.pass > 0 {
			// This one too: in the table it would leave behind records of its key that came later.
			return p.passBy(h, key)
		}
		at = t.find(mark, key)
	}
	t.take(at, mark, key)
	s := &t.slots[at]
	s.acc = p.opt.New()
	return &s.acc, nil
}

func (p *Partial[K, A]) passBy(h flow.Hash, key K) (*A, error) {
	p.pass = max(p.pass-1, 0)
	p.stats.Passed++
	return p.put(h, key, p.opt.New())
}

// put adds a group to those that are emitted next.
func (p *Partial[K, A]) put(h flow.Hash, key K, acc A) (*A, error) {
	if len(p.out.Values) >= emitBatch {
		if err := p.flush(); err != nil {
			return nil, err
		}
	}
	p.out.Values = append(p.out.Values, operator.KeyValue[K, A]{Key: key, Value: acc})
	p.out.Hashes = append(p.out.Hashes, h)
	return &p.out.Values[len(p.out.Values)-1].Value, nil
}

// full gives the table more memory, or empties it and decides whether the next records go by it.
func (p *Partial[K, A]) full() error {
	t := &p.table
	slots, ok := p.grow(filling{t.n, len(t.slots), t.slotBytes(), t.size(), t.full()})
	if !ok {
		p.next(t.n)
		return p.empty()
	}
	if slots > 0 {
		t.resize(slots)
	}
	return nil
}

// empty emits the groups of the table, and empties it.
func (p *Partial[K, A]) empty() error {
	t := &p.table
	for i := range t.slots {
		if s := &t.slots[i]; s.mark != 0 {
			if _, err := p.put(flow.Hash(s.mark^homeless), s.key, s.acc); err != nil {
				return err
			}
		}
	}
	p.limit = min(p.opt.Memory, firstLimit)
	t.reset(max(firstSlots, p.limit/2/t.slotBytes()))
	return p.flush()
}

// flush emits the groups that wait.
func (p *Partial[K, A]) flush() error {
	if len(p.out.Values) == 0 {
		return nil
	}
	p.stats.Groups += int64(len(p.out.Values))
	err := p.opt.Emit(&p.out)
	p.out.Reset()
	return err
}

// Flush emits all groups. It is called at the end of the input, and when the task is idle.
func (p *Partial[K, A]) Flush() error {
	p.round = 0
	return p.empty()
}

// Stats returns the statistics so far.
func (p *Partial[K, A]) Stats() PartialStats { return p.stats }
