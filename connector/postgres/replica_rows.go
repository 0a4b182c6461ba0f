package postgres

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/replica"
)

// minCopyRows is the number of probably new rows for which COPY is worth a savepoint.
const minCopyRows = 256

// Write implements [replica.Database]. It applies each batch at once, which needs no temporary table, unless the table's
// constraints require the checkpoint as a whole.
func (d *replicaDatabase) Write(ctx context.Context, w *replica.Write) error {
	t := w.Table
	types, err := d.typesOf(ctx, w.To)
	if err != nil {
		return err
	}
	u := &upsert{options: &options{table: identifierOf(w.To), keys: t.Names(t.Key), changes: true}, tx: d.tx, columns: t.Names(t.All()), turn: w.Turn}
	if w.Each == nil {
		return d.merge(ctx, u, w, types)
	}
	temporary := ""
	err = w.Each(func(b *replica.Batch) (err error) {
		switch {
		case temporary != "":
		case len(t.Key) == 0 || b.Op == replica.CopyNew:
			return d.copyRows(ctx, w.To, t, b)
		case w.Careful || w.Turn.Referenced && b.Op == replica.Delete:
			if err = u.inspect(ctx); err == nil {
				temporary, err = u.addTemporary(ctx, u.types)
			}
			if err != nil {
				return err
			}
		case b.Op == replica.Insert && len(b.Rows) >= minCopyRows:
			if done, err := d.tryCopy(ctx, w.To, t, b); done || err != nil {
				return err
			}
		}
		u.deletes = u.deletes || b.Op == replica.Delete
		if statement := u.batchStatement(b.Op, t.Names(b.Columns), types, temporary); statement != "" {
			_, err = d.conn.PgConn().ExecParams(ctx, statement, d.arrays(b), nil, []int16{pgtype.BinaryFormatCode}, nil).Close()
		}
		return err
	})
	if err == nil {
		_, err = u.apply(ctx)
	}
	return err
}

// batchStatement returns the statement that applies a batch, or that adds it to a temporary table if there is one. Its parameters
// are the columns, as arrays of strings. It is "" if nothing changes.
func (u *upsert) batchStatement(op replica.Op, columns []string, types map[string]string, temporary string) string {
	rows := fmt.Sprintf("SELECT %t AS %s", op == replica.Delete, goneColumn)
	for i, name := range columns {
		rows += fmt.Sprintf(", unnest($%d::text[])::%s AS %s", i+1, cmp.Or(types[name], "text"), quotedName(name))
	}
	b := &upsert{options: u.options, columns: columns, selects: []string{rows}, reduced: true}
	switch {
	case temporary != "" && op == replica.Update: // The other values are those of the row's previous change, or of the table.
		others := slices.DeleteFunc(append([]string{goneColumn}, u.columns...), func(name string) bool { return slices.Contains(columns, name) })
		needed := names(slices.Concat(u.keys, others[1:]))
		previous := fmt.Sprintf("(SELECT %s, %s, weir_n FROM %s UNION ALL SELECT %[1]s, false, 0::int8 FROM %[4]s) AS it",
			needed, goneColumn, temporary, quoted(u.table))
		return fmt.Sprintf("INSERT INTO %s (%s) SELECT DISTINCT ON (%s) %s, %s FROM %s JOIN %s ON %s ORDER BY %[3]s, it.weir_n DESC",
			temporary, names(slices.Concat(columns, others)), eachName(u.keys, "last.%s", ", "), eachName(columns, "last.%s", ", "),
			eachName(others, "it.%s", ", "), b.last(), previous, u.sameKey("it", "last"))
	case temporary != "":
		return fmt.Sprintf("INSERT INTO %s (%s, %s) %s", temporary, goneColumn, names(columns), rows)
	case op == replica.Delete:
		return b.deleteStatement()
	case op != replica.Update:
		return b.upsertStatement()
	case len(columns) == len(u.keys):
		return ""
	}
	return fmt.Sprintf("UPDATE %s AS it SET %s FROM %s WHERE %s", quoted(u.table), b.assignments("last"), b.last(), u.sameKey("it", "last"))
}

func (d *replicaDatabase) typesOf(ctx context.Context, n replica.Name) (map[string]string, error) {
	if d.types[n] != nil {
		return d.types[n], nil
	}
	_, err := d.Describe(ctx, n) // A statement reports a missing table.
	return d.types[n], err
}

