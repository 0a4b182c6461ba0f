package mysql

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/connector/mysql/internal/ddl"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// databaseLog implements [replica.Log].
type databaseLog struct {
	binlog  *following
	source  databaseSource
	tracker *replica.Tracker
	tables  map[replica.Name]*replicatedTable
	// encoded is the JSON of tables, or "" if they have changed.
	encoded string

	// catalog is nil unless the binlog has yet to reach it. ddlRead indicates that a statement has not been passed on, and
	// replaced has the tables that it has dropped or replaced.
	catalog  *databaseCatalog
	ddlRead  bool
	replaced []replica.Name

	mark place
	// at is the end of the last event in its file, and lastCommit that of the last transaction.
	at, lastCommit place
	silent         time.Time // since when nothing has arrived, or zero

	side     *session // for the catalog and for locks, or nil
	chunks   *feed    // for snapshots, or nil
	old, row rowBuffer
}

func (s databaseSource) open(ctx context.Context, position []byte, t *replica.Tracker, task *operator.ReaderContext) (replica.Log, error) {
	var at databasePlace
	var stored []*replicatedTable
	err := unpack.Unmarshal(position, &at)
	if err == nil {
		err = json.Unmarshal([]byte(cmp.Or(at.Tables, "[]")), &stored)
	}
	if err != nil {
		return nil, flow.CodeStateUnusable.Wrap(userFailure("the position in the checkpoint cannot be decoded: %w", err),
			dbrow.Resnapshot)
	}
	l := &databaseLog{tracker: t, tables: map[replica.Name]*replicatedTable{}}
	if l.binlog, err = s.follow(ctx, at.Log, task.Log); err != nil {
		return nil, err
	}
	l.source, l.binlog.log.database = databaseSource{l.binlog.log.source, s.sql}, l
	for _, table := range stored {
		if t.Wants(table.Name) {
			table.restore()
			l.tables[table.Name] = table
		}
	}
	if err = l.readCatalog(ctx); err == nil {
		err = l.define()
	}
	if err != nil {
		return nil, errors.Join(s.failure("checking the tables", err), l.Close())
	}
	return l, nil
}

func (l *databaseLog) Close() error {
	l.Rest()
	return l.binlog.Close()
}

func (l *databaseLog) Watch(ctx context.Context) func() {
	_ = l.binlog.SetReadDeadline(time.Now().Add(silence))
	return l.binlog.within(ctx)
}

func (l *databaseLog) InTransaction() bool {
	d := l.binlog.log
	return d.open || d.next != nil || d.xa.committing != nil
}

func (l *databaseLog) CommitTime() flow.Time { return l.binlog.log.time }
func (*databaseLog) Committed([]byte)        {}
func (l *databaseLog) Reached() bool         { return l.covers(l.mark) }

// covers reports whether everything before a position has been read. One without GTIDs may follow the header of a file.
func (l *databaseLog) covers(p place) bool {
	return l.binlog.log.covers(p) || p.File != "" && l.at.File == p.File && l.at.Offset >= p.Offset
}

func (l *databaseLog) Position() ([]byte, error) {
	d := l.binlog.log
	if l.encoded == "" || d.Schema != "" { // The decoder sets its field when it has updated a definition.
		text, err := json.Marshal(l.sorted())
		if err != nil {
			return nil, err
		}
		l.encoded, d.Schema = string(text), ""
	}
	return msgpack.Marshal(&databasePlace{d.now(), l.encoded})
}

func (l *databaseLog) sorted() []*replicatedTable {
	return slices.SortedFunc(maps.Values(l.tables), func(a, b *replicatedTable) int { return compareNames(a.Name, b.Name) })
}

func (l *databaseLog) Next(ctx context.Context, deadline time.Time) (more bool, err error) {
	d, inside := l.binlog.log, l.InTransaction()
	if more, err = l.event(ctx, deadline); err != nil {
		return false, d.failure(fmt.Sprintf("reading the binlog after %v", d.now()), err)
	}
	if !more || l.InTransaction() {
		return more, nil
	}
	if inside {
		l.lastCommit = l.at
	}
	if l.ddlRead && !l.reflected() {
		err = l.readCatalog(ctx)
	}
	if err == nil && (l.ddlRead || l.catalog != nil && l.covers(l.catalog.after)) {
		err = l.define()
	}
	if err != nil {
		return false, d.failure("checking the tables", err)
	}
	return true, nil
}

func (l *databaseLog) event(ctx context.Context, deadline time.Time) (more bool, _ error) {
	f, d := l.binlog, l.binlog.log
	if err := f.rereadXA(ctx); err != nil {
		return false, err
	}
	if n, err := d.inner(nil); n > 0 || err != nil {
		return true, err
	}
	_, _ = f.in.Discard(f.used) // It has been buffered.
	f.used = 0
	if f.in.Buffered() == 0 {
		_ = f.SetReadDeadline(deadline)
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		_, err := f.in.Peek(1)
		_ = f.SetReadDeadline(time.Now().Add(silence))
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			if l.silent = cmp.Or(l.silent, time.Now()); time.Since(l.silent) < silence {
				return false, nil
			}
		}
		if err != nil {
			return false, err
		}
	}
	_, err := f.nextEvent(nil)
	l.silent = (time.Time{})
	l.at.Offset = d.end
	if l.at.File != d.file.name { // The event that names a file ends in the previous one.
		l.at = place{File: d.file.name}
	}
	return true, err
}

