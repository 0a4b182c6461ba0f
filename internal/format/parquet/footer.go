package parquet

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"unsafe"
)

// Physical is how values are stored.
type Physical int32

// The physical types, by their numbers in parquet.thrift.
const (
	Bool Physical = iota
	Int32
	Int64
	Int96
	Float
	Double
	Bytes
	Fixed
)

func (p Physical) String() string {
	names := [...]string{"boolean", "int32", "int64", "int96", "float", "double", "byte array", "fixed length byte array"}
	if p < 0 || int(p) >= len(names) {
		return fmt.Sprintf("type %d", int32(p))
	}
	return names[p]
}

// Meaning is what values stand for: LogicalTypes.md.
type Meaning uint8

// The meanings that are known.
const (
	Plain     Meaning = iota // what the physical type says; bytes are bytes
	Text                     // UTF-8; also JSON and names of enumerations
	Decimal                  // a number without its point: see Scale
	Date                     // days since 1970
	TimeOfDay                // since midnight, in Unit
	Timestamp                // since 1970, in Unit; in no zone where Local
	Unsigned                 // a number without a sign, of Bits
	Signed                   // a number of Bits
	UUID                     // 16 bytes
	Half                     // a float of 16 bits
	Null                     // no row has a value
	Span                     // from one time to another, in Unit: see [Footer.Span]
	Unknown                  // of a later version of the format, or for values that no simple type holds
	List                     // a group that is a list
	Map                      // a group that is a map
	Interval                 // months, days and milliseconds, in 12 bytes
)

// Unit is that of times: how many there are in a second.
type Unit int64

// The units of the format.
const (
	Seconds Unit = 1
	Millis  Unit = 1e3
	Micros  Unit = 1e6
	Nanos   Unit = 1e9
)

// Schema is a column as its file describes it.
type Schema struct {
	Name string
	// ID is what tables know the column by that change the names of columns; 0 is none.
	ID       int32
	Physical Physical
	Length   int // of each value of type Fixed
	Optional bool
	// Flat is false for lists, maps and groups, which [Footer.Nested] and [Footer.ReadJSON] read.
	Flat    bool
	Meaning Meaning
	Unit    Unit
	Local   bool // a Timestamp is of a clock on a wall, and not of a moment
	Bits    int  // of Signed and Unsigned
	Scale   int  // digits behind the point of a Decimal
	Digits  int  // of a Decimal

	leaf int // its chunk in each row group
}

// Footer is what a file says of itself.
type Footer struct {
	Columns []Schema
	Groups  []Group
	Rows    int64

	size     int64     // of the file
	encoded  int       // the bytes of the footer, to which the statistics refer
	elements []element // the whole schema
	arrow    string    // the schema that Arrow wrote beside this one
	writer   string
	ordered  []bool // by leaf: the least and greatest values are found by the order of the type
}

// Group is a row group.
type Group struct {
	Rows  int64
	Bytes int64 // of all its columns, unpacked

	chunks []chunk
}

// chunk is where the values of a column are.
type chunk struct {
	physical    Physical
	codec       int32
	values      int64
	start, size int64 // of its pages, dictionary included
	unpacked    int64
	elsewhere   string // another file
	sealed      bool   // encrypted
	statistics  statistics
	index       int64 // where the bounds of its pages are, 0 if they are nowhere
	indexSize   int64
}

const (
	magic       = "PAR1"
	magicSealed = "PARE"
	// maxFooter bounds what is read of a file before anything of it is known.
	maxFooter = 256 << 20
	// firstRead is how much is read in the hope that it has the whole footer.
	firstRead = 64 << 10
)

// Footprint is the approximate number of bytes that the footer takes in memory.
func (f *Footer) Footprint() int {
	return f.encoded + (len(f.Groups)+1)*len(f.elements)*int(unsafe.Sizeof(chunk{}))
}

// ReadFooter reads what stands at the end of a file.
func ReadFooter(r io.ReaderAt, size int64) (*Footer, error) {
	if size < 12 {
		return nil, fmt.Errorf("%w: a Parquet file has at least 12 bytes, but this one has %d", ErrDamaged, size)
	}
	tail := make([]byte, min(size, firstRead))
	if err := readAt(r, tail, size-int64(len(tail))); err != nil {
		return nil, err
	}
	end := tail[len(tail)-8:]
	switch string(end[4:]) {
	case magic:
	case magicSealed:
		return nil, fmt.Errorf("%w: the file is encrypted", ErrUnsupported)
	default:
		return nil, fmt.Errorf("%w: the file ends with %q, which is not the Parquet magic number", ErrDamaged, end[4:])
	}
	n := int64(binary.LittleEndian.Uint32(end))
	if n > size-12 || n > maxFooter {
		return nil, fmt.Errorf("%w: metadata of %d bytes in a file of %d", ErrDamaged, n, size)
	}
	if n+8 > int64(len(tail)) {
		tail = make([]byte, n+8)
		if err := readAt(r, tail, size-n-8); err != nil {
			return nil, err
		}
	}
	return parseFooter(tail[int64(len(tail))-n-8:len(tail)-8], size)
}

