package file

import (
	"fmt"
	"math/big"
	"time"

	"github.com/weirflow/weir/internal/parquet"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// parquetChunks reads columns of Parquet files into chunks: page by page, without building rows.
type parquetChunks struct {
	parquetRows // the position in the file, and the columns of equality deletes
	of          []*vectorColumn
	width       int    // the number of leading columns that chunks have; the others are read only for the filters
	gives       []bool // which of the leading columns have values; nil means all
	filters     []*pushedFilter
	rows        []uint32 // the selection among the current rows
}

// vectorColumn is a column of a file that fills a vector.
type vectorColumn struct {
	is table.Column
	*parquet.Column
	schema  *parquet.Schema // nil if the file lacks the column
	index   int
	fixed   *table.Vector   // the partition value of a column that the file lacks, or nil
	entries *parquet.Slices // the dictionary whose strings are copied to own
	own     []string
	taken   *parquet.Values // the current rows
	some    parquet.Values  // the selected ones among them
	// conditions hold for all rows that the scan returns.
	conditions []table.Condition
}

func openParquetTable(in *input, d splitData, env *environment, columns []table.Column) (*parquetChunks, error) {
	c := &parquetChunks{parquetRows: parquetRows{in: in, d: d, env: env, group: int(d.Start)}, width: len(columns)}
	if err := c.begin(columns); err != nil {
		return nil, c.failed(err)
	}
	return c, nil
}

func (c *parquetChunks) begin(columns []table.Column) (err error) {
	names, err := c.readFooter()
	if err != nil {
		return err
	}
	for _, of := range columns {
		v := &vectorColumn{is: of, index: c.column(names, of.Name)}
		if v.index >= 0 && c.d.Named && c.footer.Columns[v.index].Meaning == parquet.Null {
			v.index = -1
		}
		if v.index >= 0 {
			v.schema = &c.footer.Columns[v.index]
			if err := c.checkType(v.schema, of); err != nil {
				return err
			}
			if v.Column, err = c.footer.Column(c.in, v.index); err != nil {
				return err
			}
		} else if err := c.fixVector(v); err != nil {
			return err
		} else if v.fixed == nil && !of.Optional {
			return refused(c.d.Path, "has no column %q, which other files have; its columns are %q", of.Name, names)
		}
		c.of = append(c.of, v)
	}
	if err := c.matchDeleted(); err != nil {
		return err
	}
	groups := c.footer.Groups
	for i := c.d.Start; i < min(c.d.End, int64(len(groups))); i++ {
		c.total += groups[i].Rows
	}
	at := min(c.d.At.Row, c.total)
	for c.row < at && groups[c.group].Rows <= at-c.row {
		c.row += groups[c.group].Rows
		c.group++
	}
	if c.row == at {
		return nil
	}
	skip := at - c.row
	if err := c.openGroup(); err != nil {
		return err
	}
	for col := range c.opened {
		if err := col.Skip(skip); err != nil {
			return err
		}
	}
	c.row, c.left = at, c.left-skip
	return nil
}

// fixVector sets a column to the file's partition value, if it has one.
func (c *parquetChunks) fixVector(v *vectorColumn) error {
	text, _ := c.partitionValue(v.is.Name)
	if text == nil {
		return nil
	}
	value := table.NewVector(v.is.Type.Kind.Store(), 1)
	if err := value.SetText(v.is.Type, 0, *text); err != nil {
		return refused(c.d.Path, "has the partition value %q in the column %q: %v", *text, v.is.Name, err)
	}
	v.fixed = &value
	return nil
}

// opened yields the columns of the file that are read.
func (c *parquetChunks) opened(yield func(*parquet.Column) bool) {
	for _, v := range c.of {
		if v.schema != nil && !yield(v.Column) {
			return
		}
	}
	for _, col := range c.columns {
		if !yield(col.values) {
			return
		}
	}
}

func (c *parquetChunks) openGroup() error {
	for col := range c.opened {
		if err := col.Open(c.group); err != nil {
			return err
		}
	}
	c.left = c.footer.Groups[c.group].Rows
	c.group++
	return nil
}

func (c *parquetChunks) wanted() []wanted { return nil }

func (c *parquetChunks) read(into *operator.Records[table.Chunk], _ int) (bool, error) {
	for c.left == 0 && c.row < c.total {
		if c.skipsGroup() {
			c.row += c.footer.Groups[c.group].Rows
			c.group++
		} else if err := c.openGroup(); err != nil {
			return false, c.failed(err)
		}
	}
	n := int(min(c.left, rowsPerChunk))
	if n == 0 {
		return true, nil
	}
	for col := range c.opened {
		left, err := col.Left()
		if err == nil && left == 0 {
			err = fmt.Errorf("%w: a column ends %d rows too early", parquet.ErrDamaged, c.left)
		}
		if err != nil {
			return false, c.failed(err)
		}
		n = min(n, left) // A chunk ends at the end of a page.
	}
	if err := c.take(n); err != nil {
		return false, c.failed(err)
	}
	if err := c.filterRows(n); err != nil {
		return false, err
	}
	if len(c.rows) > 0 {
		chunk := table.Chunk{Rows: len(c.rows), Columns: make([]table.Vector, c.width)}
		for i, v := range c.of[:c.width] {
			if c.gives != nil && !c.gives[i] {
				continue
			}
			if err := c.vector(&chunk.Columns[i], v, n); err != nil {
				return false, err
			}
		}
		into.Values = append(into.Values, chunk)
	}
	c.row += int64(n)
	c.left -= int64(n)
	return c.row >= c.total, nil
}

// take decodes the next n rows, and selects those that are not deleted.
func (c *parquetChunks) take(n int) (err error) {
	for _, v := range c.of {
		if v.schema == nil {
			continue
		}
		if v.taken, err = v.Take(n); err != nil {
			return err
		}
	}
	if !c.tested {
		c.rows = append(c.rows[:0], everyRow[:n]...)
		return nil
	}
	err = c.choose(n)
	c.rows = append(c.rows[:0], c.chosen...)
	return err
}

// firstRow repeats the first value for all rows of a chunk, and everyRow is the identity selection.
var firstRow, everyRow = func() (first [rowsPerChunk]int32, every [rowsPerChunk]uint32) {
	for i := range every {
		every[i] = uint32(i)
	}
	return first, every
}()

// vector sets to to the column's values in the selected rows among the current n. It reuses the memory of to.
func (c *parquetChunks) vector(to *table.Vector, v *vectorColumn, n int) error {
	left, values := len(c.rows), v.taken
	switch {
	case v.fixed != nil:
		*to = v.fixed.Pick(firstRow[:left])
		return nil
	case v.schema == nil:
		*to = table.NewVector(v.is.Type.Kind.Store(), left)
		for row := range left {
			to.SetNull(row, left)
		}
		return nil
	case left < n:
		values.Only(c.rows, &v.some)
		values = &v.some
	}
	if row, reason := v.fill(to, values, left); reason != "" {
		return refused(c.d.Path, "has a value in row %d that cannot be read: column %q: %s", c.row+int64(c.rows[row])+1, v.is.Name, reason)
	}
	return nil
}

// findParquet returns the flat columns of the first file, and the footers of the sampled files. Some writers decide per
// file whether a column is nullable, so the other files are consulted too.
func findParquet(set *settings, files []found) (s table.Schema, footers []*parquet.Footer, err error) {
	for i, f := range files[:min(len(files), sampledFiles)] {
		footer, err := footerOf(set, f)
		if err != nil {
			return s, nil, err
		}
		footers = append(footers, footer)
		columns := parquetColumns(footer)
		if i == 0 {
			s.Columns = columns
			continue
		}
		other := table.Schema{Columns: columns}
		names := other.Names()
		for j := range s.Columns {
			c := &s.Columns[j]
			if at := column(names, c.Name); at >= 0 {
				c.Optional = c.Optional || columns[at].Optional
			}
		}
	}
	for i := range s.Columns {
		s.Columns[i].Optional = s.Columns[i].Optional || len(files) > sampledFiles
	}
	return s, footers, nil
}

func footerOf(set *settings, f found) (*parquet.Footer, error) {
	in, err := set.fs.Open(f.path)
	if err != nil {
		return nil, external(true, fmt.Errorf("file: opening %s to read its schema: %w", f.path, err))
	}
	defer in.Close()
	footer, err := parquet.ReadFooter(in, f.size)
	if err != nil {
		return nil, fmt.Errorf("file: the footer of %s cannot be read: %w", f.path, err)
	}
	return footer, nil
}

func parquetColumns(footer *parquet.Footer) (all []table.Column) {
	for i := range footer.Columns {
		c := &footer.Columns[i]
		if t, ok := parquetType(c); ok && c.Flat {
			all = append(all, table.Column{Name: c.Name, Type: t, Optional: c.Optional || c.Meaning == parquet.Null})
		}
	}
	return all
}

// fill converts n values to a vector. It returns the first row that cannot be converted, and the reason.
func (c *vectorColumn) fill(to *table.Vector, v *parquet.Values, n int) (row int, reason string) {
	if to.Nulls = nil; v.Nulls != nil {
		to.Nulls = append(to.Nulls, v.Nulls[:n]...)
	}
	s := c.schema
	switch c.is.Type.Kind {
	case table.Bool:
		to.Bools = gather(to.Bools, v, v.Bools, n, func(b bool) bool { return b })
	case table.Float32, table.Float64:
		if s.Physical == parquet.Float {
			to.Floats = gather(to.Floats, v, v.Floats, n, func(f float32) float64 { return float64(f) })
		} else {
			to.Floats = gather(to.Floats, v, v.Doubles, n, func(f float64) float64 { return f })
		}
	case table.Decimal:
		return c.decimals(to, v, n)
	case table.Text, table.Bytes, table.UUID:
		if s.Meaning == parquet.Null {
			to.Texts = make([]string, n)
			break
		}
		c.texts(to, v, n)
	case table.Timestamp, table.Instant, table.TimeOfDay:
		switch unit := s.Unit; {
		case s.Physical == parquet.Int96:
			to.Integers = gather(to.Integers, v, v.Moments, n, func(m parquet.Moment) int64 { return int64(m.Day)*24*int64(time.Hour/time.Microsecond) + m.Nanos/1000 })
		case s.Physical == parquet.Int32:
			to.Integers = gather(to.Integers, v, v.Int32s, n, func(x int32) int64 { return int64(x) * 1000 })
		case unit == parquet.Millis:
			to.Integers = gather(to.Integers, v, v.Int64s, n, func(x int64) int64 { return x * 1000 })
		case unit == parquet.Nanos:
			to.Integers = gather(to.Integers, v, v.Int64s, n, func(x int64) int64 { return (x - (x%1000+1000)%1000) / 1000 })
		default:
			to.Integers = gather(to.Integers, v, v.Int64s, n, func(x int64) int64 { return x })
		}
	default:
		switch {
		case s.Physical == parquet.Int64:
			to.Integers = gather(to.Integers, v, v.Int64s, n, func(x int64) int64 { return x })
		case s.Meaning == parquet.Unsigned:
			to.Integers = gather(to.Integers, v, v.Int32s, n, func(x int32) int64 { return int64(uint32(x)) })
		default:
			to.Integers = gather(to.Integers, v, v.Int32s, n, func(x int32) int64 { return int64(x) })
		}
	}
	return 0, ""
}

// gather converts n values, which may be dictionary-encoded, and reuses the memory of to. It is small enough to be
// inlined together with as.
func gather[From, To any](to []To, v *parquet.Values, from []From, n int, as func(From) To) []To {
	if cap(to) < n {
		to = make([]To, n)
	}
	to = to[:n]
	for i := range to {
		at := i
		if v.At != nil {
			at = int(v.At[i])
		}
		to[i] = as(from[at])
	}
	return to
}

// texts copies strings out of the page buffer. It copies a dictionary only once.
func (c *vectorColumn) texts(to *table.Vector, v *parquet.Values, n int) {
	if v.Entries != nil {
		if c.entries != v.Entries {
			c.entries, c.own = v.Entries, append(c.own[:0], v.Texts...)
			table.Own(c.own)
		}
		to.Texts = gather(to.Texts, v, c.own, n, func(s string) string { return s })
		return
	}
	to.Texts = gather(to.Texts, v, v.Texts, n, func(s string) string { return s })
	table.Own(to.Texts)
}

func (c *vectorColumn) decimals(to *table.Vector, v *parquet.Values, n int) (row int, reason string) {
	scale := int32(c.schema.Scale)
	of := func(x int64) table.Number { return table.Number{High: x >> 63, Low: uint64(x), Scale: scale} }
	switch {
	case c.schema.Meaning == parquet.Unsigned:
		to.Numbers = gather(to.Numbers, v, v.Int64s, n, func(x int64) table.Number { return table.Number{Low: uint64(x)} })
	case c.schema.Physical == parquet.Int32:
		to.Numbers = gather(to.Numbers, v, v.Int32s, n, func(x int32) table.Number { return of(int64(x)) })
	case c.schema.Physical == parquet.Int64:
		to.Numbers = gather(to.Numbers, v, v.Int64s, n, of)
	default:
		at, wrong := 0, -1
		to.Numbers = gather(to.Numbers, v, v.Texts, n, func(s string) table.Number {
			small, large := unscaled(s)
			d := of(small)
			if large != nil {
				var err error
				if d, err = decimalOf(large, scale); err != nil && wrong < 0 && !to.Null(at) {
					wrong = at
				}
			}
			at++
			return d
		})
		if wrong >= 0 {
			return wrong, table.ErrDigits.Error()
		}
	}
	return 0, ""
}

func decimalOf(units *big.Int, scale int32) (table.Number, error) {
	return table.ParseNumber(pointed(units.String(), int(scale)))
}
