package table

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
)

type place struct{ Street string }

type order struct {
	ID       int64     `table:"order_id,key"`
	At       time.Time `table:",time"`
	UserName *string
	place
	Amount   uint64
	Tags     []string
	Raw      []byte
	Document json.RawMessage
	Took     time.Duration
	Token    [16]byte
	Internal struct{} `table:"-"`
	hidden   chan int
}

func TestSchemaOf(t *testing.T) {
	s, fields, err := FieldsOf(reflect.TypeFor[order]())
	if err != nil {
		t.Fatal(err)
	}
	want := "(order_id bigint not null, at timestamptz not null, user_name text, street text not null, amount numeric(20,0) not null, tags text[] not null, " +
		"raw bytea not null, document jsonb not null, took interval not null, token uuid not null, primary key (order_id), event time at)"
	if s.String() != want {
		t.Errorf("%s\nwant %s", &s, want)
	}
	o := order{place: place{"Elm"}, hidden: nil}
	if got := reflect.ValueOf(o).FieldByIndex(fields[s.Find("STREET")].Index).String(); got != "Elm" {
		t.Errorf("the street is %q", got)
	}
}

func TestSchemaRefuses(t *testing.T) {
	text := func(names ...string) (c []Column) {
		for _, n := range names {
			c = append(c, Column{Name: n, Type: Text.Of()})
		}
		return c
	}
	for want, s := range map[string]Schema{
		"without columns":                   {},
		"column 2 has no name":              {Columns: text("a", "")},
		`two columns are named "a"`:         {Columns: text("a", "a")},
		"it has no type":                    {Columns: []Column{{Name: "a"}}},
		"precision 2 with scale 3":          {Columns: []Column{{Name: "a", Type: Type{Kind: Decimal, Digits: 2, Scale: 3}}}},
		"must have an element type":         {Columns: []Column{{Name: "a", Type: Array.Of()}}},
		`the key column "b" does not exist`: {Columns: text("a"), Key: []string{"b"}},
		"so it cannot be nullable":          {Columns: []Column{{Name: "a", Type: Text.Of(), Optional: true}}, Key: []string{"a"}},
		`"a" has type text, but must be`:    {Columns: text("a"), Time: "a"},
	} {
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want one with %q", err, want)
		}
	}
	if _, err := SchemaOf[struct{ C chan int }](); err == nil || !strings.Contains(err.Error(), `table:"-"`) {
		t.Errorf("a channel: %v", err)
	}
}

func TestFind(t *testing.T) {
	s := Schema{Columns: []Column{{Name: "id"}, {Name: "ID"}, {Name: "Name"}}}
	for name, want := range map[string]int{"id": 0, "ID": 1, "Id": -1, "name": 2, "x": -1} {
		if got := s.Find(name); got != want {
			t.Errorf("%q is column %d, want %d", name, got, want)
		}
	}
}

func TestColumnName(t *testing.T) {
	for in, want := range map[string]string{"ID": "id", "UserID": "user_id", "HTTPPort": "http_port", "A": "a", "aB": "a_b", "X1Y": "x1_y"} {
		if got := ColumnName(in); got != want {
			t.Errorf("%s: %s, want %s", in, got, want)
		}
	}
}
