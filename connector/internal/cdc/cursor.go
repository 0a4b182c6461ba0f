package cdc

import (
	"context"
	"slices"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// While a table is loaded, a change belongs to the changelog only if its row does not follow the cursor. Only the server knows the
// order of all types and collations, and one query for each change would not keep up with a busy table. The log therefore adds
// each row to the page, and the server compares the keys of a whole page before the rows that follow the cursor are removed.

// One query compares up to comparedKeys, and ends with the key that makes it reach comparedBytes.
const (
	comparedKeys  = 512
	comparedBytes = 256 << 10
)

// doubts are the rows of a page that may follow a cursor.
type doubts struct {
	rows []doubt
	keys []byte
	// omitted has the indexes in the page of those that do, in ascending order.
	omitted []int
}

type doubt struct {
	row    int
	table  *Table
	seen   bool
	cursor [][]byte
	key    []byte
}

// Omits reports whether the changelog has none of a transaction's changes of the table. seen indicates that the table's last chunk
// has seen the transaction.
func (t *Table) Omits(seen bool) bool { return seen && t.before == nil }

// Restricts reports whether the log must pass each row of such a transaction to [Table.Restrict].
func (t *Table) Restricts(seen bool) bool { return seen || t.Cursor != nil }

// Restrict removes the row that was added last at the end of the page, if a chunk has seen its change or will see it. Only
// [Loader.Follow] interprets the key, which is copied.
func (t *Table) Restrict(seen bool, key []byte) {
	d := &t.of.doubts
	cursor := t.Cursor
	if seen {
		cursor = t.before
	}
	d.keys = append(d.keys, key...)
	d.rows = append(d.rows, doubt{t.of.rows() - 1, t, seen, cursor, d.keys[len(d.keys)-len(key):]})
}

// resolveDoubts finds the rows to omit. A table's cursors do not advance within a page of the log.
func (c *Changelog) resolveDoubts(ctx context.Context) error {
	d := &c.doubts
	for len(d.rows) > 0 {
		first := d.rows[0]
		rows, keys := d.take(first.table, first.seen)
		follow, err := c.loader.Follow(ctx, slices.Index(c.Tables, first.table), keys, first.cursor)
		if err := first.table.failIfPermanent(err); err != nil {
			return err
		}
		for i, row := range rows {
			if err != nil || follow[i] {
				d.omitted = append(d.omitted, row)
			}
		}
	}
	slices.Sort(d.omitted)
	return nil
}

// take removes the doubts for one query.
func (d *doubts) take(t *Table, seen bool) (rows []int, keys [][]byte) {
	size := 0
	d.rows = slices.DeleteFunc(d.rows, func(r doubt) bool {
		if r.table != t || r.seen != seen || len(keys) == comparedKeys || size >= comparedBytes {
			return false
		}
		rows = append(rows, r.row)
		keys = append(keys, r.key)
		size += len(r.key)
		return true
	})
	return rows, keys
}

// doubtfulPage is the [dbrow.To] of a changelog.
type doubtfulPage[T, P any] struct {
	dbrow.Changes[T, P]
	doubts *doubts
	// rejected has the bad records whose position in the page is not known yet.
	rejected []operator.BadRecord
}

func (p *doubtfulPage[T, P]) Undo() {
	p.Changes.Undo()
	if last := len(p.doubts.rows) - 1; last >= 0 && p.doubts.rows[last].row == p.Page.Len() {
		p.doubts.rows = p.doubts.rows[:last]
	}
}

func (p *doubtfulPage[T, P]) Refuse(bad operator.BadRecord) {
	if len(p.doubts.rows) == 0 {
		p.Page.Refuse(bad)
	} else {
		p.rejected = append(p.rejected, bad)
	}
}

// finish removes the omitted rows.
func (p *doubtfulPage[T, P]) finish() {
	if len(p.doubts.omitted) > 0 {
		omit(&p.Page.Batch, p.doubts.omitted)
	}
	for _, bad := range p.rejected {
		p.Page.Refuse(bad)
	}
	p.rejected = nil
	*p.doubts = doubts{}
}

// omit removes some changes. An update of which one row remains becomes a deletion or an insertion.
func omit[T any](b *flow.Batch[flow.Change[T]], rows []int) {
	for _, i := range rows {
		switch kind := b.Values[i].Kind; {
		case kind == flow.UpdatedFrom:
			b.Values[i+1].Kind = flow.Inserted
		case kind == flow.UpdatedTo && i > 0 && b.Values[i-1].Kind == flow.UpdatedFrom:
			b.Values[i-1].Kind = flow.Deleted
		}
	}
	b.Values = without(b.Values, rows)
	b.Times = without(b.Times, rows)
}

func without[T any](all []T, indexes []int) []T {
	kept := all[:0]
	for i, v := range all {
		if len(indexes) > 0 && indexes[0] == i {
			indexes = indexes[1:]
		} else {
			kept = append(kept, v)
		}
	}
	clear(all[len(kept):])
	return kept
}
