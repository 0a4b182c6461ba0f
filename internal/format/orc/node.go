package orc

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/weirflow/weir/table"
)

// node decodes the streams of one node of the schema. A child has values only for the rows in which its parent is not
// NULL.
type node struct {
	*fileType
	r      *Reader
	id     int
	fields []*node
	held   int64 // the bytes of index and dictionary

	present, data, second stream // second is LENGTH or SECONDARY
	nullBits, bits        bitDecoder
	bytes                 byteDecoder
	ints, seconds         intDecoder // of data and second
	seekers               []seeker   // in the order of the row index

	hasDictionary bool
	dictionary    []string // nil until it is needed
	zone          *zone

	indexed  bool
	index    [][]byte
	position []uint64

	nulls   []bool
	small   []byte  // TINYINTs, or the tags of a union
	numbers []int64 // lengths, dictionary indexes, scales or nanoseconds

	// Within a nested column, vector has the values of the batch. row is the next one to be formatted, and taken counts
	// those before it that are not NULL.
	vector     table.Vector
	row, taken int
	keys       [][]byte
}

func (n *node) hold(bytes int64) error {
	n.held += bytes
	return n.r.hold(bytes)
}

// open positions the streams at the beginning of the stripe.
func (n *node) open() (err error) {
	at := &n.r.locations[n.id]
	isString := n.sql.Kind == table.Text || n.sql.Kind == table.Bytes
	v2 := at.encoding&v2Encoding != 0
	n.hasDictionary = at.encoding&dictionaryEncoding != 0
	if at.encoding > dictionaryEncoding|v2Encoding {
		return unsupported("the encoding number %d", at.encoding)
	} else if n.hasDictionary && !isString {
		return corrupt("a column of type %s has a dictionary", n.sql)
	}
	second := lengthStream
	if !isString && !n.nested() {
		second = secondaryStream
	}
	n.present.open(n.r, at.streams[presentStream])
	n.data.open(n.r, at.streams[dataStream])
	n.second.open(n.r, at.streams[second])
	n.nullBits = bitDecoder{bytes: byteDecoder{in: &n.present}}
	n.bytes = byteDecoder{in: &n.data}
	n.bits = bitDecoder{bytes: n.bytes}
	n.ints.open(&n.data, !isString, v2 || n.isDecimal64())
	n.seconds.open(&n.second, n.kind == decimalKind, v2)
	n.seekers = n.seekers[:0]
	if n.hasNulls() {
		n.seekers = append(n.seekers, &n.nullBits)
	}
	switch k := n.kind; {
	case k == structKind:
	case k == booleanKind:
		n.seekers = append(n.seekers, &n.bits)
	case k == byteKind, k == unionKind:
		n.seekers = append(n.seekers, &n.bytes)
	case k == floatKind, k == doubleKind:
		n.seekers = append(n.seekers, &n.data)
	case k == listKind, k == mapKind:
		n.seekers = append(n.seekers, &n.seconds)
	case k == timestampKind, k == instantKind:
		n.seekers = append(n.seekers, &n.ints, &n.seconds)
		n.zone = &utc
		if k == timestampKind {
			n.zone, err = n.r.writerZone()
		}
	case isString && !n.hasDictionary, k == decimalKind && !n.isDecimal64():
		n.seekers = append(n.seekers, &n.data, &n.seconds)
	default:
		n.seekers = append(n.seekers, &n.ints)
	}
	return err
}

func (n *node) hasNulls() bool { return n.present.To > n.present.From }

// readNulls returns the NULL flags of the next rows, or nil if there is no NULL, and the number of values.
func (n *node) readNulls(rows int) (nulls []bool, present int, err error) {
	if !n.hasNulls() {
		return nil, rows, nil
	}
	n.nulls = sized(n.nulls, rows)
	if err := n.nullBits.read(n.nulls, 0xff); err != nil {
		return nil, 0, err
	}
	for _, null := range n.nulls {
		present += unless(null)
	}
	if present == rows {
		return nil, rows, nil
	}
	return n.nulls, present, nil
}

// unless is 1 for false and 0 for true. It compiles without a branch.
func unless(b bool) int {
	if b {
		return 0
	}
	return 1
}

// read sets v to the next rows of a node that is not nested.
func (n *node) read(v *table.Vector, rows int) error {
	nulls, present, err := n.readNulls(rows)
	if err != nil {
		return err
	}
	switch n.sql.Kind.Store() {
	case table.InBools:
		v.Bools = sized(v.Bools, rows)[:present]
		err = n.bits.read(v.Bools, 0)
	case table.InIntegers:
		v.Integers = sized(v.Integers, rows)[:present]
		err = n.readIntegers(v.Integers)
	case table.InFloats:
		v.Floats = sized(v.Floats, rows)[:present]
		err = n.readFloats(v.Floats)
	case table.InNumbers:
		v.Numbers = sized(v.Numbers, rows)[:present]
		err = n.readDecimals(v.Numbers)
	default:
		v.Texts = sized(v.Texts, rows)[:present]
		err = n.readStrings(v.Texts)
	}
	if err != nil || nulls == nil {
		v.Nulls = nil
		return err
	}
	v.Nulls = append(v.Nulls[:0], nulls...)
	spreadValues(v, n.sql.Kind.Store(), nulls)
	return nil
}

