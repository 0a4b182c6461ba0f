package ordered

import "github.com/weirflow/weir/flow"

// Set is the multiset of one key: distinct values in byte order, each with a count other than 0. Counts may be
// negative, but [Set.Rank] and [Set.Select] are meaningful only if none is.
//
// Values that are passed to a method that modifies the set must not be strings that the set has returned.
type Set struct {
	m    *Multisets
	hash flow.Hash
	key  string
	root page // nil until it is loaded
	// expected is the number of bytes that announced insertions have yet to add.
	expected int
}

// Key returns the key of the set, and its hash.
func (s *Set) Key() (flow.Hash, string) { return s.hash, s.key }

// Empty reports whether the set has no values.
func (s *Set) Empty() bool { return s.load(rootNumber).len() == 0 }

// Count returns the count of a value, or 0 if it is absent.
func (s *Set) Count(value string) int64 {
	leaf, _ := s.leaf(value)
	if i, found := leaf.search(value); found {
		return leaf.count(i)
	}
	return 0
}

// Rank returns the total count of the values that are less than value.
func (s *Set) Rank(value string) (rank int64) {
	p := s.load(rootNumber)
	for p.level() > 0 {
		i := p.route(value)
		rank += p.sum(0, i)
		p = s.load(p.child(i))
	}
	i, _ := p.search(value)
	return rank + p.sum(0, i)
}

// Select returns the value at a position. Positions start at 0, and a value occupies as many as its count.
func (s *Set) Select(position int64) (value string, ok bool) {
	for p := s.load(rootNumber); ; {
		i := 0
		for ; i < p.len() && position >= p.count(i); i++ {
			position -= p.count(i)
		}
		switch {
		case i == p.len():
			return "", false
		case p.level() == 0:
			return p.value(i), true
		}
		p = s.load(p.child(i))
	}
}

// leaf returns the leaf whose range contains value, and the exclusive end of that range, or "" for the last leaf.
func (s *Set) leaf(value string) (p page, end string) {
	for p = s.load(rootNumber); p.level() > 0; {
		i := p.route(value)
		if i+1 < p.len() {
			end = p.separator(i + 1)
		}
		p = s.load(p.child(i))
	}
	return p, end
}

// Expect announces the insertion of a value, so that several insertions enlarge a small set only once. It affects only
// performance.
func (s *Set) Expect(value string) { s.expected += len(value) + slotSize }

// Add adds n, which may be negative, to the count of a value, and returns the previous count. The value is copied.
func (s *Set) Add(value string, n int64) (previous int64) {
	if n == 0 {
		return s.Count(value)
	}
	number, stored, last := s.descend(value, n)
	leaf := *stored
	i, found := leaf.search(value)
	if !found {
		leaf = s.reserve(number, leaf, len(value)+slotSize).insert(i, value, n)
		s.update(number, stored, leaf)
		if leaf.overfull() {
			s.split(number, leaf, last && i == leaf.len()-1)
		}
		return 0
	}
	if previous = leaf.count(i); previous+n != 0 {
		leaf.addCount(i, n)
	} else {
		s.remove(number, stored, i, i+1)
	}
	return previous
}

// reserve returns a leaf with capacity for an insertion of the given size. A root also gets capacity for the announced
// insertions, and a new one reuses the memory of the root that was deleted last, if that fits well.
func (s *Set) reserve(number int64, leaf page, size int) page {
	if number != rootNumber {
		return leaf
	}
	need := max(size, min(s.expected, 2*leafSize))
	s.expected = max(s.expected-size, 0)
	if spare := s.m.spare; leaf.len() == 0 && headerSize+need <= cap(spare) && cap(spare) <= 2*need {
		s.m.spare = nil
		return append(spare[:0], leaf...)
	}
	if len(leaf)+size > cap(leaf) {
		return leaf.grow(need)
	}
	return leaf
}