func readAt(r io.ReaderAt, b []byte, at int64) error {
	if n, err := r.ReadAt(b, at); n < len(b) {
		if err == io.EOF {
			return fmt.Errorf("%w: %d bytes are missing at byte %d", ErrDamaged, len(b)-n, at+int64(n))
		}
		return err
	}
	return nil
}

// element is a node of the schema, in the order of the file.
type element struct {
	Schema
	physical bool // there is a physical type: it is a leaf
	repeated bool
	children int32
}

func parseFooter(b []byte, size int64) (*Footer, error) {
	r := &thriftReader{b: b}
	f := &Footer{encoded: max(len(b), firstRead)}
	var tree []element
	r.fields(thriftStruct, func(id int16, typ byte) {
		switch id {
		case 2:
			n, elem := r.list(typ)
			for i := 0; i < n && r.err == nil; i++ {
				tree = append(tree, parseElement(r, elem))
			}
		case 3:
			f.Rows = r.int(typ)
		case 4:
			n, elem := r.list(typ)
			for i := 0; i < n && r.err == nil; i++ {
				f.Groups = append(f.Groups, parseGroup(r, elem))
			}
		case 5:
			n, elem := r.list(typ)
			for i := 0; i < n && r.err == nil; i++ {
				if key, value := parsePair(r, elem); key == arrowKey {
					f.arrow = value
				}
			}
		case 6:
			f.writer = string(r.binary(typ))
		case 7:
			n, elem := r.list(typ)
			for i := 0; i < n && r.err == nil; i++ {
				f.ordered = append(f.ordered, parseOrder(r, elem))
			}
		default:
			r.skip(typ)
		}
	})
	if r.err != nil {
		return nil, r.err
	}
	f.size = size
	f.elements = tree
	if err := f.arrange(tree); err != nil {
		return nil, err
	}
	return f, f.check(size)
}

func parsePair(r *thriftReader, typ byte) (key, value string) {
	r.fields(typ, func(id int16, typ byte) {
		switch id {
		case 1:
			key = string(r.binary(typ))
		case 2:
			value = string(r.binary(typ))
		default:
			r.skip(typ)
		}
	})
	return key, value
}

// arrange finds the columns in the tree, whose nodes come before their children.
func (f *Footer) arrange(tree []element) error {
	if len(tree) == 0 {
		return fmt.Errorf("%w: there is no schema", ErrDamaged)
	}
	leaf, at := 0, 1
	for range tree[0].children {
		if at >= len(tree) {
			return fmt.Errorf("%w: the schema is truncated", ErrDamaged)
		}
		e := &tree[at]
		c := e.Schema
		c.leaf = leaf
		c.Flat = e.physical && e.children == 0 && !e.repeated
		f.Columns = append(f.Columns, c)
		for open := 1; open > 0; at++ {
			if at >= len(tree) || tree[at].children < 0 {
				return fmt.Errorf("%w: the schema is truncated in the column %q", ErrDamaged, c.Name)
			}
			open += int(tree[at].children) - 1
			if tree[at].physical {
				leaf++
			}
		}
	}
	for i := range f.Groups {
		if n := len(f.Groups[i].chunks); n != leaf {
			return fmt.Errorf("%w: row group %d has %d columns, the schema %d", ErrDamaged, i, n, leaf)
		}
	}
	return nil
}

// check sees that all chunks lie within the file.
func (f *Footer) check(size int64) error {
	rows := int64(0)
	for i := range f.Groups {
		g := &f.Groups[i]
		if g.Rows < 0 {
			return fmt.Errorf("%w: row group %d has %d rows", ErrDamaged, i, g.Rows)
		}
		rows += g.Rows
		for _, c := range f.Columns {
			if !c.Flat {
				continue
			}
			k := &g.chunks[c.leaf]
			if k.sealed || k.elsewhere != "" || g.Rows == 0 && k.values == 0 {
				continue
			}
			if err := k.check(&c, i, size); err != nil {
				return err
			}
			if k.values != g.Rows {
				return fmt.Errorf("%w: the column %q of row group %d has %d values for %d rows", ErrDamaged, c.Name, i, k.values, g.Rows)
			}
		}
	}
	if f.Rows = cmp.Or(f.Rows, rows); f.Rows != rows { // Some writers leave the total at 0.
		return fmt.Errorf("%w: the file has %d rows, its row groups %d", ErrDamaged, f.Rows, rows)
	}
	return nil
}

