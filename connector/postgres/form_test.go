package postgres

import (
	"database/sql/driver"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// TestStagedForm holds fast the bytes of a staged file, and the table of marks.
func TestStagedForm(t *testing.T) {
	type line struct {
		ID   int64
		Name *string
		Big  bool
	}
	s := Sink[line]("postgres://u@127.0.0.1:1/d", "t").(*sink[line])
	if s.err != nil {
		t.Fatal(s.err)
	}
	w := &writer[line]{sink: s, types: pgtype.NewMap()}
	fit(t, w, pgtype.Int8OID, pgtype.TextOID, pgtype.BoolOID)
	w.buf = append(w.buf, copyHeader...)
	name := "weir"
	for _, l := range []line{{1, &name, true}, {-2, nil, false}} {
		if err := w.append(reflect.ValueOf(&l).Elem()); err != nil {
			t.Fatal(err)
		}
	}
	w.buf = append(w.buf, copyTrailer...)
	const golden = "5047434f50590aff0d0a0000000000000000000003" + "000000080000000000000001" + "0000000477656972" + "0000000101" +
		"0003" + "00000008fffffffffffffffe" + "ffffffff" + "0000000100" + "ffff"
	if got := hex.EncodeToString(w.buf); got != golden {
		t.Errorf("a staged file is now\n%s\nand was\n%s", got, golden)
	}
	const marks = " (job text, sink text, attempt bigint NOT NULL, epoch bigint NOT NULL, nonce text NOT NULL, written timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (job, sink))"
	if epochColumns != marks {
		t.Errorf("the table of marks is now %s; older ones have %s", epochColumns, marks)
	}
}

func fit[T any](t testing.TB, w *writer[T], oids ...uint32) {
	t.Helper()
	if err := w.fit(describe(oids...), slices.Repeat([]catalogued{{Encoding: "UTF8"}}, len(oids))); err != nil {
		t.Fatal(err)
	}
}

// describe is what a server says of columns; texts have up to 3 characters, numbers 5 digits, of
// which 2 are behind the point, and bits are 3.
func describe(oids ...uint32) (all []pgconn.FieldDescription) {
	for _, oid := range oids {
		d := pgconn.FieldDescription{DataTypeOID: oid, TypeModifier: -1}
		switch oid {
		case pgtype.VarcharOID, pgtype.VarcharArrayOID:
			d.TypeModifier = 3 + 4
		case pgtype.NumericOID, pgtype.NumericArrayOID:
			d.TypeModifier = (5<<16 | 2) + 4
		case pgtype.BitOID, pgtype.VarbitOID:
			d.TypeModifier = 3
		}
		all = append(all, d)
	}
	return all
}

// TestRefusedWhereItIsWritten: what the server would reject at the commit is told before the epoch
// is committed, when the job can still go on without it.
func TestRefusedWhereItIsWritten(t *testing.T) {
	type line struct{ V any }
	for _, c := range []struct {
		oid uint32
		v   any
		ok  bool
	}{
		{pgtype.TextOID, "Käse", true},
		{pgtype.TextOID, "a\x00b", false},
		{pgtype.VarcharOID, "\xff", false},
		{pgtype.VarcharOID, "äöü  ", true},
		{pgtype.VarcharOID, "abcd", false},
		{pgtype.ByteaOID, []byte("a\x00\xff"), true},
		{pgtype.TextArrayOID, []string{"a", "b"}, true},
		{pgtype.TextArrayOID, []string{"a", "b\x00"}, false},
		{pgtype.VarcharArrayOID, []string{"abc", "abc "}, true},
		{pgtype.VarcharArrayOID, []string{"a", "abcd"}, false},
		{pgtype.NumericOID, 0, true},
		{pgtype.NumericOID, 999, true},
		{pgtype.NumericOID, 1000, false},
		{pgtype.NumericOID, -1000, false},
		{pgtype.NumericOID, 999.99, true},
		{pgtype.NumericOID, 999.994, true},
		{pgtype.NumericOID, 999.995, false},
		{pgtype.NumericOID, 0.00001, true},
		{pgtype.NumericOID, 1e9, false},
		{pgtype.NumericOID, math.NaN(), true},
		{pgtype.NumericOID, math.Inf(-1), false},
		{pgtype.NumericArrayOID, []float64{1, 2.5}, true},
		{pgtype.NumericArrayOID, []float64{1, 1000}, false},
		{pgtype.JSONOID, `{"a": 1}`, true},
		{pgtype.JSONOID, `{"a": `, false},
		{pgtype.JSONBOID, map[string]string{"a": "b"}, true},
		{pgtype.JSONBOID, map[string]string{"a": `\u0000`}, true},
		{pgtype.JSONBOID, map[string]string{"a": "b\x00"}, false},
		{pgtype.JSONBOID, `{"name": "cut \ud83d"}`, false},
		{pgtype.JSONBOID, `{"name": "cut \ud83d\n"}`, false},
		{pgtype.JSONBOID, `{"name": "\ude00\ud83d"}`, false},
		{pgtype.JSONBOID, `{"name": "\uD83D\ude00", "b": "\\ud83d"}`, true},
		{pgtype.JSONOID, `{"name": "cut \ud83d"}`, true},
		{pgtype.JSONBArrayOID, []json.RawMessage{[]byte(`"\ud83d"`)}, false},
		{pgtype.Float4OID, 1e300, false},
		{pgtype.Float4OID, math.Inf(1), true},
		{pgtype.Float4ArrayOID, []float64{1, -1e39}, false},
		{pgtype.BitOID, pgtype.Bits{Bytes: []byte{0xa0}, Len: 3, Valid: true}, true},
		{pgtype.BitOID, pgtype.Bits{Bytes: []byte{0x80}, Len: 2, Valid: true}, false},
		{pgtype.VarbitOID, pgtype.Bits{Bytes: []byte{0x80}, Len: 2, Valid: true}, true},
		{pgtype.TimeOID, pgtype.Time{Microseconds: 25 * 3600e6, Valid: true}, false},
		{pgtype.TimestamptzOID, time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC), true},
		{pgtype.TimestamptzOID, time.Date(300000, 1, 1, 0, 0, 0, 0, time.UTC), false},
	} {
		w := &writer[line]{sink: Sink[line]("postgres://u@127.0.0.1:1/d", "t").(*sink[line]), types: pgtype.NewMap()}
		fit(t, w, c.oid)
		err := w.told(w.append(reflect.ValueOf(&line{c.v}).Elem()))
		if c.ok != (err == nil) || err != nil && flow.FailureOf(err).Domain != flow.DomainUser {
			t.Errorf("%v for a column of type %d: %v", c.v, c.oid, err)
		}
	}
	enum := column{kind: text, labels: []string{"new", "paid"}}
	if _, err := enum.check([]byte("paid")); err != nil {
		t.Error(err)
	}
	if _, err := enum.check([]byte("lost")); !errors.Is(err, errLabel) {
		t.Errorf("a label that the enum lacks: %v", err)
	}
}