// descend marks the pages on the path to a value as modified, records the path, and adds n to the counts along it. It
// returns the leaf, and whether that is the last one.
func (s *Set) descend(value string, n int64) (number int64, stored *page, last bool) {
	s.m.path = s.m.path[:0]
	last = true
	for stored = s.modify(rootNumber); stored.level() > 0; stored = s.modify(number) {
		p := *stored
		i := p.route(value)
		p.addCount(i, n)
		s.m.path = append(s.m.path, pathEntry{number, p, i})
		number = p.child(i)
		last = last && i == p.len()-1
	}
	return number, stored, last
}

// split divides the overfull page at the end of the path, and then its ancestors as necessary. If values are being
// appended in ascending order, it leaves the left page full.
func (s *Set) split(number int64, p page, appending bool) {
	for depth := len(s.m.path); p.overfull(); depth-- {
		at := p.len() / 2
		if appending {
			at = p.len() - 1
		}
		left, right, separator := p.divide(at, appending && depth > 0)
		rightNumber := s.root.lastNumber() + 1
		s.store(rightNumber, right)
		if depth == 0 {
			leftNumber := rightNumber + 1
			s.store(leftNumber, left)
			root := newPage(p.level()+1, 0).insertChild(0, leftNumber, "", left.total())
			root.setLastNumber(leftNumber)
			s.store(rootNumber, root.insertChild(1, rightNumber, separator, right.total()))
			return
		}
		s.root.setLastNumber(rightNumber) // descend has marked the root as modified
		s.store(number, left)
		parent := s.m.path[depth-1]
		parent.page.addCount(parent.index, -right.total())
		number, p = parent.number, parent.page.insertChild(parent.index+1, rightNumber, separator, right.total())
		s.store(number, p)
	}
}

// remove deletes the entries in [from, to) from the leaf at the end of the path, and then the pages that became empty.
func (s *Set) remove(number int64, stored *page, from, to int) {
	if to-from < stored.len() {
		s.update(number, stored, stored.remove(from, to))
		return
	}
	if number == rootNumber {
		s.m.spare = *stored
	}
	depth := len(s.m.path) - 1
	for s.delete(number); depth >= 0 && s.m.path[depth].page.len() == 1; depth-- {
		s.delete(s.m.path[depth].number)
	}
	if depth < 0 {
		return
	}
	parent := s.m.path[depth]
	s.store(parent.number, parent.page.remove(parent.index, parent.index+1))
	for s.root.level() > 0 && s.root.len() == 1 {
		only := s.root.child(0)
		root := s.load(only)
		root = root.slice(0, root.len())
		root.setLastNumber(s.root.lastNumber())
		s.delete(only)
		s.store(rootNumber, root)
	}
}

// DeleteBefore removes all values that are less than end.
func (s *Set) DeleteBefore(end string) {
	for {
		leaf, _ := s.leaf("")
		n, _ := leaf.search(end)
		more := n == leaf.len()
		if n == 0 || !s.deleteEntries("", leaf, 0, n) || !more {
			return
		}
	}
}

// DeleteFrom removes all values that are not less than start.
func (s *Set) DeleteFrom(start string) {
	for c := s.Seek(start); c.Valid(); c = s.Seek(start) {
		if !s.deleteEntries(c.Value(), c.leaf, c.index, c.leaf.len()) || c.end == "" {
			return
		}
	}
}

// deleteEntries removes the entries in [from, to) from the leaf whose range contains value. It returns false if the
// leaf was lost to an I/O error.
func (s *Set) deleteEntries(value string, leaf page, from, to int) bool {
	number, stored, _ := s.descend(value, -leaf.sum(from, to))
	if stored.len() != leaf.len() {
		return false
	}
	s.remove(number, stored, from, to)
	return true
}

// Clear removes all values.
func (s *Set) Clear() {
	if !s.Empty() {
		s.deleteChildren(s.root)
		s.delete(rootNumber)
	}
}
