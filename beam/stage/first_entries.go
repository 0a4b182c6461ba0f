package stage

import (
	"cmp"
	"slices"
)

// firstEntries keeps the entries with the least keys that fit into one answer, from however many it
// is shown: entries of a state come in no order, and are not all to be in memory.
type firstEntries[K cmp.Ordered] struct {
	entries []entry[K]
	bytes   int
	// more says that something was left out.
	more bool
}

type entry[K cmp.Ordered] struct {
	key  K
	data []byte
}

// add shows it an entry. No key comes twice.
func (l *firstEntries[K]) add(key K, data []byte) {
	l.entries = append(l.entries, entry[K]{key, data})
	l.bytes += len(data)
	if l.bytes > 4*answerBytes {
		l.cut()
	}
}

// cut sorts the entries, and drops those beyond an answer; one stays in any case.
func (l *firstEntries[K]) cut() {
	slices.SortFunc(l.entries, func(a, b entry[K]) int { return cmp.Compare(a.key, b.key) })
	l.bytes = 0
	for i := range l.entries {
		if l.bytes >= answerBytes {
			clear(l.entries[i:])
			l.entries = l.entries[:i]
			l.more = true
			return
		}
		l.bytes += len(l.entries[i].data)
	}
}
