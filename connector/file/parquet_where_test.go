package file

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"

	"github.com/weirflow/weir/table"
)

// thing has a field of each kind, and one that may be nil for each.
type thing struct {
	N    int64      `parquet:"n"`
	NP   *int64     `parquet:"np"`
	I    int8       `parquet:"i"`
	U    uint32     `parquet:"u"`
	F    float64    `parquet:"f"`
	FP   *float32   `parquet:"fp"`
	B    bool       `parquet:"b"`
	S    string     `parquet:"s"`
	SP   *string    `parquet:"sp"`
	Raw  []byte     `parquet:"raw"`
	T    time.Time  `parquet:"t"`
	TP   *time.Time `parquet:"tp"`
	ID   [16]byte   `parquet:"id"`
	Long string     `parquet:"long"`
}

// compared is what a condition compares of a thing, as an operand of Go: with it are the constants to compare it with.
var compared = map[string]struct {
	value func(*thing) any // nil where it has none
	pick  func(*rand.Rand) any
}{
	"n":    {func(t *thing) any { return t.N }, func(r *rand.Rand) any { return int64(r.IntN(40) - 2) }},
	"np":   {func(t *thing) any { return value(t.NP) }, func(r *rand.Rand) any { return int64(r.IntN(10)) }},
	"i":    {func(t *thing) any { return t.I }, func(r *rand.Rand) any { return int8(r.IntN(6) - 3) }},
	"u":    {func(t *thing) any { return t.U }, func(r *rand.Rand) any { return uint32(r.IntN(3)) * math.MaxUint32 / 2 }},
	"f":    {func(t *thing) any { return t.F }, func(r *rand.Rand) any { return doubles64[r.IntN(len(doubles64))] }},
	"fp":   {func(t *thing) any { return value(t.FP) }, func(r *rand.Rand) any { return float32(doubles64[r.IntN(len(doubles64))]) }},
	"b":    {func(t *thing) any { return t.B }, func(r *rand.Rand) any { return r.IntN(2) == 0 }},
	"s":    {func(t *thing) any { return t.S }, func(r *rand.Rand) any { return words[r.IntN(len(words))] }},
	"sp":   {func(t *thing) any { return value(t.SP) }, func(r *rand.Rand) any { return words[r.IntN(len(words))] }},
	"t":    {func(t *thing) any { return t.T }, func(r *rand.Rand) any { return moment(r) }},
	"tp":   {func(t *thing) any { return value(t.TP) }, func(r *rand.Rand) any { return moment(r) }},
	"long": {func(t *thing) any { return t.Long }, func(r *rand.Rand) any { return strings.Repeat("x", r.IntN(90)) }},
}

var (
	doubles64 = []float64{0, math.Copysign(0, -1), 0.1, 1, -1, math.NaN(), math.Inf(1), math.Inf(-1), 2.5}
	words     = []string{"", "a", "b", "bb", "ü", "OR", "zz"}
)

func moment(r *rand.Rand) time.Time {
	return time.Unix(int64(r.IntN(5)), 0).UTC().AddDate(0, 0, r.IntN(3))
}

// value is what a pointer points to, as an operand.
func value[T any](p *T) any {
	if p == nil {
		return nil
	}
	return *p
}

func maybe[T any](r *rand.Rand, v T) *T {
	if r.IntN(3) == 0 {
		return nil
	}
	return &v
}

func things(r *rand.Rand, n int) []thing {
	all := make([]thing, n)
	for i := range all {
		pick := func(column string) any { return compared[column].pick(r) }
		t := thing{N: int64(i / 50), I: pick("i").(int8), U: pick("u").(uint32), F: pick("f").(float64), B: pick("b").(bool), S: pick("s").(string),
			Raw: []byte(pick("s").(string)), T: moment(r), Long: fmt.Sprint(strings.Repeat("x", r.IntN(90)), i)}
		t.NP, t.FP, t.SP, t.TP = maybe(r, pick("np").(int64)), maybe(r, pick("fp").(float32)), maybe(r, pick("sp").(string)), maybe(r, moment(r))
		all[i] = t
	}
	return all
}

// operators is how Go's operators order two values of one type; ok is false where all are false.
func operators(a, b any) (n int, ok bool) {
	x, y := reflect.ValueOf(a), reflect.ValueOf(b)
	switch a := a.(type) {
	case time.Time:
		return a.Compare(b.(time.Time)), true
	case bool:
		return map[[2]bool]int{{false, true}: -1, {true, false}: 1}[[2]bool{a, b.(bool)}], true
	case string:
		return strings.Compare(a, b.(string)), true
	}
	less, more, same := false, false, false
	switch {
	case x.CanInt():
		less, more, same = x.Int() < y.Int(), x.Int() > y.Int(), x.Int() == y.Int()
	case x.CanUint():
		less, more, same = x.Uint() < y.Uint(), x.Uint() > y.Uint(), x.Uint() == y.Uint()
	default:
		less, more, same = x.Float() < y.Float(), x.Float() > y.Float(), x.Float() == y.Float()
	}
	switch {
	case less:
		return -1, true
	case more:
		return 1, true
	}
	return 0, same
}

