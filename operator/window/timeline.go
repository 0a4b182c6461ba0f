package window

import (
	"reflect"
	"sort"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/state"
)

// timeline is the sessions of a key, in the order of time. That is how they are stored.
//
// To put one in or take one out moves all behind it, which with very many would take the longer
// the more there are. So where more than some would have to be moved, the list gets holes, and
// what is moved are those up to the next one. A hole is a session without length and contents,
// which stands between its neighbours in time as they do. The first slot of a list with holes is
// the border, a hole before all times. None is left at a barrier: see [sessions.Barrier].
type timeline struct {
	*layout.Slice
	of    *layout.Type
	moved *int64 // counts slots that were moved or looked at
}

// border is the window of the first slot of a list with holes.
var border = Window{flow.MinTime, flow.MinTime}

func (l timeline) at(i int) unsafe.Pointer { return l.of.At(l.Data, i) }
func (l timeline) window(i int) *Window    { return windowOf(l.at(i)) }
func (l timeline) hole(i int) bool         { w := l.window(i); return w.Start == w.End }
func (l timeline) holey() bool             { return l.Len > 0 && *l.window(0) == border }

// run is the slots [i, m) that have a time in common with w, holes among them. Records mostly
// belong to the newest session, so it looks from the end.
func (l timeline) run(w Window) (i, m int) {
	const steps = 4
	m = l.Len
	for m > 0 && l.window(m-1).Start >= w.End {
		m--
		if l.Len-m == steps {
			m = sort.Search(m, func(x int) bool { return l.window(x).Start >= w.End })
			break
		}
	}
	i = m
	for i > 0 && l.window(i-1).End > w.Start {
		i--
		if m-i == steps {
			i = sort.Search(i, func(x int) bool { return l.window(x).End > w.Start })
			break
		}
	}
	return i, m
}

// shift moves the slots [from, to) by one place, up or down.
func (l timeline) shift(from, to, by int) {
	if n := to - from; n > 0 {
		*l.moved += int64(n)
		l.of.Copy(l.at(from+by), l.at(from), n)
	}
}

// insert makes a slot at i by moving all behind it.
func (l timeline) insert(i int) {
	l.of.Grow(l.Slice, 1)
	l.Len++
	l.shift(i, l.Len-1, 1)
}

// take makes a slot in front of the one at i of a hole that is less than reach away, and returns
// where that is.
func (l timeline) take(i, reach int) (at int, ok bool) {
	for d := range reach {
		if j := i + d; j < l.Len && l.hole(j) {
			l.shift(i, j, 1)
			return i, true
		}
		if j := i - 1 - d; j > 0 && l.hole(j) {
			l.shift(j+1, i, -1)
			return i - 1, true
		}
	}
	return 0, false
}

// gather brings holes to i, from among as few slots around it as have enough of them. Without enough
// in all there are new ones.
func (l timeline) gather(i int) {
	const least, share = 64, 8 // one slot in eight must be a hole
	for size := least; size < l.Len; size *= 2 {
		from, to := max(1, i-size/2), min(l.Len, i+size/2)
		holes, before := 0, 0
		for x := from; x < to; x++ {
			switch {
			case l.hole(x):
				holes++
			case x < i:
				before++
			}
		}
		*l.moved += int64(to - from)
		if holes*share >= to-from {
			l.deal(from, to, before, holes)
			return
		}
	}
	l.spread()
}

// deal puts half of the holes among the slots [from, to) behind the first sessions there, since
// where one was put in others will be. The other half it spaces evenly, for those that come
// elsewhere.
func (l timeline) deal(from, to, before, holes int) {
	n := from
	for x := from; x < to; x++ {
		if !l.hole(x) {
			if n < x {
				l.of.Set(l.at(n), l.at(x))
			}
			n++
		}
	}
	n -= from
	*l.moved += int64(n)
	even, next := holes/2, to
	for c := n - 1; c >= 0; c-- {
		x := from + c + even*(c+1)/n
		if c >= before {
			x += holes - even
		}
		if x != from+c {
			l.of.Set(l.at(x), l.at(from+c))
		}
		for h := x + 1; h < next; h++ {
			l.empty(h, l.window(x).End)
		}
		next = x
	}
	for h := from; h < next; h++ {
		l.empty(h, l.window(next).Start)
	}
}

// empty makes a slot a hole at a time.
func (l timeline) empty(i int, at flow.Time) {
	l.of.Clear(l.at(i), 1)
	*l.window(i) = Window{at, at}
}

// spread puts a hole before each session.
func (l timeline) spread() {
	n := 0
	for x := range l.Len {
		if !l.hole(x) {
			n++
		}
	}
	to := layout.Slice{Data: l.of.Make(2*n + 1), Len: 2*n + 1, Cap: 2*n + 1}
	next := timeline{&to, l.of, l.moved}
	*next.window(0) = border
	n = 1
	for x := range l.Len {
		if !l.hole(x) {
			*next.window(n) = Window{l.window(x).Start, l.window(x).Start}
			l.of.Set(next.at(n+1), l.at(x))
			n += 2
		}
	}
	*l.moved += int64(l.Len)
	*l.Slice = to
}

// close takes all holes out.
func (l timeline) close() {
	n := 0
	for x := range l.Len {
		if !l.hole(x) {
			l.of.Set(l.at(n), l.at(x))
			n++
		}
	}
	*l.moved += int64(l.Len)
	paneList{l.Slice, l.of}.cut(n, l.Len)
}

// some reports whether a session is among the slots [i, m).
func (l timeline) some(i, m int) bool {
	for i < m && l.hole(i) {
		i++
	}
	return i < m
}

// remove takes the session at i out. Those before it are gone already, but for holes. It reports
// whether any is left.
func (l timeline) remove(i int) bool {
	if !l.holey() {
		paneList{l.Slice, l.of}.drop(i + 1)
		return l.Len > 0
	}
	for i+1 < l.Len && l.hole(i+1) {
		i++
	}
	paneList{l.Slice, l.of}.drop(i) // what is at i becomes the border
	l.of.Clear(l.Data, 1)
	*l.window(0) = border
	return l.Len > 1
}

// keys is a list of keys with their hashes.
type keys struct {
	of     *layout.Type
	own    func(k unsafe.Pointer)
	hashes []flow.Hash
	list   layout.Slice
}

func keysOf(t reflect.Type) keys { return keys{of: layout.Of(t), own: state.OwnAt(t)} }

// add adds a copy of the key at k.
func (l *keys) add(h flow.Hash, k unsafe.Pointer) {
	l.of.Grow(&l.list, 1)
	at := l.of.At(l.list.Data, l.list.Len)
	l.of.Set(at, k)
	l.own(at)
	l.list.Len++
	l.hashes = append(l.hashes, h)
}

// each calls f for all keys, and forgets them.
func (l *keys) each(f func(h flow.Hash, k unsafe.Pointer)) {
	for i, h := range l.hashes {
		f(h, l.of.At(l.list.Data, i))
	}
	l.hashes = nil
	l.list = layout.Slice{}
}
