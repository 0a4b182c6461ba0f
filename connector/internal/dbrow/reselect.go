package dbrow

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"unsafe"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// PostgreSQL's WAL omits a large value that an update has not changed, unless the replica identity is full. A table of
// upserts can query the row instead. The value may be newer than the update, but then a later change of the same key has it
// too, so the rows are right once the job has caught up. For the same reason, a row that no longer exists is deleted early.
//
// The rows that SQL stores by key cannot supply the value: they are computed from the columns, and an update of the key
// moves a row to another subtask.

const unchangedOption = "unchanged-values"

// Unchanged records that the log omits the value of a field from a record of SQL.
func (t *Table) Unchanged(record unsafe.Pointer, f Field) {
	h := (*Held)(record)
	h.unchanged = &columnList{f.Index[0], h.unchanged}
}

type columnList struct {
	column int
	next   *columnList
}

// reselector has the connection of one subtask for one table. The mutex lets the end of the task close it.
type reselector struct {
	sync.Mutex
	lookup connector.Lookup
}

// completeUnchanged fills in the omitted values of a chunk of upserts.
func (t *tableReader) completeUnchanged(c *table.Chunk) error {
	var incomplete map[string][]int // by key
	for row := range c.Rows {
		unchanged := t.change(row).Row.unchanged
		if unchanged == nil || c.Gone[row] {
			continue
		}
		if !t.provider.Capture.Reselect {
			return &flow.Failure{Domain: flow.DomainUser, Cause: flow.CodeSourceChanged.Wrap(fmt.Errorf("table %s: the WAL omits the "+
				"large value of column %q from an update that has not changed it", t.provider.Name, t.Columns[unchanged.column].Name),
				flow.StartFresh.Remedy().Prefix("to continue, add '%s' = 'reselect' to the table's options, which queries the current "+
					"value; or run ALTER TABLE … REPLICA IDENTITY FULL, and ", unchangedOption))}
		}
		if incomplete == nil {
			incomplete = map[string][]int{}
		}
		key := t.keyText(c, row)
		incomplete[key] = append(incomplete[key], row)
		c.Gone[row] = true
	}
	if incomplete == nil {
		return nil
	}
	return t.query(t.conditions(c, incomplete), func(found *table.Chunk) error {
		for i := range found.Rows {
			for _, row := range incomplete[t.keyText(found, i)] {
				c.Gone[row] = false
				for u := t.change(row).Row.unchanged; u != nil; u = u.next {
					if err := copyValue(t.Columns[u.column].Type, &c.Columns[u.column], row, &found.Columns[u.column], i); err != nil {
						return err
					}
				}
			}
		}
		return nil
	})
}

func (t *tableReader) keyText(c *table.Chunk, row int) (text string) {
	for _, k := range t.key {
		text += strconv.Quote(c.Columns[k].Text(t.Columns[k].Type, row))
	}
	return text
}

// conditions select the rows with some keys, and possibly others.
func (t *tableReader) conditions(c *table.Chunk, keys map[string][]int) (all []table.Condition) {
	for _, k := range t.key {
		w := table.Condition{Column: t.Columns[k].Name, Relation: table.IsOneOf}
		for _, rows := range keys {
			w.Values = append(w.Values, c.Columns[k].Value(t.Columns[k].Type, rows[0]))
		}
		if !slices.Contains(w.Values, nil) { // The type has no conditions.
			all = append(all, w)
		}
	}
	return all
}

func (t *tableReader) query(conditions []table.Condition, emit func(*table.Chunk) error) error {
	r := &t.reselect
	r.Lock()
	defer r.Unlock()
	if err := context.Cause(t.task.Context); err != nil {
		return err
	}
	if r.lookup == nil {
		r.lookup = t.provider.Lookup(t.task, (&table.Schema{Columns: t.Columns}).Names())
		context.AfterFunc(t.task.Context, func() {
			r.Lock()
			defer r.Unlock()
			_ = r.lookup.Close() // It has only read.
		})
	}
	if err := r.lookup.Read(t.task.Context, conditions, emit); err != nil {
		return fmt.Errorf("querying the unchanged values of table %s, which must keep its name while '%s' is 'reselect': %w",
			t.provider.Name, unchangedOption, err)
	}
	return nil
}

// copyValue replaces a NULL.
func copyValue(t table.Type, to *table.Vector, row int, from *table.Vector, at int) error {
	if to.Nulls[row] = from.Null(at); to.Nulls[row] {
		return nil
	}
	if t.Kind.Store() == table.InTexts {
		to.Texts[row] = from.Texts[at]
		return nil
	}
	return to.SetText(t, row, from.Text(t, at))
}
