package replica

import (
	"maps"
	"slices"
)

// Batch is rows of one table with the same operation, of which no two have the same key. It is valid during the call that
// receives it, but the text of its values stays valid.
type Batch struct {
	// Op is Insert, Upsert, Update, Delete or CopyNew.
	Op Op
	// Columns has the indexes of the columns that have values.
	Columns []int
	// Rows have all columns of the table.
	Rows [][]Value
	// earlier indicates rows of a table with soft deletes that precede its latest reload.
	earlier bool
}

// batchValues bounds the values in a batch, each of which takes more memory than its text.
const batchValues = 32 << 10

// reducer converts a run to batches with the last change of each key. Deletions come first, because the target may regard
// two different keys as equal.
type reducer struct {
	changes []reduced
	byKey   map[string]int
	keys    arena
	scratch []byte
	values  []Value
	batch   Batch
}

type reduced struct {
	op  Op
	row []byte
}

func (d *reducer) reduce(data []byte, r *loadedRun, to *Table, write func(*Batch) error) error {
	defer func() { clear(d.changes); clear(d.byKey); clear(d.values[:cap(d.values)]) }()
	if err := d.collect(data, r); err != nil {
		return err
	}
	from := make([]int, len(to.Columns))
	for i, c := range to.Columns {
		from[i] = r.table.index(c.ID)
	}
	row := make([]Value, len(r.table.Columns))
	// group writes the changes that match. Their rows have been decoded before.
	group := func(op Op, columns []int, changes []reduced) error {
		d.batch = Batch{Op: op, Columns: columns, Rows: d.batch.Rows[:0]}
		d.values = slices.Grow(d.values[:0], min(len(changes)*len(from), batchValues+len(from)))
		for _, c := range changes {
			if c.op != op {
				continue
			}
			_, _ = decodeRow(row, c.row)
			start := len(d.values)
			for _, i := range from {
				if i < 0 {
					d.values = append(d.values, Value{})
				} else {
					d.values = append(d.values, row[i])
				}
			}
			d.batch.Rows = append(d.batch.Rows, d.values[start:])
			if len(d.values) >= batchValues {
				if err := write(&d.batch); err != nil {
					return err
				}
				d.batch.Rows = d.batch.Rows[:0]
				d.values = d.values[:0]
			}
		}
		if len(d.batch.Rows) == 0 {
			return nil
		}
		return write(&d.batch)
	}
	if err := group(Delete, to.Key, d.changes); err != nil {
		return err
	}
	for _, op := range []Op{Upsert, Insert, CopyNew} {
		if err := group(op, to.All(), d.changes); err != nil {
			return err
		}
	}
	partial := d.partialUpdates(row, from)
	for _, mask := range slices.Sorted(maps.Keys(partial)) {
		columns := slices.DeleteFunc(to.All(), func(i int) bool { return mask[i] != 0 })
		if err := group(Update, columns, partial[mask]); err != nil {
			return err
		}
	}
	return nil
}

// collect sets changes to the last change of each key.
func (d *reducer) collect(data []byte, r *loadedRun) error {
	d.changes = d.changes[:0]
	if d.byKey == nil {
		d.byKey = map[string]int{}
	}
	row := make([]Value, len(r.table.Columns))
	earlier := make([]Value, len(r.table.Columns))
	for len(data) > 0 {
		rest, err := decodeRow(row, data[1:])
		c := reduced{Op(data[0]), data[1 : len(data)-len(rest)]}
		data = rest
		if err != nil || c.op < Insert || c.op > CopyNew {
			return errCorrupt
		}
		if c.op == Copy {
			c.op = Upsert
		}
		if r.Snapshot || len(r.table.Key) == 0 {
			d.changes = append(d.changes, c)
			continue
		}
		d.scratch = d.scratch[:0]
		for _, i := range r.table.Key {
			d.scratch = appendValue(d.scratch, row[i])
		}
		at, seen := d.byKey[string(d.scratch)]
		if !seen {
			d.byKey[asString(d.keys.keep(d.scratch))] = len(d.changes)
			d.changes = append(d.changes, c)
			continue
		}
		last := &d.changes[at]
		if c.op == Update {
			_, _ = decodeRow(earlier, last.row)
			c.op = Upsert
			for i := range row {
				if row[i].State == Unchanged {
					if row[i] = earlier[i]; row[i].State == Unchanged {
						c.op = Update
					}
				}
			}
			c.row = appendRow(nil, row)
		}
		switch {
		case c.op == Upsert && last.op == Insert:
			c.op = Insert
		case c.op == Insert:
			c.op = Upsert
		}
		*last = c
	}
	return nil
}

// partialUpdates groups the changes with [Unchanged] values by a mask, which is 1 for the columns of those.
func (d *reducer) partialUpdates(row []Value, from []int) map[string][]reduced {
	groups := map[string][]reduced{}
	mask := make([]byte, len(from))
	for _, c := range d.changes {
		if c.op != Update {
			continue
		}
		_, _ = decodeRow(row, c.row)
		for i, at := range from {
			mask[i] = 0
			if at >= 0 && row[at].State == Unchanged {
				mask[i] = 1
			}
		}
		groups[string(mask)] = append(groups[string(mask)], c)
	}
	return groups
}
