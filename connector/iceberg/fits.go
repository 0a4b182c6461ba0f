package iceberg

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/lake"
)

// begin is the metadata of a table that is made for the sink.
func (w *writing) begin() *metadata {
	s := schema{Type: "struct"}
	for i, c := range w.columns.Columns {
		id := int32(i + 1)
		key := slices.Contains(w.keys, c.Name)
		s.Fields = append(s.Fields, column{ID: id, Name: c.Name, Type: quoted(typeName(c.Type)), Required: key})
		if key {
			s.Identifiers = append(s.Identifiers, id)
		}
	}
	sp := spec{Fields: []partition{}}
	last := int32(firstPartition - 1)
	for _, p := range w.partitions {
		last++
		sp.Fields = append(sp.Fields, partition{Source: s.find(p.column).ID, ID: last, Name: p.name, Transform: p.by})
	}
	return &metadata{FormatVersion: 2, UUID: lake.NewID(), LastUpdated: time.Now().UnixMilli(), LastColumn: int32(len(s.Fields)), Schemas: []schema{s}, Specs: []spec{sp},
		LastPartition: last, Properties: map[string]string{dropMetadata: "true", keepMetadata: "100"},
		SortOrders: []json.RawMessage{json.RawMessage(`{"order-id":0,"fields":[]}`)}}
}

// widened is the table's schema with the columns that it lacks, nil if it has all. A column of the key is not added: no older row would have it, and
// so none would be replaced.
func (w *writing) widened(m *metadata) *schema {
	s := *m.schema()
	s.Fields = slices.Clone(s.Fields)
	last := m.LastColumn
	for _, c := range w.columns.Columns {
		if s.find(c.Name) == nil && !slices.Contains(w.keys, c.Name) {
			last++
			s.Fields = append(s.Fields, column{ID: last, Name: c.Name, Type: quoted(typeName(c.Type))})
		}
	}
	if last == m.LastColumn {
		return nil
	}
	for _, other := range m.Schemas {
		s.ID = max(s.ID, other.ID+1)
	}
	return &s
}

// fits refuses a table that can't take the rows.
func (w *writing) fits(t *lakeTable) error {
	if err := t.writable(); err != nil {
		return err
	}
	refuse := func(format string, args ...any) error {
		return user("the table %s "+format, append([]any{t.name}, args...)...)
	}
	there := t.schema()
	for _, col := range w.columns.Columns {
		c := there.find(col.Name)
		switch want := typeName(col.Type); {
		case c == nil && slices.Contains(w.keys, col.Name):
			return refuse("has no column %q, which Key names; its columns are %q; map the column with a `parquet:\"...\"` tag", col.Name, there.names())
		case c == nil:
			return refuse("has no column %q; its columns are %q; restart the job from scratch to add the column", col.Name, there.names())
		case c.Name != col.Name:
			return refuse("has the column %q, not %q; map it with the tag `parquet:%q`", c.Name, col.Name, c.Name)
		case strings.ReplaceAll(c.simple(), " ", "") != want:
			return refuse("has the column %q of type %s, but its field has type %s", col.Name, c.Type, want)
		case c.Required && col.Optional:
			return refuse("has the required column %q, so its field must not be a pointer", col.Name)
		}
	}
	for _, c := range there.Fields {
		if c.Required && w.columns.Find(c.Name) < 0 {
			return refuse("has the required column %q, but there is no field for it", c.Name)
		}
	}
	sp := t.spec(t.DefaultSpec)
	if len(w.partitions) > 0 {
		want := make([]partition, len(w.partitions))
		for i, p := range w.partitions {
			want[i] = partition{Source: there.find(p.column).ID, Transform: p.by}
		}
		if !sp.equal(want) {
			return refuse("is partitioned by %s, not by %s; omit PartitionBy, or write to another table", describe(there, sp.Fields), describe(there, want))
		}
	}
	for _, f := range sp.Fields {
		c := there.column(f.Source)
		if c == nil || w.columns.Find(c.Name) < 0 {
			return refuse("is partitioned by a column that has no field: %s", describe(there, []partition{f}))
		}
		if _, err := f.Transform.of(c.simple(), zeros[c.simple()]); err != nil || avroTypes[f.Transform.result(c.simple())] == "" || !w.findsBy(c.Name) {
			return refuse("is partitioned by %s, which is not supported for writing", describe(there, []partition{f}))
		}
		if w.changes && !slices.Contains(w.keys, c.Name) {
			return refuse("is partitioned by %q, which is not a Key column: a row that moved to another partition would not replace the old row", c.Name)
		}
	}
	return nil
}

// describe is a spec for people: day(at), city.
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
