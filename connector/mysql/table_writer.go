package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"
)

// tableWriter writes the rows of a sink or a replication to a table.
type tableWriter struct {
	*connection
	shape *shape
}

// row is the literals of a row or of its key.
type row struct {
	index  int // in the batch
	values []byte
}

// statement is SQL with a list of rows between its head and its tail.
type statement struct {
	head, tail string
	// separator is a comma by default. limit is the highest number of rows, or 0.
	separator string
	limit     int
	// executed, if set, is called after each execution. The result is nil if the server has rejected a row.
	executed func(rows int, result *gomysql.Result) error
}

// eachName formats the quoted name of each column, which is the first operand, with further operands.
func eachName(columns []string, format, separator string, more ...any) string {
	texts := make([]string, len(columns))
	for i, name := range columns {
		texts[i] = fmt.Sprintf(format, append([]any{quoted(name)}, more...)...)
	}
	return strings.Join(texts, separator)
}

// upsert returns the statement that inserts rows, or updates them by their key. If counted is set, it increments [updatedVariable].
func (s *shape) upsert(counted bool) statement {
	head := "INSERT INTO " + s.table.String() + " (" + quotedAll(s.columns) + ") VALUES "
	if len(s.keys) == 0 {
		return statement{head: head}
	}
	key := s.table.String() + "." + quoted(s.keys[0])
	var conditions []string
	if counted {
		conditions = append(conditions, fmt.Sprintf("(%s := %[1]s + 1)", updatedVariable))
	}
	otherwise := key
	if s.guarded { // The server updates a row that has any unique value of the new one. If its key differs, this fails.
		conditions = append(conditions, eachName(s.keys, "%[2]v.%[1]s <=> VALUES(%[1]s)", " AND ", s.table))
		otherwise = "(SELECT 1 UNION SELECT 2)"
	}
	set := []string{key + " = " + key}
	if len(conditions) > 0 {
		set[0] = fmt.Sprintf("%s = IF(%s, %[1]s, %[3]s)", key, strings.Join(conditions, " AND "), otherwise)
	}
	for i, column := range s.columns {
		if !slices.Contains(s.keys, column) || s.changes && s.textual[i] { // A change may alter the spelling of a key.
			set = append(set, fmt.Sprintf("%v.%s = VALUES(%[2]s)", s.table, quoted(column)))
		}
	}
	return statement{head: head, tail: " ON DUPLICATE KEY UPDATE " + strings.Join(set, ", ")}
}

// byKey returns a statement whose rows are the keys of a WHERE clause.
func (w tableWriter) byKey(head string) statement {
	return w.whereKey(head + " FROM " + w.shape.table.String())
}

func (w tableWriter) whereKey(head string) statement {
	if len(w.shape.keys) == 1 {
		return statement{head: head + " WHERE " + quoted(w.shape.keys[0]) + " IN (", tail: ")"}
	}
	return statement{head: head + " WHERE (", separator: " OR ", tail: ")", limit: 256}
}

// rowForm says what a [row] has.
type rowForm uint8

const (
	allValues rowForm = iota
	keyValues
	// keyMatch is for whereKey. It compares each column of a composite key, because MariaDB uses no index to change rows that
	// are compared as a whole.
	keyMatch
)

// appendDelimiter appends what precedes a value of a row, which ends with a closing parenthesis.
func (s *shape) appendDelimiter(dst []byte, form rowForm, position int) []byte {
	compares := form == keyMatch && len(s.keys) > 1
	switch {
	case position == 0:
		dst = append(dst, '(')
	case compares:
		dst = append(dst, " AND "...)
	default:
		dst = append(dst, ", "...)
	}
	if compares {
		dst = append(append(dst, quoted(s.keys[position])...), '=')
	}
	return dst
}

// absentFrom returns the condition for the rows whose keys another table lacks.
func (w tableWriter) absentFrom(other string) string {
	return fmt.Sprintf("%s AND NOT EXISTS (SELECT 1 FROM %s AS weir_keys WHERE %s)", eachName(w.shape.keys, "%s IS NOT NULL", " AND "),
		other, eachName(w.shape.keys, "weir_keys.%s = %v.%[1]s", " AND ", w.shape.table))
}

var errLargeRow = errors.New("raise max_allowed_packet")

// put runs a statement for some rows. Unless reject is nil, it finds those that the server rejects by bisection, because a
// statement that fails has no effect.
func (c *connection) put(ctx context.Context, s statement, rows []row, reject func(int, error) error) error {
	if len(rows) == 0 {
		return nil
	}
	separator := cmp.Or(s.separator, ",")
	size := len(s.head) + len(s.tail) - len(separator)
	for _, r := range rows {
		size += len(separator) + len(r.values)
	}
	var err error
	switch {
	case size+1 >= c.packet:
		err = fmt.Errorf("the row takes %d bytes as SQL, but the server accepts only %d; %w", size, c.packet, errLargeRow)
	case s.limit == 0 || len(rows) <= s.limit:
		sql := append(make([]byte, 0, size+len(separator)), s.head...)
		for _, r := range rows {
			sql = append(append(sql, r.values...), separator...)
		}
		var result *gomysql.Result
		if result, err = c.execute(ctx, string(append(sql[:len(sql)-len(separator)], s.tail...))); err != nil && !ofRow(err) {
			return err
		}
		if s.executed != nil {
			if err := s.executed(len(rows), result); err != nil {
				return err
			}
		}
		if err == nil || reject == nil {
			return err
		}
	}
	switch half := len(rows) / 2; {
	case half == 0 && reject == nil:
		return userFailure("%w", err)
	case half == 0:
		return reject(rows[0].index, err)
	default:
		if err := c.put(ctx, s, rows[:half], reject); err != nil {
			return err
		}
		return c.put(ctx, s, rows[half:], reject)
	}
}

// execute runs a statement until ctx ends.
func (c *connection) execute(ctx context.Context, sql string) (*gomysql.Result, error) {
	defer c.within(ctx)()
	result, err := c.Execute(sql)
	if err != nil {
		return nil, errors.Join(context.Cause(ctx), err)
	}
	return result, nil
}
