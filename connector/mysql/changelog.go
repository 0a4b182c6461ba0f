package mysql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// changelog implements [cdc.RowLog].
type changelog struct {
	binlogReader
	to    *cdc.Changelog
	texts dbrow.Texts
	key   keyList
	// altered has the tables whose columns are to be offered after the current statement.
	altered []*sourceTable
	// window is the table of the last chunk, until the binlog has reached that. If it is the first chunk, the table is followed only
	// from then on, because its definition is that of the chunk.
	window *sourceTable
	// incomplete has the tables of which the position lacks columns: it was written by an earlier release, or the job reads a column
	// for the first time. The server's definitions apply from the position catalogAt on.
	incomplete []*sourceTable
	catalogAt  place
}

func (s *source) openChangelog(ctx context.Context, from place, to *cdc.Changelog, task *operator.ReaderContext) (cdc.RowLog[place], error) {
	l := &changelog{to: to}
	return l, l.dial(ctx, s, from, task.Log, func(c *session) error { return l.restore(ctx, c) })
}

// restore checks the tables, and follows those that the position has.
func (l *changelog) restore(ctx context.Context, c *session) (err error) {
	defer warnIfSlow(l.logger)()
	l.consumer = l
	l.bytes = &l.to.Bytes
	var stored map[string]*ddl.Table
	if err := json.Unmarshal([]byte(cmp.Or(l.Schema, "{}")), &stored); err != nil {
		return cdc.Undecodable(err)
	}
	var present []*ddl.Table
	for i, state := range l.to.Tables {
		if state.Pending {
			continue
		}
		t, err := l.look(ctx, c, *l.tables[i])
		if err != nil {
			if err := l.fail(state, err); err != nil {
				return err
			}
			continue
		}
		if l.Schema != "" && stored[t.name.String()] == nil {
			state.Reload()
			continue
		}
		t.state = state
		t.restore(stored[t.name.String()])
		l.follow(t)
		t.offer(t.found)
		if missing := t.tracked.Undefined(); len(missing) > 0 {
			l.incomplete = append(l.incomplete, t)
			present = append(present, t.found.tracked)
			if t.tracked.Definition.Engine != "" {
				l.logger.Warn("mysql: the job reads columns that its snapshot did not include, so unchanged rows lack their values; "+
					"to read them, "+dbrow.Resnapshot.String(), "table", t.name.String(), "columns", strings.Join(missing, ","))
			}
		}
	}
	if l.Read > 0 && len(l.followed) < min(len(stored), len(l.tables)) { // Read may include the changes of a table that is now ignored.
		return cdc.ErrInside
	}
	if err = l.readShadows(ctx, c, present...); err == nil && present != nil {
		l.catalogAt, err = c.position(ctx, &l.about)
	}
	return err
}

// fail blocks a table after a permanent error, if it is supervised. Otherwise it returns the error.
func (l *changelog) fail(state *cdc.Table, err error) error {
	if isRetryable(err) || !state.Supervised {
		return err
	}
	return state.Fail(l.failure("checking table "+state.Name, err))
}

func (*changelog) Committed(place) {}

func (l *changelog) Position() (place, bool) {
	if !l.schema.stored {
		l.Schema = encodeSchema(l.schema.Tables)
		l.schema.stored = true
	}
	return l.now(), l.Read > 0
}

func (l *changelog) settle(ctx context.Context) error {
	if t := l.window; t != nil && l.Reached() {
		l.window = nil
		if l.followedTable(t.tracked.Name) != t {
			l.follow(t)
		}
	}
	if l.incomplete != nil && l.covers(l.catalogAt) {
		for _, t := range l.incomplete {
			t.tracked.Complete(t.found.tracked)
		}
		l.incomplete = nil
		l.schema.stored = false
	}
	for ; len(l.altered) > 0; l.altered = l.altered[1:] {
		c, err := l.session(ctx)
		if err != nil {
			return err
		}
		if f, err := findTable(ctx, c, l.altered[0].name); err == nil {
			l.altered[0].offer(f)
		} else if isRetryable(err) { // Otherwise a later statement has dropped the table.
			return err
		}
	}
	return nil
}

