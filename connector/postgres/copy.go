package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
)

// aside is the temporary table through which rows go that can't be copied into the sink's own.
const aside = "pg_temp.weir_rows"

// goneColumn is the column of aside that says of a row that it is to be deleted.
const goneColumn = "weir_gone"

// staged is a file of an epoch, and whose it is.
type staged struct {
	rowFile
	subtask int
}

// copyAll writes the files of an epoch to the table, in their order.
func (c *committer) copyAll(ctx context.Context, tx pgx.Tx, parts []prepared) error {
	columns := parts[0].Columns
	var files []staged
	for _, p := range parts {
		if !slices.Equal(p.Columns, columns) {
			return fmt.Errorf("subtask %d staged the columns %q, but another subtask staged %q", p.Subtask, p.Columns, columns)
		}
		for _, f := range p.Files {
			files = append(files, staged{f, p.Subtask})
		}
	}
	now, types, err := c.look(ctx, tx, columns)
	if err != nil {
		return err
	}
	for i := range files {
		if len(files[i].Types) != len(types) {
			files[i].Types = types
		}
	}
	for len(files) > 0 {
		n := 1
		for n < len(files) && slices.Equal(files[n].Types, files[0].Types) && files[n].Changes == files[0].Changes {
			n++
		}
		if err := c.copyAlike(ctx, tx, columns, files[:n], now, slices.Equal(files[0].Types, types)); err != nil {
			return err
		}
		files = files[n:]
	}
	return nil
}

// copyAlike writes files whose values have the same types. COPY's binary form fits no other types than
// those it was made of, and COPY is refused where row-level security is on (PostgreSQL's docs, "COPY").
func (c *committer) copyAlike(ctx context.Context, tx pgx.Tx, columns []string, files []staged, now []pgconn.FieldDescription, fit bool) error {
	changes := files[0].Changes
	direct := fit && len(c.keys) == 0 && !c.byInsert && !changes
	target, insert, remove, copied := quoted(c.table), "", "", columns
	if !direct {
		var err error
		if insert, remove, err = c.makeAside(ctx, tx, columns, files[0].Types, now, changes); err != nil {
			return err
		}
		target = aside
	}
	if changes {
		copied = append(slices.Clone(columns), goneColumn)
	}
	if slices.ContainsFunc(files, func(f staged) bool { return f.Gone > 0 }) {
		insert = remove + "; " + insert // other unique columns of a new row may have the values of one that goes
	}
	for _, f := range files {
		if err := c.copy(ctx, tx, target, copied, f.rowFile); err != nil {
			return fmt.Errorf("subtask %d: %w", f.subtask, err)
		}
		if err := c.step("file"); err != nil {
			return err
		}
	}
	if direct {
		return nil
	}
	if _, err := tx.Exec(ctx, insert+"; DROP TABLE "+aside); err != nil {
		return fmt.Errorf("inserting the rows: %w", err)
	}
	return nil
}

