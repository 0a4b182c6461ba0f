package exec

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// upsertMaterializer turns a retraction stream into upserts and deletes by the sink's primary key. The rows of a key may
// come from several subtasks, so a retraction may arrive after the row that replaces it. The operator therefore counts
// the rows of each key, and emits the latest one that has not been retracted. Directly after a CDC table, changes are
// applied by key: a retraction removes the only row of its key even if their other columns differ.
//
// After an edit that changes its input, the input starts again from an empty result, and the operator reconciles the
// sink: see upsert_reconcile.go.
type upsertMaterializer struct {
	base.Operator[table.Chunk]
	of    *physical.Operator
	sink  *upsertSink
	width int
	build *base.ChangeBuilder
	// replaces indicates that an insertion replaces the rows of its key; see upsert_reused_key.go.
	replaces bool

	rows   *state.Maps[string, string, int64]     // by key: how often each row is in the input
	sent   *state.Cells[string, struct{}, string] // by key: the row that the sink has
	expiry *base.Expiry
	// reconciling indicates that sent may have stale rows: those of the previous query, whose keys are not in rows.
	reconciling bool
	sameLayout  bool // stale rows have the columns of the current ones

	// The following fields describe the current batch.
	hashes  []flow.Hash
	indexes map[string]int // into keys
	keys    []upsertKey
}

// upsertKey holds the changes of one key in a batch.
type upsertKey struct {
	key      string
	hash     flow.Hash
	inserted []string
	stale    bool // the key had no rows of the current query
}

func newUpsertMaterializer(o *physical.Operator, sink *upsertSink, replaces bool) *upsertMaterializer {
	columns := o.Columns()
	return &upsertMaterializer{of: o, sink: sink, width: len(columns), build: base.NewChangeBuilder(logical.ColumnTypes(columns)),
		replaces:   replaces,
		indexes:    map[string]int{},
		sameLayout: slices.EqualFunc(columns, o.Previous, func(a, b table.Column) bool { return a.Name == b.Name && a.Type.Equal(b.Type) })}
}

func (m *upsertMaterializer) Open(ctx *operator.Context) (err error) {
	ctx.Task.Mail(m.checkKey) // before the transition
	if err := m.Operator.Open(ctx); err != nil {
		return err
	}
	ctx.Task.Mail(m.resync) // after the transition
	if m.rows, err = state.NewMaps[string, string, int64](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "rows"}); err != nil {
		return err
	}
	m.sent, err = state.NewCells[string, struct{}, string](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "sent"})
	if err == nil {
		m.expiry, err = m.OpenExpiry(m, 0, m)
	}
	return err
}

func (m *upsertMaterializer) Inlet(flow.Port) any { return m }

func (m *upsertMaterializer) Receive(b *flow.Batch[rowenc.Encoded]) error {
	m.Metrics.RecordsIn.Add(int64(len(b.Values)))
	m.hashes = m.hashes[:0]
	hashes := operator.HashesOf(b, base.HashRecords, m.hashes)
	clear(m.indexes)
	m.keys = m.keys[:0]
	for i, p := range b.Values {
		h := hashes[i]
		at, known := m.indexes[p.Key]
		if !known {
			at = len(m.keys)
			m.indexes[p.Key], m.keys = at, slices.Grow(m.keys, 1)[:at+1]
			m.keys[at] = upsertKey{key: p.Key, hash: h, inserted: m.keys[at].inserted[:0],
				stale: m.reconciling && m.rows.Len(h, p.Key) == 0}
		}
		row, by := rowenc.CutSign(p.Row)
		if m.replaces && by > 0 {
			m.rows.Clear(h, p.Key)
		}
		switch before, _ := m.rows.Get(h, p.Key, row); {
		case before+by == 0:
			m.rows.Delete(h, p.Key, row)
			m.expiry.Forget(h, p.Key, row)
		case by < 0 && before == 0 && m.HasTTL():
			m.retractExpired(h, p.Key, row)
		case before+by > 0 || by > 0 || !m.ReadsCDC(0):
			m.rows.Put(h, p.Key, strings.Clone(row), before+by)
			m.expiry.Touch(h, p.Key, row)
		case !m.retractByKey(h, p.Key):
			return m.Unmatched(0)
		}
		if by > 0 {
			m.keys[at].inserted = append(m.keys[at].inserted, row)
		}
	}
	for i := range m.keys {
		if err := m.update(&m.keys[i]); err != nil {
			return err
		}
		clear(m.keys[i].inserted) // The rows refer to the memory of the batch.
	}
	return m.Send(m.build.Take())
}

// retractByKey removes the row of a key, and reports whether the key had exactly one.
func (m *upsertMaterializer) retractByKey(h flow.Hash, key string) bool {
	rows := int64(0)
	m.rows.Each(h, key, func(_ string, times int64) bool {
		rows += times
		return true
	})
	if rows == 1 {
		m.rows.Clear(h, key)
	}
	return rows == 1
}

// update emits the upsert or delete that brings the sink's row for a key up to date.
func (m *upsertMaterializer) update(k *upsertKey) error {
	sent, hasSent := "", false
	if p := m.sent.Find(k.hash, k.key, struct{}{}); p != nil && (!k.stale || m.sameLayout) {
		sent = *p
		hasSent = true
	}
	row, found := m.current(k, sent)
	switch {
	// A stale key is always written: if the job started from a savepoint, the sink may have a later row than sent.
	case !found && !hasSent, found && hasSent && row == sent && !k.stale && (!m.sink.collated || len(k.inserted) == 0):
		return nil
	case !found:
		m.sent.Delete(k.hash, k.key, struct{}{})
		return m.emit(sent, true)
	}
	if hasSent && m.of.Sink.UpdateBefore {
		if err := m.emit(sent, true); err != nil {
			return err
		}
	}
	m.sent.Put(k.hash, k.key, struct{}{}, strings.Clone(row))
	return m.emit(row, false)
}

// current chooses a row of a key: the latest of the batch, or else the one that the sink has, or else the greatest.
func (m *upsertMaterializer) current(k *upsertKey, sent string) (row string, found bool) {
	for _, row := range slices.Backward(k.inserted) {
		if times, _ := m.rows.Get(k.hash, k.key, row); times > 0 {
			return row, true
		}
	}
	if times, _ := m.rows.Get(k.hash, k.key, sent); times > 0 {
		return sent, true
	}
	m.rows.Each(k.hash, k.key, func(other string, times int64) bool {
		if times > 0 && (!found || other > row) {
			row = other
			found = true
		}
		return true
	})
	return row, found
}

func (m *upsertMaterializer) emit(row string, deleted bool) error {
	m.build.Read(row, 0, m.width)
	m.build.EndRow(deleted)
	if m.build.Rows == eval.RowsPerChunk {
		return m.Send(m.build.Take())
	}
	return nil
}
