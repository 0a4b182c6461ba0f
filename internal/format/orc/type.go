package orc

import (
	"strconv"

	"github.com/weirflow/weir/table"
)

// kind is Type.Kind of the specification.
type kind uint64

const (
	booleanKind kind = iota
	byteKind
	shortKind
	intKind
	longKind
	floatKind
	doubleKind
	stringKind
	binaryKind
	timestampKind
	listKind
	mapKind
	structKind
	unionKind
	decimalKind
	dateKind
	varcharKind
	charKind
	instantKind
	geometryKind
	geographyKind
)

var scalarKinds = map[kind]table.Kind{
	booleanKind: table.Bool, byteKind: table.Int16, shortKind: table.Int16, intKind: table.Int32, longKind: table.Int64,
	floatKind: table.Float32, doubleKind: table.Float64, stringKind: table.Text, varcharKind: table.Text, charKind: table.Text,
	binaryKind: table.Bytes, geometryKind: table.Bytes, geographyKind: table.Bytes, dateKind: table.Date,
	timestampKind: table.Timestamp, instantKind: table.Instant,
}

// fileType is a node of the schema.
type fileType struct {
	kind      kind
	children  []uint64
	names     []string // of a struct's fields
	sql       table.Type
	end       int // the id after those of its descendants
	encrypted bool
}

func (t *fileType) nested() bool { return t.kind >= listKind && t.kind <= unionKind }

const maxDepth = 100

func (f *File) parseTypes(messages [][]byte) error {
	var p parser
	f.types = make([]fileType, len(messages))
	for id, message := range messages {
		t := &f.types[id]
		var names [][]byte
		for x := range p.fields(message) {
			switch x.number {
			case 1:
				t.kind = kind(x.value)
			case 2:
				t.children = p.appendList(t.children, x)
			case 3:
				names = p.appendMessage(names, x)
			case 5:
				t.sql.Digits = int(min(x.value, table.MaxDigits+1))
			case 6:
				t.sql.Scale = int(min(x.value, table.MaxDigits+1))
			}
		}
		if t.kind != structKind {
			continue
		}
		if len(names) != len(t.children) {
			return corrupt("the struct type %d has %d fields and %d names", id, len(t.children), len(names))
		}
		for _, name := range names {
			t.names = append(t.names, string(name))
		}
	}
	if p.err != nil {
		return p.err
	}
	if len(f.types) == 0 {
		return corrupt("the file has no schema")
	}
	if err := f.resolve(0, 0); err != nil {
		return err
	}
	root := &f.types[0]
	if root.kind != structKind {
		f.Columns = []table.Column{{Name: "value", Type: root.sql, Optional: true}}
		f.roots = []int{0}
		return nil
	}
	for i, id := range root.children {
		f.Columns, f.roots = append(f.Columns, table.Column{Name: root.names[i], Type: f.types[id].sql, Optional: true}), append(f.roots, int(id))
	}
	return nil
}

// resolve checks that the descendants of a type are numbered in pre-order, and sets their SQL types.
func (f *File) resolve(id, depth int) error {
	if depth > maxDepth {
		return unsupported("a type with more than %d levels", maxDepth)
	}
	t := &f.types[id]
	t.end = id + 1
	var fields []table.Column
	for _, child := range t.children {
		if child != uint64(t.end) || t.end == len(f.types) {
			return corrupt("the type %d has the subtype %d", id, child)
		}
		if err := f.resolve(t.end, depth+1); err != nil {
			return err
		}
		fields = append(fields, table.Column{Type: f.types[child].sql, Optional: true})
		t.end = f.types[child].end
	}
	switch scalar, n := scalarKinds[t.kind], len(fields); {
	case t.kind == structKind:
		for i := range fields {
			fields[i].Name = t.names[i]
		}
		t.sql = table.RowOf(fields...)
	case t.kind == unionKind && n <= 256: // Trino reads unions in this form.
		for i := range fields {
			fields[i].Name = "field" + strconv.Itoa(i)
		}
		t.sql = table.RowOf(append([]table.Column{{Name: "tag", Type: table.Int16.Of(), Optional: true}}, fields...)...)
	case t.kind == listKind && n == 1:
		t.sql = table.ListOf(fields[0].Type)
	case t.kind == mapKind && n == 2:
		t.sql = table.MapOf(fields[0].Type, fields[1].Type)
	case t.kind > geographyKind:
		t.sql = table.Bytes.Of() // The column is rejected if it is read.
	case t.nested() || n > 0:
		return corrupt("the type %d has %d subtypes", id, n)
	case t.kind != decimalKind:
		t.sql = scalar.Of()
	case t.sql.Digits == 0: // Hive 0.11 and 0.12 have neither precision nor scale.
		t.sql = table.Decimal.Of()
	case t.sql.Digits > table.MaxDigits || t.sql.Scale > t.sql.Digits:
		return corrupt("the precision or the scale of the decimal type %d is out of range", id)
	default:
		t.sql.Kind = table.Decimal
	}
	return nil
}

// Check returns an error that wraps [ErrUnsupported] if column i cannot be read.
func (f *File) Check(i int) error {
	id := f.roots[i]
	for _, t := range f.types[id:f.types[id].end] {
		switch {
		case t.encrypted || f.types[0].encrypted:
			return unsupported("the column %q is encrypted, and column encryption", f.Columns[i].Name)
		case t.kind > geographyKind:
			return unsupported("the type number %d in the column %q", t.kind, f.Columns[i].Name)
		}
	}
	return nil
}
