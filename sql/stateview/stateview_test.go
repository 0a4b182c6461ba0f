package stateview

import (
	"bytes"
	"testing"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/table"
)

func layoutOf(t *testing.T, l Layout) *Layout {
	t.Helper()
	parsed, err := Parse(l.String())
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func keyOf(types ...table.Type) []Column {
	columns := make([]table.Column, len(types))
	for i, t := range types {
		columns[i] = table.Column{Name: "k", Type: t}
	}
	return ColumnsOf(columns)
}

// Each key is shown in a form that finds it again.
func TestKeys(t *testing.T) {
	text, integer := table.Text.Of(), table.Int64.Of()
	for _, c := range []struct {
		keys        []Column
		given, want string
	}{
		{keyOf(text), `alice`, `{"k":"alice"}`},
		{keyOf(text), `"null"`, `{"k":"null"}`},
		{keyOf(text), `null`, `{"k":null}`},
		{keyOf(text), `007`, `{"k":"007"}`},
		{keyOf(text), `1.50`, `{"k":"1.50"}`},
		{keyOf(text), ` 1`, `{"k":" 1"}`},
		{keyOf(integer), `-9007199254740993`, `{"k":-9007199254740993}`},
		{keyOf(table.Type{Kind: table.Decimal, Digits: 5, Scale: 2}), `1.50`, `{"k":1.5}`},
		{keyOf(table.Float64.Of()), `NaN`, `{"k":"NaN"}`},
		{keyOf(table.Bool.Of()), `true`, `{"k":true}`},
		{keyOf(table.Date.Of()), `2026-03-01`, `{"k":"2026-03-01"}`},
		{keyOf(table.Interval.Of()), `90 minutes`, `{"k":"01:30:00"}`},
		{keyOf(table.Type{Kind: table.Array, Element: &integer}), `{1,2}`, `{"k":"{1,2}"}`},
		{keyOf(text, integer), `["a", null]`, `{"k":"a","k_2":null}`},
		{nil, `{}`, `{}`},
	} {
		for _, marked := range []bool{false, true} {
			l := layoutOf(t, Layout{Keys: c.keys, Marked: marked})
			key, err := l.EncodeKey(c.given)
			if err != nil {
				t.Errorf("%s: %v", c.given, err)
				continue
			}
			e, err := l.Entry(key, nil, nil)
			again, _ := l.EncodeKey(c.want)
			if err != nil || string(e.Key) != c.want || !bytes.Equal(again, key) {
				t.Errorf("%s is shown as %s, %v; want %s, which is stored as %q instead of %q", c.given, e.Key, err, c.want, again, key)
			}
		}
	}
}

func TestInvalidKeys(t *testing.T) {
	l := layoutOf(t, Layout{Keys: keyOf(table.Text.Of(), table.Int64.Of())})
	for _, key := range []string{``, `a`, `["a"]`, `["a", "b"]`, `["a", 1.5]`, `{"k": "a", "other": 1}`, `null`} {
		if _, err := l.EncodeKey(key); err == nil {
			t.Errorf("%s was accepted", key)
		}
	}
}

func TestDamagedEntriesAreErrors(t *testing.T) {
	key, _ := msgpack.Marshal("")
	damaged, _ := msgpack.Marshal("\x01\x7f")
	for _, form := range []Form{Group, Row, Rows, Block, Counted, Page} {
		if _, err := layoutOf(t, Layout{Form: form, Columns: keyOf(table.Text.Of())}).Entry(key, damaged, damaged); err == nil {
			t.Errorf("a damaged %s was decoded", form)
		}
	}
	for _, layout := range []string{``, `{"form":"future"}`, `{"keys":[{"name":"k","type":{"kind":"array"}}]}`} {
		if _, err := Parse(layout); err == nil {
			t.Errorf("the layout %q was accepted", layout)
		}
	}
}
