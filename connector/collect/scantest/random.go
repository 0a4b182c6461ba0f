package scantest

import (
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

func oneOf[V any](r *rand.Rand, values ...V) V { return values[r.IntN(len(values))] }

func (c *checker) predicate(w table.Condition) table.Predicate {
	p, err := table.PredicateOf(w, c.typeOf(w.Column))
	if err != nil {
		c.t.Fatalf("%v", err)
	}
	return p
}

// request returns a random scan request.
func (c *checker) request() (r table.ScanRequest) {
	for _, i := range c.rand.Perm(len(c.schema.Columns))[:c.rand.IntN(min(len(c.schema.Columns), 4)+1)] {
		r.Columns = append(r.Columns, c.schema.Columns[i].Name)
	}
	for range oneOf(c.rand, 1, 1, 1, 2) {
		p := c.predicate(c.condition())
		switch c.rand.IntN(10) {
		case 0: // The predicate has only a row filter.
			p.Conditions = nil
			p.Equivalent = false
		case 1: // Its condition is weaker than its row filter.
			if w := p.Conditions[0]; w.Relation != table.IsNull {
				p.Conditions = []table.Condition{table.NotNull(w.Column)}
				p.Equivalent = false
			}
		}
		r.Predicates = append(r.Predicates, p)
	}
	if c.rand.IntN(3) == 0 {
		r.Limit = 1 + c.rand.Int64N(20)
	}
	return r
}

// condition returns a random condition whose operands are values of the table, or close to them.
func (c *checker) condition() table.Condition {
	column := oneOf(c.rand, c.schema.Columns...)
	w := table.Condition{Column: column.Name, Relation: table.IsEqual + table.Relation(c.rand.IntN(int(table.IsNotNull)))}
	operands := map[table.Relation]int{table.IsOneOf: 3, table.IsBetween: 2}[w.Relation]
	if w.Relation < table.IsNull {
		operands = max(operands, 1)
	}
	for tries := 0; len(w.Values) < operands; tries++ {
		if tries == 100 { // The column has no comparable values.
			return table.NotNull(column.Name)
		}
		v := oneOf(c.rand, c.rows...)[column.Name].Value(column.Type, 0)
		if v != nil && c.rand.IntN(3) == 0 {
			v = neighbour(c.rand, v, column.Type.Kind)
		}
		if v != nil {
			w.Values = append(w.Values, v)
		}
	}
	return w
}

// neighbour returns a value that a careless comparison would take for v, or an extreme value of its type.
func neighbour(r *rand.Rand, v any, kind table.Kind) any {
	switch v := v.(type) {
	case int64:
		return oneOf(r, v+1, v-1, -v, v+1<<32, math.MinInt64, math.MaxInt64)
	case float64:
		return oneOf(r, math.Nextafter(v, math.Inf(1)), math.Nextafter(v, math.Inf(-1)), -v, 0, math.Copysign(0, -1), math.Inf(1), math.NaN())
	case table.Number:
		if n, err := v.Add(table.Number{Low: 1, Scale: v.Scale + oneOf[int32](r, 0, 1, 3)}); err == nil {
			return oneOf(r, n, v.Negative(), v.Plain())
		}
	case string:
		if kind != table.UUID {
			return oneOf(r, v+" ", strings.ToUpper(v), strings.ToLower(v), strings.TrimSpace(v), v[:len(v)/2], v+"\x00", v+"😀", "", "'\\")
		}
	case time.Time:
		step := oneOf(r, time.Microsecond, time.Millisecond, time.Hour)
		if kind == table.Date {
			step = 24 * time.Hour
		}
		return oneOf(r, v.Add(step), v.Add(-step), v.AddDate(100, 0, 0), v.AddDate(-100, 0, 0))
	}
	return v
}

// Sample returns one of several batches of n rows, each of which is meant for a file or a row group. The values of most
// rows grow with the batch number, so that statistics can rule batches out. The others are NULL, in all rows of some
// batches, or are hard to compare: NaN, negative zero, and strings that are long or differ only in case or padding.
func Sample(columns []table.Column, batch, n int) []connector.Row {
	r := rand.New(rand.NewPCG(uint64(batch), 2))
	rows := make([]connector.Row, n)
	for i := range rows {
		for j, c := range columns {
			if c.Optional && (batch%7 == j%7 || batch%2 == 0 && r.IntN(10) == 0) {
				rows[i] = append(rows[i], connector.Value{Null: true})
			} else {
				rows[i] = append(rows[i], sampleValue(r, c.Type, int64(10*(batch-3)+r.IntN(12))))
			}
		}
	}
	return rows
}

func sampleValue(r *rand.Rand, t table.Type, n int64) connector.Value {
	word := string(rune('m' + n/10))
	switch t.Kind {
	case table.Bool:
		return connector.Value{Integer: min(max(n, 0), 1)}
	case table.Int64:
		return connector.Value{Integer: n<<40 + r.Int64N(2)}
	case table.Timestamp, table.Instant:
		return connector.Value{Integer: n*int64(5*time.Hour/time.Microsecond) + oneOf[int64](r, 0, 1, 999, 1500)}
	case table.Float32, table.Float64:
		if f := float64(n) / 10; r.IntN(12) > 0 {
			if t.Kind == table.Float32 {
				f = float64(float32(f))
			}
			return connector.Value{Float: f}
		}
		return connector.Value{Float: oneOf(r, math.NaN(), math.Copysign(0, -1), 0, math.Inf(1))}
	case table.Decimal:
		number := table.NumberOf(n * 125)
		number.Scale = int32(t.Scale)
		return connector.Value{Text: number.String()}
	case table.Text:
		return connector.Value{Text: word + oneOf(r, "a", "A", "a ", "ä", "b", strings.Repeat("x", 80)+"😀", strings.Repeat("x", 80)+"y")}
	case table.Bytes:
		return connector.Value{Text: string([]byte{byte(120 + n)}) + oneOf(r, "", "\x00", "\xff")}
	case table.UUID:
		return connector.Value{Text: strconv.FormatInt(0x78+n, 16) + "000000-0000-0000-0000-000000000000"}
	case table.TimeOfDay:
		return connector.Value{Text: time.Unix(3600+60*n, 0).UTC().Format(time.TimeOnly)}
	}
	return connector.Value{Integer: n}
}

// Columns returns a column for each of the given kinds, which is named after it, and a first column id that is not
// nullable. Decimals have the type numeric(12,2).
func Columns(kinds ...table.Kind) []table.Column {
	columns := []table.Column{{Name: "id", Type: table.Int32.Of()}}
	for _, k := range kinds {
		c := table.Column{Name: "c_" + strings.ReplaceAll(k.String(), " ", "_"), Type: k.Of(), Optional: true}
		if k == table.Decimal {
			c.Type.Digits, c.Type.Scale = 12, 2
		}
		columns = append(columns, c)
	}
	return columns
}
