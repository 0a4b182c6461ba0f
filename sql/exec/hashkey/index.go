package hashkey

import (
	"strings"

	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// Index assigns consecutive numbers to group keys. It looks up a single integer key directly, and other keys by their
// hashes.
type Index struct {
	Hasher
	integers integerTable
	values   []*table.Vector  // the group keys, if they are found by hashes
	others   map[string]int32 // by encoded key: a NULL integer, and keys whose hashes collide
	keys     []string
	hashes   []uint64
	arena    strings.Builder // an arena for keys
}

// Keys returns the encoded key of each group.
func (x *Index) Keys() []string { return x.keys }

// Values returns the key columns, with a row for each group. They are empty for a key of a single integer.
func (x *Index) Values() []*table.Vector { return x.values }

// NewIndex returns an empty index for keys of some types.
func NewIndex(types []table.Type) *Index {
	x := &Index{Hasher: *NewHasher(types), others: map[string]int32{}, integers: integerTable{slots: make([]integerSlot, 16)}}
	for range types {
		x.values = append(x.values, &table.Vector{})
	}
	return x
}

// Reset removes all groups, and keeps the memory.
func (x *Index) Reset() {
	if t := &x.integers; 16*t.used < len(t.slots) { // Clearing a sparse table would cost more than filling it did.
		t.slots = make([]integerSlot, max(len(t.slots)/4, 16))
	} else {
		clear(t.slots)
	}
	clear(x.others)
	clear(x.keys)
	for _, v := range x.values {
		clear(v.Texts)
		rowenc.Empty(v)
	}
	x.integers.used = 0
	x.keys = x.keys[:0]
}

// Find returns the group of each selected row, and reuses ids.
func (x *Index) Find(keys []*table.Vector, rows []int32, ids []int32) []int32 {
	ids = eval.Sized(ids, len(rows))
	switch {
	case len(keys) == 0:
		clear(ids)
		if len(x.keys) == 0 && len(rows) > 0 {
			x.add(keys, 0)
		}
	case len(keys) == 1 && x.types[0].Kind.Store() == table.InIntegers:
		v := keys[0]
		for n, i := range rows {
			if v.Null(int(i)) {
				ids[n] = x.other(keys, i)
				continue
			}
			if n > 0 && v.Integers[i] == v.Integers[rows[n-1]] && v.Nulls == nil { // common in files that are sorted by the key
				ids[n] = ids[n-1]
				continue
			}
			slot := x.integers.slot(v.Integers[i])
			if slot.id == 0 {
				slot.key, slot.id = v.Integers[i], x.add(keys, i)+1
			}
			ids[n] = slot.id - 1
		}
	default:
		x.hashes = x.Hash(keys, rows, x.hashes)
		for n, i := range rows {
			slot := x.integers.slot(int64(x.hashes[n]))
			if slot.id == 0 {
				slot.key, slot.id = int64(x.hashes[n]), x.add(keys, i)+1
				x.storeValues(keys, int(i))
			}
			ids[n] = slot.id - 1
		}
		x.check(keys, rows, ids)
	}
	return ids
}

// check verifies, column by column, that each row has the key of the group that its hash found.
func (x *Index) check(keys []*table.Vector, rows, ids []int32) {
	same := true
	for j, v := range keys {
		switch own := x.values[j]; {
		case !same || !sameNulls(v, own, rows, ids):
			same = false
		case x.types[j].Kind.Store() == table.InIntegers:
			same = sameValues(v.Integers, own.Integers, v.Nulls, rows, ids)
		case x.types[j].Kind == table.Text:
			same = sameValues(v.Texts, own.Texts, v.Nulls, rows, ids)
		case x.types[j].Kind.Store() == table.InNumbers:
			same = sameValues(v.Numbers, own.Numbers, v.Nulls, rows, ids)
		case x.types[j].Kind.Store() == table.InFloats:
			same = sameValues(v.Floats, own.Floats, v.Nulls, rows, ids)
		default:
			same = false
		}
	}
	if same {
		return
	}
	for n, i := range rows {
		if x.Equal(keys, int(i), x.values, int(ids[n])) {
			continue
		}
		known := len(x.keys)
		ids[n] = x.other(keys, i)
		if len(x.keys) > known {
			x.storeValues(keys, int(i))
		}
	}
}

func sameNulls(v, groups *table.Vector, rows, ids []int32) bool {
	if v.Nulls == nil && groups.Nulls == nil {
		return true
	}
	for n, i := range rows {
		if v.Null(int(i)) != groups.Null(int(ids[n])) {
			return false
		}
	}
	return true
}

// sameValues reports whether the rows that are not NULL have the very values of their groups, which is stricter than equality.
func sameValues[V comparable](values, groups []V, nulls []bool, rows, ids []int32) bool {
	for n, i := range rows {
		if values[i] != groups[ids[n]] && (nulls == nil || !nulls[i]) {
			return false
		}
	}
	return true
}

func (x *Index) other(keys []*table.Vector, i int32) int32 {
	x.buf = rowenc.AppendKeys(x.buf[:0], x.types, keys, int(i))
	id, known := x.others[string(x.buf)]
	if !known {
		id = x.add(keys, i)
		x.others[x.keys[id]] = id
	}
	return id
}

// keyArenaBytes is the size of an arena for keys, in bytes. A retained key retains its whole arena.
const keyArenaBytes = 512

func (x *Index) add(keys []*table.Vector, i int32) int32 {
	x.buf = rowenc.AppendKeys(x.buf[:0], x.types, keys, int(i))
	if x.arena.Cap()-x.arena.Len() < len(x.buf) {
		x.arena.Reset()
		x.arena.Grow(max(keyArenaBytes, len(x.buf)))
	}
	x.arena.Write(x.buf)
	x.keys = append(x.keys, x.arena.String()[x.arena.Len()-len(x.buf):])
	return int32(len(x.keys) - 1)
}

// storeValues stores the key values of the newest group.
func (x *Index) storeValues(keys []*table.Vector, i int) {
	for j, v := range keys {
		own, store := x.values[j], x.types[j].Kind.Store()
		at := own.Grow(store)
		switch {
		case v.Null(i):
			own.SetNull(at, at+1)
		case store == table.InTexts:
			own.Texts[at] = strings.Clone(v.Texts[i]) // do not retain a file's block
		default:
			function.Copy(store, own, at, v, i)
		}
		own.Settle(at + 1)
	}
}

// integerTable is a hash table with open addressing. A slot without an id is free.
type integerTable struct {
	slots []integerSlot
	used  int
}

type integerSlot struct {
	key int64
	id  int32 // from 1 on
}

// slot returns the slot of a key, or the free slot for it.
func (t *integerTable) slot(key int64) *integerSlot {
	if s := t.at(key); s.id != 0 {
		return s
	}
	t.used++
	if 2*t.used >= len(t.slots) {
		t.grow()
	}
	return t.at(key)
}

func (t *integerTable) at(key int64) *integerSlot {
	mask := uint64(len(t.slots) - 1)
	h := uint64(key) * 0x9e3779b97f4a7c15
	for i := h ^ h>>32; ; i++ {
		if s := &t.slots[i&mask]; s.id == 0 || s.key == key {
			return s
		}
	}
}

func (t *integerTable) grow() {
	old := t.slots
	t.slots = prefetch.Table[integerSlot](2 * len(old))
	for _, s := range old {
		if s.id != 0 {
			*t.at(s.key) = s
		}
	}
}
