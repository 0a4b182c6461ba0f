package pgcatalog

import (
	"maps"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/table"
)

// informationRows has the views of information_schema that are not always empty. Like PostgreSQL's, they omit materialized
// views: clients add those from pg_class, and would otherwise have them twice.
var informationRows = map[string]rowSource{
	"character_sets": func(m *model, add func(row)) {
		add(row{"character_set_name": "UTF8", "character_repertoire": "UCS", "form_of_use": "UTF8", "default_collate_catalog": m.Database})
	},
	"columns": perRelation("rv", columns),
	"constraint_column_usage": perRelation("i", func(m *model, r *relation, add func(row)) {
		for _, c := range choose(r.primary, r.columns, nil) {
			add(m.ofConstraint(r, row{"column_name": c.Name}))
		}
	}),
	"information_schema_catalog_name": func(m *model, add func(row)) { add(row{"catalog_name": m.Database}) },
	"key_column_usage": perRelation("i", func(m *model, r *relation, add func(row)) {
		for i, c := range choose(r.primary, r.columns, nil) {
			add(m.ofConstraint(r, row{"column_name": c.Name, "ordinal_position": i + 1}))
		}
	}),
	"role_table_grants": perRelation("rv", grants),
	"schemata": func(m *model, add func(row)) {
		for _, n := range m.schemas {
			add(row{"catalog_name": m.Database, "schema_name": n.name, "schema_owner": owner})
		}
	},
	"table_constraints": perRelation("i", func(m *model, r *relation, add func(row)) {
		if r.primary {
			add(m.ofConstraint(r, row{"constraint_type": "PRIMARY KEY", "is_deferrable": "NO", "initially_deferred": "NO",
				"enforced": yesOrNo(r.on.isWritable())}))
		}
	}),
	"table_privileges": perRelation("rv", grants),
	"tables": perRelation("rv", func(m *model, r *relation, add func(row)) {
		add(m.ofTable(r, row{"table_type": choose(r.kind == "v", "VIEW", choose(isTemporary(r.schema.name), "LOCAL TEMPORARY", "BASE TABLE")),
			"is_insertable_into": yesOrNo(r.isWritable()), "is_typed": "NO"}))
	}),
	"view_table_usage": perRelation("v", func(m *model, r *relation, add func(row)) {
		if r.object == nil {
			return
		}
		for _, input := range m.inputs(r) {
			add(m.ofTable(input, row{"view_catalog": m.Database, "view_schema": r.schema.name, "view_name": r.name}))
		}
	}),
	"views": perRelation("v", func(m *model, r *relation, add func(row)) {
		add(m.ofTable(r, row{"view_definition": m.viewDefinition(r), "check_option": "NONE", "is_updatable": "NO", "is_insertable_into": "NO",
			"is_trigger_updatable": "NO", "is_trigger_deletable": "NO", "is_trigger_insertable_into": "NO"}))
	}),
}

func yesOrNo(is bool) string { return choose(is, "YES", "NO") }

func (r *relation) isWritable() bool { return r.object != nil && r.object.Kind == metadata.Table }

// ofTable adds the name of a relation to a row.
func (m *model) ofTable(r *relation, values row) row {
	values["table_catalog"], values["table_schema"], values["table_name"] = m.Database, r.schema.name, r.name
	return values
}

// ofConstraint adds the names of a primary key and its table to a row.
func (m *model) ofConstraint(index *relation, values row) row {
	values["constraint_catalog"], values["constraint_schema"], values["constraint_name"] = m.Database, index.schema.name, index.name
	return m.ofTable(index.on, values)
}

func grants(m *model, r *relation, add func(row)) {
	privileges := []string{"SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE"}
	for _, p := range choose(r.isWritable() && !m.ReadOnly, privileges, privileges[:1]) {
		add(m.ofTable(r, row{"grantor": owner, "grantee": m.User, "privilege_type": p, "is_grantable": "NO", "with_hierarchy": yesOrNo(p == "SELECT")}))
	}
}

// binaryPrecision has the number of significant bits of the numeric types other than numeric.
var binaryPrecision = map[table.Kind]int{table.Int16: 16, table.Int32: 32, table.Int64: 64, table.Float32: 24, table.Float64: 53}

func columns(m *model, r *relation, add func(row)) {
	for i, c := range r.allColumns() {
		t, array := Lookup(OIDOf(c.Type.Type))
		values := m.ofTable(r, row{"column_name": c.Name, "ordinal_position": i + 1, "column_default": nonZero(defaultOf(c)),
			"is_nullable": yesOrNo(!c.NotNull), "data_type": choose(array, "ARRAY", t.SQLName), "udt_catalog": m.Database, "udt_schema": CatalogSchema,
			"udt_name": choose(array, "_", "") + t.Name, "is_self_referencing": "NO", "is_identity": yesOrNo(c.Identity),
			"identity_generation": nonZero(choose(c.Identity, choose(c.Always, "ALWAYS", "BY DEFAULT"), "")), "identity_cycle": "NO", "is_generated": "NEVER",
			"is_updatable": yesOrNo(r.isWritable())})
		maps.Copy(values, precisionOf(c.Type.Type))
		add(values)
	}
}

func precisionOf(t table.Type) row {
	switch k := t.Kind; {
	case k == table.Decimal && t.Digits > 0:
		return row{"numeric_precision": t.Digits, "numeric_precision_radix": 10, "numeric_scale": t.Scale}
	case k == table.Decimal:
		return row{"numeric_precision_radix": 10}
	case binaryPrecision[k] > 0:
		return row{"numeric_precision": binaryPrecision[k], "numeric_precision_radix": 2, "numeric_scale": choose[any](k <= table.Int64, 0, nil)}
	case k >= table.Date && k <= table.Interval:
		return row{"datetime_precision": choose(k == table.Date, 0, 6)}
	}
	return nil
}