// offer passes the present columns of a table to a consumer that wants them.
func (t *sourceTable) offer(f *foundTable) {
	if t.Offer == nil {
		return
	}
	var names []string
	for _, c := range f.columns {
		names = append(names, c.Name)
	}
	t.Offer(names)
}

func (t *sourceTable) ignored() bool { return t.state == nil || t.state.Pending }

func (l *changelog) bind(r *relation) (bool, error) {
	if r.ignored() {
		return false, nil
	}
	if r.err == nil && r.readings == nil {
		r.err = l.match(r)
	}
	if r.err != nil {
		return false, l.fail(r.state, r.err)
	}
	return true, nil
}

// errAltered is for tables that lack a column, and of which the source knows only how they were before. It looks at them again then.
var errAltered = errors.New("a table has lost a column since it was inspected")

// match finds the columns of the fields, and those of the cursor.
func (l *changelog) match(r *relation) (err error) {
	index := func(name string) int {
		return slices.IndexFunc(r.columns, func(c column) bool { return strings.EqualFold(c.name, name) })
	}
	r.readings = make([]*reading, len(r.columns))
	for _, f := range r.Fields {
		switch i := index(f.Column); {
		case i >= 0:
			if r.readings[i], err = readingOf(&r.Table, f, &r.columns[i]); err != nil {
				return userFailure("column %q of table %v was changed: %w", r.columns[i].name, r.name, err)
			}
		case int64(l.time/1e6) >= l.about.now:
			return fmt.Errorf("%w: %v", errAltered, r.name)
		case r.types[strings.ToLower(f.Column)] == "": // Otherwise it was added after this position.
			return flow.CodeSourceChanged.Wrap(userFailure("column %q of table %v was dropped", f.Column, r.name),
				flow.Restart.Remedy().Prefix("%s", r.Exclusion()).Suffix(", which resumes from this position"))
		}
	}
	for _, name := range r.tracked.Order {
		i := index(name)
		converted := i < 0 || r.columns[i].unread || (r.columns[i].form == text) != (r.tracked.Collations[name] != "")
		if converted && r.state.Restricts(l.window == r.sourceTable) {
			return lostCursor(r.sourceTable)
		}
		r.order = append(r.order, i)
	}
	return nil
}

func (l *changelog) change(r *relation, old, row image) error {
	switch {
	case r.state.Omits(l.window == r.sourceTable):
	case old != nil && row != nil:
		retracted := l.emit(r, old, flow.UpdatedFrom, false)
		l.emit(r, row, flow.UpdatedTo, retracted)
	case old != nil:
		l.emit(r, old, flow.Deleted, false)
	case row != nil:
		l.emit(r, row, flow.Inserted, false)
	}
	return nil
}

// emit adds a change, unless it was read before or is rejected. retracted indicates that the old row of this update has been added.
// That is withdrawn if the new row is rejected, because it would delete the row. A rejected old row has never been emitted.
func (l *changelog) emit(r *relation, m image, kind flow.ChangeKind, retracted bool) (added bool) {
	if l.skip > 0 {
		l.skip--
		return false
	}
	l.Read++
	to := l.to.To
	record := to.Next()
	if r.WantsPosition {
		r.SetPosition(record, l.transaction())
	}
	err := r.put(record, m, &l.texts)
	if err == nil {
		to.Add(kind, l.time)
		if seen := l.window == r.sourceTable; r.state.Restricts(seen) {
			r.state.Restrict(seen, l.key.of(r, m))
		}
		return true
	}
	if retracted {
		to.Undo()
	}
	if kind != flow.UpdatedFrom {
		l.reject(r.badRecord(m, fmt.Sprintf("row %s in the transaction after %v", kind, l.place), l.time, err))
	}
	return false
}

