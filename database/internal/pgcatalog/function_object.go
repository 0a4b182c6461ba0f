package pgcatalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
)

// objectFunctions describe the objects of the catalog.
var objectFunctions = map[string]function{
	"format_type": {signatures: "oid int8 → text", calledOnNull: true, immutable: true, compute: func(_ *Snapshot, a arguments) (name any, _ error) {
		if a.given(0) {
			name = formatType(a.integer(0), choose(a.given(1), a.integer(1), -1))
		}
		return name, nil
	}},
	"pg_get_viewdef": ofRelation("regclass ?bool → text; regclass int8 → text", func(m *model, r *relation, _ arguments) any { return m.viewDefinition(r) }),
	"pg_get_indexdef": ofRelation("oid ?int8 ?bool → text", func(m *model, r *relation, a arguments) any {
		switch {
		case r.on == nil:
			return nil
		case !a.given(1) || a.integer(1) == 0:
			return m.indexDefinition(r, a.flag(2))
		case a.integer(1) < 0 || a.integer(1) > int64(len(r.columns)):
			return ""
		}
		return parse.QuoteName(r.columns[a.integer(1)-1].Name)
	}),
	"pg_get_constraintdef": ofModel("oid ?bool → text", func(m *model, a arguments) (text any, _ error) {
		if index := m.byOID[a.integer(0)-constraintOffset+primaryIndexOffset]; index != nil && index.primary {
			text = "PRIMARY KEY " + index.keyList()
		}
		return text, nil
	}),
	"pg_get_ruledef": ofModel("oid ?bool → text", func(m *model, a arguments) (text any, _ error) {
		if r := m.byOID[a.integer(0)-ruleOffset]; r != nil && r.isView() && r.object != nil {
			text = fmt.Sprintf(`CREATE RULE "_RETURN" AS ON SELECT TO %s DO INSTEAD%s`, m.nameOf(r), m.viewDefinition(r))
		}
		return text, nil
	}),
	"pg_get_expr": immutable("text oid ?bool → text", func(a arguments) any { return a.text(0) }),

	"obj_description":   ofModel("oid ?text → text", description),
	"shobj_description": ofModel("oid text → text", description),
	"col_description": ofRelation("oid int8 → text", func(_ *model, r *relation, a arguments) any {
		if n := a.integer(1); n >= 1 && n <= int64(len(r.columns)) {
			return nonZero(r.columns[n-1].Comment)
		}
		return choose(a.integer(1) == 0, nonZero(r.comment()), nil)
	}),

	"pg_table_is_visible": ofRelation("oid → bool", func(m *model, r *relation, _ arguments) any { return m.visible(r) }),
	// All objects of these kinds are in pg_catalog.
	"pg_type_is_visible":           constant("oid → bool", true),
	"pg_function_is_visible":       constant("oid → bool", true),
	"pg_collation_is_visible":      constant("oid → bool", true),
	"pg_statistics_obj_is_visible": constant("oid → bool", true),
	"pg_opclass_is_visible":        constant("oid → bool", true),

	"pg_relation_size":       ofRelation("regclass ?text → int8", func(m *model, r *relation, _ arguments) any { return m.bytes(r) }),
	"pg_table_size":          ofRelation("regclass → int8", func(m *model, r *relation, _ arguments) any { return m.bytes(r) }),
	"pg_indexes_size":        ofRelation("regclass → int8", func(m *model, r *relation, _ arguments) any { return m.bytes(r.indexes...) }),
	"pg_total_relation_size": ofRelation("regclass → int8", func(m *model, r *relation, _ arguments) any { return m.bytes(r) + m.bytes(r.indexes...) }),
	"pg_database_size":       ofModel("text → int8; oid → int8", databaseSize),
	"pg_size_pretty": immutable("int8 → text; numeric → text", func(a arguments) any {
		if v := a.vectors[0]; v.Numbers != nil {
			if n, ok := v.Numbers[a.row].Integer(); ok {
				return prettySize(n)
			}
			return v.Numbers[a.row].String() + " bytes"
		}
		return prettySize(a.integer(0))
	}),

	"pg_stat_get_numscans": constant("oid → int8", nil), // Scans are not counted.

	// These describe objects that a database cannot have.
	"pg_get_serial_sequence":             constant("text text → text", nil),
	"pg_get_partkeydef":                  constant("oid → text", nil),
	"pg_get_partition_constraintdef":     constant("oid → text", nil),
	"pg_get_statisticsobjdef":            constant("oid → text", nil),
	"pg_get_statisticsobjdef_columns":    constant("oid → text", nil),
	"pg_get_triggerdef":                  constant("oid ?bool → text", nil),
	"pg_get_functiondef":                 constant("oid → text", nil),
	"pg_get_function_sqlbody":            constant("oid → text", nil),
	"pg_get_function_result":             constant("oid → text", nil),
	"pg_get_function_arguments":          constant("oid → text", nil),
	"pg_get_function_identity_arguments": constant("oid → text", nil),
	"pg_relation_filepath":               constant("regclass → text", nil),
	"pg_relation_is_publishable":         constant("regclass → bool", false),
	"pg_tablespace_location":             constant("oid → text", ""),
	"pg_partition_ancestors":             constant("regclass → setof regclass", nil),
	"pg_options_to_table":                constant("text[] → setof row:option_name:text,option_value:text", nil),
	"aclexplode":                         constant("text[] → setof row:grantor:oid,grantee:oid,privilege_type:text,is_grantable:bool", nil),
}