// makeAside makes the temporary table for rows with values of the given types. It returns the statements
// that take them over into the table, whose columns are now what the server says, and that remove what they delete.
func (c *committer) makeAside(ctx context.Context, tx pgx.Tx, columns []string, types []uint32, now []pgconn.FieldDescription, changes bool) (insert, remove string, err error) {
	from, to, err := typeNames(ctx, tx, types, now)
	if err != nil {
		return "", "", err
	}
	made, values, same := make([]string, len(columns)), make([]string, len(columns)), true
	for i, col := range columns {
		id := quoted(pgx.Identifier{col})
		if from[i] == noType { // it was made anew, such as an enum: as good as the old one
			from[i] = to[i]
		}
		made[i], values[i] = id+" "+from[i], id
		if from[i] != to[i] {
			values[i] = "CAST(" + id + " AS " + to[i] + ") AS " + id
			same = false
		}
	}
	statement := "CREATE TEMP TABLE weir_rows (" + strings.Join(made, ", ")
	if changes {
		statement += ", " + goneColumn + " boolean"
	}
	if len(c.keys) > 0 {
		statement += ", weir_n bigint GENERATED ALWAYS AS IDENTITY" // of rows with one key the last one stays
	}
	statement += ") ON COMMIT DROP"
	if !same {
		statement += "; SET LOCAL TimeZone = 'UTC'" // as which the writer has written times without a zone
	}
	if _, err := tx.Exec(ctx, statement); err != nil {
		return "", "", fmt.Errorf("creating a temporary table: %w", err)
	}
	switch {
	case changes:
		last := c.lastOf(append(slices.Clone(columns), goneColumn), append(values, goneColumn))
		return c.insert(columns, names(columns), "FROM "+last+" WHERE NOT "+goneColumn), c.remove(last), nil
	case len(c.keys) > 0:
		return c.insert(columns, names(columns), "FROM "+c.lastOf(columns, values)), "", nil
	}
	return c.insert(columns, strings.Join(values, ", "), "FROM "+aside), "", nil
}

// remove is the statement that deletes the rows whose last change says so.
func (c *committer) remove(last string) string {
	same := make([]string, len(c.keys))
	for i, k := range c.keys {
		id := quoted(pgx.Identifier{k})
		same[i] = "it." + id + " = last." + id
	}
	return "DELETE FROM " + quoted(c.table) + " AS it USING " + last + " WHERE last." + goneColumn + " AND " + strings.Join(same, " AND ")
}

// noType is what format_type says of a type that is gone.
const noType = "???"

// typeNames are the names in SQL of the types that values have, and of those that they are to have.
func typeNames(ctx context.Context, tx pgx.Tx, types []uint32, now []pgconn.FieldDescription) (from, to []string, err error) {
	var oids, modifiers []int64
	add := func(oid uint32, modifier int32) {
		oids, modifiers = append(oids, int64(oid)), append(modifiers, int64(modifier))
	}
	for i, t := range types {
		if t == now[i].DataTypeOID {
			add(t, now[i].TypeModifier)
		} else {
			add(t, -1) // none: with NULL, the name of char would be that of char(1)
		}
	}
	for i, f := range now {
		switch f.DataTypeOID {
		case pgtype.VarcharOID, pgtype.BPCharOID, pgtype.BitOID, pgtype.VarbitOID:
			// A cast would cut off what is too long, where to insert it is an error (PostgreSQL's docs, "Character Types").
			if types[i] != f.DataTypeOID {
				add(f.DataTypeOID, -1)
				continue
			}
		}
		add(f.DataTypeOID, f.TypeModifier)
	}
	rows, _ := tx.Query(ctx, `SELECT format_type(t::oid, m::int) FROM unnest($1::int8[], $2::int8[]) WITH ORDINALITY AS u (t, m, n)
		ORDER BY n`, oids, modifiers) // its error is that of rows, too
	all, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, nil, fmt.Errorf("looking up type names: %w", err)
	}
	return all[:len(types)], all[len(types):], nil
}

// lastOf are the temporary table's rows, and of those with the same key the last one. Rows with NULL in a
// key are no other's: a unique index has them beside each other, if it is not NULLS NOT DISTINCT
// (PostgreSQL's docs, "CREATE INDEX").
func (c *committer) lastOf(columns, values []string) string {
	keys := names(c.keys)
	distinct := keys
	if !c.nullsEqual {
		distinct += ", CASE WHEN num_nulls(" + keys + ") > 0 THEN weir_n END"
	}
	return "(SELECT DISTINCT ON (" + distinct + ") " + names(columns) + " FROM (SELECT " + strings.Join(values, ", ") + ", weir_n FROM " + aside +
		") AS rows ORDER BY " + distinct + ", weir_n DESC) AS last"
}

