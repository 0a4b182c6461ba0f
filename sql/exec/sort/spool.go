package sort

import (
	"iter"
	"unsafe"

	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/table"
)

// Spool stores strings, usually frames of package block, in memory while the pool grants it, and otherwise in a file.
type Spool struct {
	file     spillfile.File
	memory   *mempool.Reservation
	items    []spooled
	resident int64
	spilled  int // the number of leading items that are not in memory
}

// spooled has either data or a place in the file, unless it has been dropped.
type spooled struct {
	data string
	at   spillfile.Block
}

// NewSpool returns an empty spool for an operator.
func NewSpool(ctx *operator.Context) *Spool {
	return &Spool{file: spillfile.File{Dir: SpillDir(ctx)}, memory: Reserve(ctx)}
}

// SpillDir returns the directory to which an operator spills.
func SpillDir(ctx *operator.Context) spillfile.Dir {
	return spillfile.Dir{FS: ctx.Batch.FS, Path: ctx.Batch.Dir}
}

// Reserve returns a new reservation for memory that an operator can spill.
func Reserve(ctx *operator.Context) *mempool.Reservation {
	return mempool.Reserve(ctx.Task.Context(), ctx.Name, "")
}

// Len returns the number of items, including those that have been dropped.
func (s *Spool) Len() int { return len(s.items) }

// Append retains an item, which must not be empty.
func (s *Spool) Append(data string) error {
	s.items = append(s.items, spooled{data: data})
	s.resident += int64(len(data))
	return s.fit()
}

// fit spills the items if their memory is refused.
func (s *Spool) fit() error {
	if s.resident > 0 && s.memory.TryResize(s.resident) {
		return nil
	}
	return s.spill()
}

func (s *Spool) spill() (err error) {
	for ; s.spilled < len(s.items); s.spilled++ {
		item := &s.items[s.spilled]
		if item.data == "" {
			continue
		}
		if item.at, err = s.file.Append(unsafe.Slice(unsafe.StringData(item.data), len(item.data))); err != nil {
			return err
		}
		s.Drop(s.spilled)
	}
	s.memory.Free()
	return nil
}

// write appends a copy of an item directly to the file.
func (s *Spool) write(data []byte) error {
	at, err := s.file.Append(data)
	s.items = append(s.items, spooled{at: at})
	return err
}

// Read returns an item. If it has been spilled, the result is in the memory of *buf.
func (s *Spool) Read(i int, buf *[]byte) (_ string, err error) {
	if data := s.items[i].data; data != "" {
		return data, nil
	}
	*buf, err = s.file.Read(s.items[i].at, *buf)
	return vector.String(*buf), err
}

// Take reads an item for the last time. It spills the others if the query's share of the memory has shrunk.
func (s *Spool) Take(i int, buf *[]byte) (string, error) {
	data, err := s.Read(i, buf)
	if err != nil {
		return "", err
	}
	s.Drop(i)
	return data, s.fit()
}

// Drop releases the memory of an item that will not be read again.
func (s *Spool) Drop(i int) {
	s.resident -= int64(len(s.items[i].data))
	s.items[i].data = ""
}

// Close discards all items. The spool can be used again.
func (s *Spool) Close() error {
	s.items = nil
	s.resident = 0
	s.spilled = 0
	s.memory.Free()
	return s.file.Close()
}

// valueBytes is the usual size of a value in a vector.
const valueBytes = 8

// rowsWithin returns the number of rows of a chunk that has about so many bytes, apart from those of its strings.
func rowsWithin(maxBytes, columns int) int {
	return min(maxBytes/(valueBytes*max(columns, 1))+1, eval.RowsPerChunk)
}

// Pieces divides some rows into pieces that have at most about so many bytes, and the rows of one chunk. A larger row is
// a piece of its own.
func Pieces(columns []table.Vector, rows []int32, maxBytes int) iter.Seq[[]int32] {
	return func(yield func([]int32) bool) {
		n := rowsWithin(maxBytes, len(columns))
		for most := n; len(rows) > 0; {
			n = min(n, len(rows))
			size := valueBytes*len(columns)*(n-1) + stringBytes(columns, rows[:n])
			if size <= maxBytes || n == 1 {
				if !yield(rows[:n]) {
					return
				}
				rows = rows[n:]
			}
			if size > maxBytes || size < maxBytes/2 {
				n = min(max(int(int64(n)*int64(maxBytes*7/8)/int64(size+1)), 1), most)
			}
		}
	}
}

func stringBytes(columns []table.Vector, rows []int32) (size int) {
	for i := range columns {
		v := &columns[i]
		if d := v.Form.Dictionary; d != nil && len(d.Values.Texts) > 0 {
			for _, row := range rows {
				size += len(d.Values.Texts[v.Form.Codes[row]])
			}
		} else if len(v.Texts) > 0 {
			for _, row := range rows {
				size += len(v.Texts[row])
			}
		}
	}
	return size
}

// Emit receives a lent chunk.
type Emit func(c *table.Chunk) error

// Rows emits some of n rows, in chunks of bounded size.
func (emit Emit) Rows(columns []table.Vector, n int, rows []int32) error {
	for piece := range Pieces(columns, rows, base.BytesPerChunk) {
		c := table.Chunk{Rows: n, Columns: columns, Lent: true}
		if len(piece) < n {
			c.Chosen = piece
		}
		if err := emit(&c); err != nil {
			return err
		}
	}
	return nil
}
