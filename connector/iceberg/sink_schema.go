package iceberg

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/table"
)

// begin returns the metadata of a table that the sink creates.
func (w *writing) begin() *metadata {
	s := schema{Type: "struct", Fields: newFields(w.columns.Columns, new(int32))}
	for i := range s.Fields {
		c := &s.Fields[i]
		if c.Required = slices.Contains(w.keys, c.Name); c.Required {
			s.Identifiers = append(s.Identifiers, c.ID)
		}
	}
	sp := spec{Fields: []partition{}}
	last := int32(firstPartition - 1)
	for _, p := range w.partitions {
		last++
		sp.Fields = append(sp.Fields, partition{Source: s.find(p.column).ID, ID: last, Name: p.name, Transform: p.by})
	}
	return &metadata{FormatVersion: 2, UUID: lake.NewID(), Location: strings.TrimRight(w.location, "/"),
		LastUpdated: time.Now().UnixMilli(), LastColumn: s.last(),
		Schemas: []schema{s}, Specs: []spec{sp}, LastPartition: last,
		Properties: map[string]string{dropMetadata: "true", keepMetadata: "100"},
		SortOrders: []json.RawMessage{json.RawMessage(`{"order-id":0,"fields":[]}`)}}
}

// withNewColumns returns the table's schema with the job's unbound columns added, or nil if there are none. A key
// column is not added, because older rows would lack it and never be replaced. Nor is the former name of a column.
func (w *writing) withNewColumns(m *metadata, ids fieldIDs) *schema {
	s := m.nextSchema()
	last := m.LastColumn
	for _, c := range w.columns.Columns {
		if ids[c.Name] == 0 && s.find(c.Name) == nil && m.renamed(c.Name) == nil && !slices.Contains(w.keys, c.Name) {
			s.Fields = append(s.Fields, newFields([]table.Column{c}, &last)...)
		}
	}
	if last == m.LastColumn {
		return nil
	}
	return &s
}

// mapNewColumns returns the properties that extend the table's name mapping, if it has one, by the columns that s adds.
func (m *metadata) mapNewColumns(s *schema) map[string]string {
	var fields []json.RawMessage
	if json.Unmarshal([]byte(m.Properties[nameMapping]), &fields) != nil {
		return map[string]string{}
	}
	for _, c := range s.Fields {
		if c.ID <= m.LastColumn {
			continue
		}
		name, _ := json.Marshal(c.Name)                                 // A string can always be encoded.
		if !strings.Contains(m.Properties[nameMapping], string(name)) { // A dropped column may still have the name.
			fields = append(fields, fmt.Appendf(nil, `{"field-id":%d,"names":[%s]}`, c.ID, name))
		}
	}
	text, _ := json.Marshal(fields) // They are valid JSON.
	return map[string]string{nameMapping: string(text)}
}

// option returns the wording for the interface that the job is written in.
func (w *writing) option(inGo, inSQL string) string {
	if w.row == rowType {
		return inSQL
	}
	return inGo
}

// columnOf returns the job's column that is bound to a field id, or nil.
func (w *writing) columnOf(ids fieldIDs, id int32) *table.Column {
	for i := range w.columns.Columns {
		if c := &w.columns.Columns[i]; ids[c.Name] == id {
			return c
		}
	}
	return nil
}