// TestAsks: what only the server can tell it is asked, and of nothing else.
func TestAsks(t *testing.T) {
	in := func(encoding string, k valueKind) column {
		c := column{kind: k}
		c.in(encoding)
		return c
	}
	for _, c := range []struct {
		column column
		value  string
		want   bool
	}{
		{in("UTF8", text), "東京", false},
		{in("SQL_ASCII", text), "東京", false},
		{in("LATIN1", text), "ÿ", false},
		{in("LATIN1", text), "Ā", true},
		{in("LATIN2", text), "Tokyo", false},
		{in("LATIN2", text), "ÿ", true},
		{in("LATIN1", jsonText), `"\u6771"`, false},
		{in("LATIN1", jsonBinary), "\x01" + `"\u6771"`, true},
		{in("SQL_ASCII", jsonBinary), "\x01" + `"\u6771"`, true},
		{in("UTF8", jsonBinary), "\x01" + `"\u6771"`, false},
		{in("UTF8", jsonBinary), "\x01" + `{"a": [1, -2.5e10], "b": "1e200000"}`, false},
		{in("UTF8", jsonBinary), "\x01" + `{"a": 1e200000}`, true},
		{in("UTF8", jsonBinary), "\x01" + strings.Repeat("1", 2000), true},
		{in("UTF8", jsonText), strings.Repeat("[", 300) + strings.Repeat("]", 300), true},
		{column{kind: text, domain: true}, "a", true},
		{column{}, "", true},
	} {
		if ask, err := c.column.check([]byte(c.value)); err != nil || ask != c.want {
			t.Errorf("%.40q for %+v: %v, %v", c.value, c.column, ask, err)
		}
	}
}

// vector is a type that brings its text, as libraries do for extensions.
type vector struct{}

func (vector) Value() (driver.Value, error) { return "[]", nil }

