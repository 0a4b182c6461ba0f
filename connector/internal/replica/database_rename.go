package replica

import (
	"cmp"
	"context"
	"slices"
	"strings"
)

// maxRenamed bounds [Table.Renamed] and [Captured.Renames].
const maxRenamed = 64

// ColumnRenamed is for a source whose columns have no [Column.Identity]. It must be called even if the table is blocked.
func (t *Tracker) ColumnRenamed(n Name, from, to string) {
	if c := t.tables[n]; c != nil && len(c.Renames) < maxRenamed {
		c.Renames = append(c.Renames, [2]string{from, to})
		t.encoded = ""
	}
}

// succeeds reports whether a column continues one of the last definition. The IDs of a former definition are unrelated.
func (c *Captured) succeeds(now, was Column) bool {
	if c.Table != nil || was.Identity != "" {
		return c.Table != nil && now.ID == was.ID || was.Identity != "" && now.Identity == was.Identity
	}
	for _, r := range c.Renames {
		if strings.EqualFold(r[0], was.Name) {
			was.Name = r[1]
		}
	}
	return strings.EqualFold(now.Name, was.Name)
}

// noteRenames sets Renamed in the table's next definition.
func (c *Captured) noteRenames(t *Table) {
	before := cmp.Or(c.Table, c.Former, &Table{})
	var renamed [][2]string
	for _, was := range before.Columns {
		at := slices.IndexFunc(t.Columns, func(now Column) bool { return c.succeeds(now, was) })
		for _, r := range append([][2]string{{was.Name, was.Name}}, before.Renamed...) {
			if at >= 0 && r[1] == was.Name && r[0] != t.Columns[at].Name && len(renamed) < maxRenamed {
				renamed = append(renamed, [2]string{r[0], t.Columns[at].Name})
			}
		}
	}
	t.Renamed = renamed
}

// renameMissed applies the renames that a blocked table has missed. Matching its columns by name would drop their indexes and grants.
func (p *tablePlan) renameMissed(ctx context.Context, e *Existing) (_ *Existing, err error) {
	t := p.after
	for _, r := range t.Renamed {
		at := slices.Index(t.Names(t.All()), r[1])
		if at < 0 || e.typeOf(r[0]) == "" || e.typeOf(r[1]) != "" {
			continue
		}
		from := t.Columns[at]
		from.Name = r[0]
		if err = p.db.Alter(ctx, t.Target, t, Alteration{Modify: []Modification{{from, t.Columns[at]}}}, ""); err == nil {
			e, err = p.db.Describe(ctx, t.Target)
		}
		if err != nil || e == nil {
			return nil, cmp.Or(err, missing(t.Target))
		}
	}
	return e, nil
}
