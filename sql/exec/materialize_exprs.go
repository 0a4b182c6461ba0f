package exec

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// materializeExprs appends non-deterministic values to each inserted row and stores them, so that the retraction of
// the row carries the same values.
type materializeExprs struct {
	base.Operator[table.Chunk]
	items []eval.Program
	// stored maps a row to its multiplicity followed by the values of its first copy. The values of copy n > 1 are
	// stored under the row followed by n. A retraction removes the last copy.
	stored *state.Maps[string, string, string]
	expiry *base.Expiry // of rows

	input       *base.ChangeBuilder
	values      *rowenc.Builder
	hashes      []flow.Hash
	name, entry []byte
}

func newMaterializeExprs(n *logical.MaterializeExprs) (*materializeExprs, error) {
	types := logical.ColumnTypes(n.Columns())
	width := len(n.Input.Columns())
	m := &materializeExprs{input: base.NewChangeBuilder(types[:width]), values: rowenc.NewBuilder(types[width:])}
	for _, item := range n.Items {
		p, err := eval.Compile(item.Expr, false)
		if err != nil {
			return nil, err
		}
		m.items = append(m.items, p)
	}
	return m, nil
}

func (m *materializeExprs) Open(ctx *operator.Context) (err error) {
	if err := m.Operator.Open(ctx); err != nil {
		return err
	}
	m.stored, err = state.NewMaps[string, string, string](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "materialized"})
	if err == nil {
		m.expiry, err = m.OpenExpiry(m, 0, m)
	}
	return err
}

func (m *materializeExprs) Inlet(flow.Port) any { return m }

func (m *materializeExprs) Receive(b *flow.Batch[rowenc.Encoded]) error {
	m.Metrics.RecordsIn.Add(int64(len(b.Values)))
	c := m.input.Decode(b.Values)
	evaluated, err := eval.EvaluateAll(m.items, &c)
	if err != nil {
		return err
	}
	m.hashes = m.hashes[:0]
	for i, h := range operator.HashesOf(b, base.HashRecords, m.hashes) {
		key, values := b.Values[i].Key, ""
		row, sign := rowenc.CutSign(b.Values[i].Row)
		if sign < 0 {
			values = m.retract(h, key, row)
		}
		if values == "" { // A changelog source may also retract a row that was inserted before the job started.
			m.entry = rowenc.AppendRow(m.entry[:0], m.values.Types, evaluated, i)
			values = string(m.entry)
		}
		if sign > 0 {
			m.insert(h, key, row, values)
		}
		m.values.Read(values, 0, len(m.items))
		m.values.Rows++
	}
	c.Columns = append(c.Columns[:len(c.Columns):len(c.Columns)], m.values.Take().Columns...)
	return m.Send(c)
}

func (m *materializeExprs) insert(h flow.Hash, key, row, values string) {
	m.expiry.Touch(h, key, row)
	first, ok := m.stored.Get(h, key, row)
	if !ok {
		m.storeFirst(h, key, row, 1, values)
		return
	}
	copies := rowenc.Uvarint(&first) + 1
	m.storeFirst(h, key, row, copies, first)
	m.stored.Put(h, key, m.nameOfCopy(row, copies), values)
}

// retract deletes the last copy of a row and returns its values, or "" if the row is not stored.
func (m *materializeExprs) retract(h flow.Hash, key, row string) string {
	first, ok := m.stored.Get(h, key, row)
	if !ok {
		return ""
	}
	copies := rowenc.Uvarint(&first)
	if copies == 1 {
		m.stored.Delete(h, key, row)
		m.expiry.Forget(h, key, row)
		return first
	}
	m.storeFirst(h, key, row, copies-1, first)
	name := m.nameOfCopy(row, copies)
	values, _ := m.stored.Get(h, key, name)
	m.stored.Delete(h, key, name)
	return values
}

func (m *materializeExprs) storeFirst(h flow.Hash, key, row string, copies uint64, values string) {
	m.entry = append(binary.AppendUvarint(m.entry[:0], copies), values...)
	m.stored.Put(h, key, row, string(m.entry))
}

// nameOfCopy returns a string that is valid until the next call.
func (m *materializeExprs) nameOfCopy(row string, n uint64) string {
	m.name = binary.AppendUvarint(append(m.name[:0], row...), n)
	return rowenc.Lent(m.name)
}

var _ base.Replayer = (*materializeExprs)(nil)

// Replay emits the current rows as insertions, with their stored values.
func (m *materializeExprs) Replay() (err error) {
	output := rowenc.NewBuilder(slices.Concat(m.input.Types, m.values.Types))
	width := len(m.input.Types)
	m.stored.EachKey(func(h flow.Hash, key string) bool {
		m.stored.Each(h, key, func(name, values string) bool {
			if copyNumber := output.Read(strings.Clone(name), 0, width); copyNumber == "" {
				rowenc.Uvarint(&values)
			}
			output.Read(strings.Clone(values), width, len(m.items))
			output.Rows++
			if output.Rows == eval.RowsPerChunk {
				err = m.Send(output.Take())
			}
			return err == nil
		})
		return err == nil
	})
	if err != nil {
		return err
	}
	return m.Send(output.Take())
}

var _ base.Expirer = (*materializeExprs)(nil)

func (m *materializeExprs) StoredKeys() []base.HashedKey { return base.KeysOfMaps(m.stored) }

func (m *materializeExprs) EachMember(h flow.Hash, key string, f func(string)) {
	rows := rowenc.NewBuilder(m.input.Types)
	m.stored.Each(h, key, func(name, _ string) bool {
		if copyNumber := rows.Read(name, 0, len(rows.Types)); copyNumber == "" {
			f(name)
		}
		rows.Lend()
		return true
	})
}

func (m *materializeExprs) Expire(h flow.Hash, key, row string) error {
	for more := true; more; {
		more = m.retract(h, key, row) != ""
	}
	return nil
}
