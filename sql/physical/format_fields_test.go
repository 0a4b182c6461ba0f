package physical_test

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/physical"
)

// notStored lists the fields that the format deliberately omits.
var notStored = map[string]string{
	"logical.Scan.Table":              "is resolved by name",
	"table.Vector.Form":               "is set only in lent chunks",
	"logical.Scan.Was":                "is used only by the reader of gob plans",
	"logical.Function.Impl":           "is resolved by name",
	"logical.Function.Overloads":      "is consumed by the binder",
	"logical.Function.ReturnsSet":     "is consumed by the binder",
	"logical.Function.ChangesSession": "is consumed by the binder",
	"logical.Function.Unavailable":    "is consumed by the binder",
	"logical.Const.Local":             "is consumed by the optimizer",
	"logical.Const.Declared":          "only gives parameters their types",
	"logical.Const.DateOrder":         "is consumed by the binder",
	"logical.Const.Varchar":           "is consumed by the binder",
	"logical.Sort.Inherited":          "is consumed by the optimizer",
	"logical.Union.Inputs":            "is derived from the inputs of the operator",

	"table.Type.Shape":                "is consumed by the binder, and sinks take it from their tables",
	"parse.Table.AsOf":                "is consumed by the binder",
	"parse.Table.Alias":               "is consumed by the binder",
	"parse.Type.Place":                "is only for the binder's errors",
	"parse.ColumnDefinition.Place":    "is only for the binder's errors",
	"parse.ColumnDefinition.Default":  "is set only for a table of a database",
	"parse.ColumnDefinition.Identity": "is set only for a table of a database",
	"parse.ColumnDefinition.Always":   "is set only for a table of a database",
	"parse.ColumnDefinition.Like":     "is set only for a table of a database",
	"parse.ColumnDefinition.As":       "is not set for a column of a file",
	"parse.ColumnDefinition.From":     "is not set for a column of a file",
	"parse.ColumnDefinition.Virtual":  "is not set for a column of a file",
}

// TestEveryFieldIsStored fails when a type that plans contain gains a field that the format does not store. A field is
// stored if changing it in some golden plan changes the encoding.
func TestEveryFieldIsStored(t *testing.T) {
	stored := map[string]bool{}
	for name := range goldenPlans {
		p := decoded(t, golden(t, name))
		original := encoded(t, p)
		w := fieldWalker{seen: map[any]bool{}, visit: func(name string, field reflect.Value) {
			if !stored[name] {
				stored[name] = changesEncoding(p, original, field)
			}
		}}
		w.walk(reflect.ValueOf(p))
	}
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		if !stored[name] {
			t.Errorf("%s is not stored: add it to its message in format_*.go and to docs/format/sql.md, or else to notStored", name)
		}
	}
	if len(stored) < 150 {
		t.Errorf("only %d fields were found", len(stored))
	}
}

// fieldWalker visits the fields of all structs that are reachable from a value.
type fieldWalker struct {
	seen  map[any]bool
	visit func(name string, field reflect.Value)
}

func (w *fieldWalker) walk(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() && !w.seen[v.Interface()] {
			w.seen[v.Interface()] = true
			w.walk(v.Elem())
		}
	case reflect.Interface:
		w.walk(v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			w.walk(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			name := v.Type().String() + "." + v.Type().Field(i).Name
			// The children of a node are derived from the inputs of its operator.
			if _, child := valueOf(v.Field(i)).(*physical.Row); !child && notStored[name] == "" {
				w.visit(name, v.Field(i))
				if v.Field(i).CanSet() {
					w.walk(v.Field(i))
				}
			}
		}
	}
}

func valueOf(v reflect.Value) any {
	if !v.CanInterface() {
		return nil
	}
	return v.Interface()
}

// changesEncoding reports whether the encoder reads a field. It leaves the field as it was.
func changesEncoding(p *physical.Plan, original []byte, field reflect.Value) (changes bool) {
	if !field.CanSet() {
		return false
	}
	before := reflect.New(field.Type()).Elem()
	before.Set(field)
	defer func() {
		changes = recover() != nil || changes // The change may have made the plan inconsistent.
		field.Set(before)
	}()
	change(field)
	data, err := physical.Encode(p)
	return err != nil || !bytes.Equal(data, original)
}

// change gives a variable another value, unless it is a nil interface.
func change(v reflect.Value) {
	switch {
	case !v.IsZero():
		v.SetZero()
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(1)
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case v.Kind() == reflect.Array:
		change(v.Index(0))
	case v.Kind() == reflect.Struct:
		change(v.Field(0))
	}
}
