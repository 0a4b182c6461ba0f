package mysql

import (
	"context"
	"reflect"
	"slices"
	"strings"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
)

// The server checks a foreign key after each row, so rows that refer to each other must be inserted from the root down,
// and deleted from the leaves up. Retrying them takes a pass for each level, and never resolves a cycle. The applier
// therefore detaches such rows where it can, by setting their references to NULL first. All checks stay enabled.

func violatesForeignKey(err error) bool { return hasCode(err, 1216, 1217, 1451, 1452) }

// settle repeats a pass over the pending changes for as long as fewer and fewer of them violate a foreign key. If one
// retry does not suffice, it calls detach with the columns that may be set to NULL.
func (a *applier) settle(ctx context.Context, pass func(context.Context) error, detach func(context.Context, []string) error) error {
	for n, before := 1, 0; ; n, before = n+1, a.dangling {
		a.dangling = 0
		if err := pass(ctx); err != nil || a.dangling == 0 || n > 2 && a.dangling >= before {
			return err
		}
		if n != 2 || a.skipsRejected { // A row that is skipped would keep its NULL.
			continue
		}
		columns, err := a.selfReferences(ctx)
		if err == nil && len(columns) > 0 {
			err = detach(ctx, columns)
		}
		if err != nil {
			return err
		}
	}
}

// selfReferences returns the nullable columns outside the key through which the sink's rows refer to their own table.
// It omits those to which a foreign key refers in turn, because a NULL could cascade from them.
func (a *applier) selfReferences(ctx context.Context) (columns []string, err error) {
	database, table := textOf(a.shape.table.database), textOf(a.shape.table.table)
	own := "TABLE_SCHEMA = " + database + " AND TABLE_NAME = " + table
	referring := " FROM information_schema.KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_SCHEMA = " + database +
		" AND REFERENCED_TABLE_NAME = " + table
	rows, err := a.ask(ctx, "SELECT COLUMN_NAME FROM information_schema.COLUMNS WHERE IS_NULLABLE = 'YES' AND "+own+
		" AND COLUMN_NAME IN (SELECT COLUMN_NAME"+referring+" AND "+own+") AND COLUMN_NAME NOT IN (SELECT REFERENCED_COLUMN_NAME"+referring+")")
	for _, f := range a.fields {
		if !slices.Contains(a.keys, f.Column) && slices.ContainsFunc(rows, func(r []string) bool { return strings.EqualFold(r[0], f.Column) }) {
			columns = append(columns, f.Column)
		}
	}
	return columns, err
}

// detachUpserts writes the pending upserts with NULL in some columns.
func (a *applier) detachUpserts(ctx context.Context, columns []string) error {
	a.nulled = columns
	defer func() { a.nulled = nil }()
	s := a.shape.upsert(a.changes)
	s.executed = func(rows int, result *gomysql.Result) error { return a.countUpserts(ctx, rows, result) }
	return a.prepareRows(ctx, s, recordFilter{chosen: a.pendingUpsert})
}

// detachDeletions sets some columns to NULL in the rows of the pending deletions.
func (a *applier) detachDeletions(ctx context.Context, columns []string) error {
	deletions := func(at int, record reflect.Value) bool { return a.pending.has(at) && a.isDeletion(record) }
	return a.prepareRows(ctx, a.whereKey(a.setNull(columns)), recordFilter{chosen: deletions, form: keyMatch})
}

func (a *applier) setNull(columns []string) string {
	return "UPDATE " + a.shape.table.String() + " SET " + eachName(columns, "%s = NULL", ", ")
}

// prepareRows runs a statement for records that remain pending. It ignores rejections, which the last round reports.
func (a *applier) prepareRows(ctx context.Context, s statement, records recordFilter) error {
	return a.eachRows(ctx, records, func(_ int, rows []row, _ func(int, error) error) error {
		return a.put(ctx, s, rows, func(int, error) error { return nil })
	})
}
