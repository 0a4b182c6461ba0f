package mysql

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// shape is what the server says of a sink's table.
type shape struct {
	table, epochs name
	binary        []bool // by field: the column takes bytes, and not texts
	textual       []bool // the column has texts: numbers are compared with it as such
	guarded       bool   // the table has unique indexes beside that of the keys
	packet        int    // bytes that the server takes at once
}

const epochColumns = " (name varchar(500) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin PRIMARY KEY, mark varchar(255) NOT NULL, written timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP)"

// begin connects, and begins a transaction. What is locked in it the server frees within a minute where the job is gone.
func (s *sink) begin(ctx context.Context) (*transaction, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	t := &transaction{sink: s, session: c, shape: s.form.Load()}
	if err = t.step("connected"); err == nil && t.shape == nil {
		t.shape, err = s.look(ctx, c)
	}
	if err == nil {
		err = c.do(ctx, "SET SESSION wait_timeout = 60, SESSION innodb_lock_wait_timeout = 20", "START TRANSACTION")
	}
	if err == nil {
		err = t.step("begun")
	}
	if err != nil {
		return nil, errors.Join(s.failure("writing to table "+s.table.String(), err), c.Close())
	}
	s.form.Store(t.shape)
	return t, nil
}

// look asks for the table, and finds out whether it is what the sink needs and the user may write to it.
func (s *sink) look(ctx context.Context, c *session) (*shape, error) {
	found := &shape{table: s.table, epochs: s.epochs, binary: make([]bool, len(s.fields)), textual: make([]bool, len(s.fields))}
	for _, n := range []*name{&found.table, &found.epochs} {
		if n.database == "" {
			n.database = s.database
		}
	}
	of := "TABLE_SCHEMA = " + textOf(found.table.database) + " AND TABLE_NAME = " + textOf(found.table.table)
	rows, err := c.ask(ctx, "SELECT COLUMN_NAME, DATA_TYPE FROM information_schema.COLUMNS WHERE "+of)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, userFailure("table %v does not exist, or the user has no privileges on it; create it first, or correct the name", found.table)
	}
	for i, f := range s.fields {
		at := slices.IndexFunc(rows, func(r []string) bool { return strings.EqualFold(r[0], f.Column) })
		if at < 0 {
			return nil, userFailure("table %v has no column %q; correct the tag `mysql:\"column\"`, exclude the field with `mysql:\"-\"`, or add the column", found.table, f.Column)
		}
		kind := rows[at][1]
		found.textual[i] = strings.HasSuffix(kind, "char") || strings.HasSuffix(kind, "text") || kind == "enum" || kind == "set"
		found.binary[i] = !found.textual[i] && takesBytes(kind)
	}
	engine, err := c.one(ctx, "SELECT t.ENGINE FROM information_schema.TABLES AS t JOIN information_schema.ENGINES AS e ON e.ENGINE = t.ENGINE WHERE e.TRANSACTIONS = 'NO' AND "+of)
	if err != nil {
		return nil, err
	}
	if engine != "" {
		return nil, userFailure("table %v uses the engine %s, which has no transactions, so rows could be duplicated after a failure; run ALTER TABLE %[1]v ENGINE = InnoDB", found.table, engine)
	}
	if len(s.keys) > 0 {
		// A prefix of a column is no key, nor is an expression.
		if rows, err = c.ask(ctx, "SELECT GROUP_CONCAT(IF(SUB_PART IS NULL, COALESCE(COLUMN_NAME, ''), '') SEPARATOR '\n') FROM information_schema.STATISTICS WHERE NON_UNIQUE = 0 AND "+of+" GROUP BY INDEX_NAME"); err != nil {
			return nil, err
		}
		matching := 0
		for _, r := range rows {
			if sameNames(strings.Split(r[0], "\n"), s.keys) {
				matching++
			}
		}
		if matching == 0 {
			return nil, userFailure("table %v has no primary key or unique index on exactly the columns that Key names: %s", found.table, strings.Join(s.keys, ", "))
		}
		found.guarded = len(rows) > matching
	}
	packet, err := c.one(ctx, "SELECT @@max_allowed_packet")
	if err != nil {
		return nil, err
	}
	if found.packet, err = strconv.Atoi(packet); err != nil {
		return nil, err
	}
	if err := s.tryWrite(ctx, c, found); err != nil {
		return nil, err
	}
	there, err := c.one(ctx, "SELECT COUNT(*) FROM information_schema.TABLES WHERE TABLE_SCHEMA = "+textOf(found.epochs.database)+" AND TABLE_NAME = "+textOf(found.epochs.table))
	if err != nil || there != "0" {
		return found, err
	}
	statement := "CREATE TABLE IF NOT EXISTS " + found.epochs.String() + epochColumns + " ENGINE = InnoDB"
	if err := c.do(ctx, statement); err != nil {
		return nil, fmt.Errorf("creating the commit marker table; if the user lacks the privilege, have an administrator run %s: %w", statement, err)
	}
	return found, nil
}

