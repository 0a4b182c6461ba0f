package pgcatalog

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// rowSource passes the rows of a relation to add.
type rowSource func(m *model, add func(row))

// perRelation is a source that calls f for each relation of some kinds.
func perRelation(kinds string, f func(m *model, r *relation, add func(row))) rowSource {
	return func(m *model, add func(row)) {
		for _, r := range m.relations {
			if slices.Contains([]byte(kinds), r.kind[0]) {
				f(m, r, add)
			}
		}
	}
}

func fixed(rows ...row) rowSource {
	return func(_ *model, add func(row)) {
		for _, r := range rows {
			add(r)
		}
	}
}

// utf8 is PostgreSQL's number for the encoding.
const utf8 = 6

// catalogRows has the relations of pg_catalog that are not always empty.
var catalogRows = map[string]rowSource{
	"pg_am": fixed(row{"oid": heapOID, "amname": "heap", "amtype": "t"}, row{"oid": btreeOID, "amname": "btree", "amtype": "i"},
		row{"oid": sourceOID, "amname": "source", "amtype": "t"}, row{"oid": externalOID, "amname": "external", "amtype": "t"},
		row{"oid": streamOID, "amname": "stream", "amtype": "t"}),
	"pg_attrdef":     attributeDefaults,
	"pg_attribute":   perRelation("rvmi", attributes),
	"pg_class":       perRelation("rvmi", class),
	"pg_collation":   fixed(collation(defaultCollationOID, "default", "d"), collation(950, "C", "c"), collation(951, "POSIX", "c")),
	"pg_constraint":  perRelation("i", primaryKey),
	"pg_database":    databases,
	"pg_depend":      perRelation("rvmi", dependencies),
	"pg_description": descriptions,
	"pg_index":       perRelation("i", index),
	"pg_indexes": perRelation("i", func(m *model, r *relation, add func(row)) {
		add(row{"schemaname": r.schema.name, "tablename": r.on.name, "indexname": r.name, "indexdef": m.indexDefinition(r, false)})
	}),
	"pg_language": fixed(row{"oid": internalLanguageOID, "lanname": "internal", "lanowner": ownerOID}),
	"pg_matviews": perRelation("m", func(m *model, r *relation, add func(row)) {
		add(row{"schemaname": r.schema.name, "matviewname": r.name, "matviewowner": owner, "hasindexes": r.indexes != nil,
			"ispopulated": r.object.Ready, "definition": m.viewDefinition(r)})
	}),
	"pg_namespace": func(m *model, add func(row)) {
		for _, n := range m.schemas {
			add(row{"oid": n.oid, "nspname": n.name, "nspowner": ownerOID})
		}
	},
	"pg_proc": procedures,
	"pg_rewrite": perRelation("vm", func(m *model, r *relation, add func(row)) {
		if r.object != nil {
			add(row{"oid": r.oid + ruleOffset, "rulename": "_RETURN", "ev_class": r.oid, "ev_type": "1", "ev_enabled": "O", "is_instead": true,
				"ev_qual": "<>", "ev_action": m.viewDefinition(r)})
		}
	}),
	"pg_roles": perRole(func(oid int64, name string, writes bool) row {
		return row{"oid": oid, "rolname": name, "rolsuper": false, "rolinherit": true, "rolcreaterole": false, "rolcreatedb": writes,
			"rolcanlogin": true, "rolreplication": false, "rolconnlimit": -1, "rolpassword": "********", "rolbypassrls": false}
	}),
	"pg_settings": func(m *model, add func(row)) {
		settings := m.Settings()
		for _, name := range slices.Sorted(maps.Keys(settings)) {
			add(row{"name": name, "setting": settings[name], "vartype": "string", "pending_restart": false})
		}
	},
	"pg_shdescription": func(m *model, add func(row)) {
		for _, d := range m.Databases {
			if d.Comment != "" {
				add(row{"objoid": d.ID, "classoid": databaseOID, "description": d.Comment})
			}
		}
	},
	"pg_stat_activity":    activity,
	"pg_stat_all_tables":  perRelation("rm", statistics),
	"pg_stat_user_tables": perRelation("rm", statistics),
	"pg_tables": perRelation("r", func(_ *model, r *relation, add func(row)) {
		add(row{"schemaname": r.schema.name, "tablename": r.name, "tableowner": owner, "hasindexes": r.indexes != nil, "hasrules": false,
			"hastriggers": false, "rowsecurity": false})
	}),
	"pg_tablespace": fixed(row{"oid": tablespaceOID, "spcname": "pg_default", "spcowner": ownerOID}),
	"pg_type":       types,
	"pg_user": perRole(func(oid int64, name string, writes bool) row {
		return row{"usesysid": oid, "usename": name, "usecreatedb": writes, "usesuper": false, "userepl": false, "usebypassrls": false, "passwd": "********"}
	}),
	"pg_views": perRelation("v", func(m *model, r *relation, add func(row)) {
		add(row{"schemaname": r.schema.name, "viewname": r.name, "viewowner": owner, "definition": m.viewDefinition(r)})
	}),
}

