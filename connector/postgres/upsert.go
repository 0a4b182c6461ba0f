package postgres

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/internal/engine/commitgroup"
)

// goneColumn is the column of a temporary table that marks a deletion.
const goneColumn = "weir_gone"

// upsert writes the changes of a sink or a replication to a table with a key. It reduces them to the last change of each key,
// and applies them by one DELETE and one INSERT … ON CONFLICT.
type upsert struct {
	*options
	tx      pgx.Tx
	columns []string
	fields  []pgconn.FieldDescription // of the columns
	types   []uint32                  // of the columns
	target  targetTable
	// selects read the changes, with the column types of the target and with [goneColumn].
	selects []string
	deletes bool
	// reduced indicates that no two changes have the same key. Otherwise they have their order in the column weir_n.
	reduced bool
	// sparing skips the rows that the table already has, and counts makes apply count the rows that it adds.
	sparing, counts bool
	// turn is the position of the sink in the transaction.
	turn commitgroup.Turn
}

// targetTable is what the catalog says about the table of a keyed sink.
type targetTable struct {
	// collated maps each key column in which different strings can be equal to its COLLATE clause, which may be "".
	collated map[string]string
	// nullsEqual indicates that the key's index is NULLS NOT DISTINCT.
	nullsEqual bool
	// constrained indicates that the table has more than one unique or exclusion constraint.
	constrained    bool
	selfReferenced bool
	// reinsertable indicates that deleting a row and inserting it again has no effect on other rows.
	reinsertable bool
	// stored lists the columns that are not generated.
	stored []string
}

// tableTree is a CTE of the table $1 and its partitions.
const tableTree = `WITH RECURSIVE tree (oid) AS (
	SELECT to_regclass($1)::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = tree.oid) `

// targetQuery reads a [targetTable] with the key $2. to_jsonb reads catalog columns that older servers lack.
const targetQuery = tableTree + `SELECT
	(SELECT coalesce(jsonb_object_agg(attname, CASE WHEN loose THEN format(' COLLATE %I.%I', nspname, collname) ELSE '' END), '{}')
		FROM pg_attribute JOIN pg_type t ON t.oid = atttypid JOIN pg_collation co ON co.oid = attcollation
			JOIN pg_namespace n ON n.oid = collnamespace, LATERAL (SELECT to_jsonb(co)->>'collisdeterministic' = 'false' AS loose) AS l
		WHERE attrelid = c.oid AND attname::text = ANY ($2::text[]) AND (loose OR t.typoutput::text LIKE ANY ('{%citextout,bpcharout}'))),
	EXISTS (SELECT FROM pg_index i, LATERAL (SELECT array_agg(attname::text) AS names FROM pg_attribute
			WHERE attrelid = i.indrelid AND attnum = ANY (i.indkey::int2[])) AS a
		WHERE indrelid = c.oid AND indisunique AND (to_jsonb(i)->>'indnullsnotdistinct')::bool
			AND names @> $2::text[] AND names <@ $2::text[]),
	EXISTS (SELECT FROM pg_index WHERE indrelid IN (TABLE tree) AND (indisunique OR indisexclusion) GROUP BY indrelid HAVING count(*) > 1),
	EXISTS (SELECT FROM pg_constraint WHERE contype = 'f' AND conrelid IN (TABLE tree) AND confrelid IN (TABLE tree)),
	(relkind = 'p' OR relkind = 'r' AND NOT relhassubclass) AND NOT row_security_active(c.oid)
		AND has_table_privilege(c.oid, 'SELECT') AND has_table_privilege(c.oid, 'INSERT') AND has_table_privilege(c.oid, 'DELETE')
		AND NOT EXISTS (SELECT FROM pg_constraint WHERE contype = 'f' AND confrelid IN (TABLE tree)
			AND (confdeltype <> 'a' OR confupdtype NOT IN ('a', 'r') AND NOT confkey <@ ARRAY(
				SELECT attnum FROM pg_attribute WHERE attrelid = confrelid AND attname::text = ANY ($2::text[]))))
		AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid IN (TABLE tree) AND NOT tgisinternal AND tgtype & 12 <> 0),
	ARRAY(SELECT attname::text FROM pg_attribute a WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
		AND coalesce(to_jsonb(a)->>'attgenerated', '') = '' ORDER BY attnum)
	FROM pg_class c WHERE c.oid = to_regclass($1)`

