package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/internal/engine/commitgroup"
)

// tablePlan applies a change to a [Database]. All DDL of a commit precedes its rows.
type tablePlan struct {
	*change
	*databaseCommitter
	// visible indicates that the table exists under its own name, and can be updated.
	visible bool
	turn    commitgroup.Turn
	// filled is the result of write.
	filled bool
}

// prepare creates and alters the table and its staging table.
func (p *tablePlan) prepare(ctx context.Context, token string) error {
	t := p.after
	p.visible = true
	if !p.loads() && p.before.sameColumns(t) {
		return nil
	}
	existing, err := p.db.Describe(ctx, t.Target)
	if err != nil {
		return err
	}
	p.visible = existing != nil
	if p.visible && p.loads() {
		rekeys, err := p.awaitsKey(ctx, t, p.before != nil && !p.before.sameKey(t))
		if err != nil {
			return err
		}
		p.visible = !rekeys
	}
	if existing == nil && !p.loads() {
		return missing(t.Target)
	}
	if p.before == nil {
		return p.adopt(ctx, existing, token)
	}
	if existing != nil {
		if err := p.alter(ctx, t.Target, existing, token); err != nil {
			return err
		}
	}
	switch {
	case p.begins():
		return p.createStaging(ctx)
	case !p.loads():
		return nil
	}
	staging, err := p.db.Describe(ctx, stagingName(t))
	if err != nil {
		return err
	}
	if staging == nil {
		return missing(stagingName(t))
	}
	return p.alter(ctx, stagingName(t), staging, token)
}

func (p *tablePlan) alter(ctx context.Context, n Name, existing *Existing, token string) error {
	a := alteration(p.before, p.after)
	for _, name := range a.onto(existing) {
		p.log.Warn(fmt.Sprintf("table %s has the new column %q, and the job takes over the column of that name in table %s of the target. "+
			"Any values that it has there remain until their rows are written; to replace them all, %s",
			p.after.Source, name, n, p.job.Reloading(p.after.Source)))
	}
	if n == p.after.Target && !p.visible { // Its columns are aligned by name when the reload ends.
		var renames Alteration
		for _, m := range a.Modify {
			if existing.typeOf(m.From.Name) != "" && existing.typeOf(m.To.Name) == "" && !a.ReusesName {
				from := m.To
				from.Name = m.From.Name
				renames.Modify = append(renames.Modify, Modification{from, m.To})
			}
		}
		a = renames
	}
	if a.Empty() {
		return nil
	}
	return p.db.Alter(ctx, n, p.after, a, token)
}

func (p *tablePlan) createStaging(ctx context.Context) error {
	if err := p.drop(ctx, stagingName(p.after)); err != nil {
		return err
	}
	return p.db.Create(ctx, stagingName(p.after), p.after)
}

// adopt begins the first load of a table, which may exist.
func (p *tablePlan) adopt(ctx context.Context, existing *Existing, token string) error {
	t := p.after
	created, err := p.claim(ctx, existing)
	if err != nil {
		return err
	}
	if err := p.createStaging(ctx); err != nil || existing == nil {
		return err
	}
	if existing, err = p.renameMissed(ctx, existing); err != nil {
		return err
	}
	wanted, err := p.db.Describe(ctx, stagingName(t))
	if err != nil {
		return err
	}
	sameKey := sameNames(existing.Key, wanted.Key)
	differs := func(name string) bool { return existing.typeOf(name) != "" && !existing.holds(wanted, name) }
	switch {
	case !p.visible, created && (!sameKey || slices.ContainsFunc(wanted.Key, differs)):
		p.visible = false
		_, err := p.awaitsKey(ctx, t, true)
		return err
	case !sameKey:
		return reject("table %s of the target has the primary key %q, but table %s has the key %q: give it that key, or drop it so that "+
			"the job creates it", t.Target, existing.Key, t.Source, wanted.Key)
	}
	for _, name := range wanted.Columns {
		has, needs := existing.typeOf(name), wanted.typeOf(name)
		if !created && differs(name) {
			return reject("column %q of table %s of the target has the type %s, which may round, truncate or merge the values of table %s: "+
				"give it the type %s, or drop the table so that the job creates it", name, t.Target, has, t.Source, needs)
		}
	}
	a := p.alignment(t, existing, wanted, created)
	if a.Empty() {
		return nil
	}
	return p.db.Alter(ctx, t.Target, t, a, token)
}

// integerType matches the integer types of PostgreSQL and MySQL.
var integerType = lazyregexp.New(`^((tiny|small|medium|big)?int|integer)\b`)

// collation matches the collation that follows a type in MySQL.
var collation = lazyregexp.New(` \w+_\w+$`)

// holdsExactly reports whether a column of one type either stores or rejects each value of another. A collation matters only in a key.
func holdsExactly(has, needs string) bool {
	has = collation.ReplaceAllString(has, "")
	needs = collation.ReplaceAllString(needs, "")
	return has == needs || has == "text" || has == "longtext" || integerType.MatchString(has) && integerType.MatchString(needs)
}

