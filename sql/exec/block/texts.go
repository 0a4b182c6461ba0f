package block

import (
	"hash/maphash"
	"math"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

// textRef locates a string in an arena. The zero value is the empty string.
type textRef struct {
	page           uint32
	offset, length uint16
}

const (
	// maxSharedText is the length of the longest string that shares a page with others.
	maxSharedText = pageBytes / 8
	// longText is the length in a reference to a longer string.
	longText = math.MaxUint16
)

// arena has the bytes of strings.
type arena struct {
	pages [][]byte // at least one
	long  []string
	bytes int64
}

func (a *arena) add(s string) textRef {
	if len(s) > maxSharedText {
		a.long = append(a.long, strings.Clone(s))
		a.bytes += int64(len(s))
		return textRef{page: uint32(len(a.long) - 1), length: longText}
	}
	last := len(a.pages) - 1
	if p := a.pages[last]; cap(p)-len(p) < len(s) {
		a.pages = append(a.pages, allocate[byte](4*max(cap(p), len(s))))
		last++
		a.bytes += int64(cap(a.pages[last]))
	}
	offset := len(a.pages[last])
	a.pages[last] = append(a.pages[last], s...)
	return textRef{page: uint32(last), offset: uint16(offset), length: uint16(len(s))}
}

func (a *arena) text(r textRef) string {
	if r.length == longText {
		return a.long[r.page]
	}
	return vector.String(a.pages[r.page][r.offset:][:r.length])
}

const (
	// A column with more than freeEntries distinct strings keeps its dictionary only while they repeat.
	freeEntries = 3000
	// maxEntries leaves codes of 16 bits for one more chunk.
	maxEntries = math.MaxUint16 - eval.RowsPerChunk - 1
)

var textSeed = maphash.MakeSeed()

// texts is a column of strings. It has a code for each row while it has a dictionary, and afterwards a reference.
type texts struct {
	arena      arena
	dictionary *vector.Dictionary
	entries    []textRef
	slots      []uint16 // a hash table of codes plus 1, with linear probing
	codes      array[uint16]
	refs       array[textRef]
	// known has, for each entry of the input's dictionary, 1 plus its code or, without a dictionary, its first row.
	known vector.Memo
}

func newTexts() *texts {
	return &texts{arena: arena{pages: make([][]byte, 1)}, dictionary: vector.NewDictionary(table.Vector{}, 0), slots: make([]uint16, 16)}
}

func (t *texts) bytes() int64 {
	if t == nil {
		return 0
	}
	const entryBytes = 8 + 16
	return t.arena.bytes + int64(entryBytes*cap(t.entries)+2*len(t.slots)) + t.codes.bytes() + t.refs.bytes()
}

func (t *texts) release() {
	if t == nil {
		return
	}
	t.codes.drain(nil)
	t.refs.drain(nil)
	for _, p := range t.arena.pages {
		recycle(p)
	}
}

// append adds strings to a column that has some rows.
func (t *texts) append(in *input, rows int) {
	if n := len(t.entries); n > maxEntries || n > max(freeEntries, rows/4*3) {
		t.dropDictionary()
	}
	var known []int32
	if in.dictionary != nil {
		known, _ = t.known.Slots(in.dictionary)
	}
	if t.dictionary != nil {
		t.appendCodes(in, known)
		return
	}
	var to []textRef
	for i, index := range in.indexes {
		if len(to) == 0 {
			to = t.refs.extend(len(in.indexes) - i)
		}
		switch {
		case in.null(i):
			to[0] = textRef{}
		case known != nil && known[index] != 0:
			to[0] = t.refs.at(known[index] - 1)
		default:
			to[0] = t.arena.add(in.values.Texts[index])
			if known != nil {
				known[index] = int32(rows + i + 1)
			}
		}
		to = to[1:]
	}
}

func (t *texts) appendCodes(in *input, known []int32) {
	codes := in.integerMemory[:len(in.indexes)]
	for i, index := range in.indexes {
		switch {
		case in.null(i):
			codes[i] = 0
		case known == nil:
			codes[i] = int64(t.intern(in.values.Texts[index]))
		default:
			if known[index] == 0 {
				known[index] = t.intern(in.values.Texts[index]) + 1
			}
			codes[i] = int64(known[index] - 1)
		}
	}
	if len(t.entries) == 0 { // The codes of NULLs must be valid too.
		t.intern("")
	}
	appendConverted(&t.codes, codes)
}

// intern returns the code of a string, which it adds to the dictionary if necessary.
func (t *texts) intern(s string) int32 {
	slot := t.slotOf(s)
	if *slot != 0 {
		return int32(*slot - 1)
	}
	d := t.dictionary
	ref := t.arena.add(s)
	t.entries = append(t.entries, ref)
	d.Values.Texts = append(d.Values.Texts, t.arena.text(ref))
	d.Len++
	*slot = uint16(d.Len)
	if 2*d.Len > len(t.slots) {
		t.slots = make([]uint16, 4*len(t.slots))
		for code, entry := range d.Values.Texts {
			*t.slotOf(entry) = uint16(code + 1)
		}
	}
	return int32(d.Len - 1)
}

func (t *texts) slotOf(s string) *uint16 {
	for at := maphash.String(textSeed, s); ; at++ {
		if slot := &t.slots[at&uint64(len(t.slots)-1)]; *slot == 0 || t.dictionary.Values.Texts[*slot-1] == s {
			return slot
		}
	}
}

func (t *texts) dropDictionary() {
	t.codes.drain(func(codes []uint16) {
		for len(codes) > 0 {
			to := t.refs.extend(len(codes))
			for i := range to {
				to[i] = t.entries[codes[i]]
			}
			codes = codes[len(to):]
		}
	})
	t.dictionary = nil
	t.entries = nil
	t.slots = nil
	t.known.Forget()
}

// Strings are gathered in steps, so that their cache misses overlap. Their bytes are prefetched too, unless the arena is
// small enough to stay in the CPU's cache.
const (
	textsPerStep = 128
	cachedBytes  = 1 << 20
)

func (t *texts) gather(to *vector.Buffer, rows []int32) table.Vector {
	if t.dictionary != nil {
		codes := to.Codes(len(rows))
		gatherConverted(&t.codes, codes, rows)
		return vector.Coded(t.dictionary, codes, nil)
	}
	all := to.Reset(table.InTexts, len(rows)).Texts
	var refs [textsPerStep]textRef
	var lines [textsPerStep]unsafe.Pointer
	for from := 0; from < len(rows); from += textsPerStep {
		n := min(textsPerStep, len(rows)-from)
		t.refs.gather(refs[:], rows[from:from+n])
		for i, ref := range refs[:n] {
			text := t.arena.text(ref)
			all[from+i] = text
			lines[i] = unsafe.Pointer(unsafe.StringData(text))
		}
		if t.arena.bytes > cachedBytes {
			prefetch.Lines(&lines[0], n)
		}
	}
	return table.Vector{Texts: all}
}
