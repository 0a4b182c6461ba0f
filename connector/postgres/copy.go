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

	"github.com/weirflow/weir/connector/internal/txsink"
)

// staged is a staged file, and the subtask that wrote it.
type staged struct {
	rowFile
	subtask int
}

// stagedFiles returns the files of some pre-commit data in their order, and their columns.
func stagedFiles(parts []txsink.Part) (columns []string, files []staged, _ error) {
	for _, part := range parts {
		p, err := decode(part.Data)
		if err != nil {
			return nil, nil, err
		}
		if columns == nil {
			columns = p.Columns
		}
		if !slices.Equal(p.Columns, columns) {
			return nil, nil, fmt.Errorf("subtask %d staged the columns %q, but another subtask staged %q", p.Subtask, p.Columns, columns)
		}
		for _, f := range p.Files {
			files = append(files, staged{f, p.Subtask})
		}
	}
	return columns, files, nil
}

// byTypes groups consecutive files that have the same layout. A file that does not list its types has the table's.
func byTypes(files []staged, current []uint32) (groups [][]staged) {
	for _, f := range files {
		if len(f.Types) != len(current) {
			f.Types = current
		}
		if n := len(groups) - 1; n >= 0 && slices.Equal(groups[n][0].Types, f.Types) && groups[n][0].Changes == f.Changes {
			groups[n] = append(groups[n], f)
		} else {
			groups = append(groups, []staged{f})
		}
	}
	return groups
}

// appendAll appends staged files to a table without a key. Rows go through a temporary table if their types are not the
// table's, which the binary format of COPY requires, or if the table does not allow COPY.
func (c *committer) appendAll(ctx context.Context, tx pgx.Tx, columns []string, files []staged) error {
	fields, types, err := c.columnTypes(ctx, tx, columns)
	if err != nil {
		return err
	}
	byInsert, err := c.rejectsCopy(ctx, tx)
	if err != nil {
		return err
	}
	for _, group := range byTypes(files, types) {
		if slices.Equal(group[0].Types, types) && !byInsert {
			if err := c.copyFiles(ctx, tx, quoted(c.table), columns, group); err != nil {
				return err
			}
			continue
		}
		values, err := createTemporary(ctx, tx, appendedRows, columns, group[0].Types, fields, "")
		if err == nil {
			err = c.copyFiles(ctx, tx, appendedRows, columns, group)
		}
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, c.insert(columns, strings.Join(values, ", "), "FROM "+appendedRows)+"; DROP TABLE "+appendedRows); err != nil {
			return fmt.Errorf("inserting the rows: %w", err)
		}
	}
	return nil
}

// rejectsCopy reports whether the table has row-level security or is a view (PostgreSQL's docs, "COPY").
func (c *committer) rejectsCopy(ctx context.Context, tx pgx.Tx) (rejects bool, err error) {
	err = tx.QueryRow(ctx, `SELECT coalesce(row_security_active(to_regclass($1)::oid)
		OR (SELECT relkind = 'v' FROM pg_class WHERE oid = to_regclass($1)), false)`, quoted(c.table)).Scan(&rejects)
	if err != nil {
		return false, fmt.Errorf("inspecting table %s: %w", quoted(c.table), err)
	}
	return rejects, nil
}

// appendedRows is the temporary table of a sink without a key.
const appendedRows = "pg_temp.weir_rows"

func (c *committer) copyFiles(ctx context.Context, tx pgx.Tx, table string, columns []string, files []staged) error {
	for _, f := range files {
		if err := c.copy(ctx, tx, table, columns, f.rowFile); err != nil {
			return fmt.Errorf("subtask %d: %w", f.subtask, err)
		}
		if err := c.step("file"); err != nil {
			return err
		}
	}
	return nil
}

// createTemporary creates a temporary table with columns of the given types, followed by the definitions in more. It
// returns the expressions that convert the columns to those of the target.
func createTemporary(ctx context.Context, tx pgx.Tx, name string, columns []string, types []uint32, target []pgconn.FieldDescription,
	more string,
) (values []string, err error) {
	from, to, err := typeNames(ctx, tx, types, target)
	if err != nil {
		return nil, err
	}
	definitions := make([]string, len(columns))
	settings := ""
	for i, column := range columns {
		id := quoted(pgx.Identifier{column})
		if from[i] == noType { // The type was dropped and created again, as is usual for an enum.
			from[i] = to[i]
		}
		definitions[i], values = id+" "+from[i], append(values, id)
		if from[i] != to[i] {
			values[i] = "CAST(" + id + " AS " + to[i] + ")"
			settings = "; SET LOCAL TimeZone = 'UTC'" // The writer has staged times without a zone in UTC.
		}
	}
	if _, err := tx.Exec(ctx, "CREATE TEMP TABLE "+name+" ("+strings.Join(definitions, ", ")+more+") ON COMMIT DROP"+settings); err != nil {
		return nil, fmt.Errorf("creating a temporary table: %w", err)
	}
	return values, nil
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

// insert returns an INSERT … SELECT. Like COPY, it writes the given values to columns that are GENERATED ALWAYS AS IDENTITY.
func (o *options) insert(columns []string, values, from string) string {
	return "INSERT INTO " + quoted(o.table) + " AS it (" + names(columns) + ") OVERRIDING SYSTEM VALUE SELECT " + values + " " + from
}

// explainAppend has the server plan the statement of a commit, to find a missing column or privilege.
func (c *committer) explainAppend(ctx context.Context, tx pgx.Tx) error {
	insert := c.insert(c.columns, strings.Repeat(", NULL", len(c.columns))[len(", "):], "WHERE false")
	byInsert, err := c.rejectsCopy(ctx, tx)
	if err != nil {
		return err
	}
	if byInsert {
		fields, types, err := c.columnTypes(ctx, tx, c.columns)
		if err != nil {
			return err
		}
		values, err := createTemporary(ctx, tx, appendedRows, c.columns, types, fields, "")
		if err != nil {
			return err
		}
		insert = c.insert(c.columns, strings.Join(values, ", "), "FROM "+appendedRows)
	}
	if _, err := tx.Exec(ctx, "EXPLAIN "+insert); err != nil {
		return fmt.Errorf("inspecting table %s: %w", quoted(c.table), err)
	}
	return nil
}

// columnTypes describes columns of the table. They cannot change until the transaction ends, because the query takes a
// lock for which ALTER TABLE waits.
func (o *options) columnTypes(ctx context.Context, tx pgx.Tx, columns []string) ([]pgconn.FieldDescription, []uint32, error) {
	d, err := tx.Conn().Prepare(ctx, "", "SELECT "+names(columns)+" FROM "+quoted(o.table))
	if err != nil {
		return nil, nil, fmt.Errorf("inspecting the columns of table %s: %w", quoted(o.table), err)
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
