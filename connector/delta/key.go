package delta

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strconv"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/base/unscaled"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// keyColumns encodes the keys of rows so that equal keys have equal bytes, whichever writer has stored them and whichever type a
// column had before it was widened. The encoding is that of [parquet.AppendKey], except for decimals.
//
// A key has the columns that data files store, and then the partition columns, whose values are in the log.
type keyColumns struct {
	st                  *storage
	stored, partitioned []keyColumn
	// indexed indicates that the first stored column can be compared with the bounds of files.
	indexed bool
}

type keyColumn struct {
	index         int // among the table's columns
	physical, typ string
	sqlType       table.Type
}

func newKeyColumns(st *storage, names []string) *keyColumns {
	k := &keyColumns{st: st}
	for _, physical := range st.physicalNames(names) {
		i := slices.Index(st.physical, physical)
		c := keyColumn{i, physical, st.Fields[i].simple(), st.Fields[i].field().SQLType(kinds)}
		switch {
		case slices.Contains(st.partitions, physical):
			k.partitioned = append(k.partitioned, c)
		case !k.indexed && (c.typ == "string" || c.sqlType.Kind.Store() == table.InIntegers):
			k.stored = slices.Insert(k.stored, 0, c)
			k.indexed = true
		default:
			k.stored = append(k.stored, c)
		}
	}
	return k
}

// missing returns the name of a key column that a key file lacks, or "".
func (k *keyColumns) missing(footer *parquet.Footer) string {
	at := k.st.locate(footer.Columns)
	for _, c := range slices.Concat(k.stored, k.partitioned) {
		if at[c.index] < 0 {
			return k.st.Fields[c.index].Name
		}
	}
	return ""
}

// scan calls each with the key of every row of a file, and with the offset of its partition columns. partition has their values for
// a data file, and is nil for a key file, which stores them.
func (k *keyColumns) scan(r io.ReaderAt, footer *parquet.Footer, partition []byte, each func(key []byte, partition int, row int64) error) error {
	columns, at := k.stored, k.st.locate(footer.Columns)
	if partition == nil {
		columns = slices.Concat(k.stored, k.partitioned)
	}
	var readers []*parquet.Column
	values := make([]*parquet.Values, len(columns))
	encoders := make([]func(key []byte, row int) []byte, len(columns))
	for i, c := range columns {
		if at[c.index] < 0 {
			encoders[i] = func(key []byte, _ int) []byte { return append(key, 0) }
			continue
		}
		reader, err := footer.Column(r, at[c.index])
		if err != nil {
			return err
		}
		encoders[i] = c.encoder(k.st.interpret(footer.Columns[at[c.index]]), &values[len(readers)])
		readers = append(readers, reader)
	}
	var key []byte
	var position int64
	return footer.Scan(readers, values, func(n int) error {
		for row := range n {
			key = key[:0]
			for _, encode := range encoders[:len(k.stored)] {
				key = encode(key, row)
			}
			offset := len(key)
			for _, encode := range encoders[len(k.stored):] {
				key = encode(key, row)
			}
			key = append(key, partition...)
			if err := each(key, offset, position); err != nil {
				return err
			}
			position++
		}
		return nil
	})
}

const microsPerDay = 86_400e6

// encoder returns a function that appends one of the values that current points to.
func (c *keyColumn) encoder(stored parquet.Schema, current **parquet.Values) func(key []byte, row int) []byte {
	var convert func(key []byte, v *parquet.Slices, i int) []byte
	switch {
	case c.sqlType.Kind == table.Decimal:
		factor := unscaled.PowerOfTen(c.sqlType.Scale - stored.Scale)
		convert = func(key []byte, v *parquet.Slices, i int) []byte {
			units := unitsOf(v, i)
			return appendDecimal(key, units.Mul(units, factor))
		}
	case stored.Meaning == parquet.Date && stored.Physical == parquet.Int32 && c.typ != "date":
		convert = func(key []byte, v *parquet.Slices, i int) []byte {
			return appendInteger(key, int64(v.Int32s[i])*microsPerDay)
		}
	case stored.Meaning == parquet.Timestamp && stored.Physical == parquet.Int64:
		convert = func(key []byte, v *parquet.Slices, i int) []byte {
			return appendInteger(key, stored.Unit.InMicros(v.Int64s[i]))
		}
	default:
		return func(key []byte, row int) []byte { return parquet.AppendKey(key, &stored, *current, row) }
	}
	return func(key []byte, row int) []byte {
		v := *current
		if v.Nulls != nil && v.Nulls[row] {
			return append(key, 0)
		}
		if v.At != nil {
			row = int(v.At[row])
		}
		return convert(key, &v.Slices, row)
	}
}

func appendInteger(key []byte, n int64) []byte {
	return binary.LittleEndian.AppendUint64(append(key, 1), uint64(n))
}

func appendDecimal(key []byte, units *big.Int) []byte {
	return append(units.Append(append(key, 1), 16), 0)
}

// partitionOf encodes the key columns among the partition values of a data file. The result is not nil.
func (k *keyColumns) partitionOf(values pairs) ([]byte, error) {
	key := []byte{}
	for _, c := range k.partitioned {
		text, ok := "", true // The log has an empty string as NULL, which a key cannot be.
		if v := values[c.physical]; v != nil {
			text = *v
		}
		switch {
		case c.typ == "string":
			key = append(binary.AppendUvarint(append(key, 1), uint64(len(text))), text...)
		case text == "":
			key = append(key, 0)
		case c.typ == "boolean":
			key = append(key, 1, map[string]byte{"true": 1}[text])
			ok = isBoolean(text)
		case c.sqlType.Kind == table.Decimal:
			var x *big.Rat
			if x, ok = new(big.Rat).SetString(text); ok {
				key = appendDecimal(key, x.Mul(x, new(big.Rat).SetInt(unscaled.PowerOfTen(c.sqlType.Scale))).Num())
			}
		default:
			var n int64
			n, ok = c.integer(text)
			key = appendInteger(key, n)
		}
		if !ok {
			return nil, fmt.Errorf("%w: the partition value %q, which is not of type %s", ErrUnsupported, text, c.typ)
		}
	}
	return key, nil
}

// integer parses a partition value or a bound of an integer, a date or a timestamp.
func (c *keyColumn) integer(text string) (int64, bool) {
	switch t, ok := moment(text); c.sqlType.Kind {
	case table.Date:
		return t.UnixMicro() / microsPerDay, ok
	case table.Instant, table.Timestamp:
		return t.UnixMicro(), ok
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil
}

// bound converts a minimum or a maximum of the statistics for [lake.KeyIndex]. It returns "" if that is not possible.
func (c *keyColumn) bound(text string, upper bool) string {
	if c.typ == "string" {
		if upper && text != "" {
			return untruncated(text)
		}
		return text
	}
	n, ok := c.integer(text)
	if !ok {
		return ""
	}
	if c.sqlType.Kind == table.Instant || c.sqlType.Kind == table.Timestamp { // Statistics have only milliseconds.
		n -= 1000
		if upper {
			n += 2000
		}
	}
	return lake.SortableInteger(n)
}
