package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirflow/weir/flow"
)

// reinsert resolves the conflicts of the pending upserts, which remain pending. If that is not possible, the table is left as it was.
func (a *applier) reinsert(ctx context.Context) error {
	if !a.shape.guarded {
		return nil
	}
	obstacle, err := a.exchange(ctx, a.temporary("rows"),
		func(head string) error {
			return a.prepareRows(ctx, a.byKey(head), recordFilter{a.pendingUpsert, keyMatch})
		},
		func(to tableWriter) error {
			return a.prepareRows(ctx, to.shape.upsert(false), recordFilter{a.pendingUpsert, allValues})
		})
	if obstacle != "" {
		a.advice = flow.Restart.Remedy().Prefix("if rows have only exchanged unique values, %s", obstacle)
	}
	if ofRow(err) {
		return nil
	}
	return err
}

// exchange lets rows exchange unique values. It moves them to a temporary table without those indexes, has change write to that,
// and moves them back, so the columns that are not written keep their values. Foreign keys are not checked during the deletion, so
// it does not cascade. New rows stay in the temporary table, with false in its column weir_exists.
//
// choose completes and runs the statement that selects the rows. obstacle tells the user why the table has been left as it was.
func (w tableWriter) exchange(ctx context.Context, rows string, choose func(head string) error, change func(tableWriter) error,
) (obstacle string, _ error) {
	columns, obstacle, err := w.reinsertedColumns(ctx)
	if err != nil || obstacle != "" {
		return obstacle, err
	}
	table := w.shape.table.String()
	keys := quotedAll(w.shape.keys)
	temporary := *w.shape
	temporary.table = name{table: rows}
	err = w.do(ctx, fmt.Sprintf("CREATE TEMPORARY TABLE %s (weir_exists bool DEFAULT false, UNIQUE (%s)) SELECT %s FROM %s LIMIT 0",
		rows, keys, columns, table))
	if deniesPrivilege(err) {
		return w.grantTemporary(), nil
	} else if err == nil {
		err = choose("INSERT IGNORE INTO " + rows + " (weir_exists, " + columns + ") SELECT true, " + columns)
	}
	if err != nil {
		return "", err
	}
	err = w.do(ctx, "SAVEPOINT weir", "SET @weir_checks = @@foreign_key_checks, SESSION foreign_key_checks = 0",
		"DELETE "+table+" FROM "+rows+" JOIN "+table+" USING ("+keys+")")
	if err = errors.Join(err, w.do(ctx, "SET SESSION foreign_key_checks = @weir_checks")); deniesPrivilege(err) {
		return "grant DELETE on the table", nil
	} else if err == nil {
		err = change(tableWriter{w.connection, &temporary})
	}
	if err == nil {
		err = w.do(ctx, "INSERT INTO "+table+" ("+columns+") SELECT "+columns+" FROM "+rows+" WHERE weir_exists")
	}
	if ofRow(err) {
		err = cmp.Or(w.do(ctx, "ROLLBACK TO weir"), err)
	}
	return "", err
}

// reinsertedColumns returns the columns that are not generated. If deleting a row would affect other tables even without
// foreign key checks, obstacle tells the user what to change.
func (w tableWriter) reinsertedColumns(ctx context.Context) (columns, obstacle string, err error) {
	database, table := textOf(w.shape.table.database), textOf(w.shape.table.table)
	keys := make([]string, len(w.shape.keys))
	for i, k := range w.shape.keys {
		keys[i] = textOf(k)
	}
	for _, check := range [][2]string{
		{"drop the unique index or the trigger ", "SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE EVENT_MANIPULATION = 'DELETE'" +
			" AND EVENT_OBJECT_SCHEMA = " + database + " AND EVENT_OBJECT_TABLE = " + table},
		{"drop the foreign key ", "SELECT CONSTRAINT_NAME FROM information_schema.KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_SCHEMA = " + database +
			" AND REFERENCED_TABLE_NAME = " + table + " AND REFERENCED_COLUMN_NAME NOT IN (" + strings.Join(keys, ", ") + ")"},
	} {
		if name, err := w.one(ctx, check[1]); err != nil || name != "" {
			return "", check[0] + quoted(name), err
		}
	}
	rows, err := w.ask(ctx, "SELECT COLUMN_NAME FROM information_schema.COLUMNS WHERE COALESCE(GENERATION_EXPRESSION, '') = ''"+
		" AND TABLE_SCHEMA = "+database+" AND TABLE_NAME = "+table+" ORDER BY ORDINAL_POSITION")
	names := make([]string, len(rows))
	for i, r := range rows {
		names[i] = r[0]
	}
	return quotedAll(names), "", err
}

func deniesPrivilege(err error) bool { return hasCode(err, 1044, 1142) }

// grantTemporary is the remedy for a user who may not create temporary tables.
func (w tableWriter) grantTemporary() string {
	return "grant CREATE TEMPORARY TABLES on the database " + quoted(w.database)
}
