package file

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/weirflow/weir/checkpoint/store/object"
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

	batch int // the number of current rows
	// selections is the memory of rows, which each filter moves to the other half. passed and codes are scratch space.
	selections [2][]uint32
	passed     []int32
	codes      []uint32
	output     []table.Vector // of lent chunks
	onLoan     bool           // the last read has returned a lent chunk
}

// vectorColumn is a column of a file that fills a vector.
type vectorColumn struct {
	is table.Column
	*parquet.Column
	schema  *parquet.Schema // nil if the file lacks the column, or if it is nested
	nested  *nestedColumn
	wider   *table.Type // the table's type, if the values are read with the type of is and then converted
	index   int
	fixed   *constant       // the value of a column that the file lacks, or nil
	lender  *columnLender   // nil if the values go through fill
	filled  table.Vector    // the memory of other lent vectors
	entries *parquet.Slices // the dictionary whose strings are copied to own
	own     []string
	taken   *parquet.Values // the current rows, or nil if they have not been decoded
	some    parquet.Values  // the selected ones among them
}

func openParquetTable(in *input, d splitData, env *environment, columns []table.Column) (*parquetChunks, error) {
	c := &parquetChunks{parquetRows: parquetRows{in: in, d: d, env: env, group: int(d.Start)}, pushdown: newPushdown(len(columns))}
	c.lends = env.lends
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
		if v.fixed == nil && v.index < 0 {
			v.fixed = nullConstant(of.Type)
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
	return c.skip(skip)
}

// skip passes over rows of the current row group.
func (c *parquetChunks) skip(rows int64) error {
	for col := range c.opened {
		if err := col.Skip(rows); err != nil {
			return err
		}
	}
	for col := range c.nestedColumns {
		if err := col.Skip(rows); err != nil {
			return err
		}
	}
	c.row += rows
	c.left -= rows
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
	v.fixed = newConstant(value)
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
	c.findSatisfied()
	c.expect()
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

// expect lets a file in a bucket prefetch the columns of the next row group.
func (c *parquetChunks) expect() {
	var ranges []object.Range
	add := func(column int) {
		if from, to := c.footer.Range(c.group, column); !slices.Contains(ranges, object.Range{From: from, To: to}) {
			ranges = append(ranges, object.Range{From: from, To: to})
		}
	}
	for _, v := range c.of {
		if v.schema != nil {
			add(v.index)
		}
	}
	for _, col := range c.columns {
		add(col.index)
	}
	c.in.ahead(ranges...)
}

func (c *parquetChunks) wanted() []wanted { return nil }

// close releases the buffers, unless a chunk still refers to them.
func (c *parquetChunks) close() error {
	if c.onLoan {
		return nil
	}
	return c.parquetRows.close()
}

// read returns at most one chunk. A lent chunk is not reported as the last one, so that close can release its memory.
func (c *parquetChunks) read(into *operator.Records[table.Chunk], _ int) (bool, error) {
	c.onLoan = false
	for until := c.row + mostLooked; c.row < min(until, c.total); {
		if err := c.nextBatch(); err != nil {
			return false, c.failed(err)
		} else if c.batch == 0 {
			continue
		}
		if err := c.filterRows(); err != nil {
			return false, err
		}
		chunk, err := c.chunk()
		if err != nil {
			return false, err
		}
		if err := c.endBatch(); err != nil {
			return false, c.failed(err)
		}
		if chunk.Rows > 0 {
			into.Values = append(into.Values, chunk)
			c.onLoan = chunk.Lent
			break
		}
	}
	return c.row >= c.total && !c.onLoan, nil
}

// valuesPerChunk bounds the vectors of a scan of hundreds of columns, and those of the operators after it.
const valuesPerChunk = 64 * rowsPerChunk

// nextBatch determines the current rows, and selects those that are not deleted. There are none if it has skipped a row
// group or a page.
func (c *parquetChunks) nextBatch() error {
	c.batch = 0
	if c.left == 0 {
		if !c.skipsGroup() {
			return c.openGroup()
		}
		c.row += c.footer.Groups[c.group].Rows
		c.group++
		return nil
	}
	if rows, err := c.skipsPage(); err != nil || rows > 0 {
		return cmp.Or(err, c.skip(rows))
	}
	n := int(min(c.left, rowsPerChunk, int64(valuesPerChunk/max(len(c.of), 1)+1)))
	for col := range c.opened {
		left, err := col.Left()
		if err != nil {
			return err
		} else if left == 0 {
			return fmt.Errorf("%w: a column ends %d rows too early", parquet.ErrDamaged, c.left)
		}
		n = min(n, left) // A chunk ends at the end of a page.
	}
	for col := range c.nestedColumns {
		n = min(n, col.limit())
	}
	c.batch = n
	c.rows = everyRow[:n]
	if !c.tested {
		return nil
	}
	err := c.choose(n)
	c.rows = c.chosen
	return err
}

// take decodes a column of the current rows, unless that has been done.
func (c *parquetChunks) take(v *vectorColumn) (err error) {
	switch {
	case v.nested != nil && !v.nested.taken:
		v.nested.taken = true
		err = v.nested.take(c.batch, c.rows)
	case v.schema != nil && v.taken == nil:
		v.taken, err = v.Take(c.batch)
	}
	if err != nil {
		return c.failed(err)
	}
	return nil
}

// endBatch skips the current rows in the columns that were not needed.
func (c *parquetChunks) endBatch() (err error) {
	for _, v := range c.of {
		if v.nested != nil {
			err = c.take(v)
			v.nested.taken = false
		} else if v.schema != nil && v.taken == nil {
			err = v.Skip(int64(c.batch))
		}
		if err != nil {
			return err
		}
		v.taken = nil
	}
	c.row += int64(c.batch)
	c.left -= int64(c.batch)
	return nil
}

// chunk returns the selected rows, if there are any.
func (c *parquetChunks) chunk() (table.Chunk, error) {
	if len(c.rows) == 0 {
		return table.Chunk{}, nil
	}
	if !c.lends || c.output == nil {
		c.output = make([]table.Vector, c.width)
	}
	for i, v := range c.of[:c.width] {
		if c.gives != nil && !c.gives[i] {
			continue
		}
		if err := c.vector(&c.output[i], v); err != nil {
			return table.Chunk{}, err
		}
	}
	return table.Chunk{Rows: len(c.rows), Columns: c.output, Lent: c.lends}, nil
}

// firstRow repeats the first value for all rows of a chunk, and everyRow is the identity selection.
var firstRow, everyRow = func() (first [rowsPerChunk]int32, every [rowsPerChunk]uint32) {
	for i := range every {
		every[i] = uint32(i)
	}
	return first, every
}()

// vector sets to to the column's values in the selected rows. If the cursor lends, they are valid until the next call for
// the column. Otherwise it reuses the memory of to.
func (c *parquetChunks) vector(to *table.Vector, v *vectorColumn) error {
	if err := c.take(v); err != nil {
		return err
	}
	switch {
	case v.fixed != nil:
		*to = v.fixed.repeat(len(c.rows), c.lends)
		return nil
	case v.lender != nil && v.lender.lend(to, v.taken, c.rows, c.batch, c.expectedRows()):
		return nil
	case !c.lends:
		return c.convert(to, v)
	}
	err := c.convert(&v.filled, v)
	*to = v.filled
	to.Form.Stable = to.Texts != nil
	return err
}

// expectedRows estimates how many of the remaining rows of the row group get as far as the selected ones.
func (c *parquetChunks) expectedRows() int64 { return c.left * int64(len(c.rows)) / int64(c.batch) }

// convert sets to to a flat vector of the selected rows, whose strings are immutable. It reuses the memory of to.
func (c *parquetChunks) convert(to *table.Vector, v *vectorColumn) error {
	row, reason := 0, ""
	switch {
	case v.nested != nil:
		row, reason = v.nested.fill(to, c.rows)
	case len(c.rows) < c.batch:
		v.taken.Only(c.rows, &v.some)
		row, reason = v.fill(to, &v.some, len(c.rows))
	default:
		row, reason = v.fill(to, v.taken, c.batch)
	}
	if reason == "" {
		return nil
	}
	return refused(c.d.Path, "has a value in row %d that cannot be read: column %q: %s", c.row+int64(c.rows[row])+1, v.is.Name, reason)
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
	footer, err := set.footers.read(in, f.path, f.size, true)
	if err != nil {
		return nil, fmt.Errorf("file: the footer of %s cannot be read: %w", f.path, err)
	}
	return footer, nil
}
