package connector

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// TableProvider is the scan contract: a readable table that accepts pushdown and reports statistics. A [Table] that
// [Driver.Open] returns should implement it; other tables are read in full.
//
// The position of a split must not depend on the predicates, because a job may resume from a checkpoint with others.
// What a scan has skipped before the checkpoint then counts as read. The package scantest checks implementations.
type TableProvider interface {
	Schema() table.Schema
	Properties() table.Properties
	// Statistics returns estimates for the table and for the given columns. It may read metadata, but no rows.
	Statistics(columns ...string) table.Statistics
	// Supports reports how the source would apply a predicate. It must not call p.NewFilter.
	Supports(p table.Predicate) table.Support
	// Source returns a source of the requested rows.
	Source(r table.ScanRequest) operator.Source[table.Chunk]
}

// ProviderOf returns t if it is a [TableProvider], and otherwise a provider that supports no predicates. The latter
// takes its statistics from the methods Rows() int64 and Size() int64, if t has them.
func ProviderOf(t Table) TableProvider {
	if p, ok := t.(TableProvider); ok {
		return p
	}
	return fullScan{t}
}

// fullScan adapts a table that accepts only a projection.
type fullScan struct{ Table }

func (t fullScan) Properties() table.Properties {
	s := t.Schema()
	return PropertiesOf(t.Scan(s.Names()).Info())
}

func (t fullScan) Statistics(...string) (s table.Statistics) {
	if counted, ok := t.Table.(interface{ Rows() int64 }); ok {
		s.Rows = counted.Rows()
	}
	if sized, ok := t.Table.(interface{ Size() int64 }); ok {
		s.Bytes = sized.Size()
	}
	return s
}

func (fullScan) Supports(table.Predicate) table.Support { return table.Unsupported }

func (t fullScan) Source(r table.ScanRequest) operator.Source[table.Chunk] { return t.Scan(r.Columns) }

// PropertiesOf returns the properties of a table whose source has the given description.
func PropertiesOf(info operator.SourceInfo) table.Properties {
	retracting := info.Changes&^flow.Appends != 0
	return table.Properties{Unbounded: info.Unbounded || retracting, Retracting: retracting}
}

// Filtered returns a source that evaluates all predicates of a request, and returns only the requested columns. from
// must return the columns of [table.ScanRequest.ColumnsRead].
func Filtered(from operator.Source[table.Chunk], r table.ScanRequest) operator.Source[table.Chunk] {
	if len(r.Predicates) == 0 {
		return from
	}
	read := r.ColumnsRead()
	return Convert(from, func(*operator.ReaderContext) func(read, into *operator.Records[table.Chunk]) error {
		filters := make([]chunkFilter, len(r.Predicates))
		for i, p := range r.Predicates {
			filters[i].filter = p.NewFilter()
			for _, name := range p.Columns {
				filters[i].columns = append(filters[i].columns, slices.Index(read, name))
			}
		}
		return func(read, into *operator.Records[table.Chunk]) error {
			for _, c := range read.Values {
				for i := 0; i < len(filters) && c.Len() > 0; i++ {
					if err := filters[i].apply(&c); err != nil {
						return err
					}
				}
				if c.Len() > 0 {
					c.Columns, c.Chosen = c.Columns[:len(r.Columns)], slices.Clone(c.Chosen)
					into.Values = append(into.Values, c)
				}
			}
			return nil
		}
	})
}

// chunkFilter is the row filter of a predicate, with the indexes of its columns in the chunks.
type chunkFilter struct {
	filter  table.RowFilter
	columns []int
	input   table.Chunk
}

// apply narrows the selection vector of c. The new vector is valid until the next call.
func (f *chunkFilter) apply(c *table.Chunk) (err error) {
	f.input = table.Chunk{Rows: c.Rows, Chosen: c.Chosen, Columns: f.input.Columns[:0]}
	for _, i := range f.columns {
		f.input.Columns = append(f.input.Columns, c.Columns[i])
	}
	if c.Chosen, err = f.filter(&f.input); c.Chosen == nil {
		c.Chosen = []int32{}
	}
	return err
}
