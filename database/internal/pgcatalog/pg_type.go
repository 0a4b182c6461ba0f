package pgcatalog

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// procedure is a support function of a type. Clients recognise array types by their names.
type procedure struct {
	name   string
	result uint32
}

// firstProcedureOID is the OID of the first of supportFunctions.
const firstProcedureOID = 14000

var supportRoles = []string{"in", "out", "recv", "send"}

var supportFunctions = sync.OnceValue(func() (all []procedure) {
	add := func(prefix string, oid uint32) {
		for i, result := range []uint32{oid, TextOID, oid, ByteaOID} {
			all = append(all, procedure{prefix + supportRoles[i], result})
		}
	}
	add("array_", UnknownOID)
	for _, t := range Types {
		add(supportPrefix(t), t.OID)
	}
	return all
})

func supportPrefix(t Type) string {
	return t.Name + choose(t.Kind == table.Decimal || t.Kind >= table.UUID, "_", "")
}

// procedureOID returns the OID of a support function, or 0.
func procedureOID(name string) int64 {
	i := slices.IndexFunc(supportFunctions(), func(p procedure) bool { return p.name == name })
	return choose(i < 0, 0, firstProcedureOID+int64(i))
}

func procedures(_ *model, add func(row)) {
	for i, p := range supportFunctions() {
		add(row{"oid": firstProcedureOID + i, "proname": p.name, "pronamespace": catalogSchemaOID, "proowner": ownerOID, "prolang": internalLanguageOID,
			"prokind": "f", "proisstrict": true, "provolatile": "i", "proparallel": "s", "prorettype": p.result, "prosrc": p.name})
	}
}

func types(_ *model, add func(row)) {
	addType := func(t Type, prefix string, r row) {
		for i, column := range []string{"typinput", "typoutput", "typreceive", "typsend"} {
			r[column] = procedureOID(prefix + supportRoles[i])
		}
		r["typnamespace"], r["typowner"], r["typisdefined"], r["typdelim"], r["typtypmod"] = catalogSchemaOID, ownerOID, true, ",", -1
		r["typtype"], r["typcollation"] = choose(t.Kind == 0, "p", "b"), collationOf(t.Kind.Of())
		add(r)
	}
	for _, t := range Types {
		addType(t, supportPrefix(t), row{"oid": t.OID, "typname": t.Name, "typlen": t.Length, "typbyval": t.Length > 0 && t.Length <= 8,
			"typcategory": string(t.Category), "typarray": t.ArrayOID, "typalign": string(t.Align), "typstorage": choose(t.Length == -1, "x", "p")})
		if t.ArrayOID != 0 {
			addType(t, "array_", row{"oid": t.ArrayOID, "typname": "_" + t.Name, "typlen": -1, "typcategory": "A", "typelem": t.OID,
				"typalign": choose(t.Align == 'd', "d", "i"), "typstorage": "x"})
		}
	}
}

func lookupOID(oid int64) (t *Type, array bool) {
	if oid != int64(uint32(oid)) {
		return nil, false
	}
	return Lookup(uint32(oid))
}

// formatType implements format_type. A modifier of -1 is none.
func formatType(oid, modifier int64) string {
	t, array := lookupOID(oid)
	if t == nil {
		return choose(oid == 0, "-", "???")
	}
	const header = 4
	name, n := t.SQLName, modifier-header
	switch {
	case n < 0:
	case t.OID == NumericOID:
		name += fmt.Sprintf("(%d,%d)", n>>16, n&0xffff)
	case t.OID == VarcharOID || t.OID == BpcharOID:
		name += fmt.Sprintf("(%d)", n)
	}
	return name + choose(array, "[]", "")
}

// typeOID returns the OID of the type that SQL text names, or 0.
func typeOID(text string) uint32 {
	written, err := parse.TypeNamed(text, parse.Place{})
	if err != nil {
		return 0
	}
	array := written.Name == "array" && len(written.Fields) == 1
	if array {
		written = written.Fields[0].Type
	}
	name, internal := strings.CutPrefix(choose(written.Name == "char", "bpchar", written.Name), "_")
	for _, t := range Types {
		if t.Name == name || t.SQLName == name {
			return choose(array || internal, t.ArrayOID, t.OID)
		}
	}
	t, err := bind.TypeOf(&parse.Type{Name: written.Name})
	if err != nil {
		return 0
	}
	return OIDOf(choose(array, table.ArrayOf(t), t))
}
