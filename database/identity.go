package database

import (
	"context"
	"slices"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The identity columns of a table share one counter. Its values are drawn outside any transaction, but a restart is transactional: the
// transaction, which has the exclusive lock, counts on its own until it commits.

func isIdentity(c metadata.Column) bool { return c.Identity }

func maxIdentity(c *metadata.Column) int64 {
	return 1<<map[table.Kind]int{table.Int16: 15, table.Int32: 31, table.Int64: 62}[c.Type.Kind] - 1
}

// identityValues returns the next values of an identity column.
func (r *resolver) identityValues(o *metadata.Object, column, n int) (table.Vector, error) {
	var first int64
	if last, restarted := r.conn.txn.sequences[o.ID]; restarted {
		first, r.conn.txn.sequences[o.ID] = last+1, last+int64(n)
	} else {
		first = r.d.nextValues(o.ID, n)
	}
	v := table.NewVector(table.InIntegers, n)
	for i := range v.Integers {
		v.Integers[i] = first + int64(i)
	}
	if first+int64(n)-1 > maxIdentity(&o.Columns[column]) {
		return v, Errorf("2200H", "the identity column %q of relation %q has reached its maximum value", o.Columns[column].Name, o.Name)
	}
	return v, nil
}

// restartIdentity sets the next value of a table's identity columns.
func (r *resolver) restartIdentity(id metadata.ID, next int64) error {
	t := r.conn.txn
	if t.sequences == nil {
		t.sequences = map[metadata.ID]int64{}
	}
	t.sequences[id] = next - 1
	// The edit gives the transaction an epoch of its own.
	return r.edit(update(id, func(*metadata.Catalog, *metadata.Object) error { return nil }))
}

// restartColumn runs ALTER COLUMN … RESTART.
func (r *resolver) restartColumn(ctx context.Context, s *parse.Alter, o *metadata.Object, column int) error {
	c, next := &o.Columns[column], int64(1)
	if !c.Identity {
		return errorAt(s.Place, "55000", "column %q of relation %q is not an identity column", c.Name, o.Name)
	} else if slices.ContainsFunc(slices.Concat(o.Columns[:column], o.Columns[column+1:]), isIdentity) {
		return errorAt(s.Place, "0A000", "the identity columns of %q share a counter, so one of them cannot be restarted", o.Name).
			Instead("use TRUNCATE … RESTART IDENTITY, or a table with one identity column")
	}
	if s.Value != nil {
		v, err := r.evaluate(ctx, s.Value, table.Int64.Of())
		if err != nil {
			return err
		} else if next = v.Integers[0]; v.Null(0) || next < 1 || next > maxIdentity(c) {
			return errorAt(s.Value.At(), "22023", "the RESTART value must be between 1 and %d", maxIdentity(c))
		}
	}
	return r.restartIdentity(o.ID, next)
}

// checkNotGenerated returns an error if an INSERT has a value for a column that is GENERATED ALWAYS.
func checkNotGenerated(s *parse.Modify, o *metadata.Object, columns []int) error {
	for i, column := range columns {
		if c := &o.Columns[column]; c.Always && !s.Overriding &&
			(s.Query != nil || slices.ContainsFunc(s.Rows, func(row []parse.Expr) bool { return row[i] != nil })) {
			return errorAt(s.Place, "428C9", "cannot insert a non-DEFAULT value into column %q, which is GENERATED ALWAYS", c.Name).
				Instead("omit the column, or use OVERRIDING SYSTEM VALUE")
		}
	}
	return nil
}
