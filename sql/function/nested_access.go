package function

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The names of the operators on nested values. Plans store them.
const (
	// RowField takes a row and the name of a field, and MapValue a map and a key as text. Both convert the member to their
	// result type. Their third argument is the path by which messages refer to the first, or "". Further arguments of
	// RowField are the other fields whose names differ only in case. A fourth argument of MapValue has the type of the keys.
	RowField = "row field"
	MapValue = "map value"
	// Canonical takes a value and its type as JSON.
	Canonical = "canonical"
	// NameFields takes a value and a [Renaming] as JSON.
	NameFields = "name fields"
)

// IsNestedOperator reports whether [Call.FormatNested] formats the calls of a name.
func IsNestedOperator(name string) bool {
	return name == RowField || name == MapValue || name == Canonical || name == NameFields
}

// FormatNested formats a call of an operator on nested values, given its formatted arguments.
func (c *Call) FormatNested(args []string) string {
	var t table.Type
	var r Renaming
	switch second, constant := c.constantText(1); {
	case c.Name == MapValue && len(args) > 1:
		return args[0] + "[" + args[1] + "]::" + c.DataType.String()
	case !constant:
	case c.Name == RowField:
		return args[0] + "." + strconv.Quote(second) + "::" + c.DataType.String()
	case c.Name == Canonical && json.Unmarshal([]byte(second), &t) == nil:
		return c.Name + "(" + args[0] + " as " + t.Declaration() + ")"
	case c.Name == NameFields && json.Unmarshal([]byte(second), &r) == nil:
		return c.Name + "(" + args[0] + " as " + r.String() + ")"
	}
	return c.Name + "(" + strings.Join(args, ", ") + ")"
}

// constantText returns argument i if it is a string constant.
func (c *Call) constantText(i int) (string, bool) {
	if i >= len(c.Args) || c.Args[i].Value == nil || len(c.Args[i].Value.Texts) == 0 {
		return "", false
	}
	return c.Args[i].Value.Texts[0], true
}

// FieldPath appends the name of a field to the path of its row, which may be "".
func FieldPath(row, name string) string { return strings.TrimPrefix(row+"."+name, ".") }

// badNested returns the error for a part of a nested value that does not have its declared type. A decoder leaves such
// values as they are by default, so the position of the record is no longer known.
func badNested(path string, err error) error {
	if path != "" {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return fmt.Errorf("%w; if the value was read from a file or a topic, add 'bad-records' = 'fail' to the options of the table "+
		"to see its line or offset, or 'bad-records' = 'skip' to skip such records", err)
}

// requireObject returns the error for a row or a map that is not a JSON object, unless it is JSON's null.
func requireObject(path, kind, value string) error {
	if value = strings.TrimSpace(value); value == "null" {
		return nil
	}
	return badNested(path, fmt.Errorf("%.40s is not a valid %s, which must be a JSON object", value, kind))
}

// rowField implements [RowField]. The name matches regardless of case, as that of a declared column does.
func rowField(e *Call) (Kernel, error) {
	name, named := e.constantText(1)
	path, ok := e.constantText(2)
	if !named || !ok {
		return nil, parse.Errorf(e.Place, "", "the plan has an invalid access to a field")
	}
	names := []string{name}
	for j := 3; j < len(e.Args); j++ {
		other, _ := e.constantText(j)
		names = append(names, other)
	}
	members := jsonvalue.FoldedMembersOf(names...)
	found := make([][]byte, len(names))
	set := jsonrow.CastTo(e.DataType)
	return func(a []*table.Vector, to *table.Vector, i int) error {
		if !members.Find(bytesOf(a[0].Texts[i]), found) {
			setNull(to, i)
			return requireObject(path, "row", a[0].Texts[i])
		}
		if err := setMember(set, to, i, found[0]); err != nil {
			return badNested("field "+FieldPath(path, name), err)
		}
		return nil
	}, nil
}

// mapValue implements [MapValue]. A stored key may be any spelling of its value. Of equal keys, the last one counts.
func mapValue(e *Call) (Kernel, error) {
	path, ok := e.constantText(2)
	if !ok {
		return nil, parse.Errorf(e.Place, "", "the plan has an invalid access to a map")
	}
	set := jsonrow.CastTo(e.DataType)
	keyType := table.Text.Of()
	one := jsonrow.Scalar()
	if len(e.Args) > 3 {
		keyType = e.Args[3].DataType
	}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		var found []byte
		key := a[1].Texts[i]
		if !jsonvalue.EachMember(bytesOf(a[0].Texts[i]), func(k string, value []byte) {
			if k == key || keyType.Kind != table.Text && one.SetText(keyType, 0, k) == nil && one.Text(keyType, 0) == key {
				found = value
			}
		}) {
			setNull(to, i)
			return requireObject(path, "map", a[0].Texts[i])
		}
		if err := setMember(set, to, i, found); err != nil {
			return badNested(fmt.Sprintf("%s['%.40s']", path, key), err)
		}
		return nil
	}, nil
}

// setMember sets row i to a member of an object, or to NULL if that is missing or null.
func setMember(set jsonrow.Setter, to *table.Vector, i int, value []byte) error {
	if len(value) == 0 || value[0] == 'n' {
		setNull(to, i)
		return nil
	}
	return set(to, i, value)
}
