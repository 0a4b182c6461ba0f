package parquet

import (
	"fmt"
	"io"
)

const (
	// maxPage bounds what a page has in memory, packed and unpacked: writers make pages of 1 MB.
	maxPage = 256 << 20
	// maxHeader bounds the header of a page, which has the least and the greatest value.
	maxHeader = 16 << 20
	// readAhead is read at once where pages are small.
	readAhead = 128 << 10
)

// Column reads the values of one column, row group by row group and page by page.
type Column struct {
	r      io.ReaderAt
	footer *Footer
	schema *Schema
	codec  Codec

	at, end int64  // of the chunk: what is behind buf
	buf     []byte // read and not yet used
	free    []byte // the memory that buf is in
	page    []byte // unpacked

	chunk *chunk
	pages []statistics // of all pages, where the file has them together
	count int          // of pages with rows that were begun or passed

	rows  int64      // of pages to come
	ahead bool       // head is that of the page that comes next
	head  pageHeader // of a page with rows
	left  int        // rows of the page in hand
	ascii bool       // its texts are, as far as one can tell at a glance

	nested *leafReader // reads the levels instead, if the column is read as part of a nested row
	levels hybrid      // 1 where a row has a value
	decode decoder     // nil where values are places in the dictionary
	places hybrid

	dictionary *Slices
	entries    int // of the dictionary, without the last one
	book       []byte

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
	return &Column{r: r, footer: f, schema: s}, nil
}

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

// Left is how many rows Take can return at most: those of a page. It is 0 at the column's end.
func (c *Column) Left() (int, error) {
	for c.left == 0 && c.rows > 0 {
		err := c.peek()
		if err == nil {
			err = c.begin()
		}
		if err != nil {
			return 0, fmt.Errorf("the column %q: %w", c.schema.Name, err)
		}
	}
	return c.left, nil
}

// Next is how many rows the next page has, and what is known of their values, before the page is
// unpacked. It is 0 while a page is in hand, and at the column's end.
func (c *Column) Next() (int, Bounds, error) {
	if c.left > 0 || c.rows == 0 {
		return 0, Bounds{}, nil
	}
	if err := c.peek(); err != nil {
		return 0, Bounds{}, fmt.Errorf("the column %q: %w", c.schema.Name, err)
	}
	b, err := c.ofPage()
	if err != nil {
		return 0, Bounds{}, fmt.Errorf("the column %q: %w", c.schema.Name, err)
	}
	if c.head.indexed() {
		b.Entries = c.dictionary
	}
	return int(c.head.values), b, nil
}

// Skip passes over rows. Pages that have no other rows are not unpacked.
func (c *Column) Skip(rows int64) error {
	for rows > 0 {
		if c.left == 0 {
			if c.rows == 0 {
				return fmt.Errorf("the column %q: %w: it ends %d rows too early", c.schema.Name, ErrDamaged, rows)
			}
			if err := c.peek(); err != nil {
				return fmt.Errorf("the column %q: %w", c.schema.Name, err)
			}
			if n := int64(c.head.values); n <= rows {
				c.pass()
				rows -= n
				continue
			}
			if _, err := c.Left(); err != nil {
				return err
			}
		}
		n := int(min(int64(c.left), rows, 4096))
		if _, err := c.Take(n); err != nil {
			return err
		}
		rows -= int64(n)
	}
	return nil
}

// Take decodes the next n rows, no more than are Left. The values are good until the next call.
func (c *Column) Take(n int) (*Values, error) {
	if n > c.left {
		return nil, fmt.Errorf("parquet: %d rows were requested, but %d are left", n, c.left)
	}
	if err := c.take(n); err != nil {
		return nil, fmt.Errorf("the column %q: %w", c.schema.Name, err)
	}
	c.left -= n
	return &c.values, nil
}

func (c *Column) take(n int) error {
	v := &c.values
	v.Nulls = nil
	v.At = nil
	v.Entries = nil
	v.ASCII = c.ascii
	some := n
	if c.schema.Optional && !c.levels.same(n, 1) {
		c.nulls = sized(c.nulls, n)
		var err error
		if some, err = c.levels.zeros(c.nulls); err != nil {
			return err
		}
		if some < n {
			v.Nulls = c.nulls
		}
	}
	if c.decode == nil {
		return c.find(v, n, some)
	}
	c.flat.size(c.schema.Physical, n)
	if some > 0 {
		if err := c.decode.decode(&c.flat, some); err != nil {
			return err
		}
	}
	if some < n {
		c.flat.spread(v.Nulls, some)
	}
	v.Slices = c.flat
	return nil
}

// find sets the places of n rows in the dictionary, of which some have a value.
func (c *Column) find(v *Values, n, some int) error {
	c.numbers = sized(c.numbers, n)
	most, err := c.places.read(c.numbers[:some])
	if err != nil {
		return err
	}
	if some > 0 && most >= uint32(c.entries) {
		return fmt.Errorf("%w: value %d of a dictionary that has %d", ErrDamaged, most, c.entries)
	}
	if some < n {
		spread(c.numbers, v.Nulls, some, uint32(c.entries))
	}
	if c.dictionary == nil { // no row has a value
		c.dictionary = &Slices{}
		c.dictionary.size(c.schema.Physical, 1)
	}
	v.At = c.numbers
	v.Slices = *c.dictionary
	v.Entries = c.dictionary
	return nil
}

// window returns the next n bytes of the chunk, fewer at its end.
func (c *Column) window(n int) ([]byte, error) {
	if len(c.buf) >= n || c.at == c.end {
		return c.buf[:min(n, len(c.buf))], nil
	}
	want := int(min(int64(max(n, readAhead)), int64(len(c.buf))+c.end-c.at))
	if cap(c.free) < want {
		c.free = append(make([]byte, 0, want), c.buf...)
	} else {
		c.free = append(c.free[:0], c.buf...) // which may lie behind
	}
	have := len(c.free)
	c.free = c.free[:want]
	if err := readAt(c.r, c.free[have:], c.at); err != nil {
		return nil, err
	}
	c.at += int64(want - have)
	c.buf = c.free
	return c.buf[:min(n, len(c.buf))], nil
}
