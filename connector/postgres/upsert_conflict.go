package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// The server checks a unique constraint after each row. A checkpoint has only the final state of each row, so its upsert
// fails if one row takes over a unique value that another gives up, even though the result is valid. The sink then
// removes the old values first, in one of two ways:
//
//   - It deletes the changed rows and inserts them again, if that fires no trigger and no foreign key action.
//   - Otherwise it updates the old values to temporary ones.

// asConflict returns the server's error if it is the violation of a unique or exclusion constraint, or else nil.
func asConflict(err error) *pgconn.PgError {
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && (pg.Code == "23505" || pg.Code == "23P01") {
		return pg
	}
	return nil
}

// resolve applies the changes after the first attempt has failed with a conflict.
func (u *upsert) resolve(ctx context.Context, conflict *pgconn.PgError) (added int64, err error) {
	if u.target.reinsertable {
		added, err = u.attempt(ctx, []string{u.reinsertStatement(), u.upsertStatement()})
		if !u.deletesLast() || !hasCode(err, "23503") { // Otherwise a deleted row still has children.
			return added, err
		}
	}
	var updates []string
	for {
		update, err := u.displaceStatement(ctx, conflict)
		if err != nil {
			return 0, err
		}
		if update == "" || slices.Contains(updates, update) {
			break
		}
		updates = append(updates, update)
		if added, err = u.attempt(ctx, u.statements(updates)); err == nil || isRetryable(err) {
			return added, err
		}
		next := asConflict(err)
		if next == nil { // The table rejects the temporary values.
			break
		}
		conflict = next
	}
	return 0, fmt.Errorf("%w; if rows have only exchanged their values, recreate constraint %q as DEFERRABLE",
		conflict, conflict.ConstraintName)
}

// reinsertStatement deletes the changed rows, and inserts those that remain with their new values. The columns that the
// sink does not write keep theirs. Foreign keys with NO ACTION are checked at the end of the statement, and then find
// the rows again.
func (u *upsert) reinsertStatement() string {
	values := make([]string, len(u.target.stored))
	for i, column := range u.target.stored {
		values[i] = "gone."
		if slices.Contains(u.columns, column) {
			values[i] = "last."
		}
		values[i] += quoted(pgx.Identifier{column})
	}
	// The count completes the deletion before the first row is inserted.
	from := "FROM gone, last WHERE " + u.sameKey("gone", "last") + " AND NOT last." + goneColumn + " AND (SELECT count(*) FROM gone) > 0"
	return "WITH last AS (SELECT * FROM " + u.last() + "), gone AS (DELETE FROM " + quoted(u.table) + " AS it USING last WHERE " +
		u.sameKey("it", "last") + " RETURNING it.*) " + u.insert(u.target.stored, strings.Join(values, ", "), from)
}

// indexedColumn is a column on which a unique index depends.
type indexedColumn struct {
	Name string
	// Type is the name of the type in SQL, and Category is its pg_type.typcategory.
	Type, Category string
	// Nullable indicates that any number of rows can have NULL, and that no foreign key refers to the column.
	Nullable bool
	// Refers indicates that the column is part of a foreign key.
	Refers bool
}

const indexedColumnsQuery = `SELECT attname::text, format_type(atttypid, atttypmod), typcategory::text,
		NOT attnotnull AND NOT typnotnull AND NOT coalesce((to_jsonb(i)->>'indnullsnotdistinct')::bool, false)
			AND NOT EXISTS (SELECT FROM pg_constraint WHERE contype = 'f' AND confrelid = attrelid AND attnum = ANY (confkey)),
		EXISTS (SELECT FROM pg_constraint WHERE contype = 'f' AND conrelid = attrelid AND attnum = ANY (conkey))
	FROM pg_index i JOIN pg_attribute ON attrelid = indrelid JOIN pg_type t ON t.oid = atttypid
	WHERE indexrelid = to_regclass($1) AND (attnum = ANY (indkey::int2[]) OR attnum IN (SELECT refobjsubid FROM pg_depend
		WHERE classid = 'pg_class'::regclass AND objid = indexrelid AND refobjid = indrelid))
	ORDER BY attnum = ANY (indkey::int2[]) DESC, attnum DESC`

// temporaryValue returns an expression with a different, unused value for each row, or "" if there is none for the type.
// highest is an expression for the highest value in use.
func (c indexedColumn) temporaryValue(highest string) string {
	switch {
	case c.Nullable:
		return "NULL"
	case c.Refers:
		return ""
	case c.Category == "N":
		return highest + " + last.weir_number"
	case c.Category == "D":
		return highest + " + last.weir_number * interval '1 day'"
	case c.Category == "S", c.Type == "uuid":
		return "CAST(md5(random()::text || last.weir_number) AS " + c.Type + ")" // The cast truncates.
	}
	return ""
}

// displaceStatement returns an UPDATE that moves the changed rows out of the way in the violated index, or "".
func (u *upsert) displaceStatement(ctx context.Context, conflict *pgconn.PgError) (string, error) {
	index := quoted(pgx.Identifier{conflict.SchemaName, conflict.ConstraintName})
	rows, _ := u.tx.Query(ctx, indexedColumnsQuery, index) // CollectRows returns its error.
	indexed, err := pgx.CollectRows(rows, pgx.RowToStructByPos[indexedColumn])
	if err != nil {
		return "", fmt.Errorf("inspecting constraint %q: %w", conflict.ConstraintName, err)
	}
	set, changed := "", []string{"last." + goneColumn}
	for _, c := range indexed {
		if !slices.Contains(u.columns, c.Name) || slices.Contains(u.keys, c.Name) {
			continue
		}
		id := quoted(pgx.Identifier{c.Name})
		changed = append(changed, fmt.Sprintf("it.%s::text IS DISTINCT FROM last.%[1]s::text", id))
		highest := fmt.Sprintf("greatest((SELECT max(%s) FROM %s), (SELECT max(%[1]s) FROM %[3]s AS rows))", id, quoted(u.table), u.changed())
		if value := c.temporaryValue(highest); set == "" && value != "" {
			set = id + " = " + value
		}
	}
	if set == "" {
		return "", nil
	}
	return fmt.Sprintf("UPDATE %s AS it SET %s FROM (SELECT *, row_number() OVER () AS weir_number FROM %s) AS last WHERE %s AND (%s)",
		quoted(u.table), set, u.last(), u.sameKey("it", "last"), strings.Join(changed, " OR ")), nil
}
