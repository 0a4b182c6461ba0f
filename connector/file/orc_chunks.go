package file

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/orc"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// orcChunks reads a run of stripes into chunks. It skips the stripes and row groups that the statistics rule out, and
// decodes a column of a batch only if a row has passed the filters before it.
type orcChunks struct {
	pushdown
	in     *input
	d      splitData
	file   *orc.File
	reader *orc.Reader
	names  []string // of the file's columns
	of     []*orcColumn

	total, row int64 // the rows of the split, and those that were read or skipped
	stripe     int
	first      int64 // the row of the split with which the stripe begins
	opened     bool  // the reader is in the stripe
	checked    int64 // the row of the stripe up to which the statistics have been consulted

	batch    int // its number of rows
	selected []int32
	output   []table.Vector // of lent chunks
}

func openORC(in *input, d splitData, sql bool) (*orcChunks, error) {
	f, err := openORCFile(in, d.Path, d.Size, sql)
	if err != nil {
		return nil, err
	}
	c := &orcChunks{in: in, d: d, file: f, reader: f.NewReader(in), stripe: int(d.Start)}
	for _, column := range f.Columns {
		c.names = append(c.names, column.Name)
	}
	for i := d.Start; i < min(d.End, int64(len(f.Stripes))); i++ {
		c.total += f.Stripes[i].Rows
	}
	c.row = min(d.At.Row, c.total)
	return c, nil
}

func openORCFile(in io.ReaderAt, path string, size int64, sql bool) (*orc.File, error) {
	f, err := orc.Open(in, size)
	if errors.Is(err, orc.ErrCorrupt) {
		head := make([]byte, min(size, glance))
		if n, _ := in.ReadAt(head, 0); n == len(head) && !bytes.HasPrefix(head, []byte(orc.Magic)) {
			return nil, otherFormat(path, orcFile, head, sql)
		}
		err = fmt.Errorf("%w; was the file copied completely?", err)
	}
	return f, orcError(path, err)
}

// orcError tells a corrupt file from one that is not supported, and both from failures of the storage.
func orcError(path string, err error) error {
	_, isFailure := errors.AsType[*flow.Failure](err)
	switch {
	case err == nil || isFailure:
		return err
	case errors.Is(err, orc.ErrTransactional):
		return refused(path, "belongs to a Hive ACID (transactional) table, which is not supported; copy the table to a non-transactional one with Hive")
	case errors.Is(err, orc.ErrUnsupported):
		return refused(path, "is an ORC file that cannot be read: %v; rewrite the file with other settings, or select other columns", err)
	case errors.Is(err, orc.ErrCorrupt):
		return fmt.Errorf("%w: %w", errCorrupt, err)
	}
	return external(true, fmt.Errorf("file: reading %s: %w", path, err))
}

// planStripes makes splits of runs of stripes with about SplitSize bytes.
func planStripes(fsys fileSystem, f found, set *settings) ([]extent, error) {
	return planGroups(fsys, f, set, func(in inFile) (sizes []int64, _ error) {
		file, err := orc.Open(in, f.size)
		if err != nil {
			return nil, err
		}
		for _, s := range file.Stripes {
			sizes = append(sizes, min(s.To-s.From, f.size))
		}
		return sizes, nil
	})
}

func (c *orcChunks) read(into *operator.Records[table.Chunk], _ int) (bool, error) {
	chunk, err := c.next(rowsPerChunk)
	if chunk.Rows > 0 {
		into.Values = append(into.Values, chunk)
	}
	return err == nil && c.row == c.total, err
}

// next reads at most the given number of rows, and returns those that pass the filters. There may be none.
func (c *orcChunks) next(most int) (table.Chunk, error) {
	left, err := c.advance()
	if err != nil || left == 0 {
		return table.Chunk{}, orcError(c.d.Path, err)
	}
	c.batch = c.reader.Batch(c.row-c.first, int(min(left, int64(most))))
	chunk, err := c.readBatch()
	switch {
	case errors.Is(err, orc.ErrBatchTooLarge): // The next call gets a smaller one.
		return table.Chunk{}, nil
	case err != nil:
		return table.Chunk{}, err
	}
	c.row += int64(c.batch)
	return chunk, nil
}

// advance moves to the next row that the statistics do not rule out, and returns how many such rows follow at least.
func (c *orcChunks) advance() (int64, error) {
	for c.row < c.total {
		rows, at := c.file.Stripes[c.stripe].Rows, c.row-c.first
		switch {
		case at >= rows:
			c.stripe++
			c.first += rows
			c.opened = false
		case !c.opened:
			if err := c.openStripe(rows); err != nil {
				return 0, err
			}
		case at < c.checked:
			return c.checked - at, nil
		default:
			size := c.reader.GroupRows()
			group := at / size
			c.checked = min((group+1)*size, rows)
			skip, err := c.skips(c.checked-group*size, func(v *orcColumn) (table.ColumnStatistics, error) { return v.GroupStatistics(group) })
			if err != nil {
				return 0, err
			} else if skip {
				c.row = c.first + c.checked
			}
		}
	}
	return 0, nil
}

