package postgres

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

type base struct{ At time.Time }

type row struct {
	base
	UserID   int64 `pg:"id"`
	HTTPPort int
	Secret   string `pg:"-"`
	Name     *string
	hidden   int
}

func TestFields(t *testing.T) {
	_ = row{hidden: 1}.hidden
	fields, err := dbrow.Fields(reflect.TypeFor[row](), "pg")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range fields {
		got = append(got, f.Column)
	}
	if fmt.Sprint(got) != "[at id http_port name]" {
		t.Error(got)
	}
}

func TestRefuses(t *testing.T) {
	const url = "postgres://u:geheim@127.0.0.1:1/d"
	type twice struct {
		A int
		B int `pg:"a"`
	}
	for _, c := range []struct {
		err  error
		want string
	}{
		{Sink[int](url, "t").(*sink[int]).err, "int is not a struct"},
		{Sink[struct{}](url, "t").(*sink[struct{}]).err, "no exported field"},
		{Sink[twice](url, "t").(*sink[twice]).err, `are both mapped to the column "a"`},
		{Sink[row](url, "a.b.c").(*sink[row]).err, `"schema.table"`},
		{Sink[row](url, "").(*sink[row]).err, `"schema.table"`},
		{Sink[row](url, "t", Key()).(*sink[row]).err, "names no column"},
		{Sink[row](url, "t", Key("nix")).(*sink[row]).err, `"nix"`},
		{Sink[row]("postgres://u:geheim@h:port/d", "t").(*sink[row]).err, "URL"},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.want) || strings.Contains(c.err.Error(), "geheim") {
			t.Errorf("got %v, want %q", c.err, c.want)
		}
	}
	info := Sink[row](url, "s.t", Key("id")).Info()
	if info.Guarantee != graph.ExactlyOnce || strings.Contains(fmt.Sprint(info), "geheim") {
		t.Errorf("%+v", info)
	}
}

// TestFormat pins what docs/format/postgres.md describes.
func TestFormat(t *testing.T) {
	p := prepared{Job: "j", Operator: "o", Attempt: 1, Subtask: 2, Columns: []string{"a"}, Files: []rowFile{{checkpoint.File{Name: "n", Blob: "b", Size: 3, CRC: 4}, 5, []uint32{23}, false, 0, 0}}}
	b, err := msgpack.Marshal(&p)
	if err != nil {
		t.Fatal(err)
	}
	var m map[string]any
	if err := msgpack.Unmarshal(b, &m); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(m), "map[attempt:1 columns:[a] files:[map[file:map[blob:b crc:4 name:n size:3] rows:5 types:[23]]] job:j operator:o subtask:2]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestReleasedFormat reads what writers prepared before files had types.
func TestReleasedFormat(t *testing.T) {
	const released = "86a36a6f62a16aa86f70657261746f72a16fa7617474656d7074cf0000000000000001a77375627461736b02" +
		"a7636f6c756d6e7391a161a566696c65739182a466696c6584a46e616d65a16ea4626c6f62a162a473697a65d30000000000000003a3637263ce00000004" +
		"a4726f7773d30000000000000005"
	b, err := hex.DecodeString(released)
	if err != nil {
		t.Fatal(err)
	}
	p, err := decode(b)
	if err != nil {
		t.Fatal(err)
	}
	want := prepared{Job: "j", Operator: "o", Attempt: 1, Subtask: 2, Columns: []string{"a"}, Files: []rowFile{{File: checkpoint.File{Name: "n", Blob: "b", Size: 3, CRC: 4}, Rows: 5}}}
	if !reflect.DeepEqual(p, want) {
		t.Errorf("got %+v, want %+v", p, want)
	}
	if again, err := msgpack.Marshal(&p); err != nil || !bytes.Equal(again, b) {
		t.Errorf("%x, %v", again, err)
	}
}

// TestMayPass: after which answers of a server the job goes on by itself.
func TestMayPass(t *testing.T) {
	s := Sink[row]("postgres://u@127.0.0.1:1/d", "t").(*sink[row])
	for _, c := range []struct {
		code, severity, message string
		want                    bool
	}{
		{code: "25006", want: true}, // read only: it has become a standby, and another is the primary now
		{code: "25P03", want: true}, // the transaction stood still
		{code: "40001", want: true}, {code: "53300", want: true}, {code: "57P01", want: true}, {code: "08006", want: true}, {code: "57014", want: true},
		{code: "22021"}, {code: "23505"}, {code: "28P01"}, {code: "42P01"}, {code: "0A000"}, {code: "57P04"},
		{code: "08P01", severity: "ERROR", message: "insufficient data left in message"},
		{code: "08P01", severity: "FATAL", message: "query_wait_timeout", want: true},
		{code: "08P01", severity: "FATAL", message: "client_login_timeout (server down)", want: true},
		{code: "08P01", severity: "FATAL", message: "password authentication failed"},
		{code: "08P01", severity: "FATAL", message: "no such database: shop"},
		{code: "08P01", severity: "FATAL", message: `database "shop" does not exist`},
		{code: "08P01", severity: "FATAL", message: "unsupported startup parameter: search_path"},
	} {
		if err := s.failure("writing", &pgconn.PgError{Code: c.code, Severity: c.severity, Message: c.message}); flow.FailureOf(err).Retryable != c.want {
			t.Errorf("%s %s: %v", c.code, c.message, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte{0x80})
	f.Fuzz(func(_ *testing.T, b []byte) { _, _ = decode(b) })
}

// TestSlotOf: tables never share a slot because their names look alike.
func TestSlotOf(t *testing.T) {
	if got := slotOf("orders"); got != "weir_orders" {
		t.Errorf("the slot of orders is %q", got)
	}
	seen := map[string]string{}
	for _, name := range []string{"orders", "sales.orders", "hr.orders", "hr_orders", "Orders", "zürich", "zarich", "z rich", strings.Repeat("x", 60), strings.Repeat("x", 61)} {
		slot := slotOf(name)
		if other, ok := seen[slot]; ok || !slotName.MatchString(slot) {
			t.Errorf("the slot of %q is %q, which is no name or that of %q", name, slot, other)
		}
		seen[slot] = name
	}
}
