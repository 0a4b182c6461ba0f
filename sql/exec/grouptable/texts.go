package grouptable

import (
	"unsafe"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/internal/base/vector"
)

// textMemo lets a probe hash, store and compare each string of a dictionary once, even if the keys have too many
// combinations for a direct index. Groups with the same string then share its place in the arena.
type textMemo struct {
	dictionary uint64
	rows       int // that have used the dictionary
	// entries is empty until enough rows have used the dictionary to pay for clearing it.
	entries []textEntry
}

// textEntry describes a string that is not empty. A NULL is an empty string whose code is undefined.
type textEntry struct {
	word  int64  // 0 if unknown
	place uint64 // plus 1; 0 if unknown
}

// entriesPerRow is the number of entries that may be cleared for each row.
const entriesPerRow = 8

// use prepares the memo for n rows of a dictionary, which may be nil.
func (m *textMemo) use(d *vector.Dictionary, n int) {
	if d == nil || d.ID != m.dictionary {
		*m = textMemo{entries: m.entries[:0]}
	}
	if d == nil {
		return
	}
	m.dictionary = d.ID
	m.rows = min(m.rows+n, maxCells)
	if d.Len > min(entriesPerRow*m.rows, maxCells) {
		m.entries = m.entries[:0]
	} else if more := d.Len - len(m.entries); more > 0 {
		clear(extend(&m.entries, more))
	}
}

// sameString reports whether two strings share their bytes, as the rows that a join repeats do.
func sameString(a, b string) bool {
	return unsafe.StringData(a) == unsafe.StringData(b) && len(a) == len(b)
}

var emptyWord = int64(xxh3.HashString(""))

// textWords hashes the strings that start at from.
func (c *Column) textWords(words []int64, from int) {
	if memo := c.memo.entries; len(memo) > 0 {
		for k, s := range c.texts {
			e := &memo[c.entries[k]]
			if e.word == 0 && s != "" {
				e.word = int64(xxh3.HashString(s))
			}
			words[k] = e.word ^ (e.word^emptyWord)&-bit(s == "")
		}
		return
	}
	previous := ""
	word := emptyWord
	for k := range words {
		if s := c.text(from + k); !sameString(s, previous) {
			previous = s
			word = int64(xxh3.HashString(s))
		}
		words[k] = word
	}
}

// appendRows adds the strings in some rows of a probe.
func (a *arena) appendRows(probe *Column, rows []int32) {
	places := extend(&a.places, len(rows))
	memo := probe.memo.entries
	for i, k := range rows {
		s := probe.texts[k]
		a.bytes += int64(len(s)) // A block has a copy for each group.
		if len(memo) == 0 || s == "" {
			places[i] = a.store(s)
			continue
		}
		e := &memo[probe.entries[k]]
		if e.place == 0 {
			e.place = a.store(s) + 1
		}
		places[i] = e.place - 1
	}
}

// matches reports whether each string k of a probe equals string ids[k], which must have the same length.
func (a *arena) matches(probe *Column, ids []int32) bool {
	texts := probe.texts[:len(ids)]
	if memo := probe.memo.entries; len(memo) > 0 {
		for k, id := range ids {
			e := &memo[probe.entries[k]]
			if e.place == a.places[id]+1 || texts[k] == "" {
				continue
			}
			if texts[k] != a.text(int(id), int64(len(texts[k]))) {
				return false
			}
			e.place = a.places[id] + 1
		}
		return true
	}
	a.warm(ids)
	for k, s := range texts {
		repeated := k > 0 && ids[k] == ids[k-1] && sameString(s, texts[k-1])
		if !repeated && s != a.text(int(ids[k]), int64(len(s))) {
			return false
		}
	}
	return true
}