func (l *databaseLog) session(ctx context.Context) (c *session, err error) {
	if l.side == nil {
		if l.side, err = l.source.connect(ctx); err != nil {
			return nil, err
		}
	}
	return l.side, nil
}

func (l *databaseLog) readCatalog(ctx context.Context) error {
	c, err := l.session(ctx)
	if err != nil {
		return err
	}
	defer warnIfSlow(l.tracker.Log(), "mysql: waiting for the tables' definitions; DDL may hold a metadata lock (see SHOW PROCESSLIST)")()
	l.catalog, err = l.source.readDatabase(ctx, c, l.tracker)
	return err
}

// reflected reports whether the catalog was read after the statement that has just been read.
func (l *databaseLog) reflected() bool {
	if l.catalog == nil {
		return false
	}
	before, err := newReached(l.catalog.before, l.source.about.mariadb)
	return err == nil && before.covers(l.binlog.log.now())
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
	d := l.binlog.log
	l.ddlRead = false
	l.replaced = nil
	l.encoded = ""
	d.tables = nil
	d.schema.Tables = nil
	d.schema.writers = nil
	clear(d.of)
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
		logged := &sourceTable{name: nameOf(t.Name), replicated: t, types: map[string]string{}}
		for _, c := range t.Columns {
			logged.types[c.lower()] = c.DataType
		}
		d.tables, d.schema.Tables = append(d.tables, logged), append(d.schema.Tables, t.Tracked)
	}
	return nil
}

func (l *databaseLog) table(n ddl.Name) *replicatedTable {
	return l.tables[replica.Name{Schema: n.Database, Table: n.Table}]
}

// altered handles DDL or an administrative statement.
func (l *databaseLog) altered(changes []ddl.ColumnChange) {
	l.ddlRead = true
	for _, c := range changes {
		l.table(c.Table).apply(c)
	}
}

// handleFindings schedules the snapshots that a statement makes necessary.
func (l *databaseLog) handleFindings(findings []ddl.Finding) error {
	for _, f := range findings {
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
		case f.Effect == ddl.ValuesChanged, f.Effect == ddl.StatementFormat, f.Effect == ddl.CascadeAdded && !l.source.skipCascades:
			t.captured.Resync(replica.Reload, why)
		}
	}
	return nil
}

// isCopied reports whether the snapshot of a table has the current transaction.
func (l *databaseLog) isCopied(t *replicatedTable) bool {
	if t.copied != nil && (l.binlog.log.covers(*t.copied) || t.copied.File != "" && l.at.File == t.copied.File && l.at.Offset >= t.copied.Offset) {
		t.copied = nil
	}
	return t.copied != nil
}

// changes passes the rows of an event to the tracker.
func (l *databaseLog) changes(r *relation, what flow.ChangeKind, b []byte) (err error) {
	d, t := l.binlog.log, r.replicated
	d.Read++
	if l.tables[t.Name] != t || l.isCopied(t) {
		return nil
	}
	if r.bound != t.definition {
		var sure bool
		if r.to, sure = t.match(r.columns); !sure {
			t.captured.Resync(replica.Backfill, "the binlog has rows from before its columns got their present types")
		}
		r.bound = t.definition
	}
	for len(b) > 0 && err == nil {
		if what != flow.Inserted {
			if b, err = l.old.decode(&d.value, r, b); err != nil {
				return err
			}
		}
		if what == flow.Deleted {
			err = t.captured.Delete(l.old.values)
			continue
		}
		switch b, err = l.row.decode(&d.value, r, b); {
		case err != nil:
		case what == flow.Inserted:
			t.captured.Insert(l.row.values)
		default:
			err = t.captured.Update(l.old.values, l.row.values)
		}
	}
	return err
}

// omitted handles an event whose rows cannot be decoded.
func (l *databaseLog) omitted(r *relation, why string) {
	t := r.replicated
	l.binlog.log.Read++
	if l.tables[t.Name] == t && !l.isCopied(t) {
		t.captured.Resync(replica.Reload, why)
	}
}

// rowBuffer holds the text of one row.
type rowBuffer struct {
	values []replica.Value
	text   []byte
}

func (r *rowBuffer) reset(columns int) {
	r.values = append(r.values[:0], make([]replica.Value, columns)...)
	r.text = r.text[:0]
	if cap(r.text) > pageMemory {
		r.text = nil
	}
}

// set stores a value in PostgreSQL's text format. Earlier values keep the memory from which text may move.
func (r *rowBuffer) set(at int, v *value, kind table.Kind) {
	start := len(r.text)
	if kind == table.Bytes {
		r.text = hex.AppendEncode(append(r.text, `\x`...), v.text())
	} else {
		r.text = v.appendTo(r.text)
		if kind == table.Instant {
			r.text = append(r.text, "+00"...)
		}
	}
	r.values[at] = replica.Value{State: replica.Present, Text: r.text[start:]}
}

// decode reads a row of the binlog, and returns what follows it.
func (r *rowBuffer) decode(v *value, from *relation, b []byte) (rest []byte, err error) {
	r.reset(len(from.bound.Columns))
	nulls, b := b[:(len(from.columns)+7)/8], b[(len(from.columns)+7)/8:]
	for i, at := range from.to {
		if nulls[i/8]&(1<<(i%8)) != 0 {
			continue
		}
		b, err = from.columns[i].logged(v, b)
		if at < 0 {
			continue
		} else if err != nil {
			return nil, userFailure("column %q of table %v: %w", from.columns[i].name, from.name, err)
		}
		r.set(at, v, from.bound.Columns[at].Type.Kind)
	}
	return b, nil
}