// meets is the condition written in Go.
func meets(w table.Condition, v any) bool {
	if v == nil || w.Relation == table.IsNull {
		return v == nil && w.Relation == table.IsNull
	}
	is := func(i int, want ...int) bool {
		n, ok := operators(v, w.Values[i])
		return ok && slices.Contains(want, n)
	}
	switch w.Relation {
	case table.IsEqual:
		return is(0, 0)
	case table.IsNotEqual:
		return !is(0, 0)
	case table.IsLess:
		return is(0, -1)
	case table.IsAtMost:
		return is(0, -1, 0)
	case table.IsGreater:
		return is(0, 1)
	case table.IsAtLeast:
		return is(0, 1, 0)
	case table.IsBetween:
		return is(0, 1, 0) && is(1, -1, 0)
	case table.IsOneOf:
		for i := range w.Values {
			if is(i, 0) {
				return true
			}
		}
		return false
	}
	return true
}

func randomCondition(r *rand.Rand) table.Condition {
	columns := make([]string, 0, len(compared))
	for c := range compared {
		columns = append(columns, c)
	}
	slices.Sort(columns)
	w := table.Condition{Column: columns[r.IntN(len(columns))], Relation: table.Relation(1 + r.IntN(int(table.IsNotNull)))}
	n := 1
	switch w.Relation {
	case table.IsOneOf:
		n = r.IntN(5)
	case table.IsBetween:
		n = 2
	case table.IsNull, table.IsNotNull:
		n = 0
	}
	for range n {
		w.Values = append(w.Values, compared[w.Column].pick(r))
	}
	return w
}

// writtenByOthers are the things as Arrow writes them: with statistics for each page, nulls also where a field is no pointer,
// and pages of any size.
func writtenByOthers(t *testing.T, r *rand.Rand, all []thing) []byte {
	t.Helper()
	micros := arrow.FixedWidthTypes.Timestamp_us
	types := []struct {
		name string
		typ  arrow.DataType
		add  func(b array.Builder, v *thing) bool // false for null
	}{
		{"n", arrow.PrimitiveTypes.Int32, func(b array.Builder, v *thing) bool { b.(*array.Int32Builder).Append(int32(v.N)); return true }},
		{"i", arrow.PrimitiveTypes.Int8, func(b array.Builder, v *thing) bool {
			if v.I != 0 {
				b.(*array.Int8Builder).Append(v.I)
			}
			return v.I != 0
		}},
		{"f", arrow.PrimitiveTypes.Float64, func(b array.Builder, v *thing) bool {
			if v.F != 0 || math.Signbit(v.F) {
				b.(*array.Float64Builder).Append(v.F)
			}
			return v.F != 0 || math.Signbit(v.F)
		}},
		{"s", arrow.BinaryTypes.String, func(b array.Builder, v *thing) bool {
			if v.S != "" {
				b.(*array.StringBuilder).Append(v.S)
			}
			return v.S != ""
		}},
		{"sp", arrow.BinaryTypes.String, func(b array.Builder, v *thing) bool {
			if v.SP != nil {
				b.(*array.StringBuilder).Append(*v.SP)
			}
			return v.SP != nil
		}},
		{"t", micros, func(b array.Builder, v *thing) bool {
			b.(*array.TimestampBuilder).Append(arrow.Timestamp(v.T.UnixMicro()))
			return true
		}},
		{"long", arrow.BinaryTypes.String, func(b array.Builder, v *thing) bool { b.(*array.StringBuilder).Append(v.Long); return true }},
	}
	var fields []arrow.Field
	for _, c := range types {
		fields = append(fields, arrow.Field{Name: c.name, Type: c.typ, Nullable: true})
	}
	s := arrow.NewSchema(fields, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, s)
	for i := range all {
		for j, c := range types {
			if !c.add(b.Field(j), &all[i]) {
				b.Field(j).AppendNull()
			}
		}
	}
	var out bytes.Buffer
	w := must[*pqarrow.FileWriter](t)(pqarrow.NewFileWriter(s, &out, parquet.NewWriterProperties(parquet.WithMaxRowGroupLength(int64(1+r.IntN(2*len(all)))), parquet.WithDataPageSize(int64(1+r.IntN(4000))),
		parquet.WithBatchSize(int64(1+r.IntN(300))), parquet.WithDictionaryDefault(r.IntN(2) == 0), parquet.WithStats(true)), pqarrow.DefaultWriterProps()))
	ok(t, w.Write(b.NewRecordBatch()))
	ok(t, w.Close())
	return out.Bytes()
}