// checkSchema rejects a table that cannot hold the job's rows. previous is the mapping from which ids was derived.
func (w *writing) checkSchema(t *lakeTable, ids, previous fieldIDs) error {
	reject := func(format string, args ...any) error {
		return user("the table %s "+format, append([]any{t.name}, args...)...)
	}
	s := t.schema()
	rename := w.option("map the field to a column with a `parquet:\"...\"` tag", "use the table's column name in CREATE TABLE")
	for _, col := range w.columns.Columns {
		c := s.column(ids[col.Name])
		switch want := typeName(col.Type); {
		case c == nil && slices.Contains(w.keys, col.Name):
			return reject("%s; %s includes that column, so the sink cannot add it; %s", t.missingColumn(s, col.Name),
				w.option("Key", "the primary key"), rename)
		case c == nil && ids[col.Name] != 0: // It was dropped after the job had started.
		case c == nil && t.renamed(col.Name) != nil:
			return reject("%s; %s", t.missingColumn(s, col.Name), rename)
		case c == nil:
			return reject("%s; %s, or let the sink add the column with %s", t.missingColumn(s, col.Name), rename,
				w.option("iceberg.AddColumns()", "'add-columns' = 'true'"))
		case c.Name != col.Name && previous[col.Name] != c.ID:
			return reject("has the column %q, not %q; %s", c.Name, col.Name, rename)
		case w.row == rowType && (want == "" || c.simple() == ""):
			if reason := new(c.field()).Mismatch(col.Type, types); reason != "" {
				return reject("has %s", reason)
			}
		case !writableType(c.simple()):
			return reject("has the column %q of type %s, which the sink cannot write; omit it from the job if it is optional, "+
				"or write to another table", c.Name, c.Type)
		case !promotes(want, c.simple()), promoted(want, c.simple()) && previous[col.Name] != c.ID: // A job may outlast a promotion.
			return reject("has the column %q of type %s, but the job writes the type %s; %s", c.Name, c.Type, want,
				w.option("change the field's type", "change the column's type in CREATE TABLE"))
		}
		if c != nil && c.Required && col.Optional {
			return reject("has the required column %q, so %s", c.Name, w.option("its field must not be a pointer", "declare it NOT NULL"))
		}
	}
	for _, c := range s.Fields {
		if c.Required && w.columnOf(ids, c.ID) == nil {
			return reject("has the required column %q, which the job does not write; %s", c.Name,
				w.option("add a field for it", "add it to CREATE TABLE"))
		}
	}
	if len(w.partitions) > 0 {
		want := make([]partition, len(w.partitions))
		for i, p := range w.partitions {
			want[i] = partition{Source: ids[p.column], Transform: p.by}
		}
		// An earlier spec suffices: the table's owner may evolve the partitioning.
		if !slices.ContainsFunc(t.Specs, func(sp spec) bool { return sp.equal(want) }) {
			return reject("is partitioned by %s, not by %s; omit %s, or write to another table", describe(s, t.spec(t.DefaultSpec).Fields),
				describe(s, want), w.option("PartitionBy", "'partition-by'"))
		}
	}
	for _, f := range t.spec(t.DefaultSpec).Fields {
		typ := t.typeOf(f.Source)
		col := w.columnOf(ids, f.Source)
		supported := avroType(f, f.Transform.result(typ)) != ""
		if f.Transform != void && col != nil {
			_, err := f.Transform.of(typ, zeros[typ])
			supported = supported && err == nil && w.partitionsBy(col.Name)
		}
		if !supported {
			return reject("is partitioned by %s, which is not supported for writing; change the table's partition spec, "+
				"or write to another table", describe(s, []partition{f}))
		}
	}
	return nil
}

// writableType reports whether a sink can have a column of an Iceberg type.
func writableType(typ string) bool {
	return strings.HasPrefix(typ, "decimal(") || slices.Contains(slices.Collect(maps.Values(types)), typ)
}

// promotes reports whether a column of type to can be stored as from ("Schema Evolution" in the specification).
func promotes(from, to string) bool {
	if digits, scale, ok := decimalOf(from); ok {
		toDigits, toScale, ok := decimalOf(to)
		return ok && digits <= toDigits && scale == toScale
	}
	return from == to || from == "int" && to == "long" || from == "float" && to == "double"
}

// describe formats a partition spec for messages: day(at), city.
func describe(s *schema, fields []partition) string {
	text := ""
	for i, f := range fields {
		if i > 0 {
			text += ", "
		}
		name := fmt.Sprintf("the column %d", f.Source)
		if c := s.column(f.Source); c != nil {
			name = c.Name
		}
		if f.Transform != identity {
			name = fmt.Sprintf("%s(%s)", f.Transform, name)
		}
		text += name
	}
	if text == "" {
		return "nothing"
	}
	return text
}
