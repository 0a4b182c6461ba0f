package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirflow/weir/table"
)

// removal deletes the rows of a partition that has left its table. Its bounds identify them.
type removal struct {
	// Key is the position of the partition column in the key. Ranges has the first and the last value of each range.
	Key    int        `json:"key"`
	Kind   table.Kind `json:"kind"`
	Ranges [][2]int64 `json:"ranges"`
	// Load is that of the definition.
	Load int `json:"load"`
}

// stagedRemoval is the JSON of a removal, which follows the runs with an earlier Version.
type stagedRemoval struct {
	Version int    `msgpack:"version"`
	Data    []byte `msgpack:"data"`
}

// Bounds describe the values that a column has in a partition: from the first up to the second, or else a list.
type Bounds struct {
	Column int      `json:"column"` // its ID
	Range  bool     `json:"range,omitempty"`
	Values []string `json:"values"`
}

// removalOf returns nil unless the target can delete the rows within some bounds at present.
func (c *Captured) removalOf(b Bounds) *removal {
	if t := c.tracker; !t.Target.removes || t.Source.SkipTruncate || c.Muted || c.Pending != 0 || c.Running || c.Table.softDeletes() {
		return nil
	}
	at := c.Table.indexFrom(b.Column)
	r := &removal{Key: slices.Index(c.Table.Key, at), Load: c.Table.Load}
	if r.Key < 0 {
		return nil
	}
	r.Kind = c.Table.Columns[at].Type.Kind
	if integerDigits[r.Kind] == 0 && r.Kind != table.Date && r.Kind != table.Timestamp && r.Kind != table.Instant {
		return nil
	}
	v := table.NewVector(table.InIntegers, 1)
	for _, text := range b.Values {
		if v.SetText(r.Kind.Of(), 0, text) != nil {
			return nil
		}
		r.Ranges = append(r.Ranges, [2]int64{v.Integers[0], v.Integers[0]})
	}
	if b.Range {
		r.Ranges = [][2]int64{{r.Ranges[0][0], r.Ranges[1][0] - 1}}
	}
	return r
}

// Removes reports whether [Captured.PartitionRemoved] would avoid a reload.
func (c *Captured) Removes(b Bounds) bool { return c.removalOf(b) != nil }

// PartitionRemoved deletes the rows within the bounds of a partition. The log must have passed its removal, and the table must have
// no rows within them. why is a clause.
func (c *Captured) PartitionRemoved(b Bounds, why string) error {
	r := c.removalOf(b)
	if r == nil {
		c.RowsRemoved(why)
		return nil
	}
	c.tracker.log.Warn(fmt.Sprintf("deleting the rows of a partition from %s: %s", c.Table.Target, why))
	data, err := json.Marshal(r)
	c.emitDefinition(define) // It ends the writer's run.
	c.tracker.emit(c.ID, remove, data)
	return err
}

// addRemovals adds the removals of a part whose runs have been added. A later reload supersedes a removal.
func (c *change) addRemovals(p *prepared, staged []stagedRemoval) error {
	for _, s := range staged {
		var r removal
		if json.Unmarshal(s.Data, &r) != nil || r.Load == c.after.Load && (r.Key < 0 || r.Key >= len(c.after.Key)) {
			return errCorrupt
		}
		c.removals = append(c.removals, r)
		for _, run := range c.runs {
			if run.table.Load == r.Load && (run.part != p || run.Version < s.Version) {
				run.removals = append(run.removals, r)
			}
		}
	}
	c.removals = slices.DeleteFunc(c.removals, func(r removal) bool { return r.Load != c.after.Load })
	return nil
}

// covers reports whether a row lies within the bounds. scratch has room for one integer.
func (r *removal) covers(t *Table, row []Value, scratch *table.Vector) bool {
	return scratch.SetText(r.Kind.Of(), 0, asString(row[t.Key[r.Key]].Text)) == nil &&
		slices.ContainsFunc(r.Ranges, func(b [2]int64) bool { return b[0] <= scratch.Integers[0] && scratch.Integers[0] <= b[1] })
}

// without returns a function that writes the rows which no removal covers.
func without(removals []removal, t *Table, write func(*Batch) error) func(*Batch) error {
	if len(removals) == 0 {
		return write
	}
	scratch := table.NewVector(table.InIntegers, 1)
	return func(b *Batch) error {
		kept := *b
		kept.Rows = slices.DeleteFunc(slices.Clone(b.Rows), func(row []Value) bool {
			return slices.ContainsFunc(removals, func(r removal) bool { return r.covers(t, row, &scratch) })
		})
		return write(&kept)
	}
}

// deleteStored deletes the keys of a lake table that a removal covers.
func (p *lakePlan) deleteStored(ctx context.Context, r removal, write func(*Batch) error) error {
	t := p.after
	column := t.Columns[t.Key[r.Key]]
	request := table.ScanRequest{Columns: t.Names(t.Key)}
	v := table.Vector{Integers: []int64{r.Ranges[0][0], r.Ranges[0][1]}}
	for _, b := range r.Ranges {
		v.Integers = []int64{min(v.Integers[0], b[0]), max(v.Integers[1], b[1])}
	}
	between := table.Between(column.Name, v.Value(r.Kind.Of(), 0), v.Value(r.Kind.Of(), 1))
	if predicate, err := table.PredicateOf(between, column.Type); err == nil { // The column may have been widened since.
		request.Predicates = []table.Predicate{predicate}
	}
	return p.scan(ctx, request, func(c *table.Chunk) error {
		b := Batch{Op: Delete, Columns: t.Key}
		for at := range c.Len() {
			if c.Chosen != nil {
				at = int(c.Chosen[at])
			}
			row := make([]Value, len(t.Columns))
			for i, k := range t.Key {
				row[k] = Value{Present, []byte(c.Columns[i].Text(t.Columns[k].Type, at))}
			}
			if r.covers(t, row, &v) {
				b.Rows = append(b.Rows, row)
			}
		}
		return write(&b)
	})
}