// inspect reads the definition of the table, without which an upsert has no temporary tables and resolves no conflict.
func (u *upsert) inspect(ctx context.Context) (err error) {
	if u.fields, u.types, err = u.columnTypes(ctx, u.tx, u.columns); err != nil {
		return err
	}
	t := &u.target
	err = u.tx.QueryRow(ctx, targetQuery, quoted(u.table), u.keys).
		Scan(&t.collated, &t.nullsEqual, &t.constrained, &t.selfReferenced, &t.reinsertable, &t.stored)
	if err != nil {
		return fmt.Errorf("inspecting the constraints of table %s: %w", quoted(u.table), err)
	}
	return nil
}

// upsertAll applies staged files. It returns the number of rows that it has inserted less those that it has deleted.
func (c *committer) upsertAll(ctx context.Context, tx pgx.Tx, columns []string, files []staged, check resync.Check,
	turn commitgroup.Turn,
) (int64, error) {
	u := &upsert{options: c.options, tx: tx, columns: columns, turn: turn, counts: c.guard.Counts()}
	err := u.inspect(ctx)
	if err == nil && c.keyCheck.Fails() {
		err = u.checkKey(ctx, c.ctx.Log)
	}
	if err != nil {
		return 0, err
	}
	for _, group := range byTypes(files, u.types) {
		temporary, err := u.addTemporary(ctx, group[0].Types)
		if err != nil {
			return 0, err
		}
		copied := columns
		if group[0].Changes {
			copied = append(slices.Clone(columns), goneColumn)
		}
		if err := c.copyFiles(ctx, tx, temporary, copied, group); err != nil {
			return 0, err
		}
		u.deletes = u.deletes || slices.ContainsFunc(group, func(f staged) bool { return f.Gone > 0 })
	}
	if check != nil {
		if err := u.findStale(ctx, check); err != nil {
			return 0, err
		}
	}
	return u.apply(ctx)
}

// apply applies the changes in selects. It returns the number of rows that it has inserted less those that it has deleted.
func (u *upsert) apply(ctx context.Context) (int64, error) {
	if len(u.selects) == 0 {
		return 0, nil
	}
	if err := u.checkKeyLengths(ctx); err != nil {
		return 0, err
	}
	added, err := u.attempt(ctx, u.statements(nil))
	if conflict := asConflict(err); conflict != nil && u.target.constrained {
		added, err = u.resolve(ctx, conflict)
	}
	if err != nil {
		return 0, fmt.Errorf("inserting the rows: %w", err)
	}
	if !u.deletesLast() {
		return added, nil
	}
	zone := timeZone(u.tx)
	if err := u.turn.Rest(); err != nil {
		return 0, err
	}
	if err := setTimeZone(ctx, u.tx, zone); err != nil {
		return 0, err
	}
	deleted, err := u.attempt(ctx, []string{u.deleteStatement()})
	if err != nil {
		return 0, fmt.Errorf("deleting rows: %w", err)
	}
	return added + deleted, nil
}

// deletesLast reports whether the deletions must wait for the sinks whose tables refer to this one.
func (u *upsert) deletesLast() bool { return u.deletes && u.turn.Referenced }

