package join

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/operator"
)

// rows are those of a table by their keys, and their reader.
//
// They stay for as long as the job runs, and the garbage collector goes through them each time it comes round. So they
// lie in one slice, and their texts in large pieces: it then has few objects to find.
type rows[K comparable, R any] struct {
	operator.Reader[R]
	key   func(R) K
	size  func(rows unsafe.Pointer, n int, read int64) int64
	texts []uintptr // where a row has strings

	at   map[K]int32 // numbers the keys from 0: a map of numbers is small, and most of a join is to look into it
	all  []R         // by the numbers of their keys, once the table was read
	from []int32     // where the rows of each key begin in all, and where those of the last end

	// filter tells of most keys that have no row; nil where there are few, or where keys have no hash.
	filter filter
	hash   func(K) flow.Hash

	// While the table is read:
	keys   []int32     // the number of each row's key
	hashes []flow.Hash // of the keys
}

func (r *rows[K, R]) next(at *operator.Cursor) (progress, error) {
	var into operator.Records[R]
	st, err := r.Read(&into, 1024)
	first := len(r.all)
	r.all = append(r.all, into.Values...)
	added := r.all[first:]
	p := unsafe.Pointer(unsafe.SliceData(added))
	packTexts(p, len(added), unsafe.Sizeof(*new(R)), r.texts)
	var row *R
	at.EnterNote(func() string { return "a row of the table: " + operator.Excerpt(fmt.Sprintf("%+v", *row), 200) })
	for i := range added {
		row = &added[i]
		k := r.key(*row)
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
	return progress{Status: st, done: into.Done, bytes: r.size(p, len(added), into.Bytes)}, err
}

// Close ends the reading, and puts the rows of each key together, in the order in which they came.
func (r *rows[K, R]) Close() error {
	r.from = make([]int32, len(r.at)+1)
	for _, number := range r.keys {
		r.from[number+1]++
	}
	for i := range len(r.at) {
		r.from[i+1] += r.from[i]
	}
	if !slices.IsSorted(r.keys) {
		sorted, next := make([]R, len(r.keys)), slices.Clone(r.from)
		for i, number := range r.keys {
			sorted[next[number]] = r.all[i]
			next[number]++
		}
		r.all = sorted
	}
	r.filter, r.keys, r.hashes = filterOf(r.hashes), nil, nil
	return r.Reader.Close()
}

// with are the rows that have a key.
func (r *rows[K, R]) with(k K) []R {
	if r.filter != nil && !r.filter.may(r.hash(k)) {
		return nil
	}
	number, ok := r.at[k]
	if !ok {
		return nil
	}
	return r.all[r.from[number]:r.from[number+1]]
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
