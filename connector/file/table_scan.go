package file

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

var _ connector.TableProvider = (*Table)(nil)

// Properties implements [connector.TableProvider].
func (t *Table) Properties() table.Properties { return table.Properties{Unbounded: t.set.endless} }

// Statistics implements [connector.TableProvider]. Column statistics are known for a small number of Parquet or ORC files.
func (t *Table) Statistics(columns ...string) table.Statistics {
	s := table.Statistics{Rows: t.rows, Bytes: t.size}
	if len(t.footers) == 0 && len(t.orcFiles) == 0 {
		return s
	}
	for _, name := range columns {
		var of table.ColumnStatistics
		if i := t.schema.Find(name); i >= 0 && t.format == "orc" {
			of = orcStatistics(t.orcFiles, t.schema.Columns[i])
		} else if i >= 0 {
			of = footerStatistics(t.footers, t.schema.Columns[i])
		}
		s.Columns = append(s.Columns, of)
	}
	return s
}

// Supports implements [connector.TableProvider]. Parquet and ORC files apply every predicate exactly: the reader skips the
// row groups that the conditions rule out, and evaluates the row filter before it builds the other columns.
// Predicates over partition columns and file names skip files of any format.
func (t *Table) Supports(p table.Predicate) table.Support {
	all := func(is func(string) bool) bool {
		return !slices.ContainsFunc(p.Columns, func(name string) bool { return !is(name) })
	}
	switch {
	case (t.format == "parquet" || t.format == "orc" || t.format == mixedFormat) && all(t.isStored):
		return table.Exact
	case len(p.Columns) > 0 && all(t.isConstant):
		return table.Inexact
	}
	return table.Unsupported
}

// isStored is false for the columns that are derived from a file's path or a row's position.
func (t *Table) isStored(name string) bool { return t.schema.Find(name) < t.stored }

// Scan returns a source that reads the given columns into chunks. The names must be spelled as in the schema.
func (t *Table) Scan(columns []string) operator.Source[table.Chunk] {
	return t.Source(table.ScanRequest{Columns: columns})
}

// Source implements [connector.TableProvider].
func (t *Table) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	columns := r.Columns
	predicates := map[table.Support][]table.Predicate{}
	for _, p := range r.Predicates {
		predicates[t.Supports(p)] = append(predicates[t.Supports(p)], p)
	}
	if len(predicates[table.Exact]) < len(r.Predicates) {
		r.Limit = 0
	}
	r.Predicates = predicates[table.Exact]
	r.Columns = slices.DeleteFunc(slices.Clone(columns), func(name string) bool { return !t.isStored(name) })
	read := r.ColumnsRead()
	s := t.source(read, func(c *pushdown) {
		c.width = len(r.Columns)
		for _, p := range r.Predicates {
			columns := make([]int, len(p.Columns))
			for i, name := range p.Columns {
				columns[i] = slices.Index(read, name)
			}
			c.addFilter(columns, vector.Shield(p.NewFilter())).violations = violations(p)
			for _, w := range p.Conditions {
				if i := slices.Index(read, w.Column); i >= 0 {
					c.conditions[i] = append(c.conditions[i], w)
				}
			}
		}
	})
	if s.open != nil && (len(r.Columns) < len(columns) || predicates[table.Inexact] != nil) {
		t.addComputed(s, columns, predicates[table.Inexact])
	}
	if r.Limit > 0 && !t.set.endless && s.open != nil {
		s.open = limited(s.open, r.Limit, slices.Contains(columns, table.RowColumn))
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
	s := t.source(columns, func(c *pushdown) {
		c.gives = wanted
		if sieves != nil {
			for _, sieve := range sieves() {
				c.addFilter(sieve.Columns, vector.Shield(sieve.Choose))
			}
		}
	})
	if sieves != nil && t.format != "parquet" {
		s.err = fmt.Errorf("file: %s does not support Sift because it is not Parquet: use Scan", t.path)
	}
	return s
}

// source returns a source of the given columns. pushDown configures the cursor of each Parquet or ORC split.
func (t *Table) source(columns []string, pushDown func(*pushdown)) *source[table.Chunk] {
	s := newSource[table.Chunk](t.format, t.path, t.set)
	s.set.selected = columns
	var of []table.Column
	for _, name := range columns {
		i := t.schema.Find(name)
		if i < 0 {
			s.err = fmt.Errorf("file: there is no column %q in %s; its columns are %q", name, t.path, t.schema.Names())
			return s
		}
		if err := t.unreadable[t.schema.Columns[i].Name]; err != nil {
			s.err = err
			return s
		}
		of = append(of, t.schema.Columns[i])
	}
	s.plan = t.planner()
	s.open = func(in *input, d splitData, env *environment) (cursor[table.Chunk], error) {
		c, has, err := t.open(in, d, env, of, func(c *pushdown) {
			c.lends = env.lends
			pushDown(c)
			c.restrict(columns, env.restrictions)
		})
		if err != nil || has == nil {
			return c, err
		}
		return c, t.checkColumns(env, d.Path, has, of)
	}
	return s
}

func (t *Table) planner() planner {
	switch {
	case t.format == mixedFormat:
		return planMixed
	case t.format == "parquet":
		return planRowGroups
	case t.format == "orc":
		return planStripes
	case t.format == "avro":
		return planUncompressed
	case t.format == "json":
		return planJSON
	case t.set.singleLine, t.set.noQuotes && t.set.escape == 0:
		return planBytes
	}
	return planWhole
}

// open returns the cursor of a split, and the columns that the file has, if it declares them.
func (t *Table) open(in *input, d splitData, env *environment, columns []table.Column, pushDown func(*pushdown)) (
	_ cursor[table.Chunk], has []string, _ error,
) {
	switch t.format {
	case mixedFormat:
		c, err := openMixed(in, d, env, columns, pushDown)
		return c, nil, err
	case "json":
		c, err := t.openJSON(in, d, env, columns)
		return c, nil, err
	case "parquet":
		c, err := openParquetTable(in, d, env, columns)
		if err != nil {
			return nil, nil, err
		}
		pushDown(&c.pushdown)
		return c, c.names, nil
	case "orc":
		c, err := openORCTable(in, d, columns)
		if err != nil {
			return nil, nil, err
		}
		pushDown(&c.pushdown)
		return c, c.names, nil
	case "avro":
		c, err := openAvroTable(in, d, env, columns)
		if err != nil {
			return nil, nil, err
		}
		return c, (&table.Schema{Columns: c.stored}).Names(), c.checkTypes()
	}
	c, err := t.openCSV(in, d, env)
	if err != nil {
		return nil, nil, err
	}
	if c.table != nil {
		c.bind(t, columns)
		c.lent = env.vectors
		has = c.table.names
	}
	return c, has, nil
}

// limited makes a reader finish all its splits once it has returned limit rows. If the caller needs the first rows in the
// order of the files, rows count only against the splits that follow them.
func limited(open opener[table.Chunk], limit int64, ordered bool) opener[table.Chunk] {
	return func(in *input, d splitData, env *environment) (cursor[table.Chunk], error) {
		place := fmt.Sprintf("%s\x00%020d", placeOf(d.Path), d.Start)
		if ordered && place < env.lastPlace {
			env.returned = 0
		}
		env.lastPlace = place
		if env.returned >= limit {
			return skippedSplit(d.Path), nil
		}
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
