package lsm

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"
)

const (
	// radixFrom is the number of entries from which a radix pass is faster than insertion sort.
	radixFrom = 24
	// radixBits is the widest digit. Its counters fit the first-level cache.
	radixBits = 11
	// reloadFrom is the number of entries with equal prefixes from which their next eight bytes are loaded for another radix sort.
	reloadFrom = 8
)

// sort puts the entries in the order of the database. It partitions them by key group first, so that the later passes
// stay within the CPU caches.
func (p *part) sort(groups int) {
	ends := make([]int, groups+1)
	for _, r := range p.refs {
		ends[int(r.group)-int(p.first)+1]++
	}
	largest := 0
	for i := 1; i < len(ends); i++ {
		largest = max(largest, ends[i])
		ends[i] += ends[i-1]
	}
	sorted := make([]ref, len(p.refs))
	for _, r := range p.refs {
		i := int(r.group) - int(p.first)
		sorted[ends[i]] = r
		ends[i]++
	}
	p.came, p.refs = p.refs, sorted
	start := 0
	for _, end := range ends[:groups] {
		p.order(sorted[start:end], p.came[:largest], 0)
		start = end
	}
}

// order sorts entries of one key group whose keys are equal before the offset from, at which their heads begin. It reads
// a key only if its head is not unique. scratch is at least as long as refs.
func (p *part) order(refs, scratch []ref, from int) {
	sortByHead(refs, scratch)
	for len(refs) > 0 {
		n := 1
		for n < len(refs) && refs[n].head == refs[0].head && refs[n].id == refs[0].id {
			n++
		}
		if same := refs[:n]; n >= reloadFrom && p.loadHeads(same, from+8) {
			p.order(same, scratch, from+8)
		} else if n > 1 {
			slices.SortFunc(same, p.compare)
		}
		refs = refs[n:]
	}
}

// sortByHead sorts by state id and head. It is an MSD radix sort whose digit starts at the highest bit that differs.
func sortByHead(refs, scratch []ref) {
	if len(refs) < radixFrom {
		insertionSort(refs)
		return
	}
	var ids uint16
	var heads uint64
	for _, r := range refs {
		ids = ids | (r.id ^ refs[0].id)
		heads = heads | (r.head ^ refs[0].head)
	}
	differing := heads
	if ids != 0 {
		differing = uint64(ids)
	}
	if differing == 0 {
		return
	}
	width := min(bits.Len(uint(len(refs)))-1, radixBits, bits.Len64(differing))
	shift := uint(bits.Len64(differing) - width)
	mask := uint64(1)<<width - 1
	digit := func(r ref) uint64 {
		if ids != 0 {
			return uint64(r.id) >> (shift & 63) & mask
		}
		return r.head >> (shift & 63) & mask
	}
	var small [1<<6 + 1]int32 // Most calls are for few entries, and must not clear all counters.
	ends := small[:]
	if width > 6 {
		ends = new([1<<radixBits + 1]int32)[:]
	}
	ends = ends[:mask+2]
	for _, r := range refs {
		ends[digit(r)+1]++
	}
	for i := 1; i < len(ends); i++ {
		ends[i] += ends[i-1]
	}
	for _, r := range refs {
		d := digit(r)
		scratch[ends[d]] = r
		ends[d]++
	}
	copy(refs, scratch)
	start := int32(0)
	for _, end := range ends[:mask+1] {
		if end-start > 1 {
			sortByHead(refs[start:end], scratch)
		}
		start = end
	}
}

func insertionSort(refs []ref) {
	for i := 1; i < len(refs); i++ {
		r, j := refs[i], i
		for ; j > 0 && (r.id < refs[j-1].id || r.id == refs[j-1].id && r.head < refs[j-1].head); j-- {
			refs[j] = refs[j-1]
		}
		refs[j] = r
	}
}

// loadHeads makes the heads begin at the offset from, and reports whether any key is longer than that.
func (p *part) loadHeads(refs []ref, from int) bool {
	longer := false
	for i := range refs {
		if i%touched == 0 {
			p.touch(refs[i:])
		}
		key, _ := p.entry(refs[i])
		if len(key) > from {
			refs[i].head = headOf(key[from:])
			longer = true
		} else {
			refs[i].head = 0
		}
	}
	return longer
}

// compare orders entries with equal heads. Entries with equal keys stay in the order in which they were added.
func (p *part) compare(a, b ref) int {
	ka, _ := p.entry(a)
	kb, _ := p.entry(b)
	return cmp.Or(bytes.Compare(ka, kb), cmp.Compare(a.at, b.at))
}