// addTemporary creates a temporary table for values of the given types, which is dropped with the transaction.
func (u *upsert) addTemporary(ctx context.Context, types []uint32) (name string, err error) {
	types = slices.Clone(types)
	for i, column := range u.columns {
		if _, ok := u.target.collated[column]; ok && types[i] == pgtype.BPCharOID || types[i] == pgtype.VarcharOID && u.keyLength(i) > 0 {
			types[i] = pgtype.TextOID // It has the same binary format, and is neither padded nor truncated.
		}
	}
	name = fmt.Sprintf("pg_temp.weir_rows_%d_%d", u.turn.Index, len(u.selects))
	more := ", " + goneColumn + " boolean DEFAULT false, weir_n bigint GENERATED ALWAYS AS IDENTITY"
	values, err := createTemporary(ctx, u.tx, name, u.columns, types, u.fields, more)
	if err != nil {
		return "", err
	}
	for i, column := range u.columns {
		id := quoted(pgx.Identifier{column})
		collate, ok := u.target.collated[column]
		values[i] += collate + " AS " + id
		if ok {
			values = append(values, fmt.Sprintf(`CAST(%s AS text) COLLATE "C" AS %s`, id, u.spelling(column)))
		}
	}
	u.selects = append(u.selects, fmt.Sprintf("SELECT %s, %s, weir_n + %d AS weir_n FROM %s",
		strings.Join(values, ", "), goneColumn, int64(len(u.selects))<<48, name))
	return name, nil
}

// spelling returns the name of the column that has the exact value of a collated key column.
func (u *upsert) spelling(key string) string {
	return "weir_spelling_" + strconv.Itoa(slices.Index(u.keys, key))
}

// changed is a subquery of all changes.
func (u *upsert) changed() string { return "(" + strings.Join(u.selects, " UNION ALL ") + ")" }

// last is a subquery of the last change of each key. Rows with NULL in a key are distinct, as in the key's index.
//
// The job regards two spellings of a collated key as two keys, whose changes may arrive in any order. So the last change
// of each spelling is found first, and a spelling that exists then takes precedence over one that was deleted.
func (u *upsert) last() string {
	if u.reduced {
		return u.changed() + " AS last"
	}
	nulls := ""
	if !u.target.nullsEqual {
		nulls = ", CASE WHEN num_nulls(" + names(u.keys) + ") > 0 THEN weir_n END"
	}
	distinct := func(from, keys, order string) string {
		return "(SELECT DISTINCT ON (" + keys + nulls + ") * FROM " + from + " AS rows ORDER BY " + keys + nulls + ", " + order + ")"
	}
	if len(u.target.collated) == 0 {
		return distinct(u.changed(), names(u.keys), "weir_n DESC") + " AS last"
	}
	exact := slices.Clone(u.keys)
	for i, key := range exact {
		if _, ok := u.target.collated[key]; ok {
			exact[i] = u.spelling(key)
		}
	}
	return distinct(distinct(u.changed(), names(exact), "weir_n DESC"), names(u.keys), goneColumn+", weir_n DESC") + " AS last"
}

// sameKey is the condition that two rows have the same key.
func (u *upsert) sameKey(a, b string) string {
	return eachName(u.keys, a+".%s = "+b+".%[1]s", " AND ")
}

func (u *upsert) deleteStatement() string {
	return "DELETE FROM " + quoted(u.table) + " AS it USING " + u.last() + " WHERE last." + goneColumn + " AND " + u.sameKey("it", "last")
}

// assignments sets the columns outside the key to those of a row, and also a collated key, whose spelling a change may alter.
func (u *upsert) assignments(row string) string {
	columns := slices.DeleteFunc(slices.Clone(u.columns), func(column string) bool {
		_, collated := u.target.collated[column]
		return slices.Contains(u.keys, column) && !(collated && u.changes)
	})
	return eachName(columns, "%s = "+row+".%[1]s", ", ")
}

func (u *upsert) upsertStatement() string {
	action := "NOTHING"
	if set := u.assignments("EXCLUDED"); set != "" {
		action = "UPDATE SET " + set
		if u.sparing { // Some types have no equality.
			action += " WHERE ROW(" + eachName(u.columns, "it.%s", ", ") + ")::text <> ROW(" + eachName(u.columns, "EXCLUDED.%s", ", ") + ")::text"
		}
	}
	return u.insert(u.columns, names(u.columns), "FROM "+u.last()+" WHERE NOT "+goneColumn) +
		" ON CONFLICT (" + names(u.keys) + ") DO " + action
}

