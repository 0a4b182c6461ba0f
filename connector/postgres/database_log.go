package postgres

import (
	"cmp"
	"context"
	"slices"

	"github.com/weirflow/weir/connector/internal/cdc"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// databaseLog implements [replica.Log], and is the consumer of its reader. It needs pgoutput's text format.
type databaseLog struct {
	*walReader
	catalog       *databaseCatalog
	before, after []replica.Value
	// removing indicates that removed partitions wait for the mark.
	removing bool
}

// replicatedRelation is the part of a relation that a replication uses.
type replicatedRelation struct {
	// to is the result of [replicatedTable.match] for the definition bound.
	bound *replica.Definition
	to    []int
	// keyed indicates that the replica identity includes the definition's key.
	keyed bool
}

func (s *source) openDatabase(ctx context.Context, position []byte, t *replica.Tracker, task *operator.ReaderContext) (replica.Log, error) {
	var at place
	var stored []*replicatedTable
	err := unpack.Unmarshal(position, &at)
	if err == nil {
		err = replica.DecodeTables(at.Tables, &stored)
	}
	if err != nil {
		return nil, cdc.Undecodable(err)
	}
	c := s.newDatabaseCatalog(at, t, stored)
	l := &databaseLog{walReader: newWALReader(c.watcher, at), catalog: c}
	l.consumer = l
	return l, l.resume(ctx, task, func() (bool, error) {
		l.settings += "; SET " + c.encoding()
		return true, c.check(ctx)
	})
}

func (l *databaseLog) Position() ([]byte, error) {
	for _, t := range l.catalog.tables {
		if len(t.Former) > 0 && t.Former[len(t.Former)-1].Until <= l.at.LSN {
			t.Former = nil
			l.catalog.modified = true
		}
	}
	return l.catalog.position(l.at)
}

func (l *databaseLog) Committed(position []byte) {
	var at struct {
		LSN uint64 `msgpack:"lsn"`
	}
	if unpack.Unmarshal(position, &at) == nil {
		l.walReader.Committed(place{LSN: at.LSN})
	}
}

func (*databaseLog) begin()                              {}
func (*databaseLog) commit()                             {}
func (*databaseLog) describeType(uint32, string, string) {}
func (*databaseLog) describe(_, _ *relation) error       { return nil }
func (l *databaseLog) empty() bool                       { return l.catalog.tracker.Empty() }

func (l *databaseLog) truncate(r *relation) error {
	if t := l.table(r.oid); t != nil {
		return t.captured.Truncate()
	}
	return nil
}

// table returns a replicated table, unless it has no key and its snapshot has the current transaction.
func (l *databaseLog) table(oid uint32) *replicatedTable {
	t := l.catalog.tables[oid]
	if t == nil {
		return nil
	}
	seen, certain := t.Baseline.window.sees(l.current)
	if !certain {
		t.captured.Resync(replica.Reload, uncertainChunk)
	}
	if seen {
		return nil
	}
	return t
}

// admit checks a change after a Relation message, and binds the columns.
func (l *databaseLog) admit(t *replicatedTable, r *relation) error {
	g := l.guard
	from := cmp.Or(g.described, r)
	g.resync = func(_ operation, cause string) {
		if !slices.ContainsFunc(t.Removed, func(p partitionBaseline) bool { return p.OID == from.oid }) {
			t.captured.RowsRemoved(cause)
		}
	}
	if err := g.admitPartition(t.Baseline, from); err != nil || r.bound == t.definition {
		return err
	}
	var sure bool
	if r.to, sure = t.match(r.logged, uint64(l.current.commit)); !sure && !g.checked {
		return errUnchecked
	}
	r.bound, r.keyed = t.definition, !slices.ContainsFunc(t.definition.Key, func(key int) bool {
		i := slices.Index(r.to, key)
		return i < 0 || !r.key[i]
	})
	if !sure {
		t.captured.Resync(replica.Backfill, "its columns were altered several times, so the WAL does not identify all of them")
	}
	return nil
}

func (l *databaseLog) change(r *relation, what, form byte) error {
	t := l.table(r.oid)
	if t == nil {
		return nil
	}
	if l.guard.described != nil || r.bound != t.definition {
		if err := l.admit(t, r); err != nil {
			return err
		}
	}
	var old []replica.Value
	if form != 'N' {
		l.before = r.decode(l.before, l.old)
		old = l.before
	}
	if what == 'D' {
		return t.captured.Delete(old)
	}
	l.after = r.decode(l.after, l.new)
	if what == 'I' {
		t.captured.Insert(l.after)
		return nil
	}
	if !r.keyed {
		t.captured.Resync(replica.Reload, "an update was logged with another replica identity than its key")
	}
	if !l.catalog.checked && slices.ContainsFunc(l.after, func(v replica.Value) bool { return v.State == replica.Unchanged }) {
		t.captured.Resync(replica.Backfill, "the WAL omits a large value of a transaction that other sessions do not see yet")
	}
	return t.captured.Update(old, l.after)
}

// decode returns a tuple with the columns of the table's definition.
func (r *replicatedRelation) decode(row []replica.Value, tuple []value) []replica.Value {
	row = append(row[:0], make([]replica.Value, len(r.bound.Columns))...)
	for i, v := range tuple {
		switch at := r.to[i]; {
		case at < 0:
		case v.kind == 't':
			row[at] = replica.Value{State: replica.Present, Text: v.data}
		case v.kind == 'u':
			row[at].State = replica.Unchanged
		}
	}
	return row
}
