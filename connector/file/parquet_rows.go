package file

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/checkpoint/store/object"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/format/parquet"
)

const (
	// rowsPerRead and bytesPerRead bound the records that are made at once.
	rowsPerRead  = 4096
	bytesPerRead = 8 << 20
	// rowsPerLook is how many rows conditions are asked about at once, and mostLooked how many in one call:
	// there may be no record among them.
	rowsPerLook = 4096
	mostLooked  = 64 << 10
)

// parquetRows reads a run of row groups into records of a type that it does not know.
//
// Rows are looked at in stretches. Of each the columns with conditions are read first. The others follow only
// where rows were chosen: their pages without such a row are not even unpacked.
type parquetRows struct {
	in      *input
	d       splitData
	env     *environment
	record  *layout.Type
	footer  *parquet.Footer
	buffers *parquet.Memory
	columns []*parquetColumn
	tested  bool // some column has a condition, or rows are deleted
	nothing bool // no row can meet them

	total int64 // rows of the split
	row   int64 // rows read
	group int   // the next one
	left  int64 // rows of the one in hand
	most  int64 // records that are made of it at once

	stretch int      // rows of the one in hand that were not read
	seen    int      // rows of it that were
	keep    []bool   // of a stretch: the rows that meet all conditions
	chosen  []uint32 // where there are conditions, those of the rows that were not read
	memory  []uint32 // that chosen is in
	local   []uint32

	unfit []unfitValue
	texts keeper

	optional []wanted
	fixed    []fixed

	view     *parquet.View // nil where the table has the whole file
	first    int64         // rows of the file before the split
	deleted  []deletedRows
	excepted []bool // scratch space of leaveOut
	key      []byte
}

// openParquet reads the chosen ones of a record's fields.
func openParquet(in *input, d splitData, env *environment, record *layout.Type, fields, chosen []field) (*parquetRows, error) {
	c := &parquetRows{in: in, d: d, env: env, record: record, group: int(d.Start)}
	if err := c.open(fields, chosen); err != nil {
		return nil, c.failed(err)
	}
	return c, nil
}

func (c *parquetRows) open(fields, chosen []field) (err error) {
	names, err := c.readFooter()
	if err != nil {
		return err
	}
	if err := c.match(names, chosen); err != nil {
		return err
	}
	if err := c.matchConditions(names, fields); err != nil {
		return err
	}
	skip, err := c.seek()
	if err == nil && skip > 0 {
		if err = c.openGroup(); err == nil {
			c.pass(int(skip))
		}
	}
	return err
}

// seek prepares the row-level deletes and moves to the row group of the split's saved position. It returns the number of
// rows of that group that were read before.
func (c *parquetRows) seek() (int64, error) {
	if err := c.matchDeleted(); err != nil {
		return 0, err
	}
	groups := c.footer.Groups
	for i := c.d.Start; i < min(c.d.End, int64(len(groups))); i++ {
		c.total += groups[i].Rows
	}
	if c.nothing {
		c.row = c.total
		return 0, nil
	}
	at := min(c.d.At.Row, c.total)
	for c.row < at && groups[c.group].Rows <= at-c.row {
		c.row += groups[c.group].Rows
		c.group++
	}
	return at - c.row, nil
}

// readFooter gives the names of the file's columns.
func (c *parquetRows) readFooter() (names []string, err error) {
	c.buffers = parquet.NewMemory()
	if c.footer, err = c.env.set.footers.read(c.in, c.d.Path, c.d.Size, c.d.End != allGroups); err != nil {
		if errors.Is(err, parquet.ErrDamaged) {
			err = c.notParquet(err)
		}
		return nil, err
	}
	if err := c.askView(); err != nil {
		return nil, err
	}
	names, err = c.view.Named(c.footer)
	for i, name := range names {
		// In Delta Lake an empty string is a null partition value, even if the file stores the string.
		if value, partition := c.d.Values[name]; partition && value == nil && (c.view == nil || c.view.NullPartitions) {
			names[i] = ""
		}
	}
	return names, err
}