// TestWhere compares conditions with the same ones in Go, over files that were written here and by others.
func TestWhere(t *testing.T) {
	type few struct {
		N    int64     `parquet:"n"`
		I    int8      `parquet:"i"`
		F    float64   `parquet:"f"`
		S    string    `parquet:"s"`
		SP   *string   `parquet:"sp"`
		T    time.Time `parquet:"t"`
		Long string    `parquet:"long"`
	}
	some, skipped := 0, 0
	for seed := range uint64(25) {
		r := rand.New(rand.NewPCG(seed, 18))
		all := things(r, 1+r.IntN(2500))
		own := saved(t, ParquetSink[thing], all)
		theirs := filepath.Join(t.TempDir(), "theirs.parquet")
		ok(t, os.WriteFile(theirs, writtenByOthers(t, r, all), 0o666))
		for range 6 {
			where := []table.Condition{randomCondition(r)}
			if r.IntN(2) == 0 {
				where = append(where, randomCondition(r))
			}
			var want []thing
			for i := range all {
				if !slices.ContainsFunc(where, func(w table.Condition) bool { return !meets(w, compared[w.Column].value(&all[i])) }) {
					want = append(want, all[i])
				}
			}
			some += min(len(want), 1)
			got := run[thing]{t: t, src: Parquet[thing](own, Where(where...)), max: 1 + r.IntN(1500), restart: func() bool { return r.IntN(3) == 0 }}
			ok(t, got.all())
			same(t, seed, where, got.values, want)

			if slices.ContainsFunc(where, func(w table.Condition) bool {
				return !slices.Contains([]string{"n", "i", "f", "s", "sp", "t", "long"}, w.Column) || w.Relation == table.IsNull || w.Relation == table.IsNotNull
			}) {
				skipped++
				continue // these tell nulls from zeros
			}
			fewer := make([]few, len(want))
			for i, v := range want {
				fewer[i] = few{v.N, v.I, v.F, v.S, v.SP, v.T, v.Long}
			}
			other := run[few]{t: t, src: Parquet[few](theirs, Where(where...)), max: 1 + r.IntN(1500), restart: func() bool { return r.IntN(3) == 0 }}
			ok(t, other.all())
			same(t, seed, where, other.values, fewer)
		}
	}
	if some < 60 || skipped > 120 {
		t.Errorf("only %d conditions chose any record, and %d were not asked of others' files", some, skipped)
	}
}

func same[T any](t *testing.T, seed uint64, where []table.Condition, got, want []T) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("seed %d, %v: %d records, not %d", seed, where, len(got), len(want))
	}
	for i := range got {
		if g, w := fmt.Sprintf("%+v", show(got[i])), fmt.Sprintf("%+v", show(want[i])); g != w { // NaN is not equal to itself
			t.Fatalf("seed %d, %v: record %d is %s, not %s", seed, where, i, g, w)
		}
	}
}

// show has what pointers point to.
func show(v any) []any {
	x := reflect.ValueOf(v)
	all := make([]any, x.NumField())
	for i := range all {
		if f := x.Field(i); f.Kind() == reflect.Pointer && !f.IsNil() {
			all[i] = f.Elem().Interface()
		} else {
			all[i] = f.Interface()
		}
	}
	return all
}

func TestSelect(t *testing.T) {
	dir := saved(t, ParquetSink[sale], sales(3))
	r := run[sale]{t: t, src: Parquet[sale](dir, Select("ITEM"), Where(table.Greater("id", 0)))}
	ok(t, r.all())
	if want := []sale{{Item: "item number 1"}, {Item: "item number 2"}}; !slices.Equal(r.values, want) {
		t.Errorf("got %+v, want %+v", r.values, want)
	}
}

func TestWhereRefuses(t *testing.T) {
	dir := saved(t, ParquetSink[sale], sales(3))
	for want, opt := range map[string]ColumnOption{
		`"colour", which matches no field`: Select("colour"),
		`no column "colour"`:               Where(table.Equal("colour", "red")),
		`id = "one" compares values of`:    Where(table.Equal("id", "one")),
		`id = 1.5 compares values of`:      Where(table.Equal("id", 1.5)),
		`paid = 1 compares values of`:      Where(table.Equal("paid", 1)),
		`at < 5 compares values of`:        Where(table.Less("at", 5)),
		`the condition on "id" has the`:    Where(table.Condition{Column: "id"}),
		`item = <nil> compares values of`:  Where(table.Equal("item", nil)),
	} {
		r := run[sale]{t: t, src: Parquet[sale](dir, opt)}
		if err := r.src.(interface{ Validate() error }).Validate(); err == nil {
			err = r.all()
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("error %v, want one that says %q", err, want)
			}
		} else if !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want one that says %q", err, want)
		}
	}
	// A column without a field is like a pointer.
	type item struct{ Item string }
	r := run[item]{t: t, src: Parquet[item](dir, Where(table.Null("city"), table.AtMost("at", time.Unix(1_760_000_000, 0)), table.Less("price", 0.1), table.Equal("paid", true)))}
	ok(t, r.all())
	if len(r.values) != 1 {
		t.Errorf("got %v, want the first", r.values)
	}
}