func spreadValues(v *table.Vector, s table.Store, nulls []bool) {
	switch s {
	case table.InBools:
		v.Bools = spread(v.Bools, nulls, false)
	case table.InIntegers:
		v.Integers = spread(v.Integers, nulls, 0)
	case table.InFloats:
		v.Floats = spread(v.Floats, nulls, 0)
	case table.InNumbers:
		v.Numbers = spread(v.Numbers, nulls, table.Number{})
	default:
		v.Texts = spread(v.Texts, nulls, "")
	}
}

// spread moves the values to the rows that are not NULL, and sets the others to filler.
func spread[V any](values []V, nulls []bool, filler V) []V {
	left := len(values)
	values = slices.Grow(values, len(nulls)-left)[:len(nulls)]
	for i := len(nulls) - 1; i >= left; i-- {
		if nulls[i] {
			values[i] = filler
		} else {
			left--
			values[i] = values[left]
		}
	}
	return values
}

func (n *node) readIntegers(dst []int64) error {
	if n.kind == byteKind {
		n.small = sized(n.small, len(dst))
		err := n.bytes.read(n.small)
		for i, b := range n.small {
			dst[i] = int64(int8(b))
		}
		return err
	}
	switch err := n.ints.read(dst); {
	case err != nil:
		return err
	case n.kind == timestampKind, n.kind == instantKind:
		return n.finishTimestamps(dst)
	case n.kind == dateKind && n.r.file.hybrid:
		for i, day := range dst {
			if day < gregorianStart {
				dst[i] = prolepticDay(day)
			}
		}
	}
	return nil
}

func (n *node) floatSize() int {
	if n.kind == floatKind {
		return 4
	}
	return 8
}

func (n *node) readFloats(dst []float64) error {
	for size := n.floatSize(); len(dst) > 0; {
		if err := n.data.need(size); err != nil {
			return err
		}
		b := n.data.buf
		some := dst[:min(len(dst), len(b)/size)]
		if size == 4 {
			for i := range some {
				some[i] = float64(math.Float32frombits(binary.LittleEndian.Uint32(b[4*i : 4*i+4])))
			}
		} else {
			for i := range some {
				some[i] = math.Float64frombits(binary.LittleEndian.Uint64(b[8*i : 8*i+8]))
			}
		}
		dst = dst[len(some):]
		n.data.buf = b[len(some)*size:]
	}
	return nil
}

// readNumbers sets n.numbers to the next values of a decoder.
func (n *node) readNumbers(d *intDecoder, count int) error {
	n.numbers = sized(n.numbers, count)
	return d.read(n.numbers)
}

// readLengths sets n.numbers to the next lengths, and returns their sum.
func (n *node) readLengths(count int) (sum int64, _ error) {
	if err := n.readNumbers(&n.seconds, count); err != nil {
		return 0, err
	}
	for _, length := range n.numbers {
		if uint64(length) > math.MaxInt32 {
			return 0, corrupt("a value has the length %d", length)
		}
		sum += length
	}
	return sum, nil
}

// skipStep is the number of rows that skip decodes at once.
const skipStep = 1024

// skip discards the next rows without building their values.
func (n *node) skip(rows int64) error {
	if n.kind == structKind && !n.hasNulls() { // It has no stream whose end would limit the loop.
		return n.skipFields(rows)
	}
	for ; rows > 0; rows -= skipStep {
		_, present, err := n.readNulls(int(min(rows, skipStep)))
		if err == nil {
			err = n.skipValues(present)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (n *node) skipFields(rows int64) error {
	for _, child := range n.fields {
		if err := child.skip(rows); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) skipValues(count int) error {
	switch k := n.kind; {
	case k == structKind:
		return n.skipFields(int64(count))
	case k == unionKind:
		return n.readTags(count, func(child *node, rows int) error { return child.skip(int64(rows)) })
	case k == listKind, k == mapKind:
		sum, err := n.readLengths(count)
		if err != nil {
			return err
		}
		return n.skipFields(sum)
	case k == booleanKind:
		n.nulls = sized(n.nulls, count)
		return n.bits.read(n.nulls, 0)
	case k == byteKind:
		n.small = sized(n.small, count)
		return n.bytes.read(n.small)
	case k == floatKind, k == doubleKind:
		return n.data.skip(int64(count * n.floatSize()))
	case k == decimalKind:
		n.vector.Numbers = sized(n.vector.Numbers, count)
		return n.readDecimals(n.vector.Numbers)
	case k == timestampKind, k == instantKind:
		if err := n.readNumbers(&n.seconds, count); err != nil {
			return err
		}
	case n.sql.Kind.Store() == table.InTexts && !n.hasDictionary:
		sum, err := n.readLengths(count)
		if err != nil {
			return err
		}
		return n.data.skip(sum)
	}
	return n.readNumbers(&n.ints, count)
}
