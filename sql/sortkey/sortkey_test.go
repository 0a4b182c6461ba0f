package sortkey

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/table"
)

func arrayOf(t table.Type) table.Type { return table.Type{Kind: table.Array, Element: &t} }

var types = []table.Type{table.Bool.Of(), table.Int16.Of(), table.Int32.Of(), table.Int64.Of(), table.Date.Of(), table.TimeOfDay.Of(),
	table.Timestamp.Of(), table.Instant.Of(), table.Float32.Of(), table.Float64.Of(), table.Text.Of(), table.Bytes.Of(), table.UUID.Of(),
	table.Decimal.Of(), table.Interval.Of(), arrayOf(table.Int64.Of()), arrayOf(table.Text.Of()), arrayOf(table.Decimal.Of()),
	arrayOf(table.Float64.Of()), arrayOf(table.Bool.Of())}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// randomVector returns values that are often equal, or differ only in their last bits.
func randomVector(r *rand.Rand, t table.Type, n int) table.Vector {
	v := table.NewVector(t.Kind.Store(), n)
	for i := range n {
		if r.IntN(8) == 0 {
			v.SetNull(i, n)
			continue
		}
		switch t.Kind.Store() {
		case table.InBools:
			v.Bools[i] = r.IntN(2) == 0
		case table.InIntegers:
			v.Integers[i] = oneOf[int64](r, 1, -1)<<oneOf(r, 0, 7, 8, 16, 56, 63, r.IntN(64)) + r.Int64N(3) - 1
		case table.InFloats:
			v.Floats[i] = math.Copysign(oneOf(r, 0, 1, math.NaN(), math.Inf(1), 5e-324, math.Float64frombits(r.Uint64())), r.Float64()-0.5)
		case table.InIntervals:
			v.Intervals[i] = table.Span{Months: r.Int32N(3) - 1, Days: oneOf[int32](r, 0, 1, 30, -30), Micros: oneOf[int64](r, 0, -1, 864e8)}
		case table.InNumbers:
			length := oneOf(r, 1, 2, 18, 19, 20, 21, 37, 1+r.IntN(37))
			text := oneOf(r, "0", "1", "9") + strings.Repeat(oneOf(r, "0", "9", "4"), length-1) + oneOf(r, "", "0", "1")
			units, _ := new(big.Int).SetString(text, 10)
			number := table.Number{Low: units.Uint64(), Scale: int32(max(len(text)-r.IntN(3), 0) * r.IntN(3) / 2)}
			number.High = units.Rsh(units, 64).Int64()
			v.Numbers[i] = oneOf(r, number, number.Negative())
		case table.InTexts:
			if t.Kind != table.Array {
				for range r.IntN(4) {
					v.Texts[i] += oneOf(r, "\x00", "\x01", "\x02", "a", "\xff")
				}
				continue
			}
			elements := make([]table.Element, r.IntN(3))
			values := randomVector(r, *t.Element, len(elements))
			for j := range elements {
				if elements[j].Null = values.Null(j); !elements[j].Null {
					elements[j].Text = strings.ToValidUTF8(strings.ReplaceAll(values.ElementText(*t.Element, j), "\x00", ""), "z")
				}
			}
			v.Texts[i] = table.ArrayText(elements)
		}
	}
	return v
}

// compare is the order of SQL, written without keys.
func compare(t *testing.T, c Column, a *table.Vector, i int, b *table.Vector, j int) (order int) {
	switch {
	case a.Null(i) && b.Null(j):
		return 0
	case a.Null(i) || b.Null(j):
		return map[bool]int{true: -1, false: 1}[a.Null(i) == c.NullsFirst]
	}
	switch c.Type.Kind.Store() {
	case table.InBools:
		order = strings.Compare(a.Text(c.Type, i), b.Text(c.Type, j))
	case table.InIntegers:
		order = cmp.Compare(a.Integers[i], b.Integers[j])
	case table.InFloats:
		order = -cmp.Compare(-a.Floats[i], -b.Floats[j]) // NaN is the greatest value.
	case table.InNumbers:
		order = a.Numbers[i].Compare(b.Numbers[j])
	case table.InIntervals:
		order = cmp.Compare(a.Intervals[i].Order(), b.Intervals[j].Order())
	case table.InTexts:
		order = strings.Compare(a.Texts[i], b.Texts[j])
		if c.Type.Kind == table.Array {
			element := Column{Type: *c.Type.Element}
			order = slices.CompareFunc(parseArray(t, element.Type, a.Texts[i]), parseArray(t, element.Type, b.Texts[j]),
				func(x, y table.Vector) int { return compare(t, element, &x, 0, &y, 0) })
		}
	}
	if c.Descending {
		return -order
	}
	return order
}

func parseArray(t *testing.T, element table.Type, text string) (values []table.Vector) {
	elements, err := table.Elements(text)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range elements {
		v := table.NewVector(element.Kind.Store(), 1)
		if e.Null {
			v.SetNull(0, 1)
		} else if err := v.SetText(element, 0, e.Text); err != nil {
			t.Fatal(err)
		}
		values = append(values, v)
	}
	return values
}

func TestKeysSortLikeValues(t *testing.T) {
	const rows = 80
	r := rand.New(rand.NewPCG(1, 2))
	for _, typ := range types {
		for variant := range 4 {
			columns := []Column{{0, typ, variant&1 != 0, variant&2 != 0}, {1, oneOf(r, types...), r.IntN(2) == 0, r.IntN(2) == 0}}
			c := table.Chunk{Rows: rows, Columns: []table.Vector{randomVector(r, typ, rows), randomVector(r, columns[1].Type, rows)}}
			keys := make([][]byte, rows)
			for i := range keys {
				keys[i] = Append(nil, columns, &c, i)
			}
			for i := range rows {
				for j := range i {
					want := 0
					for k, column := range columns {
						want = cmp.Or(want, compare(t, column, &c.Columns[k], i, &c.Columns[k], j))
					}
					if got := bytes.Compare(keys[i], keys[j]); got != want || got != 0 && bytes.HasPrefix(keys[i], keys[j]) {
						t.Fatalf("%+v: the keys %x and %x compare as %d, the rows as %d", columns, keys[i], keys[j], got, want)
					}
				}
			}
		}
	}
}

func TestEncodingIsStable(t *testing.T) {
	for _, c := range []struct {
		typ        table.Type
		text, want string
	}{
		{table.Bool.Of(), "true", "02"},
		{table.Int64.Of(), "0", "80"},
		{table.Int64.Of(), "256", "820100"},
		{table.Int64.Of(), "-2", "7efe"},
		{table.Float64.Of(), "1", "01bff0000000000000"},
		{table.Text.Of(), "a\x01", "0161010200"},
		{table.Decimal.Of(), "1.50", "03810114d1120d7b16000000"},
		{table.Interval.Of(), "1 second", "830f4240"},
		{arrayOf(table.Int64.Of()), "{1,NULL}", "018101ff00"},
	} {
		v, column := table.NewVector(c.typ.Kind.Store(), 1), Column{Type: c.typ}
		if err := v.SetText(c.typ, 0, c.text); err != nil {
			t.Fatal(err)
		}
		if got := hex.EncodeToString(column.Append(nil, &v, 0)); got != c.want {
			t.Errorf("%s %q has the key %s, want %s", c.typ, c.text, got, c.want)
		}
	}
}