// viewDefinition returns the query of a view, or nil.
func (m *model) viewDefinition(r *relation) any {
	if !r.isView() || r.object == nil {
		return nil
	}
	text, err := m.Catalog.QueryText(r.object.Query)
	if err != nil { // The text is still of use to whoever has to replace the view.
		text = r.object.Query
	}
	return " " + text + ";"
}

func (m *model) indexDefinition(r *relation, pretty bool) string {
	return fmt.Sprintf("CREATE %sINDEX %s ON %s USING btree %s", choose(r.unique, "UNIQUE ", ""), parse.QuoteName(r.name),
		choose(pretty, m.nameOf(r.on), parse.QuoteName(r.schema.name, r.on.name)), r.keyList())
}

func (r *relation) keyList() string {
	names := make([]string, len(r.columns))
	for i, c := range r.columns {
		names[i] = parse.QuoteName(c.Name)
	}
	return "(" + strings.Join(names, ", ") + ")"
}

func description(m *model, a arguments) (comment any, _ error) {
	in := func(catalog string) bool { return !a.given(1) || a.text(1) == catalog }
	oid := a.integer(0)
	if r := m.byOID[oid]; r != nil && in("pg_class") {
		comment = nonZero(r.comment())
	} else if n := m.schemaOf(oid); n != nil && in("pg_namespace") {
		comment = nonZero(n.comment)
	} else if i := slices.IndexFunc(m.Databases, func(d *metadata.Object) bool { return int64(d.ID) == oid }); i >= 0 && a.given(1) && in("pg_database") {
		comment = nonZero(m.Databases[i].Comment)
	}
	return comment, nil
}

func (m *model) bytes(relations ...*relation) (sum int64) {
	for _, r := range relations {
		_, bytes := m.size(r)
		sum += bytes
	}
	return sum
}

// databaseSize is NULL for other databases than the current one.
func databaseSize(m *model, a arguments) (size any, _ error) {
	for _, d := range m.Databases {
		if d.Name == m.Database && (a.isText(0) && a.text(0) == d.Name || !a.isText(0) && a.integer(0) == int64(d.ID)) {
			size = m.bytes(m.relations...)
		}
	}
	return size, nil
}

// prettySize uses the smallest unit in which the rounded size is less than 10,240.
func prettySize(bytes int64) string {
	const limit = 10 << 10
	if bytes > -limit && bytes < limit {
		return fmt.Sprint(bytes, " bytes")
	}
	halves := bytes / 512
	units := []string{"kB", "MB", "GB", "TB", "PB"}
	for len(units) > 1 && max(halves, -halves) >= 2*limit-1 {
		halves = halves / 1024
		units = units[1:]
	}
	return fmt.Sprint((halves+choose[int64](halves < 0, -1, 1))/2, " ", units[0])
}