// notParquet looks at what a file is that does not end as a Parquet file does.
func (c *parquetRows) notParquet(err error) error {
	head := make([]byte, min(c.d.Size, glance))
	n, _ := c.in.ReadAt(head, 0) // the end could be read
	head = head[:n]
	if bytes.HasPrefix(head, []byte("PAR1")) {
		return fmt.Errorf("%w; was the file copied completely?", err)
	}
	return otherFormat(c.d.Path, "a Parquet file", head, c.env.set.sql)
}

// otherFormat is the error of a file that is not what its reader wants.
func otherFormat(path, wanted string, head []byte, sql bool) error {
	what, advice := formatOf(head, sql)
	if what == "" {
		return refused(path, "is not %s", wanted)
	}
	return refused(path, "is %s, not %s: %s", what, wanted, advice)
}

// failed tells what is wrong with the file from what is not supported, and from failures of the disk.
func (c *parquetRows) failed(err error) error {
	if _, ok := errors.AsType[*flow.Failure](err); ok {
		return err
	}
	if errors.Is(err, parquet.ErrUnsupported) {
		return refused(c.d.Path, "is a Parquet file that cannot be read: %v; rewrite it with other settings, or exclude the column", err)
	}
	return fmt.Errorf("%w: the Parquet file cannot be read: %w", errCorrupt, err)
}

func (c *parquetRows) wanted() []wanted { return c.optional }

// next begins the next row group that may have a row which is wanted.
func (c *parquetRows) next() error {
	for c.left == 0 && c.row < c.total {
		rows := c.footer.Groups[c.group].Rows
		if !c.may(c.group) {
			c.row += rows
			c.group++
			continue
		}
		if err := c.openGroup(); err != nil {
			return err
		}
	}
	return nil
}

func (c *parquetRows) openGroup() error {
	bytes, rows := int64(1), c.footer.Groups[c.group].Rows
	c.expect()
	for _, col := range c.columns {
		if err := col.values.Open(c.group); err != nil {
			return err
		}
		bytes += c.footer.Bytes(c.group, col.index)
		col.behind = 0
	}
	c.left, c.most = rows, min(max(bytesPerRead*rows/bytes, 1), rowsPerRead)
	c.stretch = 0
	c.seen = 0
	c.chosen = nil
	c.group++
	return nil
}

// expect says which columns of the next row group are read. Where there are conditions, the others may not be.
func (c *parquetRows) expect() {
	ranges := make([]object.Range, len(c.columns))
	for i, col := range c.columns {
		from, to := c.footer.Range(c.group, col.index)
		ranges[i] = object.Range{From: from, To: to, Later: c.tested && !col.early()}
	}
	c.in.ahead(ranges...)
}

// read makes at most some records behind those that there are.
func (c *parquetRows) read(into *layout.Slice, max int) (bool, error) {
	if err := c.next(); err != nil {
		return false, c.failed(err)
	}
	end := into.Len + int(min(int64(max), c.most))
	until := c.row + mostLooked
	for into.Len < end && c.left > 0 && (!c.tested || c.row < until) {
		from := into.Len
		err := c.look()
		if err == nil && c.stretch > 0 {
			err = c.fill(into, end-from)
		}
		if err != nil {
			into.Len = from
			return false, c.failed(err)
		}
	}
	return c.row >= c.total, nil
}

// pass goes on by some rows of the row group.
func (c *parquetRows) pass(n int) {
	for _, col := range c.columns {
		col.behind += int64(n)
	}
	c.advance(n)
}

func (c *parquetRows) advance(n int) {
	c.row += int64(n)
	c.left -= int64(n)
	c.stretch -= min(n, c.stretch)
	c.seen += n
}

// look begins a stretch if there is none in hand.
func (c *parquetRows) look() error {
	if c.stretch > 0 || c.left == 0 {
		return nil
	}
	if !c.tested {
		c.stretch = int(min(c.left, 1<<30))
		return nil
	}
	c.seen = 0
	c.chosen = nil
	n := int(min(c.left, rowsPerLook))
	for _, col := range c.columns {
		if !col.early() {
			continue
		}
		if err := col.catchUp(); err != nil {
			return err
		}
		rows, bounds, err := col.values.Next()
		if err != nil {
			return err
		}
		if rows > 0 && !col.may(&bounds, int64(rows)) {
			c.pass(int(min(int64(rows), c.left)))
			return nil
		}
	}
	for _, col := range c.columns {
		if !col.early() {
			continue
		}
		left, err := col.rows(c.left)
		if err != nil {
			return err
		}
		n = min(n, left)
	}
	c.stretch = n
	return c.choose(n)
}