// takesBytes reports whether columns of a type that is none for texts take bytes as they are. For a number x'31' is 49, and not 1.
func takesBytes(kind string) bool {
	switch kind {
	case "tinyint", "smallint", "mediumint", "int", "bigint", "decimal", "float", "double", "year", "date", "datetime", "timestamp", "time", "json":
		return false
	}
	return true
}

// tryWrite has the server look at the statements of a commit, and so finds which rights are missing.
func (s *sink) tryWrite(ctx context.Context, c *session, found *shape) error {
	defer c.within(ctx)()
	values := "(" + strings.Repeat(", ?", len(s.fields))[2:] + ")"
	statements := []string{s.insert(found) + values + s.update(found)}
	if s.changes {
		statements = append(statements, "DELETE FROM "+found.table.String()+" WHERE "+quoted(s.keys[0])+" = ?")
	}
	for _, sql := range statements {
		p, err := c.Prepare(sql)
		if err != nil {
			return err
		}
		if err := p.Close(); err != nil {
			return err
		}
	}
	return nil
}

func sameNames(a, b []string) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(x string) bool {
		return !slices.ContainsFunc(b, func(y string) bool { return strings.EqualFold(x, y) })
	})
}

func (s *sink) insert(to *shape) string {
	return "INSERT INTO " + to.table.String() + " (" + quotedAll(dbrow.Columns(s.fields)) + ") VALUES "
}

// update is the end of a statement that replaces rows.
func (s *sink) update(to *shape) string {
	if len(s.keys) == 0 {
		return ""
	}
	key := quoted(s.keys[0])
	set := []string{key + " = " + key}
	if to.guarded {
		// The server takes a row for another's that has any unique value of it. That must not be overwritten: there is no such value, and so an error.
		same := make([]string, len(s.keys))
		for i, k := range s.keys {
			same[i] = quoted(k) + " <=> VALUES(" + quoted(k) + ")"
		}
		set[0] = key + " = IF(" + strings.Join(same, " AND ") + ", " + key + ", (SELECT 1 UNION SELECT 2))"
	}
	for _, f := range s.fields {
		if !slices.Contains(s.keys, f.Column) {
			set = append(set, quoted(f.Column)+" = VALUES("+quoted(f.Column)+")")
		}
	}
	return " ON DUPLICATE KEY UPDATE " + strings.Join(set, ", ")
}

// transaction writes an epoch with its mark. It is its connection's only one.
type transaction struct {
	*sink
	*session
	shape *shape
}

func (t *transaction) step(name string) error {
	if t.testing.step == nil {
		return nil
	}
	return t.testing.step(name)
}

// failed is the error of a step. What the server has said of the table may be wrong by now.
func (t *transaction) failed(doing string, err error) error {
	if err == nil {
		return nil
	}
	t.form.Store(nil)
	return t.failure(doing, err)
}

func (t *transaction) Mark(ctx context.Context, name string) (string, error) {
	mark, err := t.one(ctx, "SELECT mark FROM "+t.shape.epochs.String()+" WHERE name = "+textOf(name)+" FOR UPDATE")
	if err == nil {
		err = t.step("locked")
	}
	return mark, t.failed("reading the commit marker in table "+t.shape.epochs.String(), err)
}

func (t *transaction) SetMark(ctx context.Context, name, mark string) error {
	err := t.do(ctx, "INSERT INTO "+t.shape.epochs.String()+" (name, mark) VALUES ("+textOf(name)+", "+textOf(mark)+") ON DUPLICATE KEY UPDATE mark = VALUES(mark)")
	return t.failed("writing the commit marker to table "+t.shape.epochs.String(), err)
}

