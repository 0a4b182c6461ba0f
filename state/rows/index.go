package rows

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/keyhash"
	"github.com/weirflow/weir/state"
)

const (
	rootNumber = 0

	// Small leaves are searched faster and make checkpoints smaller, and large ones take less memory for each entry. An
	// index has small leaves until it has manyPages.
	smallLeaf, largeLeaf = 320, 1024
	manyPages            = 2048
)

// emptyLeaf stands for a page that does not exist. It has no spare capacity, so an insertion copies it.
var emptyLeaf = []byte{0}

// index is the B+ trees of a table. A page is removed when it becomes empty, and pages are never merged.
type index struct {
	pages *state.Cells[uint64, uint64, []byte] // by owner and page number
	// stored replaces pages in the reader of a snapshot.
	stored func(g flow.KeyGroup, number uint64) []byte
	owners []uint64
	// version counts the modifications, so that a cursor knows when to search again.
	version uint64
	// capacity is that of all pages. It is meaningful only without a disk.
	capacity int64
	accesses int64
	path     []ancestor
	ahead    *lookahead // nil unless keys have been prefetched
}

// ancestor is an inner page on the path to a leaf, with the index of the child that the path follows.
type ancestor struct {
	number uint64
	page   inner
	child  int
}

// leafRange is a leaf with the range of its keys. A bound is nil at either end of the tree.
type leafRange struct {
	number       uint64
	leaf         []byte
	lower, upper []byte
}

func (x *index) load(g flow.KeyGroup, number uint64) []byte {
	x.accesses++
	if x.stored != nil {
		return x.stored(g, number)
	}
	if page := x.pages.Find(keyhash.OfWord(x.owners[g]), x.owners[g], number); page != nil {
		return *page
	}
	return emptyLeaf
}

// modify must precede any change of a page's bytes, which a checkpoint may still need. The result is passed to assign.
func (x *index) modify(g flow.KeyGroup, number uint64) *[]byte {
	x.version++
	x.accesses++
	place, _ := x.pages.Ref(keyhash.OfWord(x.owners[g]), x.owners[g], number)
	return place
}

func (x *index) assign(place *[]byte, page []byte) {
	x.capacity += int64(cap(page) - cap(*place))
	*place = page
}

// store sets a page to bytes that it did not have before.
func (x *index) store(g flow.KeyGroup, number uint64, page []byte) {
	x.assign(x.modify(g, number), page)
}

func (x *index) delete(g flow.KeyGroup, number uint64) {
	x.store(g, number, nil)
	x.pages.Delete(keyhash.OfWord(x.owners[g]), x.owners[g], number)
}

// descend finds the leaf whose range contains a key, and records the path to it.
func (x *index) descend(g flow.KeyGroup, key []byte) (r leafRange) {
	x.path = x.path[:0]
	for r.leaf = x.load(g, rootNumber); isInner(r.leaf); r.leaf = x.load(g, r.number) {
		p := inner(r.leaf)
		i := p.route(key)
		x.path = append(x.path, ancestor{r.number, p, i})
		r.follow(i)
	}
	return r
}

// follow narrows the range of an inner page to that of a child, which has yet to be loaded.
func (r *leafRange) follow(child int) {
	p := inner(r.leaf)
	if child > 0 {
		r.lower = p.separator(child)
	}
	if child+1 < p.len() {
		r.upper = p.separator(child + 1)
	}
	r.number = p.child(child)
}

func (x *index) overfull(leafSize int) bool {
	return leafSize > largeLeaf || leafSize > smallLeaf && x.pages.Len() < manyPages
}

// split divides the leaf of a key near an offset, and then its ancestors as necessary.
func (x *index) split(g flow.KeyGroup, key []byte, offset int) {
	r := x.descend(g, key)
	left, right, separator := divideLeaf(r.leaf, offset)
	if separator == nil {
		return
	}
	x.reshape(g)
	last := uint64(rootNumber)
	if len(x.path) > 0 {
		root := x.path[0].page
		last = root.lastNumber()
		x.assign(x.modify(g, rootNumber), root)
		root.setLastNumber(last + uint64(len(x.path)))
	}
	number := r.number
	for _, parent := range slices.Backward(x.path) {
		last++
		x.store(g, number, left)
		x.store(g, last, right)
		number = parent.number
		place := x.modify(g, number)
		p := parent.page.insert(parent.child+1, last, separator)
		x.assign(place, p)
		if !p.overfull() {
			return
		}
		half := p.len() / 2
		separator = p.separator(half)
		left = slices.Clone(slices.Clone(p).remove(half, p.len()))
		right = slices.Clone(slices.Clone(p).remove(0, half))
	}
	x.store(g, last+1, left)
	x.store(g, last+2, right)
	root := newInner().insert(0, last+1, nil).insert(1, last+2, separator)
	root.setLastNumber(last + 2)
	x.store(g, rootNumber, root)
}

// removeLeaf deletes the leaf of a key, and the ancestors that have no other child.
func (x *index) removeLeaf(g flow.KeyGroup, key []byte) {
	x.reshape(g)
	x.delete(g, x.descend(g, key).number)
	for _, parent := range slices.Backward(x.path) {
		if parent.page.len() > 1 {
			place := x.modify(g, parent.number)
			x.assign(place, parent.page.remove(parent.child, parent.child+1))
			x.shorten(g)
			return
		}
		x.delete(g, parent.number)
	}
}

// shorten replaces a root that has one child by that child.
func (x *index) shorten(g flow.KeyGroup) {
	for root := inner(x.load(g, rootNumber)); isInner(root) && root.len() == 1; {
		only := inner(slices.Clone(x.load(g, root.child(0))))
		if isInner(only) {
			only.setLastNumber(root.lastNumber())
		}
		x.delete(g, root.child(0))
		x.store(g, rootNumber, only)
		root = only
	}
}