// claim records that the table belongs to the job, unless it has rows of others. It reports whether a job has created it.
func (p *tablePlan) claim(ctx context.Context, existing *Existing) (created bool, _ error) {
	t, j := p.after, p.job
	server, name, err := p.db.Locate(ctx, t.Target)
	if err != nil {
		return false, err
	}
	if server == t.Server && j.Selects(name) {
		return false, reject("the target of table %s is %s in the source database, which would be replicated in turn: "+
			"write to another database, or choose names that no pattern matches with %s", t.Source, name, j.option("'table-name'", "TableName"))
	}
	record, _, err := p.db.Marker(ctx, ownerOf(t))
	if err != nil {
		return false, err
	}
	owner, created := parseOwner(record)
	text := ownerText(p.Own.Job)
	if existing != nil && owner != text && !j.Overwrite {
		if hasRows, err := p.db.HasRows(ctx, t.Target, &Table{}); err != nil {
			return false, err
		} else if hasRows {
			return false, rejection{j.foreign(t)}
		}
	}
	if created = created || existing == nil; created {
		text += createdSuffix
	}
	return created, p.db.SetMarker(ctx, ownerOf(t), claim.Mark{Run: text})
}

// follows reports whether the changes in the log are applied to the table itself.
func (p *tablePlan) follows() bool {
	return p.visible && !p.behind && (!p.ends() || p.after.softDeletes())
}

func (c *change) clears() bool { return c.truncate || len(c.removals) > 0 }

// clear deletes the rows of a truncated table or of removed partitions. After TRUNCATE a table of PostgreSQL would appear empty to
// older snapshots, and MySQL would commit.
func (p *tablePlan) clear(ctx context.Context) (err error) {
	where := ""
	if !p.truncate {
		where = " WHERE FALSE"
		for _, r := range p.removals {
			where += " OR " + r.condition(p.db, p.after)
		}
	}
	if p.clears() && p.follows() {
		err = p.db.Exec(ctx, "DELETE FROM "+p.db.Quote(p.after.Target)+where)
	}
	if p.clears() && p.loads() && err == nil {
		err = p.db.Exec(ctx, "DELETE FROM "+p.db.Quote(stagingName(p.after))+where)
	}
	return err
}

// writeTo describes a write to the table or to its staging table, which has no constraints besides its key.
func (p *tablePlan) writeTo(n Name) *Write {
	if n != p.after.Target {
		return &Write{To: n, Table: p.after}
	}
	return &Write{To: n, Table: p.after, From: stagingName(p.after), Turn: p.turn, Careful: p.careful[n]}
}

// write applies the rows, and reports whether the table is then known to have some.
func (p *tablePlan) write(ctx context.Context, set *changeSet) (filled bool, err error) {
	t := p.after
	if !p.loads() {
		return p.update(ctx, set)
	}
	// Until a reload ends, the table follows the log.
	if p.follows() {
		if _, err := p.apply(ctx, set, t.Target, func(r *loadedRun) bool { return !r.Snapshot }); err != nil {
			return false, err
		}
	}
	if _, err := p.apply(ctx, set, stagingName(t), func(r *loadedRun) bool { return r.table.Load == t.Load }); err != nil || !p.ends() {
		return false, err
	}
	if !p.visible {
		return p.db.HasRows(ctx, stagingName(t), t)
	}
	if err := p.db.Write(ctx, p.writeTo(t.Target)); err != nil {
		return false, err
	}
	return p.db.HasRows(ctx, t.Target, t)
}

// update applies the rows to a table that is not being loaded.
func (p *tablePlan) update(ctx context.Context, set *changeSet) (filled bool, err error) {
	t := p.after
	if filled = p.state.Filled[t.Target.String()]; filled && !p.clears() {
		if hasRows, err := p.db.HasRows(ctx, t.Target, t); err != nil {
			return false, err
		} else if !hasRows {
			return false, failure("table %s of the target has been emptied by someone else", t.Target)
		}
	}
	deleted, err := p.apply(ctx, set, t.Target, func(*loadedRun) bool { return true })
	if err != nil || filled && !deleted {
		return filled, err
	}
	return p.db.HasRows(ctx, t.Target, t)
}

// apply writes some runs to a table, and reports whether they may have removed rows.
func (p *tablePlan) apply(ctx context.Context, set *changeSet, n Name, wanted func(*loadedRun) bool) (deleted bool, err error) {
	t := p.after
	deleted = p.clears()
	accepts := make([]func([]byte) bool, len(t.Columns))
	for i := range accepts {
		accepts[i] = p.job.Target.Accepts(t, i)
	}
	screened := func(b *Batch, write func(*Batch) error) error {
		deleted = deleted || b.Op == Delete
		for _, i := range b.Columns {
			for at := 0; accepts[i] != nil && at < len(b.Rows); at++ {
				if row := b.Rows[at]; row[i].State == Present && !accepts[i](row[i].Text) {
					if err := p.bad(t, row, i); err != nil {
						return rejection{err}
					}
					row[i] = Value{}
				}
			}
		}
		return write(b)
	}
	w := p.writeTo(n)
	w.Each = func(write func(*Batch) error) error {
		return set.each(p.change, wanted, func(b *Batch) error { return screened(b, write) })
	}
	err = p.db.Write(ctx, w)
	return deleted, err
}