func perRole(f func(oid int64, name string, writes bool) row) rowSource {
	return func(m *model, add func(row)) {
		roles := m.roles()
		for _, oid := range slices.Sorted(maps.Keys(roles)) {
			add(f(oid, roles[oid], roles[oid] != m.User || !m.ReadOnly))
		}
	}
}

func collation(oid int, name, provider string) row {
	return row{"oid": oid, "collname": name, "collnamespace": catalogSchemaOID, "collowner": ownerOID, "collprovider": provider,
		"collisdeterministic": true, "collencoding": -1, "collcollate": "C", "collctype": "C"}
}

func databases(m *model, add func(row)) {
	for _, d := range m.Databases {
		add(row{"oid": d.ID, "datname": d.Name, "datdba": ownerOID, "encoding": utf8, "datlocprovider": "c", "datallowconn": true,
			"datconnlimit": -1, "dattablespace": tablespaceOID, "datcollate": "C", "datctype": "C.UTF-8"})
	}
}

// unknownPages is the relpages of all relations. DuckDB scans by ctid if that number is positive, after it has added its estimate for the
// rows that it has inserted.
const unknownPages = math.MinInt32

func class(m *model, r *relation, add func(row)) {
	rows, _ := m.size(r)
	add(row{"oid": r.oid, "relname": r.name, "relnamespace": r.schema.oid, "relowner": ownerOID, "relam": r.method,
		"relpages":  unknownPages,
		"reltuples": float64(float32(rows)), "relhasindex": r.indexes != nil, "relpersistence": choose(isTemporary(r.schema.name), "t", "p"), "relkind": r.kind, "relnatts": len(r.columns),
		"relhasrules": r.isView() && r.object != nil, "relispopulated": r.kind != "m" || r.object.Ready,
		"relreplident": choose(r.kind == "r" || r.kind == "m", "d", "n")})
}

func statistics(m *model, r *relation, add func(row)) {
	if rows, _ := m.size(r); rows >= 0 {
		add(row{"relid": r.oid, "schemaname": r.schema.name, "relname": r.name, "n_live_tup": rows, "n_dead_tup": 0})
	}
}

func collationOf(t table.Type) int {
	return choose(t.Kind == table.Text || t.Element != nil && t.Element.Kind == table.Text, defaultCollationOID, 0)
}

func attributes(_ *model, r *relation, add func(row)) {
	for i, c := range r.allColumns() {
		oid := OIDOf(c.Type.Type)
		t, array := Lookup(oid)
		length := Length(c.Type.Type)
		add(row{"attrelid": r.oid, "attname": c.Name, "atttypid": oid, "attstattarget": -1, "attlen": length, "attnum": i + 1,
			"attndims": choose(array, 1, 0), "attcacheoff": -1, "atttypmod": Modifier(c.Type.Type), "attbyval": length > 0 && length <= 8,
			"attalign": string(t.Align), "attstorage": choose(length < 0, "x", "p"), "attnotnull": c.NotNull, "atthasdef": c.Default != "",
			"attidentity": choose(c.Identity, choose(c.Always, "a", "d"), ""), "attislocal": true, "attcollation": collationOf(c.Type.Type)})
	}
}

