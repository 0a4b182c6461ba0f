package postgres

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/replica"
)

// minCopyRows is the number of probably new rows for which COPY is worth a savepoint.
const minCopyRows = 256

// Write implements [replica.Database]. It passes each column as an array of strings, which needs no temporary table.
func (d *replicaDatabase) Write(ctx context.Context, n replica.Name, t *replica.Table, b *replica.Batch) error {
	types, err := d.typesOf(ctx, n)
	if err != nil {
		return err
	}
	return d.run(ctx, "writing to table "+qualified(n), func() error {
		switch {
		case len(t.Key) == 0 || b.Op == replica.CopyNew:
			return d.copyRows(ctx, n, t, b)
		case b.Op == replica.Insert && len(b.Rows) >= minCopyRows:
			if done, err := d.tryCopy(ctx, n, t, b); done || err != nil {
				return err
			}
		}
		var values []string
		for i, name := range t.Names(b.Columns) {
			id := quoted(pgx.Identifier{name})
			values = append(values, fmt.Sprintf("unnest($%d::text[])::%s AS %s", i+1, cmp.Or(types[name], "text"), id))
		}
		rows, statement := "SELECT "+strings.Join(values, ", "), ""
		switch b.Op {
		case replica.Delete:
			statement = fmt.Sprintf("DELETE FROM %s AS it USING (%s) AS excluded WHERE %s", qualified(n), rows, equalKeys(t))
		case replica.Update:
			set := assignments(t, b.Columns)
			if set == "" {
				return nil
			}
			statement = fmt.Sprintf("UPDATE %s AS it SET %s FROM (%s) AS excluded WHERE %s", qualified(n), set, rows, equalKeys(t))
		default:
			statement = upsertInto(n, t, rows)
		}
		_, err := d.conn.PgConn().ExecParams(ctx, statement, d.arrays(b), nil, []int16{pgtype.BinaryFormatCode}, nil).Close()
		return err
	})
}

func (d *replicaDatabase) typesOf(ctx context.Context, n replica.Name) (map[string]string, error) {
	if d.types[n] != nil {
		return d.types[n], nil
	}
	_, err := d.Describe(ctx, n) // A statement reports a missing table.
	return d.types[n], err
}

// equalKeys is the condition that the rows it and excluded have the same key.
func equalKeys(t *replica.Table) string {
	return eachName(t.Names(t.Key), "it.%s = excluded.%[1]s", " AND ")
}

// assignments sets the columns outside the key to those of the row excluded.
func assignments(t *replica.Table, columns []int) string {
	var set []string
	for _, i := range columns {
		if !slices.Contains(t.Key, i) {
			set = append(set, fmt.Sprintf("%s = excluded.%[1]s", quoted(pgx.Identifier{t.Columns[i].Name})))
		}
	}
	return strings.Join(set, ", ")
}

func insertInto(n replica.Name, t *replica.Table, rows string) string {
	return fmt.Sprintf("INSERT INTO %s AS it (%s) OVERRIDING SYSTEM VALUE %s", qualified(n), names(t.Names(t.All())), rows)
}

func upsertInto(n replica.Name, t *replica.Table, rows string) string {
	action := "NOTHING"
	if set := assignments(t, t.All()); set != "" {
		action = "UPDATE SET " + set
	}
	return fmt.Sprintf("%s ON CONFLICT (%s) DO %s", insertInto(n, t, rows), names(t.Names(t.Key)), action)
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

// Merge implements [replica.Database]. It writes only the rows that differ.
func (d *replicaDatabase) Merge(ctx context.Context, from, to replica.Name, t *replica.Table) error {
	staged, err := d.typesOf(ctx, from)
	if err != nil {
		return err
	}
	wanted, err := d.typesOf(ctx, to)
	if err != nil {
		return err
	}
	var values, old, updated []string
	for _, c := range t.Columns {
		id, cast := quoted(pgx.Identifier{c.Name}), ""
		if staged[c.Name] != wanted[c.Name] {
			cast = "::text::" + cmp.Or(wanted[c.Name], "text")
		}
		values = append(values, id+cast+" AS "+id)
		old = append(old, "it."+id)
		updated = append(updated, "excluded."+id)
	}
	rows, doing := "SELECT "+strings.Join(values, ", ")+" FROM "+qualified(from), "publishing the snapshot of table "+qualified(to)
	if len(t.Key) == 0 {
		return d.exec(ctx, doing, "DELETE FROM "+qualified(to), insertInto(to, t, rows))
	}
	upsert := upsertInto(to, t, rows)
	if len(t.Key) < len(t.Columns) { // Some types have no equality.
		upsert += fmt.Sprintf(" WHERE ROW(%s)::text <> ROW(%s)::text", strings.Join(old, ", "), strings.Join(updated, ", "))
	}
	stale := fmt.Sprintf("NOT EXISTS (SELECT FROM (%s) AS excluded WHERE %s)", rows, equalKeys(t))
	return d.exec(ctx, doing, t.Removal(qualified(to)+" AS it", stale, names), upsert)
}
