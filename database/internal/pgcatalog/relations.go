package pgcatalog

import (
	_ "embed" // for relations.txt
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

//go:embed relations.txt
var relationsText string

// definition is an entry of relations.txt.
type definition struct {
	schema, name, kind string
	oid                int64
	columns            []table.Column
	// visible has the columns with the types that a client receives.
	visible []metadata.Column
}

var definitions = sync.OnceValue(func() (all []*definition) {
	for _, entry := range strings.Split(relationsText, "\n\n")[1:] {
		words := strings.Fields(entry)
		d := &definition{kind: words[2]}
		d.schema, d.name, _ = strings.Cut(words[0], ".")
		d.oid, _ = strconv.ParseInt(words[1], 10, 64) // A test looks up every relation by its OID.
		for _, word := range words[3:] {
			word, notNull := strings.CutSuffix(word, "!")
			name, typeName, _ := strings.Cut(word, ":")
			t := typeNamed(typeName)
			d.columns = append(d.columns, table.Column{Name: name, Type: t, Optional: !notNull})
			d.visible = append(d.visible, metadata.Column{Name: name, Type: metadata.Type{Type: logical.OutputType(t)}, NotNull: notNull})
		}
		all = append(all, d)
	}
	return all
})

// typeNamed returns the type that holds the values of a type in relations.txt or in a signature.
func typeNamed(name string) table.Type {
	if element, ok := strings.CutSuffix(name, "[]"); ok {
		return table.ArrayOf(typeNamed(element))
	} else if system := logical.SystemTypeNamed(name); system != 0 {
		return system.Type()
	}
	switch name {
	case "xid":
		return table.Int64.Of()
	case "aclitem", "pg_lsn", "pg_node_tree", "anyarray":
		return table.Text.Of()
	}
	if fields, ok := strings.CutPrefix(name, "row:"); ok {
		var columns []table.Column
		for field := range strings.SplitSeq(fields, ",") {
			name, typeName, _ := strings.Cut(field, ":")
			columns = append(columns, table.Column{Name: name, Type: typeNamed(typeName), Optional: true})
		}
		return table.RowOf(columns...)
	}
	i := slices.IndexFunc(Types, func(t Type) bool { return t.Name == name })
	if i < 0 {
		panic("pgcatalog: unknown type " + name)
	}
	return Types[i].Kind.Of()
}

func definitionOf(schema, name string) *definition {
	for _, d := range definitions() {
		if d.name == name && d.schema == schema {
			return d
		}
	}
	return nil
}

// Has reports whether a system relation exists.
func Has(schema, name string) bool { return definitionOf(schema, name) != nil }

// row has the values of a row by column. An omitted value is NULL or, if the column is NOT NULL, the zero value.
type row map[string]any

// Relation returns the rows of a system relation, for which [Has] must be true. Only one goroutine may call it.
func (s *Snapshot) Relation(schema, name string) (_ *exec.Stored, err error) {
	d := definitionOf(schema, name)
	if s.built[d] == nil {
		s.built[d], err = s.build(d)
	}
	return s.built[d], err
}

func (s *Snapshot) build(d *definition) (*exec.Stored, error) {
	out := &exec.Stored{Of: table.Schema{Columns: d.columns}}
	build := catalogRows[d.name]
	if d.schema == InformationSchema {
		build = informationRows[d.name]
	}
	if build == nil {
		return out, nil
	}
	m, err := s.model()
	if err != nil {
		return nil, err
	}
	build(m, func(r row) {
		if schema, ok := r["table_schema"].(string); ok && s.isOtherTemporary(schema) { // information_schema omits them.
			return
		}
		if len(out.Chunks) == 0 || out.Chunks[len(out.Chunks)-1].Rows == eval.RowsPerChunk {
			out.Chunks = append(out.Chunks, table.Chunk{Columns: make([]table.Vector, len(d.columns))})
		}
		chunk, used := &out.Chunks[len(out.Chunks)-1], 0
		for i, c := range d.columns {
			v := &chunk.Columns[i]
			v.Grow(c.Type.Kind.Store())
			value, given := r[c.Name]
			if given {
				used++
			}
			switch {
			case given || c.Optional:
				put(v, chunk.Rows, chunk.Rows+1, value)
			case c.Type.Kind == table.Array:
				v.Texts[chunk.Rows] = "{}"
			}
			v.Settle(chunk.Rows + 1)
		}
		chunk.Rows++
		if used != len(r) {
			panic(fmt.Sprintf("pgcatalog: %s lacks a column of %v", d.name, r))
		}
	})
	return out, nil
}

// put sets row i of n to nil, a string, a bool, a number or a slice of such values.
func put(to *table.Vector, i, n int, value any) {
	switch v := reflect.ValueOf(value); {
	case value == nil:
		to.SetNull(i, n)
	case v.Kind() == reflect.String:
		to.Texts[i] = v.String()
	case v.Kind() == reflect.Bool:
		to.Bools[i] = v.Bool()
	case v.CanInt():
		to.Integers[i] = v.Int()
	case v.CanUint():
		to.Integers[i] = int64(v.Uint())
	case v.CanFloat():
		to.Floats[i] = v.Float()
	default:
		elements := make([]table.Element, v.Len())
		for j := range elements {
			e := v.Index(j).Interface()
			elements[j].Null = e == nil
			if e != nil {
				elements[j].Text = fmt.Sprint(e)
			}
		}
		to.Texts[i] = table.ArrayText(elements)
	}
}

// nonZero returns nil, which is NULL, for the zero value.
func nonZero[T comparable](value T) any {
	var zero T
	if value == zero {
		return nil
	}
	return value
}

func choose[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}
