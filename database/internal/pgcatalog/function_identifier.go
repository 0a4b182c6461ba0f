package pgcatalog

import (
	"strconv"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// identifierFunctions convert between the names and the OIDs of objects. The binder calls the input and output functions for casts.
var identifierFunctions = func() map[string]function {
	all := map[string]function{"parse_ident": {signatures: "text → text[]", immutable: true, compute: func(_ *Snapshot, a arguments) (any, error) {
		return parse.Identifiers(a.text(0))
	}}}
	for name, t := range aliasTypes {
		all[name+"in"] = ofModel("text → "+name, t.input)
		all[name+"out"] = ofModel("oid → text; oid[] → text[]", t.output)
		all["to_"+name] = ofModel("text → "+name, func(m *model, a arguments) (any, error) { return nonZero(t.oid(m, a.text(0))), nil })
	}
	return all
}()

// aliasType is an OID alias type.
type aliasType struct {
	// noun and state describe an unknown name in an error.
	noun, state string
	// oid returns 0, and name returns "", for an unknown object.
	oid  func(m *model, name string) int64
	name func(m *model, oid int64) string
}

// unqualified returns the identifier that text consists of, after the optional schema pg_catalog, or "".
func unqualified(text string) string {
	if parts, _ := parse.Identifiers(text); len(parts) == 1 || len(parts) == 2 && parts[0] == CatalogSchema {
		return parts[len(parts)-1]
	}
	return ""
}

var aliasTypes = map[string]aliasType{
	"regclass": {"relation", parse.UndefinedTable, func(m *model, text string) int64 {
		name, _ := parse.Identifiers(text) // No relation has an invalid name.
		if r := m.find(name); r != nil {
			return r.oid
		}
		return 0
	}, func(m *model, oid int64) string {
		if r := m.byOID[oid]; r != nil {
			return m.nameOf(r)
		}
		return ""
	}},
	"regtype": {"type", parse.UndefinedObject, func(_ *model, text string) int64 { return int64(typeOID(text)) }, func(_ *model, oid int64) string {
		t, _ := lookupOID(oid)
		return choose(t == nil, "", formatType(oid, -1))
	}},
	"regnamespace": {"schema", parse.InvalidSchemaName, func(m *model, text string) int64 {
		if n := m.schemaNamed(unqualified(text)); n != nil {
			return n.oid
		}
		return 0
	}, func(m *model, oid int64) string {
		if n := m.schemaOf(oid); n != nil {
			return parse.QuoteName(n.name)
		}
		return ""
	}},
	"regproc": {"function", parse.UndefinedFunction, func(_ *model, text string) int64 { return procedureOID(unqualified(text)) }, func(_ *model, oid int64) string {
		if i := oid - firstProcedureOID; i >= 0 && i < int64(len(supportFunctions())) {
			return supportFunctions()[i].name
		}
		return ""
	}},
	"regrole": {"role", parse.UndefinedObject, func(m *model, text string) int64 {
		for oid, name := range m.roles() {
			if name == unqualified(text) {
				return oid
			}
		}
		return 0
	}, func(m *model, oid int64) string {
		name, ok := m.roles()[oid]
		return choose(ok, parse.QuoteName(name), "")
	}},
}

func (t aliasType) input(m *model, a arguments) (any, error) {
	text := a.text(0)
	if oid, err := strconv.ParseUint(text, 10, 32); err == nil || text == "-" {
		return oid, nil
	} else if oid := t.oid(m, text); oid != 0 {
		return oid, nil
	}
	return nil, parse.Errorf(parse.Place{}, text, "is not a known %s", t.noun).Instead("check its spelling, its quotes and search_path").WithState(t.state)
}

func (t aliasType) output(m *model, a arguments) (any, error) {
	text := func(oid int64) string {
		if name := t.name(m, oid); name != "" {
			return name
		}
		return choose(oid == 0, "-", strconv.FormatInt(oid, 10))
	}
	if a.types[0].Type.Kind != table.Array {
		return text(a.integer(0)), nil
	}
	elements, err := table.Elements(a.text(0))
	for i, e := range elements {
		if oid, err := strconv.ParseInt(e.Text, 10, 64); err == nil { // Otherwise it is NULL.
			elements[i].Text = text(oid)
		}
	}
	return table.ArrayText(elements), err
}
