package file

import (
	"strconv"
	"unicode/utf8"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/format/arraytext"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// newNestedColumn returns the reader of a nested field. Lists of numbers and strings that need no conversion are read as
// arrays, and all other values by way of JSON.
func (c *parquetChunks) newNestedColumn(field *parquet.Field, want table.Type, leaves projection) (*nestedColumn, error) {
	if !field.IsListOfLeaves() || !fieldType(*field).Equal(want) || !isNumber(want.Element.Kind) && want.Element.Kind != table.Text {
		nested, err := c.footer.Nested(c.in, field, leaves.formats(appendJSONLeaf))
		return &nestedColumn{Nested: nested, appendRow: nested.Append, set: jsonrow.CastTo(want)}, err
	}
	nested, err := c.footer.Nested(c.in, field, leaves.formats(appendElement))
	return &nestedColumn{Nested: nested, appendRow: nested.AppendArray, set: func(v *table.Vector, row int, array []byte) error {
		v.Texts[row] = vector.String(array)
		return nil
	}}, err
}

// leafWriter appends value i of a leaf.
type leafWriter func(b []byte, v *table.Vector, t *table.Type, i int) ([]byte, error)

func appendJSONLeaf(b []byte, v *table.Vector, t *table.Type, i int) ([]byte, error) {
	return v.AppendJSON(b, *t, i)
}

func appendElement(b []byte, v *table.Vector, t *table.Type, i int) ([]byte, error) {
	switch {
	case v.Null(i):
		return append(b, "NULL"...), nil
	case t.Kind <= table.Int64:
		return strconv.AppendInt(b, v.Integers[i], 10), nil
	case t.Kind != table.Text:
		return append(b, v.Text(*t, i)...), nil
	case !utf8.ValidString(v.Texts[i]): // Each invalid byte becomes U+FFFD, as in the other nested values.
		return arraytext.AppendElement(b, string([]rune(v.Texts[i]))), nil
	}
	return arraytext.AppendElement(b, v.Texts[i]), nil
}
