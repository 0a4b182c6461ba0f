package join

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/operator"
)

// rows are those of a table by their keys, and their reader.
type rows[K comparable, R any] struct {
	operator.Reader[R]
	rowList
	key  func(R) K
	hash func(K) flow.Hash // nil where keys have none
	at   map[K]int32       // numbers the keys from 0: a map of numbers is small, and most of a join is to look into it
}

func (r *rows[K, R]) next(at *operator.Cursor) (progress, error) {
	var into operator.Records[R]
	st, err := r.Read(&into, 1024)
	bytes := r.add(unsafe.Pointer(unsafe.SliceData(into.Values)), len(into.Values), into.Bytes)
	at.EnterNote(r.describe)
	for _, row := range unsafe.Slice((*R)(r.all.Data), r.all.Len)[len(r.keys):] {
		k := r.key(row)
		number, ok := r.at[k]
		if !ok {
			number = int32(len(r.at))
			r.at[k] = number
			if r.hash != nil {
				r.hashes = append(r.hashes, r.hash(k))
			}
		}
		r.keys = append(r.keys, number)
	}
	at.LeaveNote()
	return progress{Status: st, done: into.Done, bytes: bytes}, err
}

// Close ends the reading.
func (r *rows[K, R]) Close() error {
	r.sort(len(r.at))
	return r.Reader.Close()
}

// with are the rows that have a key.
func (r *rows[K, R]) with(k K) []R {
	if r.filter == nil || r.filter.may(r.hash(k)) {
		if number, ok := r.at[k]; ok {
			return unsafe.Slice((*R)(r.all.Data), r.all.Len)[r.from[number]:r.from[number+1]]
		}
	}
	return nil
}

// rowList holds rows, whatever their type.
//
// They stay for as long as the job runs, and the garbage collector goes through them each time it comes round. So they
// lie in one slice, and their texts in large pieces: it then has few objects to find.
type rowList struct {
	typ   reflect.Type
	row   *layout.Type
	texts []uintptr // where a row has strings
	size  func(rows unsafe.Pointer, n int, read int64) int64

	all  layout.Slice
	from []int32 // after sort: where the rows of each key begin in all, and where those of the last end
	// filter tells of most keys that have no row; nil where there are few, or where keys have no hash.
	filter filter

	// Until sort:
	keys   []int32     // the number of each row's key
	hashes []flow.Hash // of the keys
}

func newRowList(t reflect.Type) rowList {
	return rowList{typ: t, row: layout.Of(t), texts: layout.Strings(t), size: sizeOf(t)}
}

// add copies n rows, which were made of so many bytes read, and tells what they take in memory.
func (l *rowList) add(rows unsafe.Pointer, n int, read int64) int64 {
	if n > 0 {
		l.row.Grow(&l.all, n)
		to := l.row.At(l.all.Data, l.all.Len)
		l.row.Copy(to, rows, n)
		l.all.Len += n
		packTexts(to, n, l.row.Size, l.texts)
	}
	return l.size(rows, n, read)
}

// describe shows the first row whose key is not known.
func (l *rowList) describe() string {
	row := reflect.NewAt(l.typ, l.row.At(l.all.Data, len(l.keys))).Elem().Interface()
	return "a row of the table: " + operator.Excerpt(fmt.Sprintf("%+v", row), 200)
}

// sort puts the rows of each of so many keys together, in the order in which they came.
func (l *rowList) sort(keys int) {
	if len(l.keys) < l.all.Len { // The function for keys has panicked, and describe is yet to show the row.
		return
	}
	l.from = make([]int32, keys+1)
	for _, number := range l.keys {
		l.from[number+1]++
	}
	for i := range keys {
		l.from[i+1] += l.from[i]
	}
	if !slices.IsSorted(l.keys) {
		sorted := l.row.Make(l.all.Len)
		next := slices.Clone(l.from)
		for i, number := range l.keys {
			l.row.Set(l.row.At(sorted, int(next[number])), l.row.At(l.all.Data, i))
			next[number]++
		}
		l.all.Data = sorted
		l.all.Cap = l.all.Len
	}
	l.filter = filterOf(l.hashes)
	l.keys = nil
	l.hashes = nil
}

// longText is the length from which on a text is left where it is.
const longText = 4096

// packTexts moves the texts of n rows at p into one piece of memory. A row has its strings at offsets.
func packTexts(p unsafe.Pointer, n int, stride uintptr, offsets []uintptr) {
	each := func(f func(text *string)) {
		for i := range uintptr(n) {
			for _, at := range offsets {
				if text := (*string)(unsafe.Add(p, i*stride+at)); *text != "" && len(*text) < longText {
					f(text)
				}
			}
		}
	}
	size := 0
	each(func(text *string) { size += len(*text) })
	var piece strings.Builder
	piece.Grow(size)
	each(func(text *string) {
		from := piece.Len()
		piece.WriteString(*text)
		*text = piece.String()[from:]
	})
}

// sizeOf tells what n rows of a type take in memory, with what they point to; read is how many bytes of the outside they
// were made of.
func sizeOf(t reflect.Type) func(rows unsafe.Pointer, n int, read int64) int64 {
	c, err := codec.Of(t)
	if err != nil { // nobody knows what they point to: it is taken for what was read
		return func(_ unsafe.Pointer, n int, read int64) int64 { return int64(n)*int64(t.Size()) + read }
	}
	return func(rows unsafe.Pointer, n int, _ int64) int64 { return int64(c.MemSize(rows, n)) }
}
