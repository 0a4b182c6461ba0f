package file

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

var _ connector.TableProvider = (*Table)(nil)

// Properties implements [connector.TableProvider].
func (t *Table) Properties() table.Properties { return table.Properties{Unbounded: t.set.endless} }

// Statistics implements [connector.TableProvider]. Column statistics are known for a small number of Parquet files.
func (t *Table) Statistics(columns ...string) table.Statistics {
	s := table.Statistics{Rows: t.rows, Bytes: t.size}
	if len(t.footers) == 0 {
		return s
	}
	for _, name := range columns {
		var of table.ColumnStatistics
		if i := t.schema.Find(name); i >= 0 {
			of = footerStatistics(t.footers, t.schema.Columns[i])
		}
		s.Columns = append(s.Columns, of)
	}
	return s
}

// Supports implements [connector.TableProvider]. Parquet files apply every predicate exactly: the reader skips the row
// groups that the conditions rule out, and evaluates the row filter before it builds the other columns.
func (t *Table) Supports(table.Predicate) table.Support {
	if t.format == "parquet" {
		return table.Exact
	}
	return table.Unsupported
}

// Scan returns a source that reads the given columns into chunks. The names must be spelled as in the schema.
func (t *Table) Scan(columns []string) operator.Source[table.Chunk] {
	return t.Source(table.ScanRequest{Columns: columns})
}

// Source implements [connector.TableProvider].
func (t *Table) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	if t.format != "parquet" && len(r.Predicates) > 0 {
		r.Predicates, r.Limit = nil, 0
	}
	read := r.ColumnsRead()
	s := t.source(read, func(c *parquetChunks) {
		c.width = len(r.Columns)
		for _, p := range r.Predicates {
			columns := make([]int, len(p.Columns))
			for i, name := range p.Columns {
				columns[i] = slices.Index(read, name)
			}
			c.addFilter(columns, p.NewFilter())
			for _, w := range p.Conditions {
				if i := slices.Index(read, w.Column); i >= 0 {
					c.of[i].conditions = append(c.of[i].conditions, w)
				}
			}
		}
	})
	if r.Limit > 0 && !t.set.endless && s.open != nil {
		s.open = limited(s.open, r.Limit)
	}
	return s
}

// Sifts reports whether the table supports a filtered scan with Sift, which is the case for Parquet files.
//
// Deprecated: Use [Table.Supports].
func (t *Table) Sifts() bool { return t.format == "parquet" }

// Sift is a filtered scan: it is like Scan, but returns only the rows that pass the row filters, which sieves creates
// for each split. Only the columns marked in wanted have values; nil means all columns.
//
// Deprecated: Use [Table.Source], which also skips row groups.
func (t *Table) Sift(columns []string, wanted []bool, sieves func() []table.Sieve) operator.Source[table.Chunk] {
	s := t.source(columns, func(c *parquetChunks) {
		if c.gives = wanted; sieves != nil {
			for _, sieve := range sieves() {
				c.addFilter(sieve.Columns, sieve.Choose)
			}
		}
	})
	if sieves != nil && t.format != "parquet" {
		s.err = fmt.Errorf("file: %s does not support Sift because it is not Parquet: use Scan", t.path)
	}
	return s
}

// source returns a source of the given columns. pushDown configures the cursor of each Parquet split.
func (t *Table) source(columns []string, pushDown func(*parquetChunks)) *source[table.Chunk] {
	s := newSource[table.Chunk](t.format, t.path, t.set)
	s.set.selected = columns
	var of []table.Column
	for _, name := range columns {
		i := t.schema.Find(name)
		if i < 0 {
			s.err = fmt.Errorf("file: there is no column %q in %s; its columns are %q", name, t.path, t.schema.Names())
			return s
		}
		of = append(of, t.schema.Columns[i])
	}
	switch t.format {
	case "csv":
		s.plan = planWhole
		s.open = func(in *input, d splitData, env *environment) (cursor[table.Chunk], error) {
			return openCSVTable(in, d, env, &t.schema, of)
		}
	case "json":
		s.plan = planBytes
		s.open = func(in *input, d splitData, env *environment) (cursor[table.Chunk], error) {
			return openJSONTable(in, d, env, t.decoder(columns))
		}
	case "parquet":
		s.plan = planRowGroups
		s.open = func(in *input, d splitData, env *environment) (cursor[table.Chunk], error) {
			c, err := openParquetTable(in, d, env, of)
			if err != nil {
				return nil, err
			}
			pushDown(c)
			return c, nil
		}
	}
	return s
}

// limited makes a reader finish all its splits once it has returned limit rows.
func limited(open opener[table.Chunk], limit int64) opener[table.Chunk] {
	return func(in *input, d splitData, env *environment) (cursor[table.Chunk], error) {
		c, err := open(in, d, env)
		if err != nil {
			return nil, err
		}
		return &limitedCursor{c, &env.returned, limit}, nil
	}
}

type limitedCursor struct {
	cursor[table.Chunk]
	returned *int64 // by the reader, from all splits
	limit    int64
}

func (c *limitedCursor) read(into *operator.Records[table.Chunk], max int) (bool, error) {
	if *c.returned >= c.limit {
		return true, nil
	}
	done, err := c.cursor.read(into, max)
	for i := range into.Values {
		*c.returned += int64(into.Values[i].Len())
	}
	return done || *c.returned >= c.limit, err
}
