package datagen

import (
	"context"
	"fmt"
	"math"
	"strconv"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Driver exposes tables of generated rows. The options are those of Flink: rows-per-second, number-of-rows, and for
// each column fields.NAME.kind (sequence or random), start, end, min, max and length.
func Driver() connector.Driver {
	return connector.Driver{Name: "datagen", Open: openTable}
}

// rows are a table that is computed.
type rows struct {
	schema  table.Schema
	columns []column
	options []Option
}

// column computes the value of a column for a row.
type column struct {
	sequence bool
	from, to int64 // both included
	length   int   // of texts
	seed     uint64
}

func openTable(_ context.Context, d *connector.Definition) (connector.Table, error) {
	t := &rows{schema: d.Schema}
	r := d.Reader()
	number := func(name string, otherwise int64) int64 { return r.Int(name, otherwise, math.MinInt64, math.MaxInt64) }
	if rate := number("rows-per-second", 10_000); rate > 0 {
		t.options = append(t.options, Rate(float64(rate)))
	}
	count := number("number-of-rows", -1)
	for i, c := range d.Schema.Columns {
		if c.Type.Kind.Store() == 0 {
			return nil, fmt.Errorf("the column %s has type %s, for which values cannot be generated", c.Name, c.Type)
		}
		at := "fields." + c.Name + "."
		one := column{seed: uint64(i+1) * 0x9e3779b97f4a7c15}
		one.sequence = r.OneOf(at+"kind", "random", "sequence") == "sequence"
		most := map[table.Kind]int64{table.Int16: math.MaxInt16, table.Int32: math.MaxInt32, table.Date: 20_000, table.TimeOfDay: 86_400_000_000 - 1}[c.Type.Kind]
		if most == 0 {
			most = math.MaxInt64
		}
		names := [2]string{at + "min", at + "max"}
		if one.sequence {
			names = [2]string{at + "start", at + "end"}
		}
		one.from = number(names[0], 0)
		one.to = number(names[1], most)
		if one.to < one.from {
			r.Fail(names[1], "is less than %s", names[0])
		}
		one.length = int(min(max(number(at+"length", 16), 0), 1<<20))
		if one.sequence && one.to < most && (count < 0 || one.to-one.from+1 < count) {
			count = one.to - one.from + 1 // as in Flink a sequence ends the table
		}
		t.columns = append(t.columns, one)
	}
	if count >= 0 {
		t.options = append(t.options, Count(count))
	}
	return t, r.Err()
}

func (t *rows) Schema() table.Schema { return t.schema }

func (t *rows) Scan(names []string) operator.Source[table.Chunk] {
	var columns []column
	var types []table.Type
	for _, n := range names {
		i := t.schema.Find(n)
		columns = append(columns, t.columns[i])
		types = append(types, t.schema.Columns[i].Type)
	}
	indexes := New(func(i int64) int64 { return i }, t.options...)
	return connector.Convert(indexes, func(*operator.ReaderContext) func(*operator.Records[int64], *operator.Records[table.Chunk]) error {
		return func(read *operator.Records[int64], into *operator.Records[table.Chunk]) error {
			c := table.Chunk{Rows: len(read.Values), Columns: make([]table.Vector, len(columns))}
			for j := range columns {
				c.Columns[j] = table.NewVector(types[j].Kind.Store(), c.Rows)
				for row, index := range read.Values {
					columns[j].set(&c.Columns[j], types[j].Kind, row, index)
				}
			}
			into.Values = append(into.Values, c)
			return nil
		}
	})
}

// set sets a row to the value of an index: the same each time.
func (c *column) set(v *table.Vector, kind table.Kind, row int, index int64) {
	n := c.from + index
	x := (uint64(index) + c.seed) * 0xd6e8feb86659fd93
	x ^= x >> 32
	x *= 0xd6e8feb86659fd93
	x ^= x >> 32
	if !c.sequence {
		n = int64(x >> 1)
		if c.to-c.from >= 0 && c.to-c.from < math.MaxInt64 {
			n = c.from + int64(x%uint64(c.to-c.from+1))
		}
	}
	switch kind.Store() {
	case table.InBools:
		v.Bools[row] = n%2 == 1
	case table.InIntegers:
		v.Integers[row] = n
	case table.InFloats:
		v.Floats[row] = float64(n)
		if !c.sequence && c.to-c.from > 0 {
			v.Floats[row] = float64(c.from) + float64(x>>11)/(1<<53)*float64(c.to-c.from)
		}
	case table.InNumbers:
		v.Numbers[row] = table.NumberOf(n)
	case table.InIntervals:
		v.Intervals[row] = table.Span{Micros: n}
	default:
		if c.sequence {
			v.Texts[row] = strconv.FormatInt(n, 10)
			return
		}
		text := make([]byte, c.length)
		for i := range text {
			if i%12 == 11 {
				x = (x + c.seed) * 0x9e3779b97f4a7c15
				x ^= x >> 29
			}
			text[i] = "0123456789abcdefghijklmnopqrstuv"[x>>(5*(i%12))&31]
		}
		v.Texts[row] = string(text)
	}
}
