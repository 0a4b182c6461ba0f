package mysql

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// shape is what the server says of a sink's table.
type shape struct {
	table, epochs name
	binary        []bool // by field: the column takes bytes, and not texts
	textual       []bool // the column has texts: numbers are compared with it as such
	bits          []bool // the column has the type BIT
	guarded       bool   // the table has unique indexes beside that of the keys
	collated      bool   // a key column has strings
	key           []dbrow.KeyColumn
	generatedKey  string // the key column with AUTO_INCREMENT, or ""
	packet        int    // bytes that the server takes at once
}

const epochColumns = " (name varchar(500) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin PRIMARY KEY, mark varchar(255) NOT NULL, written timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP)"

// look asks for the table, and finds out whether it is what the sink needs and the user may write to it.
func (s *sink) look(ctx context.Context, c *session) (*shape, error) {
	found := &shape{table: s.table, epochs: s.epochs, binary: make([]bool, len(s.fields)), textual: make([]bool, len(s.fields))}
	for _, n := range []*name{&found.table, &found.epochs} {
		if n.database == "" {
			n.database = s.database
		}
	}
	of := "TABLE_SCHEMA = " + textOf(found.table.database) + " AND TABLE_NAME = " + textOf(found.table.table)
	rows, err := c.ask(ctx, "SELECT COLUMN_NAME, DATA_TYPE, COLUMN_TYPE, NUMERIC_PRECISION, NUMERIC_SCALE, DATETIME_PRECISION,"+
		" COLLATION_NAME, EXTRA FROM information_schema.COLUMNS WHERE "+of)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, userFailure("table %v does not exist, or the user has no privileges on it; create it first, or correct the name", found.table)
	}
	for i, f := range s.fields {
		at := slices.IndexFunc(rows, func(r []string) bool { return strings.EqualFold(r[0], f.Column) })
		if at < 0 {
			return nil, userFailure("table %v has no column %q; add the column, correct its name, or %s", found.table, f.Column, leaveOut)
		}
		kind := rows[at][1]
		found.textual[i] = strings.HasSuffix(kind, "char") || strings.HasSuffix(kind, "text") || kind == "enum" || kind == "set"
		if slices.Contains(s.keys, f.Column) {
			found.collated = found.collated || found.textual[i]
			found.key = append(found.key, keyColumnOf(f.Column, rows[at], strings.Contains(c.GetServerVersion(), "MariaDB")))
			if strings.Contains(rows[at][7], "auto_increment") {
				found.generatedKey = f.Column
			}
		}
		found.binary[i] = !found.textual[i] && takesBytes(kind)
		found.bits = append(found.bits, kind == "bit")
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
			return nil, userFailure("table %v has no primary key or unique index on exactly the columns that Key names (in SQL, the PRIMARY KEY clause): %s", found.table, strings.Join(s.keys, ", "))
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

// keyColumnOf describes a key column from its row in the query of [sink.look].
func keyColumnOf(name string, row []string, mariaDB bool) dbrow.KeyColumn {
	kind, collation := row[1], row[6]
	c := dbrow.KeyColumn{Name: name, Native: row[2], Type: typeOf(kind, row[2], row[3], row[4])}
	c.TimeDigits, _ = strconv.Atoi(row[5]) // Other types have none.
	switch {
	case kind == "uuid":
		c.Type = table.UUID.Of()
	case kind == "year", kind == "set", kind == "binary", c.Type.Kind == table.Text && collation == "":
		c.Type = table.Type{}
	case (kind == "float" || kind == "double") && row[4] != "": // It rounds to a scale.
		c.Type = typeOf("decimal", "", row[3], row[4])
	}
	if collation == "" || collation == "binary" {
		return c
	}
	// The other binary collations ignore trailing spaces, and so does char with any collation.
	if c.Native += " COLLATE " + collation; kind == "char" || !strings.HasSuffix(collation, "_nopad_bin") && !strings.HasSuffix(collation, "_0900_bin") {
		c.ExactString = "varchar with COLLATE " + exactCollation(mariaDB)
	}
	return c
}

// exactCollation returns the collation in which only identical strings are equal.
func exactCollation(mariaDB bool) string {
	if mariaDB {
		return "utf8mb4_nopad_bin"
	}
	return "utf8mb4_0900_bin"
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
	statements := []string{s.insert(found.table.String()) + values + s.update(found, false)}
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

func (s *sink) insert(table string) string {
	return "INSERT INTO " + table + " (" + quotedAll(dbrow.Columns(s.fields)) + ") VALUES "
}

// update returns the ON DUPLICATE KEY UPDATE clause of an upsert. If counted is set, it increments [updatedVariable].
func (s *sink) update(to *shape, counted bool) string {
	if len(s.keys) == 0 {
		return ""
	}
	key := quoted(s.keys[0])
	var conditions []string
	if counted {
		conditions = append(conditions, fmt.Sprintf("(%s := %[1]s + 1)", updatedVariable))
	}
	for i := 0; to.guarded && i < len(s.keys); i++ {
		conditions = append(conditions, fmt.Sprintf("%s <=> VALUES(%[1]s)", quoted(s.keys[i])))
	}
	set := []string{key + " = " + key}
	otherwise := key
	if to.guarded { // The server updates a row that has any unique value of the new one. If its key differs, this fails.
		otherwise = "(SELECT 1 UNION SELECT 2)"
	}
	if len(conditions) > 0 {
		set[0] = fmt.Sprintf("%s = IF(%s, %[1]s, %[3]s)", key, strings.Join(conditions, " AND "), otherwise)
	}
	for i, f := range s.fields {
		if !slices.Contains(s.keys, f.Column) || s.changes && to.textual[i] { // A change may alter the spelling of a key.
			set = append(set, quoted(f.Column)+" = VALUES("+quoted(f.Column)+")")
		}
	}
	return " ON DUPLICATE KEY UPDATE " + strings.Join(set, ", ")
}

// transaction is the part of one sink in the transaction of its group, which is the only one of its connection.
type transaction struct {
	*sink
	*session
	shape *shape
	// nulled lists the columns for which literals returns NULL; see detachUpserts.
	nulled []string
	// linked has the appliers of the transaction that wait for those of other tables; see [rounds].
	linked *[]*applier
}

func (s *sink) step(name string) error {
	if s.testing.step == nil {
		return nil
	}
	return s.testing.step(name)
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

// appendAll inserts the records of a sink without a key.
func (t *transaction) appendAll(ctx context.Context, records reflect.Value, refuse func(int, error)) error {
	reject := t.rejecting(records, func(i int, err error) error {
		refuse(i, err)
		return nil
	})
	var rows []row
	for i := range records.Len() {
		if values, err := t.literals(records.Index(i), false); err == nil {
			rows = append(rows, row{i, values})
		} else if err := reject(i, err); err != nil {
			return err
		}
	}
	err := t.put(ctx, statement{head: t.insert(t.shape.table.String())}, rows, reject)
	return t.failed("writing to table "+t.shape.table.String(), err)
}

// rejecting returns the handler of rejected records. It is refuse, except in SQL, which has no bad-record policy to offer.
func (t *transaction) rejecting(records reflect.Value, refuse func(int, error) error) func(int, error) error {
	if !t.sqlSink {
		return refuse
	}
	return func(i int, err error) error {
		record, change, remedy := records.Index(i), "the row ", "change the table so that it accepts the row, and restart the job"
		if t.isDeletion(record) {
			change = "the deletion of the key "
		}
		if violatesForeignKey(err) {
			remedy = dbrow.ForeignKeyAdvice
		}
		values, invalid := t.literals(record, t.isDeletion(record))
		if invalid != nil {
			change = "a row"
		}
		return userFailure("table %v rejects %s%s: %w; %s (commit markers are in the column mark of table %v)",
			t.shape.table, change, operator.Excerpt(string(values), 120), err, remedy, t.shape.epochs)
	}
}

func (s *sink) isDeletion(record reflect.Value) bool {
	return s.changes && !flow.ChangeKind(record.Field(1).Uint()).There()
}

// literals are the values of a record, or of its key alone, in the order of the keys.
func (t *transaction) literals(record reflect.Value, key bool) (dst []byte, err error) {
	one := func(i int, comparing bool) error {
		if len(dst) > 0 {
			dst = append(dst, ", "...)
		}
		from := len(dst)
		f := t.fields[i]
		if slices.Contains(t.nulled, f.Column) {
			dst = append(dst, null...)
			return nil
		}
		if dst, err = appendLiteral(dst, record.FieldByIndex(f.Index), t.shape.binary[i]); err != nil {
			return fmt.Errorf("column %q: %w", f.Column, err)
		}
		if t.shape.bits[i] && dst[from] == '\'' {
			// A source reads BIT into a string as a number, but the server would store the bytes of a quoted one.
			if n, err := strconv.ParseUint(string(dst[from+1:len(dst)-1]), 10, 64); err == nil {
				dst = strconv.AppendUint(dst[:from], n, 10)
			}
		}
		value := dst[from:]
		if t.changes && string(value) == null && slices.Contains(t.keys, f.Column) {
			return fmt.Errorf("column %q: %w", f.Column, errNoKey)
		}
		if t.changes && !key && f.Column == t.shape.generatedKey && string(value) == "0" {
			return fmt.Errorf("column %q: the key is 0, which AUTO_INCREMENT would replace with another number; remove AUTO_INCREMENT from the column", f.Column)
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

// statement is SQL with a list of rows between its head and its tail.
type statement struct {
	head, tail string
	// executed, if set, is called after each execution. The result is nil if the server has rejected a row.
	executed func(rows int, result *gomysql.Result) error
}

// put runs a statement for some rows. It finds those that the server rejects by bisection, because a statement that
// fails has no effect.
func (t *transaction) put(ctx context.Context, s statement, rows []row, refuse func(int, error) error) error {
	if len(rows) == 0 {
		return nil
	}
	sql := []byte(s.head)
	for i, r := range rows {
		if i > 0 {
			sql = append(sql, ", "...)
		}
		sql = append(sql, r.values...)
	}
	sql = append(sql, s.tail...)
	var err error
	if len(sql)+1 >= t.shape.packet {
		err = fmt.Errorf("the row takes %d bytes as SQL, but the server accepts only %d; raise max_allowed_packet", len(sql), t.shape.packet)
	} else {
		var result *gomysql.Result
		if result, err = t.execute(ctx, string(sql)); err != nil && !ofRow(err) {
			return err
		}
		if s.executed != nil {
			if err := s.executed(len(rows), result); err != nil {
				return err
			}
		}
	}
	switch half := len(rows) / 2; {
	case err == nil:
		return nil
	case half == 0:
		return refuse(rows[0].index, err)
	default:
		if err := t.put(ctx, s, rows[:half], refuse); err != nil {
			return err
		}
		return t.put(ctx, s, rows[half:], refuse)
	}
}

// execute runs a statement until ctx ends.
func (t *transaction) execute(ctx context.Context, sql string) (*gomysql.Result, error) {
	defer t.within(ctx)()
	result, err := t.Execute(sql)
	if err != nil {
		return nil, errors.Join(context.Cause(ctx), err)
	}
	return result, nil
}