// skips reports whether the statistics of some rows rule all of them out.
func (c *orcChunks) skips(rows int64, statistics func(*orcColumn) (table.ColumnStatistics, error)) (_ bool, err error) {
	for i, v := range c.of {
		if len(c.conditions[i]) == 0 || v.convert != nil || v.fixed != nil && !v.fixed.Null(0) {
			continue
		}
		s := table.ColumnStatistics{Nulls: rows, NullsKnown: true}
		if v.Column != nil {
			s, err = statistics(v)
		}
		if err != nil || c.rulesOut(i, s, rows) {
			return err == nil, err
		}
	}
	return false, nil
}

// openStripe opens the current stripe, or skips it or the whole split.
func (c *orcChunks) openStripe(rows int64) error {
	c.refreshConditions()
	if skip, _ := c.skips(c.file.Rows, func(v *orcColumn) (table.ColumnStatistics, error) { return c.file.Statistics(v.index), nil }); skip {
		c.row = c.total
		return nil
	}
	if skip, err := c.skips(rows, func(v *orcColumn) (table.ColumnStatistics, error) { return v.StripeStatistics(c.stripe) }); skip || err != nil {
		if skip {
			c.row = c.first + rows
		}
		return err
	}
	if err := c.reader.OpenStripe(c.stripe); err != nil {
		return err
	}
	c.opened = true
	c.checked = rows
	var ranges []object.Range
	for i, v := range c.of {
		pruned := len(c.conditions[i]) > 0
		if pruned {
			c.checked = 0
		}
		if v.Column == nil {
			continue
		}
		late := len(c.filters) > 0 && !slices.Contains(c.filters[0].columns, i)
		v.Ranges(func(at orc.Range, isIndex bool) {
			ranges = append(ranges, object.Range{From: at.From, To: at.To, Later: isIndex && !pruned || !isIndex && late})
		})
	}
	c.in.ahead(ranges...)
	return nil
}

func (c *orcChunks) readBatch() (chunk table.Chunk, err error) {
	for _, v := range c.of {
		v.decoded = false
	}
	c.selected = append(c.selected[:0], allRows[:c.batch]...)
	for _, f := range c.filters {
		f.chunk.Rows = len(c.selected)
		for i, at := range f.columns {
			if f.chunk.Columns[i], err = c.vector(c.of[at]); err != nil {
				return chunk, err
			}
		}
		passed, err := f.filter(&f.chunk)
		if err != nil || len(passed) == 0 {
			return chunk, err
		}
		for i, at := range passed {
			c.selected[i] = c.selected[at]
		}
		c.selected = c.selected[:len(passed)]
	}
	if !c.lends || c.output == nil {
		c.output = make([]table.Vector, c.width)
	}
	chunk = table.Chunk{Rows: len(c.selected), Columns: c.output, Lent: c.lends}
	for i, v := range c.of[:c.width] {
		if chunk.Columns[i], err = c.vector(v); err != nil {
			return chunk, err
		}
		if c.lends {
			continue
		}
		if chunk.Rows == c.batch { // The chunk owns the memory now.
			v.values = table.Vector{}
		} else if 4*chunk.Rows < c.batch {
			table.Own(chunk.Columns[i].Texts)
		}
	}
	return chunk, nil
}

// allRows is the identity selection.
var allRows = func() (all [rowsPerChunk]int32) {
	for i := range all {
		all[i] = int32(i)
	}
	return all
}()

// vector returns the values of a column in the selected rows. If all rows are selected, it may share memory with v.values.
func (c *orcChunks) vector(v *orcColumn) (table.Vector, error) {
	n := len(c.selected)
	if v.fixed != nil {
		return v.fixed.repeat(n, c.lends), nil
	}
	if !v.decoded {
		if err := v.Read(&v.values); errors.Is(err, orc.ErrBatchTooLarge) {
			return table.Vector{}, err
		} else if err != nil {
			return table.Vector{}, orcError(c.d.Path, err)
		}
		v.decoded = true
	}
	values := v.values
	if n < c.batch && c.lends {
		values = *v.selected.Gather(&v.values, c.selected)
	} else if n < c.batch {
		values = values.Pick(c.selected)
	}
	if v.convert != nil {
		if i, reason := v.convert(&values, n); reason != "" {
			return values, refused(c.d.Path, "has a value in row %d that cannot be read: column %q: %s", c.fileRow(c.row+int64(c.selected[i])), v.is.Name, reason)
		}
	}
	if c.lends {
		narrowDecimals(&values, &v.units)
		values.Form.Stable = values.Texts != nil && 4*n >= c.batch // A few strings must not keep those of the batch alive.
	}
	return values, nil
}

// fileRow returns the number in the file, from 1, of a row of the split.
func (c *orcChunks) fileRow(row int64) int64 {
	for _, s := range c.file.Stripes[:min(c.d.Start, int64(len(c.file.Stripes)))] {
		row += s.Rows
	}
	return row + 1
}

func (c *orcChunks) where() string { return c.place(max(c.row-1, 0)) }

func (c *orcChunks) place(row int64) string {
	return fmt.Sprintf("%s: row %d", c.d.Path, c.fileRow(row))
}

func (c *orcChunks) position() position { return rowPosition(&c.d, c.row, c.total) }

func (c *orcChunks) close() error { return nil }
