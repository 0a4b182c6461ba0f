package mysql

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// databaseLog implements [replica.Log].
type databaseLog struct {
	binlogReader
	tracker *replica.Tracker
	tables  map[replica.Name]*replicatedTable
	// encoded is the stored form of tables.
	encoded string

	// catalog is nil unless the binlog has yet to reach it. ddlRead indicates that a statement has not been passed on, and
	// replaced has the tables that it has dropped or replaced.
	catalog  *databaseCatalog
	ddlRead  bool
	replaced []replica.Name

	before, after rowBuffer
}

func (s *source) openDatabase(ctx context.Context, position []byte, t *replica.Tracker, task *operator.ReaderContext) (replica.Log, error) {
	var at databasePlace
	var stored []*replicatedTable
	err := unpack.Unmarshal(position, &at)
	if err == nil {
		err = replica.DecodeTables(at.Tables, &stored)
	}
	if err != nil {
		return nil, cdc.Undecodable(err)
	}
	l := &databaseLog{tracker: t, tables: map[replica.Name]*replicatedTable{}}
	for _, r := range stored {
		if t.Wants(r.Name) {
			r.restore()
			l.tables[r.Name] = r
		}
	}
	return l, l.dial(ctx, s, at.Log, task.Log, func(*session) error {
		l.consumer = l
		l.ddlRead = true
		return l.settle(ctx)
	})
}

func (*databaseLog) Committed([]byte) {}

func (l *databaseLog) Position() ([]byte, error) {
	if !l.schema.stored {
		text, err := l.tracker.EncodeTables(l.sorted())
		if err != nil {
			return nil, err
		}
		l.encoded = text
		l.schema.stored = true
	}
	return msgpack.Marshal(&databasePlace{l.now(), l.encoded})
}

func (l *databaseLog) sorted() []*replicatedTable {
	return slices.SortedFunc(maps.Values(l.tables), func(a, b *replicatedTable) int { return compareNames(a.Name, b.Name) })
}

func (l *databaseLog) settle(ctx context.Context) (err error) {
	if l.ddlRead && !l.reflected() {
		err = l.readCatalog(ctx)
	}
	if err == nil && (l.ddlRead || l.catalog != nil && l.covers(l.catalog.after)) {
		err = l.define()
	}
	return err
}

func (l *databaseLog) readCatalog(ctx context.Context) error {
	c, err := l.session(ctx)
	if err != nil {
		return err
	}
	defer warnIfSlow(l.logger)()
	l.catalog, err = l.readDatabase(ctx, c, l.tracker)
	return err
}

// reflected reports whether the catalog was read after the statement that has just been read.
func (l *databaseLog) reflected() bool {
	if l.catalog == nil {
		return false
	}
	before, err := newReached(l.catalog.before, l.about.mariadb)
	return err == nil && before.covers(l.now())
}

// define passes the definitions of the tables to the tracker. Once the binlog has reached the catalog, it also adopts that,
// with its new tables.
func (l *databaseLog) define() error {
	now := l.catalog
	for _, n := range l.replaced {
		if now.tables[n] == nil {
			l.tracker.Forget(n, "was dropped or renamed")
		} else if err := l.tracker.Replace(n); err != nil {
			return err
		}
	}
	reached := l.covers(now.after)
	if reached {
		maps.DeleteFunc(l.tables, func(n replica.Name, _ *replicatedTable) bool { return now.tables[n] == nil })
		for n, f := range now.tables {
			if l.tables[n] == nil {
				l.tables[n] = newReplicatedTable(f)
			} else if f.problem == nil {
				l.tables[n].adopt(f)
			}
		}
		l.catalog = nil
		l.tracker.Listed(func(n replica.Name) bool { return now.tables[n] != nil })
	}
	l.ddlRead = false
	l.replaced = nil
	l.schema.stored = false
	l.schema.Tables = nil
	clear(l.followed)
	for _, t := range l.sorted() {
		var err error
		if t.captured, err = l.tracker.Define(t.define(now.tables[t.Name], now)); err != nil {
			return err
		}
		if t.captured == nil {
			delete(l.tables, t.Name)
			continue
		}
		if t.backfill != "" {
			t.captured.Resync(replica.Backfill, t.backfill)
			t.backfill = ""
		}
		logged := &sourceTable{name: nameOf(t.Name), replicated: t, tracked: t.Tracked, types: map[string]string{}}
		for _, c := range t.Columns {
			logged.types[c.lower()] = c.DataType
		}
		l.follow(logged)
	}
	return nil
}

