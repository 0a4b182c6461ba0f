package evolve

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// hash identifies a set of rows, a column or an expression.
type hash string

// hashOf hashes values by their text. A list must not contain pointers, or strings other than hashes.
func hashOf(parts ...any) hash {
	h := sha256.New()
	for _, p := range parts {
		text := fmt.Sprint(p)
		fmt.Fprintf(h, "%d:%s", len(text), text)
	}
	return hash(fmt.Sprintf("%x", h.Sum(nil)[:16]))
}

func mapped[S, T any](all []S, f func(S) T) []T {
	out := make([]T, len(all))
	for i, v := range all {
		out[i] = f(v)
	}
	return out
}

func sorted(all []hash) []hash {
	out := slices.Clone(all)
	slices.Sort(out)
	return out
}

// columns holds the lineage of an operator's columns, by index.
type columns []hash

func (c columns) at(i int) hash { return c[i] }

// expr returns the lineage of an expression over the columns, which may be nil.
func (c columns) expr(e logical.Expr) hash {
	switch e := e.(type) {
	case nil:
		return ""
	case *logical.Column:
		return c[e.Index]
	case *logical.Const:
		if e.Null() {
			return hashOf("null", e.DataType.String())
		}
		if e.DataType.Kind == 0 {
			return hashOf("untyped", e.Value.Texts[0])
		}
		return hashOf("constant", e.DataType.String(), e.Value.Text(e.DataType, 0))
	case *logical.Call:
		return c.call(e)
	}
	return c.fields(reflect.ValueOf(e).Elem())
}

func (c columns) call(e *logical.Call) hash {
	name, args, typ := e.Name, mapped(e.Args, c.expr), e.DataType.String()
	switch name {
	case function.RowField, function.MapValue:
		// Earlier releases compiled them to two calls, which have the same value. The other arguments do not identify it.
		if len(args) > 2 {
			member := hashOf("call", map[string]string{function.RowField: "field", function.MapValue: "->"}[name], table.JSON.Of().String(), 0, args[:2])
			name = "from json"
			args = []hash{member, hashOf("constant", table.Text.Of().String(), typ)}
		}
	case function.DefaultTimeCast: // A job has no state from the spellings that the earlier casts rejected.
		name = "cast"
		if len(args) > 1 {
			name = "cast in zone"
		}
	case "cast":
		if e.Args[0].Type().String() == typ {
			return args[0]
		}
	case "=", "<>", "and", "or", "+", "*", "is distinct from", "is not distinct from":
		if len(args) == 2 {
			args = sorted(args)
		}
	case ">", ">=":
		name = "<" + name[1:]
		slices.Reverse(args)
	}
	return hashOf("call", name, typ, e.Build, args)
}

// conjuncts returns the lineage of a predicate's conjuncts. The predicate may be nil.
func (c columns) conjuncts(e logical.Expr) []hash {
	if e == nil {
		return nil
	}
	return mapped(logical.Conjuncts(e), c.expr)
}

func (c columns) sortKeys(keys []logical.SortKey) []hash {
	return mapped(keys, func(k logical.SortKey) hash { return hashOf(c[k.Column], k.Descending, k.NullsFirst) })
}

// value hashes any part of a plan node, without its inputs, column names and positions in the text. Because it uses
// reflection, a field that is added to a node is part of the node's identity by default.
func (c columns) value(v reflect.Value) hash {
	if k := v.Kind(); (k == reflect.Pointer || k == reflect.Interface) && v.IsNil() {
		return ""
	}
	switch x := v.Interface().(type) {
	case logical.Node, parse.Place, logical.TTLHint:
		return ""
	case logical.Item:
		return c.expr(x.Expr)
	case logical.Expr:
		return c.expr(x)
	case table.Column:
		return hashOf(x.Type.String())
	case *logical.Function:
		return "" // The call has its name.
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return c.value(v.Elem())
	case reflect.Struct:
		return c.fields(v)
	case reflect.Slice, reflect.Array:
		parts := make([]hash, v.Len())
		for i := range parts {
			parts[i] = c.value(v.Index(i))
		}
		return hashOf(parts)
	}
	return hashOf(v.Interface())
}

// fields hashes the exported fields of a struct, except for the named ones.
func (c columns) fields(v reflect.Value, except ...string) hash {
	parts := []hash{hash(v.Type().String())}
	for i := range v.NumField() {
		if f := v.Type().Field(i); f.IsExported() && !slices.Contains(except, f.Name) {
			parts = append(parts, c.value(v.Field(i)))
		}
	}
	return hashOf(parts)
}

// rest hashes the fields of a node or call that the caller does not handle.
func (c columns) rest(node any, handled ...string) hash {
	return c.fields(reflect.ValueOf(node).Elem(), handled...)
}
