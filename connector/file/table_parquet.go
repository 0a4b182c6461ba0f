package file

import (
	"cmp"
	"fmt"
	"math"

	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// parquetChunks reads columns of Parquet files into chunks: page by page, without building rows.
type parquetChunks struct {
	parquetRows // the position in the file, and the columns of equality deletes
	pushdown
	of    []*vectorColumn
	names []string // of the file's columns
	rows  []uint32 // the selection among the current rows
}

// vectorColumn is a column of a file that fills a vector.
type vectorColumn struct {
	is table.Column
	*parquet.Column
	schema  *parquet.Schema // nil if the file lacks the column, or if it is nested
	nested  *nestedColumn
	wider   *table.Type // the table's type, if the values are read with the type of is and then converted
	index   int
	fixed   *table.Vector   // the partition value of a column that the file lacks, or nil
	entries *parquet.Slices // the dictionary whose strings are copied to own
	own     []string
	taken   *parquet.Values // the current rows
	some    parquet.Values  // the selected ones among them
}

func openParquetTable(in *input, d splitData, env *environment, columns []table.Column) (*parquetChunks, error) {
	c := &parquetChunks{parquetRows: parquetRows{in: in, d: d, env: env, group: int(d.Start)}, pushdown: newPushdown(len(columns))}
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
	c.names = names
	for _, of := range columns {
		v := &vectorColumn{is: of, index: c.column(names, of.Name)}
		if v.index >= 0 && c.footer.Columns[v.index].Meaning == parquet.Null {
			v.index = -1
		}
		if v.index >= 0 {
			if err := c.openColumn(v); err != nil {
				return err
			}
		} else if err := c.fixVector(v); err != nil {
			return err
		} else if v.fixed == nil && !of.Optional {
			return refused(c.d.Path, "has no column %q, which other files have; its columns are %q", of.Name, names)
		}
		c.of = append(c.of, v)
	}
	skip, err := c.seek()
	if err != nil || skip == 0 {
		return err
	}
	if err := c.openGroup(); err != nil {
		return err
	}
	for col := range c.opened {
		if err := col.Skip(skip); err != nil {
			return err
		}
	}
	for col := range c.nestedColumns {
		if err := col.Skip(skip); err != nil {
			return err
		}
	}
	c.row += skip
	c.left -= skip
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

func (c *parquetChunks) nestedColumns(yield func(*nestedColumn) bool) {
	for _, v := range c.of {
		if v.nested != nil && !yield(v.nested) {
			return
		}
	}
}

func (c *parquetChunks) openGroup() error {
	for col := range c.nestedColumns {
		if err := col.Open(c.group); err != nil {
			return err
		}
	}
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
	for col := range c.nestedColumns {
		n = min(n, col.limit())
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
	c.rows = append(c.rows[:0], everyRow[:n]...)
	if c.tested {
		err = c.choose(n)
		c.rows = append(c.rows[:0], c.chosen...)
	}
	for i := 0; i < len(c.of) && err == nil; i++ {
		if v := c.of[i]; v.nested != nil {
			err = v.nested.take(n, c.rows)
		} else if v.schema != nil {
			v.taken, err = v.Take(n)
		}
	}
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
	check := func(row int, reason string) error {
		if reason == "" {
			return nil
		}
		return refused(c.d.Path, "has a value in row %d that cannot be read: column %q: %s", c.row+int64(c.rows[row])+1, v.is.Name, reason)
	}
	switch {
	case v.nested != nil:
		return check(v.nested.fill(to, c.rows))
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
	return check(v.fill(to, values, left))
}

// describeParquet sets the schema and the statistics from the footers of the sampled files.
func (t *Table) describeParquet(s *sampler) error {
	var rows, size int64
	for _, f := range s.files {
		footer, err := footerOf(s.set, f)
		if err := cmp.Or(err, s.ctx.Err()); err != nil {
			return err
		}
		columns := make([]table.Column, len(footer.Columns))
		for i, c := range footer.Columns {
			typ, _, _ := columnType(footer, i) // The scan reports an error if the column is read.
			// Some writers decide for each file whether a column is nullable.
			columns[i] = table.Column{Name: c.Name, Type: typ, Optional: c.Optional || typ.Kind == 0 || len(t.places) > sampledFiles}
		}
		if _, err := t.merge(f.path, columns); err != nil {
			return err
		}
		rows, size = rows+footer.Rows, size+f.size
		if len(t.places) <= sampledFiles {
			t.footers = append(t.footers, footer)
		}
	}
	for i := range t.schema.Columns {
		t.schema.Columns[i].Type.Kind = cmp.Or(t.schema.Columns[i].Type.Kind, table.Text)
	}
	t.rows = int64(math.Round(float64(rows) * float64(t.size) / float64(size)))
	return nil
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
