package extsort

// Ref represents a record while it is sorted.
type Ref struct {
	// Prefix is the sort key, or eight bytes of it.
	Prefix uint64
	// At locates the record.
	At uint64
}

// RefSize is the size of a Ref in bytes.
const RefSize = 16

// SortRefs is a stable radix sort by Prefix, of fewer than 2^32 references. spare must be as long as refs, and is
// overwritten. Bytes that are equal in all prefixes are skipped, so small numbers need few passes.
func SortRefs(refs, spare []Ref) {
	if len(refs) < 2 {
		return
	}
	var counts [8][256]uint32
	for _, r := range refs {
		p := r.Prefix
		counts[0][byte(p)]++
		counts[1][byte(p>>8)]++
		counts[2][byte(p>>16)]++
		counts[3][byte(p>>24)]++
		counts[4][byte(p>>32)]++
		counts[5][byte(p>>40)]++
		counts[6][byte(p>>48)]++
		counts[7][byte(p>>56)]++
	}
	from, to := refs, spare[:len(refs)]
	for digit := range 8 {
		next, shift := &counts[digit], 8*digit&63
		if int(next[byte(from[0].Prefix>>shift)]) == len(from) {
			continue
		}
		var at uint32
		for i, n := range next {
			next[i] = at
			at += n
		}
		for _, r := range from {
			k := byte(r.Prefix >> shift)
			to[next[k]] = r
			next[k]++
		}
		from, to = to, from
	}
	if &from[0] != &refs[0] {
		copy(refs, from)
	}
}