func (l *changelog) reject(bad operator.BadRecord) {
	l.to.To.Refuse(bad)
	l.to.Bytes += len(bad.Where) + len(bad.Raw) + len(bad.Reason)
}

func (*changelog) partial(r *relation, variable, wanted string) error {
	return r.state.Fail(flow.CodeSourceChanged.Wrap(userFailure("a session changed table %v with a different %s than the server's, so the binlog "+
		"contains partial rows", r.name, variable), dbrow.Resnapshot.Prefix("make all sessions use %s, and ", wanted)))
}

// executed fails the tables with findings that the source's options do not skip, and logs the other findings.
func (l *changelog) executed(s ddl.Statement, result ddl.Result) error {
	l.schema.stored = l.schema.stored && result.Kind != ddl.Other
	for _, n := range result.Scope {
		if t := l.followedTable(n); t != nil && t.Offer != nil && !slices.Contains(l.altered, t) {
			l.altered = append(l.altered, t)
		}
	}
	if len(result.Findings) == 0 {
		return nil
	}
	text := operator.Excerpt(strings.Join(strings.Fields(s.Text[:min(len(s.Text), 4096)]), " "), 300)
	var skipped []ddl.Finding
	for _, f := range result.Findings {
		t := l.followedTable(f.Table)
		switch remedies := l.remedies(t, f.Effect); {
		case t.ignored():
		case remedies == nil:
			skipped = append(skipped, f)
		case f.Truncated && t.Supervised:
			t.state.Truncate()
		default:
			remedies[0] = remedies[0].Prefix("to continue, ")
			cause := userFailure("the binlog does not record how a statement changes the rows of table %v: %s. The statement is: %s", f.Table, f.Reason, text)
			if err := t.state.Fail(flow.CodeSourceChanged.Wrap(cause, remedies...)); err != nil {
				return err
			}
		}
	}
	for _, f := range skipped {
		message := "mysql: ignoring a statement whose row changes the binlog does not record, as configured"
		if f.Effect == ddl.CutOver {
			message = "mysql: following an online schema change"
		}
		l.logger.Warn(message, "table", f.Table.String(), "reason", f.Reason, "statement", text)
	}
	return nil
}

// remedies returns what the user can do about an effect on a table, or nil if the job continues.
func (s *source) remedies(t *sourceTable, effect ddl.Effect) []flow.Remedy {
	switch {
	case effect == ddl.RowsReplaced && !s.skipTruncate:
		return []flow.Remedy{dbrow.Resnapshot.
			Suffix("; or set %s to ignore such statements and keep the rows that they remove", s.option(skipTruncateOption))}
	case effect == ddl.ValuesChanged && !s.skipAlter:
		return []flow.Remedy{dbrow.Resnapshot.
			Suffix("; or, if you know that no value changed, set %s to ignore such statements", s.option(skipAlterOption))}
	case effect == ddl.CascadeAdded && !s.skipCascades:
		return []flow.Remedy{dbrow.Resnapshot.Prefix("change the key's action to RESTRICT and ").
			Suffix("; or set %s to accept that its changes are missed", s.option(skipCascadesOption))}
	case effect == ddl.ColumnDropped && t.SQL(): // SQL cannot keep the state of a changelog source whose columns change.
		return []flow.Remedy{dbrow.Resnapshot.Prefix("%s and the query, unless it exists again, and ", t.Exclusion())}
	case effect == ddl.ColumnDropped:
		return []flow.Remedy{{Before: t.Exclusion(), Action: flow.Restart}, dbrow.Resnapshot.Prefix("or, if the column exists again, ")}
	case effect == ddl.ColumnRenamed:
		return []flow.Remedy{dbrow.Resnapshot.Prefix("make the job read the columns by their current names, and ")}
	case effect == ddl.StatementFormat:
		return []flow.Remedy{dbrow.Resnapshot.Prefix("make all sessions use binlog_format = ROW, and ")}
	}
	return nil
}

