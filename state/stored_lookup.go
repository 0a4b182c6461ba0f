package state

import (
	"errors"
	"fmt"
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// Lookup reads entries of one state by their serialized keys, for queryable state. It can be created and given keys on
// any goroutine. [Lookup.Run] must be called on the goroutine of the store's task, between calls on its states;
// [Lookup.RunIn] reads a [View] and can be called on any goroutine.
//
// A lookup has no side effects on the state: entries read from disk are not cached, and no TTL is refreshed.
type Lookup struct {
	of     readable
	f      format
	asked  unsafe.Pointer // entries with the keys, and parts, that are asked for
	hashes []flow.Hash
	parts  []bool // whether one part is asked for

	out   []byte
	found []span
	key   []byte
	err   error
}

// span is one entry in a Lookup's out: its part ends where its value begins.
type span struct {
	of                int // number of the key
	start, value, end int
}

// MaxLookup is the maximum total size of the entries of one Lookup, in bytes.
const MaxLookup = 16 << 20

var (
	// ErrOtherKey indicates that a key, namespace or map key does not have the state's type.
	ErrOtherKey = errors.New("state: wrong key type")
	// ErrWhichPart indicates that a lookup needs a namespace. In a state with several values per key, such as window
	// state, the values of a key are not stored together in memory.
	ErrWhichPart = errors.New("state: values are stored by key and namespace, so the lookup requires both")
	// ErrTooMuch indicates that the requested entries exceed MaxLookup bytes.
	ErrTooMuch = errors.New("state: the lookup result is too large")
	// ErrNoLookup indicates that a state does not support lookups by key, as is the case for timers.
	ErrNoLookup = errors.New("state: this state cannot be looked up by key")
)

// readable is a state that can be looked up.
type readable interface {
	Resident
	form() *format
	// lookUp finds what the state has for key i of l, which is at k, and its part, at n.
	lookUp(l *Lookup, i int, k, n unsafe.Pointer)
}

// Lister is a [Store] that lists its registered states. It is called from the goroutine of the store's task.
type Lister interface {
	Residents() []Resident
}

// NewLookup returns a Lookup for up to n keys of a state.
func NewLookup(r Resident, n int) (*Lookup, error) {
	of, ok := readableOf(r)
	if !ok {
		return nil, fmt.Errorf("%w: %s", ErrNoLookup, r.Descriptor())
	}
	l := &Lookup{of: of, f: *of.form(), hashes: make([]flow.Hash, 0, n), parts: make([]bool, 0, n)}
	if l.f.settled != nil {
		l.f.settled = l.f.shape.Make(1)
	}
	l.asked = l.f.shape.Make(n)
	return l, nil
}

// Add adds a key and returns its hash. If part is not nil, it selects one namespace or one map key. The only error is
// ErrOtherKey.
func (l *Lookup) Add(key, part []byte) (flow.Hash, error) {
	i := len(l.hashes)
	e := l.f.shape.At(l.asked, i)
	rest, err := l.f.key.Decode(key, e)
	if err != nil || len(rest) > 0 {
		return 0, fmt.Errorf("%w: %s has keys of type %s", ErrOtherKey, l.f.desc, l.f.key.Schema())
	}
	if part != nil {
		if rest, err = l.f.ns.Decode(part, l.f.shape.nameOf(e)); err != nil || len(rest) > 0 {
			return 0, fmt.Errorf("%w: %s has a %s of type %s", ErrOtherKey, l.f.desc, l.f.desc.Kind.part(), l.f.ns.Schema())
		}
	}
	h := l.f.shape.hashOf(e)
	l.hashes, l.parts = append(l.hashes, h), append(l.parts, part != nil)
	return h, nil
}

// Run looks up all keys in the live state.
func (l *Lookup) Run() (err error) {
	defer caught(l.f.desc, &err)
	for i := range l.hashes {
		e := l.f.shape.At(l.asked, i)
		l.of.lookUp(l, i, e, l.f.shape.nameOf(e))
		if l.err != nil {
			return l.err
		}
	}
	return nil
}

// RunIn looks up all keys in a snapshot view.
func (l *Lookup) RunIn(v View) error {
	for i, h := range l.hashes {
		prefix, collect := l.collector(i)
		err := v.Each(l.f.desc, flow.KeyGroupOf(h, v.MaxParallelism()), prefix, nil, collect)
		if err := errors.Join(err, l.err); err != nil {
			return err
		}
	}
	return nil
}

// collector returns the prefix of the serialized entries of key i, and a function that notes such an entry.
func (l *Lookup) collector(i int) (prefix []byte, collect func(key, value []byte) bool) {
	e := l.f.shape.At(l.asked, i)
	l.key = l.f.appendOwner(l.key[:0], e)
	owner := len(l.key)
	if l.parts[i] {
		l.key = l.f.appendKey(l.key[:0], e, l.f.shape.nameOf(e))
	}
	return l.key, func(key, value []byte) bool {
		l.add(i, func(dst []byte) []byte { return append(dst, key[owner:]...) }, func(dst []byte) []byte { return append(dst, value...) })
		return l.err == nil
	}
}

// Each calls f for every entry that was found, with the index of its key. expires is 0 for entries without a TTL.
// Entries that have expired at now are skipped. The slices belong to l.
func (l *Lookup) Each(now flow.Time, f func(i int, part, value []byte, expires flow.Time)) error {
	for _, s := range l.found {
		part := l.out[s.start:s.value]
		value := l.out[s.value:s.end]
		at := flow.Time(0)
		if l.f.life.after > 0 {
			var err error
			if at, value, err = expiry(value); err != nil {
				return l.f.corrupt("value", err)
			}
			if at <= now {
				continue
			}
		}
		f(s.of, part, value, at)
	}
	return nil
}

// add notes an entry; part and value append theirs.
func (l *Lookup) add(i int, part, value func([]byte) []byte) {
	s := span{of: i, start: len(l.out)}
	l.out = part(l.out)
	s.value = len(l.out)
	l.out = value(l.out)
	s.end = len(l.out)
	l.found = append(l.found, s)
	if len(l.out) > MaxLookup {
		l.err = fmt.Errorf("%w: %s has more than %d MB for the requested keys", ErrTooMuch, l.f.desc, MaxLookup>>20)
	}
}

// here notes an entry that is in memory.
func (l *Lookup) here(i int, n, v unsafe.Pointer) {
	l.add(i, func(dst []byte) []byte {
		if l.f.bare() {
			return dst
		}
		return l.f.ns.Append(dst, n)
	}, func(dst []byte) []byte { return l.f.value.Append(dst, v) })
}

func (c *cells) form() *format { return &c.f }

func (c *cells) lookUp(l *Lookup, i int, k, n unsafe.Pointer) {
	if !c.f.bare() && !l.parts[i] {
		l.err = fmt.Errorf("%w: %s", ErrWhichPart, c.f.desc)
		return
	}
	t, h := &c.t, l.hashes[i]
	s, at := t.find(h, k, n)
	switch {
	case s != nil:
		if t.pages == nil || s.marks[at]&gone == 0 {
			l.here(i, n, t.valueOf(s.at(at)))
		}
	case t.pages != nil && !t.complete() && t.pages.departed.has(t.place(h, n)):
		l.key = l.f.appendKey(l.key[:0], k, n)
		if value, ok := t.pages.Disk.Get(flow.KeyGroupOf(h, t.pages.MaxParallelism), l.key); ok {
			owner := len(l.f.appendOwner(nil, k))
			l.add(i, func(dst []byte) []byte { return append(dst, l.key[owner:]...) }, func(dst []byte) []byte { return append(dst, value...) })
		}
	}
}

func (m *submaps) form() *format { return &m.f }

func (m *submaps) lookUp(l *Lookup, i int, k, n unsafe.Pointer) {
	h := l.hashes[i]
	if m.p != nil {
		m.p.lending++ // so that what is on disk stays there
		defer func() { m.p.lending-- }()
	}
	if l.parts[i] {
		if v := m.pairs.value.Make(1); m.get(h, k, n, v) {
			l.here(i, n, v)
		}
		return
	}
	m.each(h, k, func(u, v unsafe.Pointer) bool {
		l.here(i, u, v)
		return l.err == nil
	})
}

var (
	_ readable = (*cells)(nil)
	_ readable = (*expiring)(nil)
	_ readable = (*lists)(nil)
	_ readable = (*submaps)(nil)
	_ readable = (*expiringMaps)(nil)
)