// check verifies that a chunk has its column's type and lies within the file.
func (k *chunk) check(c *Schema, group int, size int64) error {
	switch {
	case k.physical != c.Physical:
		return fmt.Errorf("%w: the column %q is of type %s and has values of type %s", ErrDamaged, c.Name, c.Physical, k.physical)
	case k.start < 4 || k.size < 0 || k.start > size-8 || k.size > size-8-k.start:
		return fmt.Errorf("%w: the column %q of row group %d is at byte %d with a length of %d, in a file of %d bytes", ErrDamaged, c.Name, group, k.start, k.size, size)
	}
	return nil
}

func parseElement(r *thriftReader, typ byte) (e element) {
	converted := int32(-1)
	logical := false
	r.fields(typ, func(id int16, typ byte) {
		switch id {
		case 1:
			e.Physical = Physical(r.int32(typ))
			e.physical = true
		case 2:
			e.Length = int(r.int32(typ))
		case 3:
			switch r.int32(typ) {
			case 1:
				e.Optional = true
			case 2:
				e.repeated = true
			}
		case 4:
			e.Name = string(r.binary(typ))
		case 5:
			e.children = r.int32(typ)
		case 6:
			converted = r.int32(typ)
		case 7:
			e.Scale = int(r.int32(typ))
		case 8:
			e.Digits = int(r.int32(typ))
		case 9:
			e.ID = r.int32(typ)
		case 10:
			logical = true
			parseLogical(r, typ, &e.Schema)
		default:
			r.skip(typ)
		}
	})
	if !logical {
		e.Schema.convert(converted)
	}
	if e.physical && (e.Meaning == List || e.Meaning == Map) {
		e.Meaning = Unknown // these are for groups
	}
	if e.physical && (e.Physical < Bool || e.Physical > Fixed || e.Physical == Fixed && e.Length <= 0 || e.Length > maxPage) {
		r.fail("the column %q has the type %d with a length of %d", e.Name, int32(e.Physical), e.Length)
	}
	return e
}

func parseGroup(r *thriftReader, typ byte) (g Group) {
	r.fields(typ, func(id int16, typ byte) {
		switch id {
		case 1:
			n, elem := r.list(typ)
			g.chunks = make([]chunk, 0, min(n, 1024))
			for i := 0; i < n && r.err == nil; i++ {
				g.chunks = append(g.chunks, parseChunk(r, elem))
			}
		case 2:
			g.Bytes = r.int(typ)
		case 3:
			g.Rows = r.int(typ)
		default:
			r.skip(typ)
		}
	})
	return g
}

func parseChunk(r *thriftReader, typ byte) (c chunk) {
	c.sealed = true // until there is metadata that can be read
	r.fields(typ, func(id int16, typ byte) {
		switch id {
		case 1:
			c.elsewhere = string(r.binary(typ))
		case 3:
			c.sealed = false
			parseChunkMetadata(r, typ, &c)
		case 6:
			c.index = r.int(typ)
		case 7:
			c.indexSize = r.int(typ)
		case 8:
			c.sealed = true
			r.skip(typ)
		default:
			r.skip(typ)
		}
	})
	return c
}

func parseChunkMetadata(r *thriftReader, typ byte, c *chunk) {
	dictionary := int64(0)
	r.fields(typ, func(id int16, typ byte) {
		switch id {
		case 1:
			c.physical = Physical(r.int32(typ))
		case 4:
			c.codec = r.int32(typ)
		case 5:
			c.values = r.int(typ)
		case 6:
			c.unpacked = r.int(typ)
		case 7:
			c.size = r.int(typ)
		case 9:
			c.start = r.int(typ)
		case 11:
			dictionary = r.int(typ)
		case 12:
			c.statistics = parseStatistics(r, typ)
		default:
			r.skip(typ)
		}
	})
	// Some writers have said 0, or a place behind the data, where there is no dictionary.
	if dictionary > 0 && dictionary < c.start {
		c.start = dictionary
	}
}
