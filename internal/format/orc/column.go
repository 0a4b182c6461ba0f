package orc

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/table"
)

// Column reads a top-level column. Lists, maps, structs and unions are read as JSON.
type Column struct {
	r    *Reader
	name string
	// root is the root struct with only this field, because the root may have NULLs too. It is values if the root is not a
	// struct.
	root, values *node
	nodes        []*node // root and its descendants
	row          int64   // the next one of the stripe, or -1 if the streams must be opened
	ends         []int   // of the nested values of a batch
	asArrays     bool
}

// ReadArrays makes a list of values that are not nested be read in the format of [table.Elements] instead of JSON, and
// reports whether the column is such a list.
func (c *Column) ReadArrays() bool {
	c.asArrays = c.values.kind == listKind && !c.values.fields[0].nested()
	return c.asArrays
}

func newColumn(r *Reader, i int) *Column {
	c := &Column{r: r, name: r.file.Columns[i].Name}
	c.values = c.addNode(r.file.roots[i])
	c.root = c.values
	if c.values.id != 0 {
		c.root = &node{r: r, fileType: &r.file.types[0], fields: []*node{c.values}}
		c.nodes = append(c.nodes, c.root)
	}
	return c
}

func (c *Column) addNode(id int) *node {
	n := &node{r: c.r, id: id, fileType: &c.r.file.types[id]}
	c.nodes = append(c.nodes, n)
	for _, child := range n.children {
		n.fields = append(n.fields, c.addNode(int(child)))
	}
	n.keys = jsonKeys(n.sql)
	return n
}

// reset releases what belongs to the previous stripe.
func (c *Column) reset() {
	c.row = -1
	for _, n := range c.nodes {
		c.r.held -= n.held
		n.held = 0
		n.dictionary = nil
		n.index = nil
		n.indexed = false
	}
}

// Ranges calls f for each of the column's streams in the current stripe, so that the caller can prefetch them.
func (c *Column) Ranges(f func(at Range, isIndex bool)) {
	for _, n := range c.nodes {
		for kind, at := range c.r.locations[n.id].streams {
			if at.To > at.From {
				f(at, kind == indexStream)
			}
		}
	}
}

// Read sets v to the values of the current batch, and reuses its slices. Strings are never overwritten.
func (c *Column) Read(v *table.Vector) error {
	err := c.moveTo(c.r.row)
	c.row = -1
	if err == nil {
		err = c.read(v, c.r.rows)
	}
	if err != nil {
		return c.failed(err)
	}
	c.row = c.r.row + int64(c.r.rows)
	return nil
}

func (c *Column) failed(err error) error {
	if errors.Is(err, ErrCorrupt) || errors.Is(err, ErrUnsupported) {
		return fmt.Errorf("the column %q: %w", c.name, err)
	}
	return err
}

func (c *Column) read(v *table.Vector, rows int) (err error) {
	var nulls []bool // of the root
	present := rows
	if c.root != c.values {
		if nulls, present, err = c.root.readNulls(rows); err != nil {
			return err
		}
	}
	if c.values.nested() {
		err = c.readNested(v, present)
	} else {
		err = c.values.read(v, present)
	}
	if err != nil || nulls == nil {
		return err
	}
	spreadValues(v, c.values.sql.Kind.Store(), nulls)
	if v.Nulls == nil {
		v.Nulls = make([]bool, present)
	}
	v.Nulls = spread(v.Nulls, nulls, true)
	return nil
}

// moveTo positions the streams at a row of the stripe.
func (c *Column) moveTo(row int64) error {
	if c.row < 0 || c.row > row {
		for _, n := range c.nodes {
			if err := n.open(); err != nil {
				return err
			}
		}
		c.row = 0
	}
	if size := c.r.GroupRows(); row/size > c.row/size {
		if found, err := c.seek(row / size); err != nil {
			return err
		} else if found {
			c.row = row / size * size
		}
	}
	return c.root.skip(row - c.row)
}

// seek moves to the beginning of a row group, and reports whether it could. A writer may omit the row index, and some
// have recorded positions for streams that they then left out.
func (c *Column) seek(group int64) (bool, error) {
	for _, n := range c.nodes {
		if len(n.seekers) == 0 {
			continue
		}
		if _, err := n.indexEntry(group); err != nil {
			return false, err
		}
		want := 0
		for _, s := range n.seekers {
			want += s.positions()
		}
		if len(n.position) != want {
			return false, nil
		}
	}
	for _, n := range c.nodes {
		position := n.position
		for _, s := range n.seekers {
			if err := s.seek(position); err != nil {
				return false, err
			}
			position = position[s.positions():]
		}
	}
	return true, nil
}

// indexEntry sets n.position to that of a row group, and returns its statistics. Both are empty if there is no row index.
func (n *node) indexEntry(group int64) (statistics []byte, _ error) {
	var p parser
	if !n.indexed {
		message, err := n.r.readMetadata(n.r.locations[n.id].streams[indexStream])
		if err != nil {
			return nil, err
		}
		n.index = p.messages(message)
		n.indexed = true
		if err := n.hold(int64(cap(message)) + 24*int64(cap(n.index))); err != nil {
			return nil, err
		}
	}
	n.position = n.position[:0]
	// Some writers add an empty entry after a full last row group.
	groups := (n.r.stripe.Rows-1)/n.r.GroupRows() + 1
	if extra := int64(len(n.index)) - groups; n.r.file.stride == 0 || extra < 0 || extra > 1 {
		return nil, p.err
	}
	for x := range p.fields(n.index[group]) {
		switch x.number {
		case 1:
			n.position = p.appendList(n.position, x)
		case 2:
			statistics = x.data
		}
	}
	return statistics, p.err
}