func (l *databaseLog) table(n ddl.Name) *replicatedTable {
	return l.tables[replica.Name{Schema: n.Database, Table: n.Table}]
}

// mayWant reports whether DDL on a table can concern the job. Other DDL, such as that of a target on the same server, must not cause
// a pass over all tables.
func (l *databaseLog) mayWant(n ddl.Name) bool {
	return l.about.fold || l.table(n) != nil || l.tracker.Wants(replica.Name{Schema: n.Database, Table: n.Table}) || transientName.MatchString(n.Table)
}

// executed schedules the snapshots that a statement makes necessary.
func (l *databaseLog) executed(_ ddl.Statement, result ddl.Result) error {
	if result.Kind == ddl.Other && (result.Scope == nil || slices.ContainsFunc(result.Scope, l.mayWant)) {
		l.ddlRead = true
	}
	for _, c := range result.Renamed {
		l.tracker.ColumnRenamed(replica.Name{Schema: c.Table.Database, Table: c.Table.Table}, c.From, c.To)
	}
	for _, c := range result.Columns {
		l.table(c.Table).apply(c)
	}
	for _, f := range result.Findings {
		t := l.table(f.Table)
		why := "the binlog has a statement whose effect it does not record: " + f.Reason
		switch {
		case t == nil || l.isCopied(t) && !f.Replaced:
		case f.Truncated:
			if err := t.captured.Truncate(); err != nil {
				return err
			}
		case f.Replaced:
			l.replaced = append(l.replaced, t.Name)
			delete(l.tables, t.Name)
		case f.Effect == ddl.RowsReplaced:
			t.captured.RowsRemoved(why)
		case f.Effect == ddl.ValuesChanged && t.index(f.Column) >= 0 && !slices.Contains(t.Key, t.Columns[t.index(f.Column)].ID):
			t.captured.Resync(replica.Backfill, why)
		case f.Effect == ddl.ValuesChanged, f.Effect == ddl.StatementFormat, f.Effect == ddl.CascadeAdded && !l.skipCascades:
			t.captured.Resync(replica.Reload, why)
		}
	}
	return nil
}

// isCopied reports whether the snapshot of a table has the current transaction.
func (l *databaseLog) isCopied(t *replicatedTable) bool {
	if t.copied != nil && l.covers(*t.copied) {
		t.copied = nil
	}
	return t.copied != nil
}

func (l *databaseLog) bind(r *relation) (bool, error) {
	t := r.replicated
	l.Read++
	if l.tables[t.Name] != t || l.isCopied(t) {
		return false, nil
	}
	if r.err != nil {
		return false, r.err
	}
	if r.bound != t.definition {
		var sure bool
		if r.to, sure = t.match(r.columns); !sure {
			t.captured.Resync(replica.Backfill, "the binlog has rows from before its columns got their present types")
		}
		r.bound = t.definition
	}
	return true, nil
}

func (l *databaseLog) change(r *relation, old, row image) error {
	switch err := cmp.Or(l.before.set(r, old), l.after.set(r, row)); {
	case err != nil:
		return err
	case row == nil:
		return r.replicated.captured.Delete(l.before.values)
	case old != nil:
		return r.replicated.captured.Update(l.before.values, l.after.values)
	}
	r.replicated.captured.Insert(l.after.values)
	return nil
}

func (*databaseLog) partial(r *relation, variable, wanted string) error {
	r.replicated.captured.Resync(replica.Reload, fmt.Sprintf("the binlog has partial rows, because a session did not have %s = %s", variable, wanted))
	return nil
}

// rowBuffer holds the text of one row.
type rowBuffer struct {
	values []replica.Value
	text   []byte
}

// set converts an image, unless it is nil. Earlier values keep the memory from which text may move.
func (r *rowBuffer) set(from *relation, m image) error {
	if m == nil {
		return nil
	}
	r.values = append(r.values[:0], make([]replica.Value, len(from.bound.Columns))...)
	r.text = r.text[:0]
	if cap(r.text) > cdc.PageBytes {
		r.text = nil
	}
	for i, at := range from.to {
		v := &m[i]
		if at < 0 || v.form == 0 {
			continue
		} else if v.err != nil {
			return userFailure("column %q of table %v: %w", from.columns[i].name, from.name, v.err)
		}
		start := len(r.text)
		r.text = v.appendAs(r.text, from.bound.Columns[at].Type.Kind)
		r.values[at] = replica.Value{State: replica.Present, Text: r.text[start:]}
	}
	return nil
}
