package batch

import (
	"errors"
	"fmt"
	"math"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/operator"
)

// PartialOptions configure a Partial. Emit is needed.
type PartialOptions[K comparable, A any] struct {
	// New makes an empty accumulator. Default: the zero value.
	New func() A
	// Emit takes groups, with the hashes of their keys, in batches that are lent. A key
	// may come in many of them.
	Emit func(b *flow.Batch[operator.KeyValue[K, A]]) error
	// Memory is the budget in bytes. Default 64 MB. Only a table that makes less of the
	// records, or will do so once it has all keys, grows beyond 4 MB.
	Memory int
	// Gain is what share of the records has to go away for the table to be used.
	// Default 0.25.
	Gain float64
}

// PartialStats says what it has brought.
type PartialStats struct {
	Records int64 // in
	Groups  int64 // out
	// Passed is how many of the records went by the table.
	Passed int64
}

// Partial aggregates in front of an exchange. It is a table that is emitted when the memory is full.
// Where it does not make enough less of the records, for their keys hardly repeat, it
// lets records pass, each as a group of its own, and tries again later: after as many
// as it took to find out, then twice as many, up to 64 times.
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
	keys, beside := keysOf(p.round-1, int64(t.groups)), float64(t.size-t.slots*t.slotBytes)/float64(t.groups)
	all := keys*(2*float64(t.slotBytes)+beside) < 0.8*float64(p.memory-t.size)
	if all && t.full {
		slots = max(t.slots*3/2, int(2*keys))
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

// NewPartial makes a Partial. The error names the part of K or A that has no size.
func NewPartial[K comparable, A any](opt PartialOptions[K, A]) (*Partial[K, A], error) {
	if opt.Emit == nil {
		return nil, errors.New("operator/batch: a partial aggregation needs to emit")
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
	p.table = flat[K, A]{slots: make([]slot[K, A], firstSlots), keys: keys, accs: accs, floats: floatKeys[K]()}
	return p, nil
}

// Upsert finds the accumulator of a key, whose hash is h, or makes it. It is to be
// changed before the next call.
func (p *Partial[K, A]) Upsert(h flow.Hash, key K) (*A, error) {
	if err := p.count(1); err != nil {
		return nil, err
	}
	return p.upsert(h, key)
}

// count counts records that come, and now and then the memory that accumulators have grown to.
func (p *Partial[K, A]) count(n int) error {
	p.stats.Records += int64(n)
	if p.check -= n; p.check > 0 || p.table.accs.Pointerless() {
		return nil
	}
	p.check = max(minCheck, len(p.table.slots)/8)
	if p.pass > 0 {
		return nil
	}
	if p.table.measure(); p.table.size() <= p.opt.Memory {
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
	s := t.find(mark, key)
	if s.mark != 0 {
		return &s.acc, nil
	}
	if t.n > 0 && (t.full() || t.size() > p.limit) {
		if err := p.full(); err != nil {
			return nil, err
		}
		if p.pass > 0 {
			// This one too: in the table it would leave behind records of its key that came later.
			return p.passBy(h, key)
		}
		s = t.find(mark, key)
	}
	t.take(s, mark, key)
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

// Flush emits all groups: at the end of the input, and when there is nothing else to do.
func (p *Partial[K, A]) Flush() error {
	p.round = 0
	return p.empty()
}

// Stats says what it has brought so far.
func (p *Partial[K, A]) Stats() PartialStats { return p.stats }