// choose asks the conditions about the next n rows.
func (c *parquetRows) choose(n int) error {
	if cap(c.keep) < n {
		c.keep = make([]bool, rowsPerLook)
		c.memory = make([]uint32, rowsPerLook)
	}
	keep := c.keep[:n]
	for set := copy(keep, []bool{true}); set < n; set *= 2 {
		copy(keep[set:], keep[:set])
	}
	for _, col := range c.columns {
		if !col.early() {
			continue
		}
		var err error
		if col.now, err = col.values.Take(n); err != nil {
			return err
		}
		for _, t := range col.tests {
			t.keep(col.now, keep)
		}
	}
	c.leaveOut(keep)
	indexes := unsafe.Slice((*int32)(unsafe.Pointer(unsafe.SliceData(c.memory))), n)
	c.chosen = c.memory[:kernel.SelectFlags(indexes, keep, true)]
	return nil
}

// fill makes at most room records of the stretch in hand, as far as no page of a column ends.
func (c *parquetRows) fill(into *layout.Slice, room int) error {
	if c.tested {
		first := c.seen + c.stretch
		if len(c.chosen) > 0 {
			first = int(c.chosen[0])
		}
		for _, col := range c.columns {
			if !col.early() { // the others have been read to the end of the stretch
				col.behind += int64(first - c.seen)
			}
		}
		c.advance(first - c.seen)
		if len(c.chosen) == 0 {
			return nil
		}
	}
	n := c.stretch
	if !c.tested {
		n = min(n, room)
	}
	for _, col := range c.columns {
		if col.early() {
			continue
		}
		left, err := col.rows(c.left)
		if err != nil {
			return err
		}
		n = min(n, left)
	}
	records := n
	if c.tested {
		records, _ = slices.BinarySearch(c.chosen[:min(room, len(c.chosen))], uint32(c.seen+n))
		n = int(c.chosen[records-1]) + 1 - c.seen
	}
	if err := c.make(into, n, records); err != nil {
		return err
	}
	if c.tested {
		c.chosen = c.chosen[records:]
	}
	c.advance(n)
	return nil
}

// make makes records of the next n rows: of all, or of those that are chosen.
func (c *parquetRows) make(into *layout.Slice, n, records int) error {
	c.record.Grow(into, records)
	from := into.Len
	p := c.record.At(into.Data, from)
	c.record.Clear(p, records)
	c.local = c.local[:0]
	if c.tested {
		for _, row := range c.chosen[:records] {
			c.local = append(c.local, row-uint32(c.seen))
		}
	}
	c.texts.columns = c.texts.columns[:0]
	for _, col := range c.columns {
		v, rows := col.now, c.chosen
		if !col.early() {
			var err error
			if v, err = col.values.Take(n); err != nil {
				return err
			}
			rows = c.local
		}
		if col.fill == nil {
			continue
		}
		if c.tested {
			v.Only(rows[:records], &col.some)
			v = &col.some
		}
		switch {
		case !col.text:
			col.fill(v, records, p, c.record.Size)
		case v.Entries != nil && col.field.typ != bytesType:
			col.share(v, records, p, c.record.Size)
		default:
			c.texts.want(col, v)
		}
	}
	c.texts.keep(records, p, c.record.Size)
	if err := c.setFixed(into, from, records); err != nil {
		return err
	}
	into.Len += records
	if len(c.unfit) > 0 {
		good, err := c.setAside(p, records)
		into.Len = from + good
		return err
	}
	return nil
}

func (c *parquetRows) where() string { return c.place(c.row) }

func (c *parquetRows) place(row int64) string {
	return fmt.Sprintf("%s: row %d, counted from row group %d", c.d.Path, row, c.d.Start)
}

func (c *parquetRows) position() position { return rowPosition(&c.d, c.row, c.total) }

func (c *parquetRows) close() error {
	c.buffers.Release()
	return nil
}

// at is the field of record i.
func (f *field) at(p unsafe.Pointer, i int, stride uintptr) unsafe.Pointer {
	return unsafe.Add(p, uintptr(i)*stride+f.offset)
}
