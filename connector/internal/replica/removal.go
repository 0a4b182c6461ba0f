package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/weirflow/weir/table"
)

// removal deletes the rows of a partition that has left its table. Its bounds identify them.
type removal struct {
	// Key is the position of the partition column in the key. Ranges has the first and the last value of each range.
	Key    int        `json:"key"`
	Kind   table.Kind `json:"kind"`
	Ranges [][2]int64 `json:"ranges"`
	// Texts replaces Ranges for a list of strings or UUIDs.
	Texts []string `json:"texts,omitempty"`
	// Load is that of the definition.
	Load int `json:"load"`
}

var unbounded = [2]int64{math.MinInt64, math.MaxInt64}

// stagedRemoval is the JSON of a removal, which follows the runs with an earlier Version.
type stagedRemoval struct {
	Version int    `msgpack:"version"`
	Data    []byte `msgpack:"data"`
}

// Bounds describe the values that a column has in a partition: from the first up to the second, or else a list. An unbounded
// end of a range is "".
type Bounds struct {
	Column int      `json:"column"` // its ID
	Range  bool     `json:"range,omitempty"`
	Values []string `json:"values"`
}

// removalOf returns nil unless the target can delete the rows within some bounds at present.
func (c *Captured) removalOf(b Bounds) *removal {
	if t := c.tracker; t.Target.topics != nil || t.Source.SkipTruncate || c.Muted || c.Pending != 0 || c.Running || c.Table.softDeletes() {
		return nil
	}
	at := c.Table.indexFrom(b.Column)
	r := &removal{Key: slices.Index(c.Table.Key, at), Load: c.Table.Load}
	if r.Key < 0 {
		return nil
	}
	r.Kind = c.Table.Columns[at].Type.Kind
	if source := c.definition.Columns[c.screen.from[at]].Type.Kind; !b.Range && (source == table.Text || source == table.UUID) {
		r.Texts = b.Values
		return r
	}
	if integerDigits[r.Kind] == 0 && r.Kind != table.Date && r.Kind != table.Timestamp && r.Kind != table.Instant {
		return nil
	}
	v := table.NewVector(table.InIntegers, 1)
	span := unbounded
	for i, text := range b.Values {
		switch {
		case b.Range && text == "":
		case strings.ContainsFunc(text, unicode.IsLetter) || v.SetText(r.Kind.Of(), 0, text) != nil: // such as infinity
			return nil
		case b.Range:
			span[i] = v.Integers[0] - int64(i)
		default:
			r.Ranges = append(r.Ranges, [2]int64{v.Integers[0], v.Integers[0]})
		}
	}
	if b.Range {
		r.Ranges = [][2]int64{span}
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
	text := asString(row[t.Key[r.Key]].Text)
	switch {
	case r.Texts != nil:
		return slices.Contains(r.Texts, text)
	case text == "-infinity" || strings.HasSuffix(text, "BC"):
		scratch.Integers[0] = unbounded[0]
	case scratch.SetText(r.Kind.Of(), 0, text) != nil: // It is later than any bound.
		scratch.Integers[0] = unbounded[1]
	}
	return slices.ContainsFunc(r.Ranges, func(b [2]int64) bool { return b[0] <= scratch.Integers[0] && scratch.Integers[0] <= b[1] })
}

// condition selects the rows of a database's table that lie within the bounds.
func (r *removal) condition(db Database, t *Table) string {
	column := t.Columns[t.Key[r.Key]]
	var terms []string
	for _, text := range r.Texts {
		terms = append(terms, db.Compare(column, " = ", text))
	}
	for _, b := range r.Ranges {
		term := "TRUE"
		ends := table.Vector{Integers: b[:]}
		for i, operator := range []string{" >= ", " <= "} {
			if b[i] != unbounded[i] {
				term += " AND " + db.Compare(column, operator, ends.Text(r.Kind.Of(), i))
			}
		}
		terms = append(terms, term)
	}
	return strings.Join(terms, " OR ")
}

// predicates lets the scan of a lake table skip files, if the bounds are finite.
func (r *removal) predicates(column Column) []table.Predicate {
	ends := table.Vector{Integers: []int64{unbounded[1], unbounded[0]}}
	for _, b := range r.Ranges {
		ends.Integers = []int64{min(ends.Integers[0], b[0]), max(ends.Integers[1], b[1])}
	}
	if r.Kind == table.Text {
		ends.Texts = []string{slices.Min(r.Texts), slices.Max(r.Texts)}
	} else if r.Ranges == nil || ends.Integers[0] == unbounded[0] || ends.Integers[1] == unbounded[1] {
		return nil
	}
	predicate, err := table.PredicateOf(table.Between(column.Name, ends.Value(r.Kind.Of(), 0), ends.Value(r.Kind.Of(), 1)), column.Type)
	if err != nil { // The column has been widened since.
		return nil
	}
	return []table.Predicate{predicate}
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
		if len(kept.Rows) == 0 {
			return nil
		}
		return write(&kept)
	}
}

// deleteStored deletes the keys of a lake table that a removal covers.
func (p *lakePlan) deleteStored(ctx context.Context, r removal, write func(*Batch) error) error {
	t := p.after
	request := table.ScanRequest{Columns: t.Names(t.Key), Predicates: r.predicates(t.Columns[t.Key[r.Key]])}
	v := table.NewVector(table.InIntegers, 1)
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
