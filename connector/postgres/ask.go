package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// judge asks the server for what only it can tell: whether it takes a value. It casts the value as
// the commit will, and writes nothing. The writer asks before a value leaves its buffer, so no epoch
// has one that was rejected.
type judge struct {
	connect func(context.Context) (*pgx.Conn, error)
	conn    *pgx.Conn // borrowed from the writer's pool; nil if it is not open
}

// question is a value of a buffer of rows.
type question struct {
	record   int64 // of the subtask, from 1 on
	column   int
	row      int // where its row begins
	from, to int // where it is
}

const (
	// maxQuestions go to the server at once.
	maxQuestions = 500
	// answerWait is how long it may take for them.
	answerWait = time.Minute
)

// rejectedValue is the server's answer to a question.
type rejectedValue struct {
	question
	err error
}

func (r *rejectedValue) Error() string { return r.err.Error() }
func (r *rejectedValue) Unwrap() error { return r.err }

// ask gives the first refusal, or why there is no answer.
func (j *judge) ask(ctx context.Context, of []question, columns []column, rows []byte) error {
	for len(of) > 0 {
		some := of[:min(len(of), maxQuestions)]
		if err := j.search(ctx, some, columns, rows); err != nil {
			return err
		}
		of = of[len(some):]
	}
	return nil
}

// search finds the value that the server rejects among others.
func (j *judge) search(ctx context.Context, of []question, columns []column, rows []byte) error {
	err := j.send(ctx, of, columns, rows)
	if err != nil && isRetryable(err) { // the connection had been idle, or the server was restarted
		j.close()
		err = j.send(ctx, of, columns, rows)
	}
	_, answered := errors.AsType[*pgconn.PgError](err)
	_, apart := errors.AsType[*flow.Failure](err) // from the server at all
	if !answered || apart || isRetryable(err) {
		return err
	}
	if len(of) == 1 {
		return &rejectedValue{of[0], err}
	}
	if err := j.search(ctx, of[:len(of)/2], columns, rows); err != nil {
		return err
	}
	return j.search(ctx, of[len(of)/2:], columns, rows)
}

func (j *judge) send(ctx context.Context, of []question, columns []column, rows []byte) error {
	within, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	if j.conn == nil {
		conn, err := j.connect(within)
		if err != nil {
			return err
		}
		j.conn = conn
	}
	var sql strings.Builder
	values := make([][]byte, len(of))
	types := make([]uint32, len(of))
	for i, q := range of {
		fmt.Fprintf(&sql, "%s(CAST($%d AS %s) IS NULL)", separator(i, "VALUES ", ", "), i+1, columns[q.column].sql)
		values[i] = rows[q.from:q.to]
		types[i] = columns[q.column].staged
	}
	// The types' binary form is read by the function that COPY calls, too.
	return j.conn.PgConn().ExecParams(within, sql.String(), values, types, []int16{pgtype.BinaryFormatCode}, nil).Read().Err
}

func separator(i int, first, next string) string {
	if i == 0 {
		return first
	}
	return next
}

func (j *judge) close() {
	hangUp(j.conn)
	j.conn = nil
}

// hangUp ends a connection, also where the server does not answer.
func hangUp(conn *pgx.Conn) {
	if conn == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(ctx) // whatever is open is rolled back
}

// describe asks the server what the columns of a table are, in the order of their names.
func (o *options) describe(ctx context.Context, conn *pgx.Conn, columns []string) ([]pgconn.FieldDescription, []catalogued, error) {
	d, err := conn.Prepare(ctx, "", "SELECT "+names(columns)+" FROM "+quoted(o.table))
	if err != nil {
		return nil, nil, err
	}
	types := make([]int64, len(d.Fields))
	for i, f := range d.Fields {
		types[i] = int64(f.DataTypeOID)
	}
	// A trigger BEFORE INSERT FOR EACH ROW (bits 4, 2 and 1 of tgtype, pg_trigger.h) may fill what is NULL; those of
	// partitions are not looked for.
	rows, _ := conn.Query(ctx, `SELECT format_type(a.atttypid, a.atttypmod) AS sql, t.typtype = 'd' AS domain,
			t.typnotnull OR a.attnotnull AND c.relkind = 'r' AND NOT EXISTS (SELECT FROM pg_trigger g WHERE g.tgrelid = c.oid AND g.tgtype & 7 = 7) AS full,
			coalesce(p.proname::text, '') AS receive, ARRAY(SELECT enumlabel::text FROM pg_enum WHERE enumtypid = b.oid) AS labels,
			current_setting('server_encoding') AS encoding, scale(0::money::numeric) AS moneyscale,
			CASE WHEN 1234.5::money::text = '$1,234.50' THEN false ELSE EXISTS (
				WITH RECURSIVE part (oid) AS (SELECT b.oid UNION SELECT inner_type FROM part JOIN pg_type o USING (oid), LATERAL (
					SELECT o.typelem UNION SELECT o.typbasetype UNION SELECT atttypid FROM pg_attribute WHERE attrelid = o.typrelid
					UNION SELECT rngsubtype FROM pg_range WHERE rngtypid = o.oid) AS parts (inner_type))
				SELECT FROM part WHERE oid = 'money'::regtype) END AS localmoney
		FROM unnest($1::text[], $2::int8[]) WITH ORDINALITY AS f (name, base, n)
		JOIN pg_class c ON c.oid = to_regclass($3)
		JOIN pg_attribute a ON a.attrelid = c.oid AND a.attname = f.name
		JOIN pg_type t ON t.oid = a.atttypid
		JOIN pg_type b ON b.oid = f.base::oid
		LEFT JOIN pg_proc p ON p.oid = b.typreceive
		ORDER BY f.n`, columns, types, quoted(o.table)) // its error is that of rows, too
	in, err := pgx.CollectRows(rows, pgx.RowToStructByName[catalogued])
	if err == nil && len(in) != len(columns) {
		err = errors.New("some of its columns are missing from the system catalog")
	}
	return d.Fields, in, err
}

// castable asks the server whether there is a cast for each column that needs one.
func (o *options) castable(ctx context.Context, conn *pgx.Conn, fields []dbrow.Field, columns []column) error {
	for i := range columns {
		c := &columns[i]
		if c.staged == c.oid {
			continue
		}
		_, err := conn.PgConn().Prepare(ctx, "", "SELECT CAST($1 AS "+c.sql+")", []uint32{c.staged})
		if pg, ok := errors.AsType[*pgconn.PgError](err); ok && !isRetryable(err) {
			return o.unfit(fields[i], fmt.Errorf("%s; %s", pg.Message, writeOtherType))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unfit is the error of a field that is nothing for its column.
func (o *options) unfit(f dbrow.Field, err error) error {
	return &flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("postgres: column %q of table %s: %w", f.Column, quoted(o.table), err)}
}
