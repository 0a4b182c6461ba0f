package exec

import (
	"context"
	"slices"
	"strconv"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Stored is a table whose rows are in this process. While a query reads it nobody may change it.
type Stored struct {
	Of     table.Schema
	Chunks []table.Chunk
}

// Schema has its columns.
func (s *Stored) Schema() table.Schema { return s.Of }

// Rows is how many it has.
func (s *Stored) Rows() (n int64) {
	for i := range s.Chunks {
		n += int64(s.Chunks[i].Len())
	}
	return n
}

// Scan reads it.
func (s *Stored) Scan(columns []string) operator.Source[table.Chunk] {
	r := &storedSource{of: s}
	for _, c := range columns {
		r.columns = append(r.columns, s.Of.Find(c))
	}
	return r
}

type storedSource struct {
	of      *Stored
	columns []int
}

// Info describes it.
func (s *storedSource) Info() operator.SourceInfo { return operator.SourceInfo{Kind: "memory"} }

// Enumerator finds a split for each chunk.
func (s *storedSource) Enumerator() (operator.Enumerator, error) {
	return &chunksOnce{chunks: len(s.of.Chunks)}, nil
}

// Reader reads them.
func (s *storedSource) Reader(*operator.ReaderContext) (operator.Reader[table.Chunk], error) {
	return &storedReader{of: s}, nil
}

// chunksOnce finds all splits at once.
type chunksOnce struct {
	onlyOnce
	chunks int
}

func (e *chunksOnce) Discover(context.Context) (operator.Discovery, error) {
	d := operator.Discovery{Done: true}
	for i := 0; i < e.chunks && !e.found; i++ {
		d.Splits = append(d.Splits, operator.Split{ID: strconv.Itoa(i), Size: 1})
	}
	e.found = true
	return d, nil
}

type storedReader struct {
	of     *storedSource
	splits []operator.Split
}

func (r *storedReader) Add(s operator.Split) error { r.splits = append(r.splits, s); return nil }

func (r *storedReader) Read(into *operator.Records[table.Chunk], _ int) (operator.Status, error) {
	if len(r.splits) == 0 {
		return operator.WaitForWake, nil
	}
	into.Split, into.Done, into.Progress = r.splits[0].ID, true, 1
	r.splits = slices.Delete(r.splits, 0, 1)
	i, err := strconv.Atoi(into.Split)
	if err != nil {
		return operator.More, err
	}
	from := &r.of.of.Chunks[i]
	c := table.Chunk{Rows: from.Rows, Chosen: from.Chosen, Columns: make([]table.Vector, len(r.of.columns))}
	for j, at := range r.of.columns {
		c.Columns[j] = from.Columns[at]
	}
	into.Values = append(into.Values, c)
	return operator.More, nil
}

func (r *storedReader) Where() string { return "a table in memory" }

func (r *storedReader) Snapshot() ([]operator.Split, error) { return r.splits, nil }

func (r *storedReader) Pause(string, bool) {}
func (r *storedReader) Close() error       { return nil }
