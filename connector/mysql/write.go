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
)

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
		record := records.Index(i)
		change := "the row "
		remedies := []flow.Remedy{{Before: "change the table so that it accepts the row", Action: flow.Restart}}
		if t.isDeletion(record) {
			change = "the deletion of the key "
		}
		if violatesForeignKey(err) {
			remedies = dbrow.ForeignKeyRemedies
		}
		values, invalid := t.literals(record, t.isDeletion(record))
		if invalid != nil {
			change = "a row"
		}
		err = userFailure("table %v rejects %s%s: %w", t.shape.table, change, operator.Excerpt(string(values), 120), err)
		markers := fmt.Sprintf(" (commit markers are in the column mark of table %v)", t.shape.epochs)
		return flow.Explain(flow.CodeTargetRejected.Wrap(err, remedies...)).WithContext("", markers).Wrap(err)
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
		if limit := t.shape.keyLengths[i]; limit > 0 && len(value)-len("''") > limit {
			if n := literalLength(value); n > limit {
				return dbrow.LongKeyError(f.Column, n, limit)
			}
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