func (t *transaction) Commit(ctx context.Context) error {
	err := t.step("written")
	if err == nil {
		err = t.do(ctx, "COMMIT")
	}
	if err == nil {
		err = t.step("ended")
	}
	if err != nil {
		return t.failed("committing", err)
	}
	return t.Close()
}

// Rollback ends the connection, and with it the transaction.
func (t *transaction) Rollback() error { return t.Close() }

var errNoKey = errors.New("the row has NULL in a key column")

// row is one as SQL has it.
type row struct {
	index  int // in the batch
	values []byte
}

// write writes records. Rows that are to go are deleted first: others may have the values of theirs.
func (t *transaction) write(ctx context.Context, records reflect.Value, refuse func(int, error)) error {
	var gone, rows []row
	for i := range records.Len() {
		record := records.Index(i)
		deletes := t.changes && !flow.ChangeKind(record.Field(1).Uint()).There()
		values, err := t.literals(record, deletes)
		switch {
		case err != nil:
			refuse(i, err)
		case deletes:
			gone = append(gone, row{i, values})
		default:
			rows = append(rows, row{i, values})
		}
	}
	keys := quotedAll(t.keys)
	if len(t.keys) > 1 {
		keys = "(" + keys + ")"
	}
	if err := t.put(ctx, "DELETE FROM "+t.shape.table.String()+" WHERE "+keys+" IN (", gone, ")", refuse); err != nil {
		return t.failed("deleting from table "+t.shape.table.String(), err)
	}
	return t.failed("writing to table "+t.shape.table.String(), t.put(ctx, t.insert(t.shape), rows, t.update(t.shape), refuse))
}

// literals are the values of a record, or of its key alone, in the order of the keys.
func (t *transaction) literals(record reflect.Value, key bool) (dst []byte, err error) {
	one := func(i int, comparing bool) error {
		if len(dst) > 0 {
			dst = append(dst, ", "...)
		}
		from := len(dst)
		f := t.fields[i]
		if dst, err = appendLiteral(dst, record.FieldByIndex(f.Index), t.shape.binary[i]); err != nil {
			return fmt.Errorf("column %q: %w", f.Column, err)
		}
		value := dst[from:]
		if t.changes && string(value) == null && slices.Contains(t.keys, f.Column) {
			return fmt.Errorf("column %q: %w", f.Column, errNoKey)
		}
		if comparing && t.shape.textual[i] && value[0] != '\'' { // as numbers, "1" and "1a" are the same
			dst = append(append(append(dst[:from], '\''), slices.Clone(value)...), '\'')
		}
		return nil
	}
	if !key {
		for i := range t.fields {
			if err := one(i, false); err != nil {
				return nil, err
			}
		}
		return slices.Concat([]byte("("), dst, []byte(")")), nil
	}
	for _, k := range t.keys {
		if err := one(slices.IndexFunc(t.fields, func(f dbrow.Field) bool { return f.Column == k }), true); err != nil {
			return nil, err
		}
	}
	if len(t.keys) > 1 {
		return slices.Concat([]byte("("), dst, []byte(")")), nil
	}
	return dst, nil
}

// put runs a statement over rows. Where the server refuses one of them it is found by halves: a statement that fails leaves nothing.
func (t *transaction) put(ctx context.Context, head string, rows []row, tail string, refuse func(int, error)) error {
	if len(rows) == 0 {
		return nil
	}
	sql := []byte(head)
	for i, r := range rows {
		if i > 0 {
			sql = append(sql, ", "...)
		}
		sql = append(sql, r.values...)
	}
	sql = append(sql, tail...)
	var err error
	if len(sql)+1 >= t.shape.packet {
		err = fmt.Errorf("the row takes %d bytes as SQL, but the server accepts only %d; raise max_allowed_packet", len(sql), t.shape.packet)
	} else if err = t.do(ctx, string(sql)); err == nil || !ofRow(err) {
		return err
	}
	if len(rows) == 1 {
		refuse(rows[0].index, err)
		return nil
	}
	half := len(rows) / 2
	if err := t.put(ctx, head, rows[:half], tail, refuse); err != nil {
		return err
	}
	return t.put(ctx, head, rows[half:], tail, refuse)
}
