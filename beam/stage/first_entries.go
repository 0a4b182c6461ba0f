package stage

import (
	"cmp"
	"slices"
)

// firstEntries selects the entries with the smallest keys that fit into one state response. State entries are iterated
// in no particular order, and may not all fit in memory.
type firstEntries[K cmp.Ordered] struct {
	entries []entry[K]
	bytes   int
	// more says that entries were omitted.
	more bool
}

type entry[K cmp.Ordered] struct {
	key  K
	data []byte
}

// add offers an entry. Keys must be distinct.
func (l *firstEntries[K]) add(key K, data []byte) {
	l.entries = append(l.entries, entry[K]{key, data})
	l.bytes += len(data)
	if l.bytes > 4*responseBytes {
		l.cut()
	}
}

// cut sorts the entries and drops those that do not fit into a response. At least one remains.
func (l *firstEntries[K]) cut() {
	slices.SortFunc(l.entries, func(a, b entry[K]) int { return cmp.Compare(a.key, b.key) })
	l.bytes = 0
	for i := range l.entries {
		if l.bytes >= responseBytes {
			clear(l.entries[i:])
			l.entries = l.entries[:i]
			l.more = true
			return
		}
		l.bytes += len(l.entries[i].data)
	}
}