// insert is the statement that adds rows, or updates those with the same keys. As COPY does, it writes
// what the rows have for columns that are GENERATED ALWAYS AS IDENTITY (PostgreSQL's docs, "COPY").
func (c *committer) insert(columns []string, values, from string) string {
	s := "INSERT INTO " + quoted(c.table) + " (" + names(columns) + ") OVERRIDING SYSTEM VALUE SELECT " + values + " " + from
	if len(c.keys) == 0 {
		return s
	}
	s += " ON CONFLICT (" + names(c.keys) + ") DO "
	var set []string
	for _, col := range columns {
		if !slices.Contains(c.keys, col) {
			id := quoted(pgx.Identifier{col})
			set = append(set, id+" = EXCLUDED."+id)
		}
	}
	if len(set) == 0 {
		return s + "NOTHING"
	}
	return s + "UPDATE SET " + strings.Join(set, ", ")
}

// tryInsert has the server plan what a commit does, and so finds what is wrong with it.
func (c *committer) tryInsert(ctx context.Context, tx pgx.Tx) error {
	insert := c.insert(c.columns, strings.Repeat(", NULL", len(c.columns))[len(", "):], "WHERE false")
	if len(c.keys) > 0 || c.byInsert {
		now, types, err := c.look(ctx, tx, c.columns)
		if err != nil {
			return err
		}
		var remove string
		if insert, remove, err = c.makeAside(ctx, tx, c.columns, types, now, c.changes); err != nil {
			return err
		}
		if c.changes {
			if _, err := tx.Exec(ctx, "EXPLAIN "+remove); err != nil {
				return fmt.Errorf("inspecting table %s: %w", quoted(c.table), err)
			}
		}
	}
	if _, err := tx.Exec(ctx, "EXPLAIN "+insert); err != nil {
		return fmt.Errorf("inspecting table %s: %w", quoted(c.table), err)
	}
	return nil
}

// look asks for the table's columns, and for their types alone. The table keeps them until the transaction
// ends: what reads it holds a lock that ALTER TABLE waits for (PostgreSQL's docs, "Explicit Locking").
func (c *committer) look(ctx context.Context, tx pgx.Tx, columns []string) ([]pgconn.FieldDescription, []uint32, error) {
	d, err := tx.Conn().Prepare(ctx, "", "SELECT "+names(columns)+" FROM "+quoted(c.table))
	if err != nil {
		return nil, nil, fmt.Errorf("inspecting the columns of table %s: %w", quoted(c.table), err)
	}
	types := make([]uint32, len(d.Fields))
	for i, f := range d.Fields {
		types[i] = f.DataTypeOID
	}
	return d.Fields, types, nil
}

func (c *committer) copy(ctx context.Context, tx pgx.Tx, target string, columns []string, f rowFile) error {
	if c.ctx.Staging == nil {
		return errors.New("this run has no checkpoint storage to read staged rows from")
	}
	r, err := c.ctx.Staging.Open(ctx, f.File)
	if err != nil {
		return fmt.Errorf("opening the staged file %q: %w", f.File.Blob, err)
	}
	rows := &noted{Reader: r}
	tag, err := tx.Conn().PgConn().CopyFrom(ctx, rows, "COPY "+target+" ("+names(columns)+") FROM STDIN BINARY")
	if e := rows.err.Load(); e != nil {
		err = *e // which the server has only repeated
	}
	err = errors.Join(err, r.Close())
	if err != nil {
		return fmt.Errorf("copying the staged file %q: %w", f.File.Blob, err)
	}
	if tag.RowsAffected() != f.Rows {
		return fmt.Errorf("the staged file %q has %d rows, but %d were written", f.File.Blob, tag.RowsAffected(), f.Rows)
	}
	return nil
}

// noted keeps the error of reading. The library reads on a goroutine of its own.
type noted struct {
	io.Reader
	err atomic.Pointer[error]
}

func (n *noted) Read(p []byte) (int, error) {
	k, err := n.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		n.err.Store(&err)
	}
	return k, err
}
