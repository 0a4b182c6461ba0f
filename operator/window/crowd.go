package window

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/state"
)

// crowd keeps, for each window, the keys that have something in it, and fires
// windows as a whole.
//
// Aligned windows of all keys end at the same moments. A timer for each key and
// window would cost more than the aggregate itself, and a table for each window
// could not be found again in a snapshot. So there is one timer and one list of
// keys for each window and key group: both are kept under a [delegate] of the key
// group, and so are stored, moved and rescaled with its keys.
//
// The lists are hints: a key may be there twice, or no longer have anything in
// the window. The cells know.
type crowd struct {
	delegates []delegate
	lists     *state.Untyped // of members, by delegate and window
	timers    *state.Timers[uint64, int64]
	member    *layout.Type
	key       *layout.Type
	own       func(k unsafe.Pointer) // see state.Own

	// current has a bit for each key group that has the timer of the window and
	// time added last.
	current   []uint64
	currentJ  int64
	currentAt flow.Time

	firing layout.Slice
	// ahead, if set, is told whose cells are looked for next.
	ahead  func(hashes []flow.Hash, window unsafe.Pointer)
	hashes []flow.Hash
}

type member[K comparable] struct {
	Hash flow.Hash `msgpack:"h"`
	Key  K         `msgpack:"k"`
}

// memberKey is where the key of a member is.
const memberKey = unsafe.Sizeof(flow.Hash(0))

func openCrowd(s state.Store, kept *kept, delegates []delegate, op flow.OperatorID, name string) (*crowd, error) {
	c := &crowd{delegates: delegates, currentJ: noWindow, own: state.OwnAt(kept.key), member: layout.Of(kept.member), key: layout.Of(kept.key)}
	c.current = make([]uint64, (len(delegates)+63)/64)
	var err error
	if c.lists, err = state.NewUntyped(s, state.Descriptor{Operator: op, Name: name + ".keys"},
		reflect.TypeFor[uint64](), reflect.TypeFor[int64](), reflect.SliceOf(kept.member)); err != nil {
		return nil, fmt.Errorf("window: lists of keys: %w", err)
	}
	if c.timers, err = state.NewTimers[uint64, int64](s, state.Descriptor{Operator: op, Name: name + ".fire"}); err != nil {
		return nil, fmt.Errorf("window: timers: %w", err)
	}
	return c, nil
}

// part is what a crowd keeps of a window for one key group.
type part struct {
	delegate
	window int64
}

// partOf is the part that a key with hash h has in window j.
func (c *crowd) partOf(h flow.Hash, j int64) part {
	return part{c.delegates[flow.KeyGroupOf(h, len(c.delegates))], j}
}

// add puts a key into window j and sees to a timer at at.
func (c *crowd) add(h flow.Hash, k unsafe.Pointer, j int64, at flow.Time) {
	p := c.partOf(h, j)
	list, _ := state.RefOf[uint64, int64, layout.Slice](c.lists, p.hash, p.key, j)
	c.member.Grow(list, 1)
	m := c.member.At(list.Data, list.Len)
	list.Len++
	*(*flow.Hash)(m) = h
	to := unsafe.Add(m, memberKey)
	c.key.Set(to, k)
	c.own(to)
	c.see(p, at)
}

// see sees to a timer at at for p.
func (c *crowd) see(p part, at flow.Time) {
	if p.window != c.currentJ || at != c.currentAt {
		c.currentJ = p.window
		c.currentAt = at
		clear(c.current)
	}
	g := flow.KeyGroupOf(p.hash, len(c.delegates))
	word, bit := &c.current[g/64], uint64(1)<<(g%64)
	if *word&bit == 0 {
		*word |= bit
		c.timers.Add(p.hash, p.key, p.window, at)
	}
}

// due removes and returns the timer that is due first.
func (c *crowd) due(upTo flow.Time) (p part, at flow.Time, ok bool) {
	p.hash, p.key, p.window, at, ok = c.timers.Pop(upTo)
	if ok && p.window == c.currentJ {
		c.currentJ = noWindow // its bits may now be wrong
	}
	return p, at, ok
}

// over removes all that is due, with the lists that it may have, and reports whether there was anything.
func (c *crowd) over(upTo flow.Time) (any bool) {
	for {
		p, _, ok := c.due(upTo)
		if !ok {
			return any
		}
		any = true
		c.lists.Delete(p.hash, unsafe.Pointer(&p.key), unsafe.Pointer(&p.window))
	}
}

// members calls f for the keys of p. Keys may be added meanwhile. With forget the list of p is
// removed before.
func (c *crowd) members(p part, forget bool, f func(h flow.Hash, k unsafe.Pointer)) {
	c.firing.Len = 0
	if list := (*layout.Slice)(c.lists.Find(p.hash, unsafe.Pointer(&p.key), unsafe.Pointer(&p.window))); list != nil {
		c.member.Grow(&c.firing, list.Len)
		c.member.Copy(c.firing.Data, list.Data, list.Len)
		c.firing.Len = list.Len
	}
	if forget {
		c.lists.Delete(p.hash, unsafe.Pointer(&p.key), unsafe.Pointer(&p.window))
	}
	n := c.firing.Len
	for i := range n {
		if c.ahead != nil && i%state.AtOnce == 0 {
			c.hashes = c.hashes[:0]
			for j := i; j < min(i+state.AtOnce, n); j++ {
				c.hashes = append(c.hashes, *(*flow.Hash)(c.member.At(c.firing.Data, j)))
			}
			c.ahead(c.hashes, unsafe.Pointer(&p.window))
		}
		m := c.member.At(c.firing.Data, i)
		f(*(*flow.Hash)(m), unsafe.Add(m, memberKey))
	}
	c.member.Forget(c.firing.Data, n)
}
