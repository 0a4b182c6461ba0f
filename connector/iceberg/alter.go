package iceberg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/evolve"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// AlterTable applies changes to a table in one commit, as [evolve.Table] describes. The definition has the options of [Driver]; its
// columns are ignored.
func AlterTable(ctx context.Context, d *connector.Definition, changes []evolve.Change) (err error) {
	w := &writing{row: rowType}
	if w.name, w.catalog, err = nameOf(d); err != nil {
		return err
	}
	if err := lake.Writable("iceberg", w.name); err != nil {
		return err
	}
	c := newCommitter(&operator.CommitterContext{}, w)
	c.job = "" // It has no commit marker.
	if err = c.load(ctx); err == nil {
		err = c.update(ctx, func(t *lakeTable) (*change, error) { return c.alter(ctx, t, changes) })
	}
	return failed(errors.Join(err, c.Close()))
}

// TruncateTable removes all rows of a table in one snapshot. See [AlterTable].
func TruncateTable(ctx context.Context, d *connector.Definition) error {
	return AlterTable(ctx, d, []evolve.Change{{Kind: evolve.Truncate}})
}

// alter returns the commit of the changes, or nil if the table has their effect.
func (c *committer) alter(ctx context.Context, t *lakeTable, changes []evolve.Change) (do *change, _ error) {
	if err := t.writable(); err != nil {
		return nil, err
	}
	a := &alteration{m: t.metadata, schema: t.nextSchema(), last: t.LastColumn}
	altered, err := lake.Alter("iceberg", t.name, a, changes, t.Properties[lake.AlteredProperty])
	if err != nil {
		return nil, err
	}
	if lake.Truncates(changes) && t.hasRows() {
		if do, err = (&appending{c: c, replaces: true}).make(ctx, t); err != nil {
			return nil, err
		}
		do.snapshot.Summary["operation"] = "delete"
	}
	if altered == "" {
		return do, nil
	}
	if do == nil {
		do = &change{}
	}
	do.schema, do.set = &a.schema, t.mapNewColumns(&a.schema)
	do.set[lake.AlteredProperty] = altered
	return do, nil
}

// nextSchema returns a copy of the current schema, with an id that the table has not used.
func (m *metadata) nextSchema() schema {
	s := *m.schema()
	s.Fields = slices.Clone(s.Fields)
	for _, other := range m.Schemas {
		s.ID = max(s.ID, other.ID+1)
	}
	return s
}

// alteration implements [lake.Columns].
type alteration struct {
	m      *metadata
	schema schema
	last   int32 // the highest field id
}

// setKey makes some columns the identifier fields, and the only required ones.
func (c *committer) setKey(ctx context.Context, names []string) error {
	if err := c.load(ctx); err != nil {
		return err
	}
	return c.update(ctx, func(t *lakeTable) (*change, error) {
		s := t.nextSchema()
		s.Identifiers = nil
		for i := range s.Fields {
			f := &s.Fields[i]
			f.Required = slices.Contains(names, f.Name)
			if f.Required {
				s.Identifiers = append(s.Identifiers, f.ID)
			}
		}
		if reflect.DeepEqual(s.Fields, t.schema().Fields) && slices.Equal(s.Identifiers, t.schema().Identifiers) {
			return nil, nil
		}
		return &change{schema: &s, set: map[string]string{}}, t.writable()
	})
}

func (a *alteration) Find(name string) string {
	if c := a.schema.find(name); c != nil {
		return c.Name
	}
	return ""
}

func (a *alteration) Holds(name string, t table.Type) bool {
	return new(a.schema.find(name).field()).Mismatch(t, types) == ""
}

// checkName rejects the name of a partition field for any column but its source. Other engines could not open the table.
func (a *alteration) checkName(name string, id int32) error {
	if slices.ContainsFunc(a.m.spec(a.m.DefaultSpec).Fields, func(f partition) bool {
		return f.Name == name && (f.Source != id || f.Transform != identity)
	}) {
		return errors.New("a partition field has that name; choose another one")
	}
	return nil
}

func (a *alteration) Add(c table.Column) error {
	if !lake.Storable(c.Type, types) {
		return errors.New("the format does not support the type; use a type such as text or numeric(18,2)")
	}
	a.schema.Fields = append(a.schema.Fields, newFields([]table.Column{c}, &a.last)...)
	return a.checkName(c.Name, 0)
}

// wasPartitionedBy reports whether any spec has a column, or a field within it.
func (m *metadata) wasPartitionedBy(c column) bool {
	return slices.ContainsFunc(m.Specs, func(sp spec) bool {
		return slices.ContainsFunc(sp.Fields, func(f partition) bool { return findField([]column{c}, f.Source) != nil })
	})
}

func (a *alteration) Drop(name string) error {
	c := *a.schema.find(name)
	within := func(id int32) bool { return findField([]column{c}, id) != nil }
	if a.m.wasPartitionedBy(c) {
		return errors.New("it is or was partitioned by that column; write to another table")
	}
	for _, raw := range a.m.SortOrders {
		var order struct {
			Fields []partition `json:"fields"`
		}
		if json.Unmarshal(raw, &order) == nil && slices.ContainsFunc(order.Fields, func(f partition) bool { return within(f.Source) }) {
			return errors.New("it is or was sorted by that column; drop the column with another engine")
		}
	}
	switch {
	case slices.ContainsFunc(a.schema.Identifiers, within):
		return errors.New("the column is part of its key; write to another table")
	case len(a.schema.Fields) == 1:
		return errors.New("it would have no column; add the other columns first")
	}
	a.schema.Fields = slices.DeleteFunc(a.schema.Fields, func(f column) bool { return f.ID == c.ID })
	return nil
}

func (a *alteration) Rename(from, to string) error {
	c := a.schema.find(from)
	c.Name = to
	return a.checkName(to, c.ID)
}

func (a *alteration) Widen(name string, t table.Type) error {
	c := a.schema.find(name)
	if from := c.field().Type; !promotes(from, typeName(t)) {
		return fmt.Errorf("the format cannot promote the type %s to that one; add a new column, or write to another table", from)
	}
	c.Type = quoted(typeName(t))
	return nil
}