// TestFits: which type a field's values are staged as, where the column's is not one that pgx makes of them.
func TestFits(t *testing.T) {
	const strange = 99999
	type cents int64
	for _, c := range []struct {
		oid     uint32
		receive string
		field   any
		want    uint32 // 0 is an error
	}{
		{pgtype.Int4OID, "", int64(0), pgtype.Int4OID},
		{pgtype.NumericOID, "", "", pgtype.NumericOID},
		{pgtype.UUIDOID, "", new(string), pgtype.UUIDOID},
		{pgtype.TimestamptzOID, "", "", pgtype.TextOID},
		{pgtype.NumericArrayOID, "", []string{}, pgtype.TextArrayOID},
		{pgtype.Int4OID, "", time.Time{}, 0},
		{pgtype.DateOID, "", true, 0},
		{moneyOID, "cash_recv", cents(0), pgtype.NumericOID},
		{moneyOID, "cash_recv", 1.5, pgtype.NumericOID},
		{moneyOID, "cash_recv", "", pgtype.NumericOID},
		{moneyOID, "cash_recv", map[string]string{}, 0},
		{pgtype.TimetzOID, "timetz_recv", time.Time{}, pgtype.TimestamptzOID},
		{strange, "citextrecv", "", strange},
		{strange, "citextrecv", 5, pgtype.Int8OID},
		{strange, "enum_recv", new(string), strange},
		{strange, "ltree_recv", "", pgtype.TextOID},
		{strange, "hstore_recv", "", pgtype.TextOID},
		{strange, "hstore_recv", map[string]string{}, strange},
		{strange, "geometry_recv", []byte{}, strange},
		{strange, "geometry_recv", struct{}{}, 0},
		{strange, "vector_recv", vector{}, pgtype.TextOID},
		{strange, "vector_recv", []float32{}, pgtype.Float4ArrayOID},
	} {
		got, err := columnOf(pgconn.FieldDescription{DataTypeOID: c.oid, TypeModifier: -1}, catalogued{SQL: "x", Receive: c.receive}, pgtype.NewMap(), reflect.TypeOf(c.field))
		if err != nil {
			got.staged = 0
		}
		if got.staged != c.want {
			t.Errorf("%T for %d %s: %d, want %d (%v)", c.field, c.oid, c.receive, got.staged, c.want, err)
		}
	}
}

// told is the error that a job fails with where append refuses a record.
func (w *writer[T]) told(err error) error {
	w.task = &operator.WriterContext{}
	if r, ok := errors.AsType[*rejectedValue](err); ok {
		return w.reject(r, nil, flow.MinTime)
	}
	return err
}

// TestNotNull: a NULL that the table refuses is refused where it is written.
func TestNotNull(t *testing.T) {
	type line struct{ V *string }
	w := &writer[line]{sink: Sink[line]("postgres://u@127.0.0.1:1/d", "t").(*sink[line]), types: pgtype.NewMap()}
	if err := w.fit(describe(pgtype.TextOID), []catalogued{{Full: true}}); err != nil {
		t.Fatal(err)
	}
	err := w.told(w.append(reflect.ValueOf(line{})))
	if !errors.Is(err, errNull) {
		t.Error(err)
	}
	// A task tells what the failure within an error says.
	if f, ok := errors.AsType[*flow.Failure](err); !ok || !strings.Contains(f.Text(), `record 1 of this subtask: the field for column "v"`) {
		t.Errorf("the failure says %v", f)
	}
}

// TestTimesInUTC: a column without a zone gets the same text wherever a time was made.
func TestTimesInUTC(t *testing.T) {
	type line struct {
		At  time.Time
		Opt *time.Time
	}
	at := time.Date(2026, 1, 1, 1, 30, 0, 0, time.UTC)
	here := at.In(time.FixedZone("", -2*3600))
	row := func(l line) string {
		w := &writer[line]{sink: Sink[line]("postgres://u@127.0.0.1:1/d", "t").(*sink[line]), types: pgtype.NewMap()}
		fit(t, w, pgtype.TimestampOID, pgtype.DateOID)
		if err := w.append(reflect.ValueOf(&l).Elem()); err != nil {
			t.Fatal(err)
		}
		return hex.EncodeToString(w.buf)
	}
	if got, want := row(line{here, &here}), row(line{at, &at}); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// BenchmarkRow writes the rows of an ordinary table, without the server.
func BenchmarkRow(b *testing.B) {
	type line struct {
		ID     int64
		Name   string
		Amount float64
		At     time.Time
		Extra  json.RawMessage
	}
	w := &writer[line]{sink: Sink[line]("postgres://u@127.0.0.1:1/d", "t").(*sink[line]), types: pgtype.NewMap()}
	fit(b, w, pgtype.Int8OID, pgtype.TextOID, pgtype.Float8OID, pgtype.TimestamptzOID, pgtype.JSONBOID)
	l := line{7, "Größe", 1.5, time.Unix(1_700_000_000, 0), json.RawMessage(`{"tags": ["new", "paid"], "weight": 12.5, "note": "caf\u00e9"}`)}
	v := reflect.ValueOf(&l).Elem()
	b.ReportAllocs()
	for b.Loop() {
		w.buf = w.buf[:0]
		if err := w.append(v); err != nil {
			b.Fatal(err)
		}
	}
}
