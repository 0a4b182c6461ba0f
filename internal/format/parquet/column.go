package parquet

import (
	"fmt"
	"io"

	"github.com/weirflow/weir/internal/base/kernel"
)

const (
	// maxPage bounds what a page has in memory, packed and unpacked: writers make pages of 1 MB.
	maxPage = 256 << 20
	// maxHeader bounds the header of a page, which has the least and the greatest value.
	maxHeader = 16 << 20
	// readAhead is read at once where pages are small.
	readAhead = 128 << 10
	// headerAhead replaces readAhead for a column with a [Memory], whose pages may be skipped.
	headerAhead = 2 << 10
)

// Column reads the values of one column, row group by row group and page by page.
type Column struct {
	r      io.ReaderAt
	footer *Footer
	schema *Schema
	codec  Codec

	memory  *Memory // may be nil
	scratch *scratch
	inPlace bool // see [Column.InPlace]

	at, end int64  // of the chunk: what is behind buf
	buf     []byte // read and not yet used
	free    []byte // the memory that buf is in
	freeAt  int64  // the place of free in the file
	page    []byte // unpacked

	stream     *pageStream // nil if page has the whole page
	levelBytes []byte      // of a streamed page
	wholePages bool        // streaming has failed

	chunk *chunk
	pages []statistics // of all pages, where the file has them together
	count int          // of pages with rows that were begun or passed

	rows  int64      // of pages to come
	ahead bool       // head is that of the page that comes next
	head  pageHeader // of a page with rows
	left  int        // rows of the page in hand
	// skipped is the number of rows that Skip has passed and that are not decoded yet: of the page in hand, or else of the
	// next page.
	skipped int

	nested *leafReader // reads the levels instead, if the column is read as part of a nested row
	levels hybrid      // 1 where a row has a value
	decode decoder     // nil where values are places in the dictionary
	places hybrid

	dictionary *Slices
	entries    int    // of the dictionary, without the last one
	book       []byte // the bytes of its strings
	bookValues Slices // its memory
	// A dictionary page is read when a page needs it. Until then, bookAt is its place in the file.
	bookHead pageHeader
	bookAt   int64

	flat    Slices // memory of values that are no dictionary
	values  Values
	numbers []uint32
	nulls   []bool
}

// Column makes a reader of a column, by its place in Columns. It has no rows before Open.
func (f *Footer) Column(r io.ReaderAt, column int) (*Column, error) {
	s := &f.Columns[column]
	if !s.Flat {
		return nil, fmt.Errorf("%w: the column %q has several values for each row", ErrUnsupported, s.Name)
	}
	return &Column{r: r, footer: f, schema: s, scratch: new(scratch)}, nil
}

// Use makes a new column take its buffers from m, and read no more than it needs. If small reads are slow, the caller
// should prefetch the column's [Footer.Range].
func (c *Column) Use(m *Memory) {
	c.memory = m
	c.scratch = &m.scratch
}

// InPlace makes Take return numbers that are parts of their page and must not be modified.
// Large pages are then decompressed piece by piece.
func (c *Column) InPlace() { c.inPlace = true }

// Open goes on with a row group.
func (c *Column) Open(group int) error {
	k := &c.footer.Groups[group].chunks[c.schema.leaf]
	switch {
	case k.sealed:
		return fmt.Errorf("%w: the column %q is encrypted", ErrUnsupported, c.schema.Name)
	case k.elsewhere != "":
		return fmt.Errorf("%w: the column %q is in another file, %q", ErrUnsupported, c.schema.Name, k.elsewhere)
	}
	c.codec = Codec(k.codec)
	c.at = k.start
	c.end = k.start + k.size
	c.buf = nil
	c.rows = k.values
	c.left = 0
	c.ahead = false
	c.dictionary = nil
	c.entries = 0
	c.bookAt = 0
	c.skipped = 0
	c.chunk = k
	c.pages = nil
	c.count = 0
	return nil
}

// Bytes is what a column of a row group has unpacked.
func (f *Footer) Bytes(group, column int) int64 {
	s := &f.Columns[column]
	if !s.Flat {
		return 0
	}
	return max(f.Groups[group].chunks[s.leaf].unpacked, 0)
}

// Range is where a column of a row group is in the file.
func (f *Footer) Range(group, column int) (from, to int64) {
	s := &f.Columns[column]
	if !s.Flat {
		return 0, 0
	}
	k := &f.Groups[group].chunks[s.leaf]
	return k.start, k.start + k.size
}

// failed adds the name of the column to an error.
func (c *Column) failed(err error) error { return fmt.Errorf("the column %q: %w", c.schema.Name, err) }

// Left is how many rows Take can return at most: those of a page. It is 0 at the column's end. It reads only the header
// of the page.
func (c *Column) Left() (int, error) {
	if c.left > 0 || c.rows <= 0 {
		return c.left - c.skipped, nil
	}
	if err := c.peek(); err != nil {
		return 0, c.failed(err)
	}
	return int(c.head.values) - c.skipped, nil
}

// Loaded reports whether the page of the next row has been read.
func (c *Column) Loaded() bool { return c.left > 0 }

// Next is how many rows the next page has, and what is known of their values, before the page is
// unpacked. It is 0 within a page, and at the column's end.
func (c *Column) Next() (int, Bounds, error) {
	if c.left > 0 || c.skipped > 0 || c.rows == 0 {
		return 0, Bounds{}, nil
	}
	if err := c.peek(); err != nil {
		return 0, Bounds{}, c.failed(err)
	}
	b, err := c.ofPage()
	if err == nil && c.head.indexed() {
		err = c.readDictionary()
		b.Entries = c.dictionary
	}
	if err != nil {
		return 0, Bounds{}, c.failed(err)
	}
	return int(c.head.values), b, nil
}

