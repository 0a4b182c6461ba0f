package replica

import (
	"fmt"
	"slices"
)

// A soft delete is an [Update] that sets the marker column, and leaves the other columns [Unchanged]. Every other change clears
// the marker. A reload marks the rows that it lacks, and TRUNCATE causes a reload.

// These are the values of the marker.
var (
	live   = Value{Present, []byte("f")}
	marked = Value{Present, []byte("t")}
)

func (j *Job) checkSoftDeletes() error {
	if j.SoftDeleteColumn == "" || j.Target.topics == nil {
		return nil
	}
	return fmt.Errorf("%s applies only to databases and lakes, because a topic has a tombstone for each deletion; remove it",
		j.option("'soft-delete-column'", "SoftDeleteColumn"))
}

// indexFrom returns the index of the column that has the values of a source's column, or -1.
func (t *Table) indexFrom(id int) int {
	return slices.IndexFunc(t.Columns, func(c Column) bool { return c.From == id })
}

func (t *Table) softDeletes() bool { return len(t.Key) > 0 && t.indexFrom(softDeleteID) >= 0 }

// soften turns a deletion into a soft delete, if the table has those.
func (t *Table) soften(op Op, row []Value) Op {
	if op != Delete || !t.softDeletes() {
		return op
	}
	for i := range row {
		if row[i].State == Null {
			row[i].State = Unchanged
		}
	}
	row[t.indexFrom(softDeleteID)] = marked
	return Update
}

// Marking returns the statement that marks the rows of a database's table that satisfy a condition, or "" if they are to be deleted.
func (t *Table) Marking(target, condition string, quote func(names []string) string) string {
	if !t.softDeletes() {
		return ""
	}
	marker := quote([]string{t.Columns[t.indexFrom(softDeleteID)].Name})
	set := marker + " = TRUE"
	if at := t.indexFrom(commitTimeID); at >= 0 {
		set += ", " + quote([]string{t.Columns[at].Name}) + " = CURRENT_TIMESTAMP(6)"
	}
	return fmt.Sprintf("UPDATE %s SET %s WHERE %s IS NOT TRUE AND %s", target, set, marker, condition)
}

func isMarked(v Value) bool { return string(v.Text) == "t" }

// reduceMarkedFirst writes the soft deletes of a run before its other rows, because the target may regard two keys as equal.
func (s *changeSet) reduceMarkedFirst(data []byte, r *loadedRun, to *Table, write func(*Batch) error) error {
	at := to.indexFrom(softDeleteID)
	pass := func(marks bool) error {
		return s.reducer.reduce(data, r, to, func(b *Batch) error {
			b.earlier = r.table.Load != to.Load
			b.Rows = slices.DeleteFunc(b.Rows, func(row []Value) bool { return isMarked(row[at]) != marks })
			if len(b.Rows) == 0 {
				return nil
			}
			return write(b)
		})
	}
	if !r.Snapshot {
		if err := pass(true); err != nil {
			return err
		}
	}
	return pass(false)
}
