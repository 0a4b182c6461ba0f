package replica

import (
	"cmp"
	"context"
	"slices"
)

// maxRenamed bounds the field Renamed of a [Table].
const maxRenamed = 64

// noteRenames sets Renamed in a table that has not been emitted. It follows last or, if that is nil, former, whose IDs are unrelated.
func (t *Table) noteRenames(last, former *Table) {
	before := cmp.Or(last, former, &Table{})
	var renamed [][2]string
	for _, was := range before.Columns {
		at := slices.IndexFunc(t.Columns, func(c Column) bool {
			return last != nil && c.ID == was.ID || c.Identity != "" && c.Identity == was.Identity
		})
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
			return nil, cmp.Or(err, p.job.missing(t, t.Target))
		}
	}
	return e, nil
}