// statements returns the statements that apply the changes, with some others before the upsert. Deletions come first, to
// release their unique values, unless rows refer to each other: a row must leave its parent before that is deleted.
func (u *upsert) statements(before []string) []string {
	all := append(slices.Clone(before), u.upsertStatement())
	switch {
	case !u.deletes, u.deletesLast():
		return all
	case u.target.selfReferenced:
		return append(all, u.deleteStatement())
	}
	return slices.Insert(all, 0, u.deleteStatement())
}

// attempt runs statements, and returns the number of rows that they have inserted less those that they have deleted. If
// the table is constrained, a failed attempt is rolled back, so that another can follow.
func (u *upsert) attempt(ctx context.Context, statements []string) (added int64, err error) {
	before, err := u.rowsAdded(ctx)
	if err != nil {
		return 0, err
	}
	sql := strings.Join(statements, "; ")
	if u.target.constrained {
		sql = "SAVEPOINT weir; " + sql + "; RELEASE weir"
	}
	if _, err := u.tx.Exec(ctx, sql); err != nil {
		if u.target.constrained {
			_, _ = u.tx.Exec(ctx, undoSavepoint) // If it fails, so does the next statement.
		}
		return 0, err
	}
	after, err := u.rowsAdded(ctx)
	return after - before, err
}

// rowsAdded reads the session's statistics, because the result of ON CONFLICT does not tell inserted from updated rows.
// They stay 0 for a view, or if track_counts is off; the sink then has no evidence that it wrote the rows.
func (u *upsert) rowsAdded(ctx context.Context) (n int64, err error) {
	if u.counts {
		err = u.tx.QueryRow(ctx, tableTree+`SELECT sum(pg_stat_get_xact_tuples_inserted(oid) - pg_stat_get_xact_tuples_deleted(oid))::int8
			FROM tree`, quoted(u.table)).Scan(&n)
	}
	return n, err
}

// findStale adds a deletion for each row of the table whose key is not in a complete checkpoint, if check permits it.
func (u *upsert) findStale(ctx context.Context, check resync.Check) error {
	temporary, err := u.addTemporary(ctx, u.types)
	if err != nil {
		return err
	}
	tag, err := u.tx.Exec(ctx, fmt.Sprintf(`INSERT INTO %s (%s, %s) SELECT %[2]s, true FROM %[4]s AS it
		WHERE num_nulls(%[2]s) = 0 AND NOT EXISTS (SELECT FROM %[5]s AS rows WHERE %[6]s)`,
		temporary, names(u.keys), goneColumn, quoted(u.table), u.changed(), u.sameKey("it", "rows")))
	var total int64
	if err == nil { // It is counted afterwards, so that it includes any row of another writer that the search has found.
		err = u.tx.QueryRow(ctx, "SELECT count(*) FROM "+quoted(u.table)).Scan(&total)
	}
	if err != nil {
		return fmt.Errorf("looking for stale rows: %w", err)
	}
	u.deletes = u.deletes || tag.RowsAffected() > 0
	return check(total, tag.RowsAffected())
}

// explainUpsert has the server plan the statements of a commit, to find a missing column, index or privilege.
func (c *committer) explainUpsert(ctx context.Context, tx pgx.Tx) error {
	u := &upsert{options: c.options, tx: tx, columns: c.columns}
	err := u.inspect(ctx)
	if err == nil {
		_, err = u.addTemporary(ctx, u.types)
	}
	if err != nil {
		return err
	}
	u.deletes = c.changes
	if _, err := tx.Exec(ctx, "EXPLAIN "+strings.Join(u.statements(nil), "; EXPLAIN ")); err != nil {
		return fmt.Errorf("inspecting table %s: %w", quoted(c.table), err)
	}
	return u.checkKey(ctx, c.ctx.Log)
}