// Snapshot implements [cdc.Loader].
func (l *changelog) Snapshot(ctx context.Context, i, limit int) (cdc.Chunk, error) {
	state := l.to.Tables[i]
	t, err := l.lookLocked(ctx, l.tables[i], state.Pending)
	if err != nil {
		return nil, l.unready(l.tables[i].name, err)
	}
	t.state = state
	state.Estimate = t.found.rows
	former := l.followedTable(t.tracked.Name)
	if !state.Pending {
		t.tracked = former.tracked
	} else if limit > 0 {
		t.tracked.Order = t.comparableKey()
		t.tracked.Collations = t.collations()
	}
	c, err := l.load(ctx, t, limit)
	if err != nil {
		return nil, l.unready(t.name, err)
	}
	t.offer(t.found)
	l.window = t
	if !state.Pending {
		l.window = former
	} else if former != nil {
		former.state = nil
		l.schema.Tables = slices.DeleteFunc(l.schema.Tables, func(d *ddl.Table) bool { return d == former.tracked })
	}
	return c, l.settle(ctx)
}

// lookLocked checks a table, and keeps its definition from changing until the transaction of the connection guard ends.
func (l *changelog) lookLocked(ctx context.Context, t *sourceTable, pending bool) (*sourceTable, error) {
	err := l.connectReader(ctx, &l.guard)
	if err == nil {
		err = l.guard.do(ctx, "START TRANSACTION READ ONLY", lockMetadata(t.name))
	}
	if pending && hasCode(err, 1146) {
		return nil, missingTable(t.name)
	} else if err != nil {
		return nil, err
	}
	found, err := l.look(ctx, l.guard.session, *t)
	if err := cmp.Or(err, l.logs(ctx, l.guard.session, t.name.database)); err != nil {
		return nil, l.failure("checking table "+t.name.String(), err)
	}
	return found, nil
}

// load opens the next chunk of a table. If the key has changed, the former one may not be unique, so that chunk is the last.
func (l *changelog) load(ctx context.Context, t *sourceTable, limit int) (_ *typedChunk, err error) {
	c := &typedChunk{log: l, chunk: chunk{table: t.name, after: t.state.Cursor, parts: t.found.partCount(), exact: true}}
	for _, f := range t.Fields {
		c.selected = append(c.selected, replica.Column{Name: f.Column, Type: kinds[t.types[strings.ToLower(f.Column)]].Of()})
	}
	for _, name := range t.tracked.Order {
		c.key = append(c.key, t.field(name))
	}
	if slices.Contains(c.key, -1) || len(c.key) < len(c.after) || !maps.Equal(t.tracked.Collations, t.collations()) {
		return nil, lostCursor(t)
	}
	if c.key != nil && slices.Equal(t.tracked.Order, t.comparableKey()) {
		c.limit = limit
	}
	if err := cmp.Or(l.openChunk(ctx, &c.chunk), l.guard.do(ctx, "COMMIT")); err != nil {
		return nil, err
	}
	if c.relation, err = t.result(c.columns); err == nil && t.state.Pending {
		err = l.readShadows(ctx, l.guard.session, t.tracked)
	}
	return c, err
}

// typedChunk implements [cdc.Chunk].
type typedChunk struct {
	chunk
	log      *changelog
	relation *relation
}

func (c *typedChunk) Next(ctx context.Context, at flow.Time) (bool, error) {
	size, err := c.next(ctx)
	if size == 0 {
		return false, err
	}
	l := c.log
	l.to.Bytes += size
	if err := c.relation.put(l.to.To.Next(), c.row, &l.texts); err != nil {
		l.reject(c.relation.badRecord(c.row, "a row of its snapshot", at, err))
	} else {
		l.to.To.Add(flow.Inserted, at)
	}
	return true, nil
}
