package mysql

import (
	"context"
	"errors"
	"fmt"
	"strings"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/flow"
)

// reinsert resolves the conflicts of rows that exchange unique values. It copies the rows of the pending upserts to a
// temporary table, updates them there, and replaces the originals. The columns that the sink does not write keep their
// values. Foreign keys are not checked during the deletion, so it does not cascade; every key is inserted again.
//
// If that is not possible, the table is left as it was. The upserts remain pending in either case.
func (a *applier) reinsert(ctx context.Context) error {
	if !a.shape.guarded {
		return nil
	}
	columns, obstacle, err := a.reinsertedColumns(ctx)
	if err != nil {
		return err
	}
	table := a.shape.table.String()
	keys := quotedAll(a.keys)
	rows := a.temporary("rows")
	if obstacle == "" {
		err = a.do(ctx, fmt.Sprintf("CREATE TEMPORARY TABLE %s (weir_exists bool DEFAULT false, UNIQUE (%s)) SELECT %s FROM %s LIMIT 0",
			rows, keys, columns, table))
		if deniesPrivilege(err) {
			obstacle = a.grantTemporary()
			err = nil
		}
	}
	if err != nil || obstacle != "" {
		a.advice = flow.Restart.Remedy().Prefix("if rows have only exchanged unique values, %s", obstacle)
		return err
	}
	for _, step := range []struct {
		statement
		keys bool
	}{
		{a.byKey("INSERT IGNORE INTO " + rows + " (weir_exists, " + columns + ") SELECT true, " + columns), true},
		{statement{head: a.insert(rows), tail: a.update(a.shape, false)}, false},
	} {
		if err := a.prepareRows(ctx, step.statement, recordFilter{a.pendingUpsert, step.keys}); err != nil {
			return err
		}
	}
	err = a.do(ctx, "SAVEPOINT weir", "SET SESSION foreign_key_checks = 0",
		"DELETE "+table+" FROM "+rows+" JOIN "+table+" USING ("+keys+") WHERE weir_exists")
	if err := errors.Join(err, a.do(ctx, "SET SESSION foreign_key_checks = DEFAULT")); deniesPrivilege(err) {
		a.advice = flow.Restart.Remedy().Prefix("if rows have only exchanged unique values, grant DELETE on the table")
		return nil
	} else if err != nil {
		return err
	}
	if err = a.do(ctx, "INSERT INTO "+table+" ("+columns+") SELECT "+columns+" FROM "+rows+" WHERE weir_exists"); ofRow(err) {
		return a.do(ctx, "ROLLBACK TO weir")
	}
	return err
}

// reinsertedColumns returns the columns that are not generated. If deleting a row would affect other tables even without
// foreign key checks, obstacle tells the user what to change.
func (a *applier) reinsertedColumns(ctx context.Context) (columns, obstacle string, err error) {
	database, table := textOf(a.shape.table.database), textOf(a.shape.table.table)
	keys := make([]string, len(a.keys))
	for i, k := range a.keys {
		keys[i] = textOf(k)
	}
	for _, check := range [][2]string{
		{"drop the unique index or the trigger ", "SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE EVENT_MANIPULATION = 'DELETE'" +
			" AND EVENT_OBJECT_SCHEMA = " + database + " AND EVENT_OBJECT_TABLE = " + table},
		{"drop the foreign key ", "SELECT CONSTRAINT_NAME FROM information_schema.KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_SCHEMA = " + database +
			" AND REFERENCED_TABLE_NAME = " + table + " AND REFERENCED_COLUMN_NAME NOT IN (" + strings.Join(keys, ", ") + ")"},
	} {
		if name, err := a.one(ctx, check[1]); err != nil || name != "" {
			return "", check[0] + quoted(name), err
		}
	}
	rows, err := a.ask(ctx, "SELECT COLUMN_NAME FROM information_schema.COLUMNS WHERE COALESCE(GENERATION_EXPRESSION, '') = ''"+
		" AND TABLE_SCHEMA = "+database+" AND TABLE_NAME = "+table+" ORDER BY ORDINAL_POSITION")
	names := make([]string, len(rows))
	for i, r := range rows {
		names[i] = r[0]
	}
	return quotedAll(names), "", err
}

func deniesPrivilege(err error) bool {
	my, ok := errors.AsType[*gomysql.MyError](err)
	return ok && (my.Code == 1044 || my.Code == 1142)
}

// grantTemporary is the remedy for a user who may not create temporary tables.
func (a *applier) grantTemporary() string {
	return "grant CREATE TEMPORARY TABLES on the database " + quoted(a.database)
}
