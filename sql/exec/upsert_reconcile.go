package exec

import (
	"errors"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// After an edit that changes the input of an upsert materializer, the sink still has the rows of the previous query, and
// no retraction for them will arrive. The materializer marks and sweeps. It forgets the rows of its input, which makes
// all keys stale, and upserts the keys that the new query produces. At the first barrier, which follows the results that
// the operators upstream have re-emitted, it deletes the keys that are still stale. A transactional sink therefore
// changes from the old result to the new one in one commit, and a key that is in both is never deleted.

// maxScanBytes bounds the entries that a scan of the state collects, because it cannot modify the state while it runs.
const maxScanBytes = 16 << 20

// scanned collects entries of a state.
type scanned struct {
	entries []scannedEntry
	bytes   int
}

type scannedEntry struct {
	hash     flow.Hash
	key, row string
}

// add reports whether there is capacity for more entries.
func (s *scanned) add(h flow.Hash, key, row string) bool {
	s.entries = append(s.entries, scannedEntry{h, strings.Clone(key), strings.Clone(row)})
	s.bytes += len(key) + len(row) + 48
	return !s.full()
}

func (s *scanned) full() bool { return s.bytes >= maxScanBytes }

var _ base.Replayer = (*upsertMaterializer)(nil)

// Replay is the materializer's transition.
func (m *upsertMaterializer) Replay() error {
	for m.reconciling = true; ; {
		var s scanned
		m.rows.EachKey(func(h flow.Hash, key string) bool { return s.add(h, key, "") })
		for _, e := range s.entries {
			m.rows.Clear(e.hash, e.key)
		}
		if err := m.State.Err(); err != nil || !s.full() {
			return err
		}
	}
}

// Barrier ends a reconciliation.
func (m *upsertMaterializer) Barrier(flow.Barrier) ([]byte, error) { return nil, m.sweep() }

// EndInput ends a reconciliation.
func (m *upsertMaterializer) EndInput(flow.Port) error { return m.sweep() }

// sweep deletes the stale keys.
func (m *upsertMaterializer) sweep() error {
	for m.reconciling {
		var s scanned
		m.sent.Each(func(h flow.Hash, key string, _ struct{}, row *string) bool {
			return m.rows.Len(h, key) > 0 || s.add(h, key, *row)
		})
		for entries := range slices.Chunk(s.entries, eval.RowsPerChunk) {
			for _, e := range entries {
				m.sent.Delete(e.hash, e.key, struct{}{})
			}
			if err := m.Send(m.deletes(entries)); err != nil {
				return err
			}
		}
		if err := m.State.Err(); err != nil {
			return err
		}
		m.reconciling = s.full()
	}
	return nil
}

// deletes converts stale rows to deletes with the current columns. A column that the previous query lacked is NULL. The
// keys in the state cannot serve, because they are normalised: 1.50 is stored as 1.5.
func (m *upsertMaterializer) deletes(entries []scannedEntry) table.Chunk {
	previous := rowenc.NewBuilder(logical.ColumnTypes(m.of.Previous))
	for _, e := range entries {
		previous.Read(e.row, 0, len(m.of.Previous))
		previous.Rows++
	}
	old := previous.Take()
	out := table.Chunk{Rows: old.Rows, Gone: slices.Repeat([]bool{true}, old.Rows)}
	for _, c := range m.of.Columns() {
		if i := slices.IndexFunc(m.of.Previous, func(p table.Column) bool { return p.Name == c.Name && p.Type.Equal(c.Type) }); i >= 0 {
			out.Columns = append(out.Columns, old.Columns[i])
		} else {
			out.Columns = append(out.Columns, eval.NullVector(c.Type, old.Rows))
		}
	}
	return out
}

// checkKey verifies, by one stored row, that the state was written with the plan's columns and primary key. The plan
// proves that, except for a job of version 1, which did not store them.
func (m *upsertMaterializer) checkKey() (err error) {
	columns := m.of.Columns()
	keyNames := make([]string, len(m.of.Sink.Key))
	for i, c := range m.of.Sink.Key {
		keyNames[i] = columns[c].Name
	}
	if m.Edited() {
		columns = m.of.Previous
	}
	m.sent.Each(func(_ flow.Hash, key string, _ struct{}, row *string) bool {
		if !hasKey(*row, columns, keyNames, key) {
			err = &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeStateUnusable.Wrap(
				errors.New("the job's state was written with other columns or another primary key than the target has now"),
				flow.StartFresh.Remedy().Prefix("run the job once with its previous SQL and edit it afterwards, or "))}
		}
		return false
	})
	return err
}

// hasKey reports whether an encoded row has exactly the given columns, and the given key.
func hasKey(row string, columns []table.Column, keyNames []string, key string) (ok bool) {
	defer func() { ok = recover() == nil && ok }() // The decoder trusts its input.
	b := rowenc.NewBuilder(logical.ColumnTypes(columns))
	rest := b.Read(row, 0, len(columns))
	b.Rows++
	values, want := b.Take().Columns, []byte{1}
	for _, name := range keyNames {
		if i := (&table.Schema{Columns: columns}).Find(name); values[i].Null(0) {
			want = append(want, 0)
		} else {
			want = rowenc.AppendKey(append(want, 1), columns[i].Type, &values[i], 0)
		}
	}
	return rest == "" && string(want) == key
}