// arrays returns each column of a batch as text[], in the binary format.
func (d *replicaDatabase) arrays(b *replica.Batch) [][]byte {
	order := binary.BigEndian
	buf := d.buffer[:0]
	ends := make([]int, len(b.Columns))
	for i, column := range b.Columns {
		for _, n := range []int{1, 1, pgtype.TextOID, len(b.Rows), 1} { // dimensions, has nulls, type, length, lower bound
			buf = order.AppendUint32(buf, uint32(n))
		}
		for _, row := range b.Rows {
			if v := &row[column]; v.State == replica.Present {
				buf = append(order.AppendUint32(buf, uint32(len(v.Text))), v.Text...)
			} else {
				buf = append(buf, 0xff, 0xff, 0xff, 0xff)
			}
		}
		ends[i] = len(buf)
	}
	arrays, start := make([][]byte, len(ends)), 0
	for i, end := range ends {
		arrays[i] = buf[start:end]
		start = end
	}
	d.buffer = buf
	return arrays
}

// tryCopy copies rows, and reports false if the table has one of their keys.
func (d *replicaDatabase) tryCopy(ctx context.Context, n replica.Name, t *replica.Table, b *replica.Batch) (done bool, _ error) {
	if _, err := d.tx.Exec(ctx, "SAVEPOINT weir"); err != nil {
		return false, err
	}
	err := d.copyRows(ctx, n, t, b)
	end := "RELEASE weir"
	done = err == nil
	if hasCode(err, "23505") {
		err = nil
		end = undoSavepoint
	}
	if err == nil {
		_, err = d.tx.Exec(ctx, end)
	}
	return done, err
}

// copyEscapes has the letters by which COPY's text format represents its special characters.
var copyEscapes = [256]byte{'\\': '\\', '\t': 't', '\n': 'n', '\r': 'r'}

func (d *replicaDatabase) copyRows(ctx context.Context, n replica.Name, t *replica.Table, b *replica.Batch) error {
	buf := d.buffer[:0]
	for _, row := range b.Rows {
		for _, v := range row {
			if v.State != replica.Present {
				buf = append(buf, `\N`...)
			}
			start := 0
			for i, c := range v.Text {
				if letter := copyEscapes[c]; letter != 0 {
					buf = append(append(buf, v.Text[start:i]...), '\\', letter)
					start = i + 1
				}
			}
			buf = append(append(buf, v.Text[start:]...), '\t')
		}
		buf[len(buf)-1] = '\n'
	}
	d.buffer = buf
	_, err := d.conn.PgConn().CopyFrom(ctx, bytes.NewReader(buf), "COPY "+qualified(n)+" ("+names(t.Names(t.All()))+") FROM STDIN")
	return err
}

// merge applies the difference between a table and its staging table.
func (d *replicaDatabase) merge(ctx context.Context, u *upsert, w *replica.Write, wanted map[string]string) error {
	staged, err := d.typesOf(ctx, w.From)
	if err == nil && w.Careful {
		err = u.inspect(ctx)
	}
	if err != nil {
		return err
	}
	rows := "SELECT false AS " + goneColumn
	for _, name := range u.columns {
		rows += ", " + quotedName(name)
		if staged[name] != wanted[name] {
			rows += "::text::" + cmp.Or(wanted[name], "text") + " AS " + quotedName(name)
		}
	}
	rows += " FROM " + qualified(w.From)
	if len(u.keys) == 0 {
		return d.Exec(ctx, "DELETE FROM "+quoted(u.table), u.insert(u.columns, names(u.columns), "FROM ("+rows+") AS rows"))
	}
	u.selects = []string{rows}
	u.reduced = true
	u.sparing = true
	stale := fmt.Sprintf("NOT EXISTS (SELECT FROM (%s) AS rows WHERE %s)", rows, u.sameKey("it", "rows"))
	if marking := w.Table.Marking(quoted(u.table)+" AS it", stale, names); marking != "" {
		err = d.Exec(ctx, marking)
	} else {
		u.deletes = true
		u.selects = append(u.selects, fmt.Sprintf("SELECT true, %s FROM %s AS it WHERE %s", names(u.columns), quoted(u.table), stale))
	}
	if err == nil {
		_, err = u.apply(ctx)
	}
	return err
}
