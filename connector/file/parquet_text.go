package file

import (
	"strings"
	"unsafe"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/format/parquet"
)

// textFiller stands for texts and bytes that are taken as they are. They are lent parts of pages, which would stay
// for as long as anybody keeps one: share and keeper give them memory of their own.
func textFiller(*parquet.Values, int, unsafe.Pointer, uintptr) {
	panic("file: strings have no filler")
}

// empty is a text that is not the zero string, though it is equal to it.
var empty = unsafe.String(new(byte), 0)

// share sets texts of a dictionary, each of which is made once.
func (c *parquetColumn) share(v *parquet.Values, n int, p unsafe.Pointer, stride uintptr) {
	if c.entries != v.Entries {
		c.entries = v.Entries
		c.shared = append(c.shared[:0], make([]string, len(v.Texts))...)
	}
	shared := c.shared
	nulls := v.Nulls
	f := &c.field
	for i, at := range v.At[:n] {
		if nulls != nil && nulls[i] {
			continue
		}
		if unsafe.StringData(shared[at]) == nil {
			if text := v.Texts[at]; c.utf8 && !validText(text) { // it is never made, so each row that has it tells
				c.tell(i, f, strings.Clone(text))
				continue
			}
			c.makePiece(v.Texts[at:], shared[at:])
		}
		f.setText(f.at(p, i, stride), shared[at])
	}
}

// makePiece copies the first of a dictionary's texts, and as many behind it as share a piece of memory. Writers
// add texts to a dictionary as they meet them, so those are wanted next.
func (c *parquetColumn) makePiece(texts, made []string) {
	size, n := len(texts[0]), 1
	for n < len(texts) && unsafe.StringData(made[n]) == nil && size+len(texts[n]) <= pieceBytes && (!c.utf8 || validText(texts[n])) {
		size += len(texts[n])
		n++
	}
	var piece strings.Builder
	piece.Grow(size)
	for i, text := range texts[:n] {
		from := piece.Len()
		piece.WriteString(text)
		made[i] = empty
		if text != "" {
			made[i] = piece.String()[from:]
		}
	}
}

// setText sets the field at p, which is a string or a pointer to one.
func (f *field) setText(p unsafe.Pointer, text string) {
	if f.pointer {
		own := text
		*(**string)(p) = &own
	} else {
		*(*string)(p) = text
	}
}

// keeper copies texts out of pages.
type keeper struct {
	columns []keptColumn
	sizes   []int // of the texts of each record
}

type keptColumn struct {
	*parquetColumn
	v     *parquet.Values
	rows  []string // the texts, where each row has its own
	plain bool     // the field is a string
}

// want has the texts of a column copied.
func (k *keeper) want(c *parquetColumn, v *parquet.Values) {
	kept := keptColumn{parquetColumn: c, v: v, plain: c.field.typ != bytesType && !c.field.pointer}
	if v.Nulls == nil && v.At == nil {
		kept.rows = v.Texts
	}
	k.columns = append(k.columns, kept)
}

// text is that of row i; some is false if it has none.
func (c *keptColumn) text(i int) (text string, some bool) {
	if c.rows != nil {
		return c.rows[i], true
	}
	if c.v.Nulls != nil && c.v.Nulls[i] {
		return "", false
	}
	if c.v.At != nil {
		i = int(c.v.At[i])
	}
	return c.v.Texts[i], true
}

// pieceBytes is the memory that records with short texts share. Whoever keeps one of them keeps all of it: with larger
// pieces a state of few records could take many times what it counts.
const pieceBytes = 512

// keep gives the texts of n records pieces of memory, each for one record or several short ones.
func (k *keeper) keep(n int, p unsafe.Pointer, stride uintptr) {
	if len(k.columns) == 0 {
		return
	}
	sizes := append(k.sizes[:0], make([]int, n)...)
	k.sizes = sizes
	for j := range k.columns {
		c := &k.columns[j]
		for i := range sizes {
			text, _ := c.text(i)
			sizes[i] += len(text)
		}
	}
	for i := 0; i < n; {
		size, end := sizes[i], i+1
		for end < n && size+sizes[end] <= pieceBytes {
			size += sizes[end]
			end++
		}
		var kept strings.Builder // which does not clear its memory first
		kept.Grow(size)
		for row := i; row < end; row++ {
			k.put(row, &kept, unsafe.Add(p, uintptr(row)*stride))
		}
		if !kernel.ASCII(kept.String()) {
			k.validate(i, end)
		}
		i = end
	}
}

// validate reports the strings of a range of records that are not valid UTF-8.
func (k *keeper) validate(from, to int) {
	for i := from; i < to; i++ {
		for j := range k.columns {
			c := &k.columns[j]
			if text, _ := c.text(i); c.utf8 && !validText(text) {
				c.tell(i, &c.field, text)
			}
		}
	}
}

// put copies the texts of record i, which is at p.
func (k *keeper) put(i int, kept *strings.Builder, p unsafe.Pointer) {
	for j := range k.columns {
		c := &k.columns[j]
		text, some := c.text(i)
		if !some {
			continue
		}
		from := kept.Len()
		kept.WriteString(text)
		if at := unsafe.Add(p, c.field.offset); c.plain {
			*(*string)(at) = kept.String()[from:]
		} else {
			c.field.set(at, kept.String()[from:])
		}
	}
}

// set sets the field at p to a text that nobody else has.
func (f *field) set(p unsafe.Pointer, text string) {
	if f.typ != bytesType {
		f.setText(p, text)
		return
	}
	mine := []byte{} // nil is null
	if text != "" {
		mine = unsafe.Slice(unsafe.StringData(text), len(text))
	}
	if f.pointer {
		own := mine
		*(**[]byte)(p) = &own
	} else {
		*(*[]byte)(p) = mine
	}
}
