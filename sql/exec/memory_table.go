package exec

import (
	"context"
	"math"
	"slices"
	"strconv"

	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Stored is an in-memory table. It must not be modified while a query reads it.
type Stored struct {
	Of     table.Schema
	Chunks []table.Chunk
}

// Schema implements [logical.Table].
func (s *Stored) Schema() table.Schema { return s.Of }

// Rows returns the number of rows.
func (s *Stored) Rows() (n int64) {
	for i := range s.Chunks {
		n += int64(s.Chunks[i].Len())
	}
	return n
}

// Properties implements [logical.Provider].
func (*Stored) Properties() table.Properties { return table.Properties{} }

// Supports implements [logical.Provider]. Filtering in the source would save nothing.
func (*Stored) Supports(table.Predicate) table.Support { return table.Unsupported }

// Statistics implements [logical.Provider]. Bounds are computed for the columns that are stored as integers.
func (s *Stored) Statistics(columns ...string) table.Statistics {
	all := table.Statistics{Rows: max(s.Rows(), 1)} // 0 would mean that the number is unknown.
	for _, name := range columns {
		all.Columns = append(all.Columns, s.columnStatistics(s.Of.Find(name)))
	}
	return all
}

func (s *Stored) columnStatistics(column int) (all table.ColumnStatistics) {
	if column < 0 || s.Of.Columns[column].Type.Kind.Store() != table.InIntegers {
		return all
	}
	least, greatest := int64(math.MaxInt64), int64(math.MinInt64)
	for _, c := range s.Chunks {
		v := &c.Columns[column]
		for i := range c.Len() {
			if c.Chosen != nil {
				i = int(c.Chosen[i])
			}
			if v.Null(i) {
				all.Nulls++
			} else {
				least, greatest = min(least, v.Integers[i]), max(greatest, v.Integers[i])
			}
		}
	}
	all.NullsKnown = true
	if least <= greatest {
		bounds := table.Vector{Integers: []int64{least, greatest}}
		t := s.Of.Columns[column].Type
		all.Min, all.Max = bounds.Value(t, 0), bounds.Value(t, 1)
	}
	return all
}

// Source returns a source of the requested columns.
func (s *Stored) Source(request table.ScanRequest) operator.Source[table.Chunk] {
	r := &storedSource{table: s}
	for _, c := range request.Columns {
		r.columns = append(r.columns, s.Of.Find(c))
	}
	return r
}

type storedSource struct {
	table   *Stored
	columns []int
}

// Info implements [operator.Source].
func (s *storedSource) Info() operator.SourceInfo { return operator.SourceInfo{Kind: "memory"} }

// Enumerator creates an enumerator of one split for each chunk.
func (s *storedSource) Enumerator() (operator.Enumerator, error) {
	return &chunkSplits{chunks: len(s.table.Chunks)}, nil
}

// Reader implements [operator.Source].
func (s *storedSource) Reader(*operator.ReaderContext) (operator.Reader[table.Chunk], error) {
	return &storedReader{source: s}, nil
}

// chunkSplits discovers all splits at once.
type chunkSplits struct {
	singleSplit
	chunks int
}

func (e *chunkSplits) Discover(context.Context) (operator.Discovery, error) {
	d := operator.Discovery{Done: true}
	for i := 0; i < e.chunks && !e.found; i++ {
		d.Splits = append(d.Splits, operator.Split{ID: strconv.Itoa(i), Size: 1})
	}
	e.found = true
	return d, nil
}

type storedReader struct {
	source *storedSource
	splits []operator.Split
}

func (r *storedReader) Add(s operator.Split) error { r.splits = append(r.splits, s); return nil }

func (r *storedReader) Read(into *operator.Records[table.Chunk], _ int) (operator.Status, error) {
	if len(r.splits) == 0 {
		return operator.WaitForWake, nil
	}
	into.Split = r.splits[0].ID
	into.Done = true
	into.Progress = 1
	r.splits = slices.Delete(r.splits, 0, 1)
	i, err := strconv.Atoi(into.Split)
	if err != nil {
		return operator.More, err
	}
	from := &r.source.table.Chunks[i]
	c := table.Chunk{Rows: from.Rows, Chosen: from.Chosen, Columns: make([]table.Vector, len(r.source.columns))}
	for j, at := range r.source.columns {
		c.Columns[j] = from.Columns[at]
	}
	into.Values = append(into.Values, c)
	return operator.More, nil
}

func (r *storedReader) Where() string { return "a table in memory" }

func (r *storedReader) Snapshot() ([]operator.Split, error) { return r.splits, nil }

func (r *storedReader) Pause(string, bool) {}
func (r *storedReader) Close() error       { return nil }
