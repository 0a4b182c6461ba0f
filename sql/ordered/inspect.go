package ordered

// ReadPage calls f for each entry of a stored page, for tools that display state, and reports whether the page is a leaf.
// Only the entries of a leaf are values of the multiset. ReadPage panics if the page is damaged.
func ReadPage(stored []byte, f func(value string, count int64, leaf bool)) (leaf bool) {
	p := page(stored)
	for i := range p.len() {
		f(p.value(i), p.count(i), p.level() == 0)
	}
	return p.level() == 0
}
