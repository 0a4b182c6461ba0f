package avrorow

import (
	"testing"

	"github.com/weirflow/weir/table"
)

func TestArrayElements(t *testing.T) {
	for _, c := range []struct {
		items, data string
		element     table.Kind
		want        string
	}{
		{`"long"`, "\x00", table.Int64, "{}"},
		{`["null","long"]`, "\x04\x02\x01\x00\x01\x04\x02\x06\x00", table.Int64, "{-1,NULL,3}"}, // The second block has a size.
		{`"string"`, "\x06\x00\x08null\x06a,b\x00", table.Text, `{"","null","a,b"}`},
		{`["long","string"]`, "\x06\x00\x02\x02\x027\x00\x06\x00", table.Int64, "{1,7,3}"},
		{`"int"`, "\x02\x04\x00", table.Text, "{2}"},
		{`"bytes"`, "\x02\x02\xff\x00", table.Bytes, `{"\\xff"}`},
	} {
		s, err := Parse(`{"type":"array","items":` + c.items + `}`)
		if err != nil {
			t.Fatal(err)
		}
		element := c.element.Of()
		d := s.NewDecoder([]table.Column{{Name: ValueColumn, Type: table.Type{Kind: table.Array, Element: &element}}})
		got := []table.Vector{{Texts: []string{""}, Nulls: []bool{false}}}
		if rest, err := d.Decode([]byte(c.data), got, 0); err != nil || len(rest) > 0 || got[0].Texts[0] != c.want {
			t.Errorf("an array of %s is read as %s, with %d bytes left, want %s: %v", c.items, got[0].Texts[0], len(rest), c.want, err)
		}
	}
}
