package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector/internal/claim"
)

// keyRecordOf returns the name of the commit marker whose checkpoint is 1 while a table awaits another key.
func keyRecordOf(t *Table) claim.Origin {
	return claim.Origin{Job: "weir new key", Operator: t.Target.String()}
}

// awaitsKey reports whether a table keeps its rows until the end of its reload, and then gets another key. set records that.
func (c *databaseCommitter) awaitsKey(ctx context.Context, t *Table, set bool) (bool, error) {
	if set || t.Rebuild {
		return true, c.db.SetMarker(ctx, keyRecordOf(t), claim.Mark{Epoch: 1})
	}
	m, _, err := c.db.Marker(ctx, keyRecordOf(t))
	return m.Epoch != 0, err
}

// Carry is a table that holds the values of the user's columns while the rows of their table are replaced.
type Carry struct {
	Name, Target, Staging Name
	// Match has the columns that join Target with Staging. AsText indicates that their types cannot be compared.
	Match  []string
	AsText bool
	// The table has the columns By of Staging, and the columns Own of Target.
	By, Own []string
}

// rekey gives a table the columns, the rows and the key of its staging table. Renaming that would be faster, but would lose the
// indexes, grants, triggers and columns of the user. Each step may be repeated.
func (c *databaseCommitter) rekey(ctx context.Context, t *Table, existing, staging *Existing) error {
	a := c.alignment(t, existing, staging, false)
	carry := &Carry{Name: stagingName(t), Target: t.Target, Staging: stagingName(t), By: staging.Key}
	carry.Name.Table += "_own"
	carry.Own = slices.DeleteFunc(slices.Clone(existing.Columns), func(name string) bool {
		return staging.typeOf(name) != "" || slices.Contains(a.Drop, name) || slices.Contains(existing.Generated, name)
	})
	for _, key := range [][]string{staging.Key, existing.Key} {
		if len(key) > 0 && !slices.ContainsFunc(key, func(name string) bool { return existing.typeOf(name) == "" || staging.typeOf(name) == "" }) {
			carry.Match = key
		}
	}
	carry.AsText = slices.ContainsFunc(carry.Match, func(name string) bool {
		was, now := existing.typeOf(name), staging.typeOf(name)
		return was != now && !(integerType.MatchString(was) && integerType.MatchString(now))
	})
	if len(carry.By) == 0 {
		carry.By = carry.Match
	}
	carries := len(carry.Own) > 0 && carry.Match != nil
	if len(carry.Own) > 0 && !carries {
		c.log.Warn(fmt.Sprintf("the columns %q of table %s get their defaults, because no key connects its earlier rows with the new ones",
			carry.Own, t.Target))
	}
	if c.job.SoftDeleteColumn != "" {
		c.log.Warn(fmt.Sprintf("table %s loses the rows that are marked as deleted, because they need not satisfy its new key", t.Target))
	}
	keyless := *t
	keyless.Key = nil
	for _, step := range []struct {
		needed bool
		do     func() error
	}{
		{carries, func() error { return c.db.Save(ctx, carry) }},
		{len(existing.Key) > 0, func() error { return c.db.DropKey(ctx, t.Target, existing) }},
		{!a.Empty(), func() error { return c.db.Alter(ctx, t.Target, t, a, "") }},
		{true, func() error { return c.db.Write(ctx, &Write{To: t.Target, Table: &keyless, From: stagingName(t)}) }},
		{len(t.Key) > 0, func() error { return c.db.AddKey(ctx, t.Target, t) }},
		{carries, func() error { return c.db.Restore(ctx, carry) }},
	} {
		if !step.needed {
			continue
		}
		if err := step.do(); err != nil {
			return err
		}
	}
	return c.drop(ctx, carry.Name)
}

// alignment returns what gives a table the columns of its staging table, by their names. It spares the user's columns.
func (c *databaseCommitter) alignment(t *Table, existing, staging *Existing, created bool) (a Alteration) {
	for _, name := range existing.Columns {
		switch {
		case staging.typeOf(name) != "":
		case c.job.Excludes(t.Source, name), slices.Contains(existing.Replicated, name) && c.job.SchemaChanges != Lenient:
			a.Drop = append(a.Drop, name)
		}
	}
	for _, column := range t.Columns {
		switch has := existing.typeOf(column.Name); {
		case has == "":
			a.Add = append(a.Add, column)
		case has == staging.typeOf(column.Name):
		case created || slices.Contains(existing.Replicated, column.Name) || !existing.holds(staging, column.Name):
			a.Reset = append(a.Reset, column)
		}
	}
	return a
}

// holds reports whether a column stores exactly the values that it has in a staging table.
func (e *Existing) holds(staging *Existing, column string) bool {
	has, needs := e.typeOf(column), staging.typeOf(column)
	return has == needs || !slices.Contains(staging.Key, column) && holdsExactly(has, needs)
}

func sameNames(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