// Skip passes over rows. They are decoded only if a later row of their page is taken.
func (c *Column) Skip(rows int64) error {
	for rows > 0 {
		left, err := c.Left()
		switch {
		case err != nil:
			return err
		case left == 0:
			return c.failed(fmt.Errorf("%w: it ends %d rows too early", ErrDamaged, rows))
		case rows < int64(left):
			c.skipped += int(rows)
			return nil
		case c.left == 0:
			c.pass()
		}
		c.left = 0
		c.skipped = 0
		rows -= int64(left)
	}
	return nil
}

// Take decodes the next n rows, no more than are Left. The values are good until the next call.
func (c *Column) Take(n int) (*Values, error) {
	left, err := c.load()
	if err != nil {
		return nil, err
	} else if n > left {
		return nil, fmt.Errorf("parquet: %d rows were requested, but %d are left", n, left)
	}
	if err := c.take(n); err != nil {
		return nil, c.failed(err)
	}
	c.left -= n
	return &c.values, nil
}

// load is like Left, but also reads the page, and decodes its skipped rows.
func (c *Column) load() (int, error) {
	left, err := c.Left()
	if err != nil || left == 0 {
		return 0, err
	}
	if c.left == 0 {
		err = c.begin()
	}
	for err == nil && c.skipped > 0 {
		n := min(c.skipped, 4096)
		err = c.take(n)
		c.skipped -= n
		c.left -= n
	}
	if err != nil {
		return 0, c.failed(err)
	}
	return left, nil
}

func (c *Column) take(n int) (err error) {
	v := &c.values
	v.Nulls = nil
	v.At = nil
	v.Entries = nil
	some := n
	if c.schema.Optional && !c.levels.same(n, 1) {
		if some, err = c.levels.bitmap(Resize(c.memory, &c.scratch.present, n/8+8), n); err != nil {
			return err
		}
		if some < n {
			v.Nulls = Resize(c.memory, &c.nulls, n)
			zeros(v.Nulls, c.scratch.present)
		}
	}
	if c.decode == nil {
		return c.find(v, n, some)
	}
	if c.stream != nil {
		if err := c.provide(int64(some) * int64(c.width())); err != nil {
			return err
		}
	}
	p, isPlain := c.decode.(*plain)
	if unaligned && isPlain && c.schema.Physical != Fixed && c.width() > 0 && (c.inPlace || some < n) {
		return c.view(p, n, some)
	}
	c.flat.resize(c.memory, c.schema.Physical, n)
	switch {
	case some == 0:
	case c.stream != nil && c.schema.Physical == Bytes:
		err = c.streamTexts(c.flat.Texts[:some])
	default:
		err = c.decode.decode(&c.flat, some)
	}
	if err != nil {
		return err
	}
	if some < n {
		c.flat.spread(v.Nulls, some)
	}
	v.Slices = c.flat
	return nil
}

// view takes n rows of plain numbers, of which some have a value. It copies them only to make room for NULLs.
func (c *Column) view(p *plain, n, some int) (err error) {
	v := &c.values
	if v.Slices, err = p.view(some, c.width()); err != nil || some == n {
		return err
	}
	c.flat.resize(c.memory, c.schema.Physical, n)
	kernel.Expand32(c.flat.Int32s, v.Int32s, c.scratch.present, 0)
	kernel.Expand32(c.flat.Floats, v.Floats, c.scratch.present, 0)
	kernel.Expand64(c.flat.Int64s, v.Int64s, c.scratch.present)
	kernel.Expand64(c.flat.Doubles, v.Doubles, c.scratch.present)
	v.Slices = c.flat
	return nil
}

// find sets the places of n rows in the dictionary, of which some have a value.
func (c *Column) find(v *Values, n, some int) error {
	v.At = Resize(c.memory, &c.numbers, n)
	codes := v.At
	if some < n {
		codes = Resize(c.memory, &c.scratch.codes, n)
	}
	most, err := c.places.read(codes[:some])
	if err != nil {
		return err
	}
	if some > 0 && most >= uint32(c.entries) {
		return fmt.Errorf("%w: value %d of a dictionary that has %d", ErrDamaged, most, c.entries)
	}
	if some < n {
		kernel.Expand32(v.At, codes, c.scratch.present, uint32(c.entries))
	}
	if c.dictionary == nil { // no row has a value
		c.dictionary = &Slices{}
		c.dictionary.size(c.schema.Physical, 1)
	}
	v.Slices = *c.dictionary
	v.Entries = c.dictionary
	return nil
}

// offset is the place in the file of the next byte of the chunk.
func (c *Column) offset() int64 { return c.at - int64(len(c.buf)) }

// window returns the next n bytes of the chunk, fewer at its end.
func (c *Column) window(n int) ([]byte, error) {
	if len(c.buf) < n && c.at < c.end {
		ahead := readAhead
		if c.memory != nil {
			ahead = headerAhead
		}
		from := c.offset()
		c.buf = Resize(c.memory, &c.free, int(min(int64(max(n, ahead)), c.end-from)))
		c.at = from + int64(len(c.buf))
		c.freeAt = from
		if err := readAt(c.r, c.buf, from); err != nil {
			return nil, err
		}
	}
	return c.buf[:min(n, len(c.buf))], nil
}

// read fills b with the bytes of the file at an offset. It does not read those again that the window has.
func (c *Column) read(b []byte, at int64) error {
	n := 0
	if within := at - c.freeAt; within >= 0 && within < int64(len(c.free)) {
		n = copy(b, c.free[within:])
	}
	if n == len(b) {
		return nil
	}
	return readAt(c.r, b[n:], at+int64(n))
}