// defaultOf returns the default of a column, or "". Like PostgreSQL, it gives a string literal the type of the column.
func defaultOf(c metadata.Column) string {
	if s := c.Default; len(s) >= 2 && s == parse.QuoteString(strings.ReplaceAll(s[1:len(s)-1], "''", "'")) {
		return s + "::" + formatType(int64(OIDOf(c.Type.Type)), -1)
	}
	return c.Default
}

// attributeDefaults has the text of each expression in adbin, which pg_get_expr returns as it is.
func attributeDefaults(m *model, add func(row)) {
	oid := firstDefaultOID
	for _, r := range m.relations {
		for i, c := range r.columns {
			if c.Default != "" {
				add(row{"oid": oid, "adrelid": r.oid, "adnum": i + 1, "adbin": defaultOf(c)})
				oid++
			}
		}
	}
}

func primaryKey(_ *model, r *relation, add func(row)) {
	if r.primary {
		add(row{"oid": r.constraint(), "conname": r.name, "connamespace": r.schema.oid, "contype": "p", "convalidated": true, "conrelid": r.on.oid,
			"conindid": r.oid, "confupdtype": " ", "confdeltype": " ", "confmatchtype": " ", "conislocal": true, "connoinherit": true, "conkey": r.key})
	}
}

func index(_ *model, r *relation, add func(row)) {
	collations, zeros := make([]int, len(r.key)), make([]int, len(r.key))
	for i, c := range r.columns {
		collations[i] = collationOf(c.Type.Type)
	}
	add(row{"indexrelid": r.oid, "indrelid": r.on.oid, "indnatts": len(r.key), "indnkeyatts": len(r.key), "indisunique": r.unique,
		"indisprimary": r.primary, "indimmediate": true, "indisvalid": r.primary || r.object.Ready, "indisready": true, "indislive": true,
		"indkey": r.key, "indcollation": collations, "indclass": zeros, "indoption": zeros})
}

// dependencies follows PostgreSQL, in which a view depends on other relations through its rule.
func dependencies(m *model, r *relation, add func(row)) {
	depend := func(class, oid, onClass, on int64, kind string) {
		add(row{"classid": class, "objid": oid, "refclassid": onClass, "refobjid": on, "deptype": kind})
	}
	switch {
	case r.primary:
		depend(constraintOID, r.constraint(), classOID, r.on.oid, "a")
		depend(classOID, r.oid, constraintOID, r.constraint(), "i")
	case r.object == nil:
	case r.on != nil:
		depend(classOID, r.oid, classOID, r.on.oid, "a")
	default:
		depend(classOID, r.oid, namespaceOID, r.schema.oid, "n")
		if r.isView() {
			depend(rewriteOID, r.oid+ruleOffset, classOID, r.oid, "i")
			for _, input := range m.inputs(r) {
				depend(rewriteOID, r.oid+ruleOffset, classOID, input.oid, "n")
			}
		}
	}
}

// inputs returns the listed relations that the query of a view names.
func (m *model) inputs(view *relation) (all []*relation) {
	for _, id := range view.object.Depends {
		r := m.byOID[int64(id)]
		if o := m.Catalog.Get(id); r == nil && o != nil && o.Implicit {
			r = m.stream(o)
		}
		if r != nil {
			all = append(all, r)
		}
	}
	return all
}

// stream returns the stream that an implicit table reads, or nil.
func (m *model) stream(o *metadata.Object) *relation {
	if r := m.byName[[2]string{"public", o.Name}]; r != nil && r.method == streamOID {
		return r
	}
	return nil
}

func descriptions(m *model, add func(row)) {
	describe := func(oid int64, class, column int, comment string) {
		if comment != "" {
			add(row{"objoid": oid, "classoid": class, "objsubid": column, "description": comment})
		}
	}
	for _, n := range m.schemas {
		describe(n.oid, namespaceOID, 0, n.comment)
	}
	for _, r := range m.relations {
		describe(r.oid, classOID, 0, r.comment())
		for i, c := range r.columns {
			describe(r.oid, classOID, i+1, c.Comment)
		}
	}
}
