package postgres

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// A deferrable primary key may be duplicated within a transaction: UPDATE t SET id = id + 1 moves row 1 to key 2 before
// it moves row 2 away. A consumer that applies changes by key would take the second change for the deletion of the first
// row. The decoder therefore holds back each row that arrives at a key, and emits it as an insertion at the commit. A row
// that leaves a key is emitted as a deletion at once, unless it is a held row, which is dropped.
//
// SQL counts whole rows, so its tables need this only if it replaces rows by key; see [dbrow.ReusedKey].

// Limits of the memory for one transaction. Tests lower them.
var (
	maxHeldBytes    = 64 << 20
	maxReleasedKeys = 2 << 20
)

// heldRows are the rows that have arrived at a key in the current transaction.
type heldRows struct {
	rows  []heldRow
	index map[string][]int // into rows, by identity
	bytes int
	// released has the hashes of the keys whose rows had to be emitted before the commit.
	released map[uint64]struct{}
}

type heldRow struct {
	of     *relation // nil if the row has left its key again
	values []value
}

// beginHolding decides whether rows are held in the transaction that begins. One that was partly read must be decoded as
// it was before, because its position counts the changes.
func (d *decoder) beginHolding() {
	d.held = heldRows{}
	if d.at.Read == 0 {
		d.at.Holding = slices.ContainsFunc(d.tables, func(t *sourceTable) bool { return t.deferrableKey != nil })
	}
}

// identity encodes the key of a row, or all of its values.
func (r *relation) identity(row []value, onlyKey bool) []byte {
	renamed := slices.ContainsFunc(r.deferrableKey, func(k string) bool { return !slices.Contains(r.names, k) })
	id := binary.BigEndian.AppendUint32(nil, r.oid)
	for i, v := range row {
		if !onlyKey || renamed || slices.Contains(r.deferrableKey, r.names[i]) {
			id = append(binary.AppendUvarint(append(id, v.kind), uint64(len(v.data))), v.data...)
		}
	}
	return id
}

// changeWithDeferrableKey handles the change in d.old and d.new. whole indicates that the old row, if any, is complete.
func (d *decoder) changeWithDeferrableKey(r *relation, what byte, whole bool) error {
	if !whole { // Another unique index identifies the rows, so a held row could not be recognised.
		d.release()
		d.emitChange(r, what, d.old, d.new)
		return nil
	}
	for i := range d.new {
		if d.new[i].kind == 'u' && i < len(d.old) {
			d.new[i] = d.old[i]
		}
	}
	if what != 'I' && !d.held.drop(r.identity(d.old, false)) {
		key := r.identity(d.old, true)
		if _, released := d.held.released[xxh3.Hash(key)]; released || len(d.held.released) >= maxReleasedKeys {
			return flow.CodeSourceChanged.Wrap(userFailure("table %s has a deferrable primary key, and a transaction has moved more of "+
				"its rows than the source can reorder in memory", quoted(r.name)),
				dbrow.Resnapshot)
		}
		if what == 'U' && bytes.Equal(key, r.identity(d.new, true)) {
			d.emitChange(r, 'U', d.old, d.new)
			return nil
		}
		d.emitChange(r, 'D', d.old, nil)
	}
	if what == 'D' {
		return nil
	}
	d.held.add(r, d.new)
	if d.held.bytes >= maxHeldBytes {
		d.held.rememberKeys()
		d.release()
	}
	return nil
}

func (h *heldRows) add(r *relation, row []value) {
	row = slices.Clone(row)
	for i := range row {
		row[i].data = bytes.Clone(row[i].data)
	}
	if h.index == nil {
		h.index = map[string][]int{}
	}
	id := string(r.identity(row, false))
	h.index[id] = append(h.index[id], len(h.rows))
	h.rows = append(h.rows, heldRow{r, row})
	h.bytes += 2*len(id) + 32*len(row) + 96
}

// drop removes a held row, and reports whether there was one.
func (h *heldRows) drop(identity []byte) bool {
	at := h.index[string(identity)]
	if len(at) > 0 {
		h.rows[at[0]] = heldRow{}
		h.index[string(identity)] = at[1:]
	}
	return len(at) > 0
}

// rememberKeys records the keys of rows that are emitted early. A later change to one of them is ambiguous.
func (h *heldRows) rememberKeys() {
	if h.released == nil {
		h.released = map[uint64]struct{}{}
	}
	for _, row := range h.rows {
		if row.of != nil && len(h.released) < maxReleasedKeys {
			h.released[xxh3.Hash(row.of.identity(row.values, true))] = struct{}{}
		}
	}
}

// release emits the held rows.
func (d *decoder) release() {
	for _, row := range d.held.rows {
		if row.of != nil && !row.of.baseline.state.Pending {
			d.emitChange(row.of, 'I', nil, row.values)
		}
	}
	d.held = heldRows{released: d.held.released}
}
