package mysql

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/table"
)

// only reports whether a text is not empty, and has no other bytes than the given ones.
func only(text []byte, allowed string) bool {
	return len(text) > 0 && len(bytes.TrimLeft(text, allowed)) == 0
}

// appendValue appends the literal of a value in PostgreSQL's text format. A number is not quoted, because the server would
// compare it as a floating-point number, and store its characters in a BIT.
func appendValue(dst []byte, kind table.Kind, v replica.Value) []byte {
	if v.State != replica.Present {
		return append(dst, null...)
	}
	switch kind {
	case table.Bool:
		if string(v.Text) == "t" {
			return append(dst, '1')
		}
		return append(dst, '0')
	case table.Int16, table.Int32, table.Int64, table.Decimal:
		if only(v.Text, "0123456789.") || len(v.Text) > 0 && v.Text[0] == '-' && only(v.Text[1:], "0123456789.") {
			return append(dst, v.Text...)
		}
	case table.Float32:
		if string(v.Text) == "3.4028235e+38" || string(v.Text) == "-3.4028235e+38" { // As a DOUBLE it exceeds the largest FLOAT.
			return append(append(dst, v.Text[:len(v.Text)-len("5e+38")]...), "4e+38"...)
		}
	case table.Bytes:
		if digits, ok := bytes.CutPrefix(v.Text, []byte(`\x`)); ok && (len(digits) == 0 || only(digits, "0123456789abcdef")) {
			return append(append(append(dst, "x'"...), digits...), '\'')
		}
	case table.Instant:
		v.Text = bytes.TrimSuffix(v.Text, []byte("+00"))
	default:
	}
	return appendText(dst, v.Text)
}

// replicaAccepts rejects the values that PostgreSQL has and MySQL lacks, and the numbers that the column would round.
func replicaAccepts(t *replica.Table, column int) func([]byte) bool {
	if fromMySQL(t.Dialect) {
		return nil
	}
	switch of := t.Columns[column].Type; of.Kind {
	case table.Float32, table.Float64:
		return func(text []byte) bool { return only(text, "0123456789.e+-") }
	case table.Decimal:
		return func(text []byte) bool {
			whole, fraction, _ := bytes.Cut(bytes.TrimPrefix(text, []byte("-")), []byte("."))
			return only(whole, "0123456789") && (of.Digits > 0 || len(whole) <= maxDigits-maxScale && len(bytes.TrimRight(fraction, "0")) <= maxScale)
		}
	case table.Date, table.Timestamp, table.Instant:
		return func(text []byte) bool {
			return bytes.IndexByte(text, '-') == len("2006") && !bytes.HasSuffix(text, []byte("BC"))
		}
	default:
		return nil
	}
}

// statementBytes is the size at which a statement with many rows is sent.
const statementBytes = 512 << 10

// Write implements [replica.Database].
func (d *replicaDatabase) Write(ctx context.Context, n replica.Name, t *replica.Table, b *replica.Batch) error {
	to, list := d.qualify(n).String(), quotedAll(t.Names(b.Columns))
	values := func(dst []byte, row []replica.Value) []byte {
		dst = append(dst, '(')
		for _, i := range b.Columns {
			dst = append(appendValue(dst, t.Columns[i].Type.Kind, row[i]), ',')
		}
		dst[len(dst)-1] = ')'
		return dst
	}
	pairs := func(dst []byte, row []replica.Value, columns []int, separator string) []byte {
		for k, i := range columns {
			if k > 0 {
				dst = append(dst, separator...)
			}
			dst = appendValue(append(append(dst, quoted(t.Columns[i].Name)...), '='), t.Columns[i].Type.Kind, row[i])
		}
		return dst
	}
	switch {
	case b.Op == replica.Update:
		return d.send(ctx, n, b.Rows, "UPDATE "+to+" SET ", "", "", func(dst []byte, row []replica.Value) []byte {
			return pairs(append(pairs(dst, row, b.Columns, ","), " WHERE "...), row, t.Key, " AND ")
		})
	case b.Op == replica.Delete && len(t.Key) == 1:
		return d.send(ctx, n, b.Rows, "DELETE FROM "+to+" WHERE "+list+" IN (", ",", ")", values)
	case b.Op == replica.Delete: // MariaDB would scan the table for IN with rows.
		for some := range slices.Chunk(b.Rows, 256) {
			err := d.send(ctx, n, some, "DELETE FROM "+to+" WHERE ", " OR ", "", func(dst []byte, row []replica.Value) []byte {
				return pairs(dst, row, t.Key, " AND ")
			})
			if err != nil {
				return err
			}
		}
		return nil
	}
	return d.send(ctx, n, b.Rows, "INSERT INTO "+to+" ("+list+") VALUES ", ",", upsertClause(to, t), values)
}

// upsertClause returns the ON DUPLICATE KEY UPDATE clause of a table. The server would also update a row that has the same value
// in another unique index, so the clause fails if the key differs.
func upsertClause(to string, t *replica.Table) string {
	if len(t.Key) == 0 {
		return ""
	}
	var same []string
	for _, name := range t.Names(t.Key) {
		same = append(same, fmt.Sprintf("%s.%s <=> VALUES(%[2]s)", to, quoted(name)))
	}
	first := quoted(t.Columns[t.Key[0]].Name)
	set := []string{fmt.Sprintf("%s.%s = IF(%s, %[1]s.%[2]s, (SELECT 1 UNION SELECT 2))", to, first, strings.Join(same, " AND "))}
	for i, c := range t.Columns {
		if i != t.Key[0] || c.Type.Kind == table.Text { // A collation may ignore a change of the key.
			set = append(set, fmt.Sprintf("%s.%s = VALUES(%[2]s)", to, quoted(c.Name)))
		}
	}
	return " ON DUPLICATE KEY UPDATE " + strings.Join(set, ", ")
}

// send runs statements that have rows between a head and a tail. Without a separator each has one row.
func (d *replicaDatabase) send(ctx context.Context, n replica.Name, rows [][]replica.Value, head, separator, tail string,
	appendRow func([]byte, []replica.Value) []byte,
) error {
	doing := "writing to table " + nameOf(n).String()
	for len(rows) > 0 {
		sql := appendRow(append(d.sql[:0], head...), rows[0])
		for rows = rows[1:]; separator != "" && len(rows) > 0; rows = rows[1:] {
			longer := appendRow(append(sql, separator...), rows[0])
			if len(longer)+len(tail) >= min(statementBytes, d.packet-1) {
				break
			}
			sql = longer
		}
		if d.sql = append(sql, tail...); len(d.sql)+1 >= d.packet {
			return userFailure("%s: a row takes %d bytes as SQL, but the server accepts only %d: raise max_allowed_packet", doing, len(d.sql), d.packet)
		}
		if err := d.do(ctx, doing, string(d.sql)); err != nil {
			return err
		}
	}
	return nil
}

// Merge implements [replica.Database].
func (d *replicaDatabase) Merge(ctx context.Context, from, to replica.Name, t *replica.Table) error {
	source := d.qualify(from).String()
	target := d.qualify(to).String()
	list := quotedAll(t.Names(t.All()))
	remove := "DELETE FROM " + target
	if len(t.Key) > 0 {
		same := t.Names(t.Key)
		for i, name := range same {
			same[i] = fmt.Sprintf("s.%s = %s.%[1]s", quoted(name), target)
		}
		remove = t.Removal(target, "NOT EXISTS (SELECT 1 FROM "+source+" AS s WHERE "+strings.Join(same, " AND ")+")", quotedAll)
	}
	return d.do(ctx, "publishing the snapshot of table "+nameOf(to).String(), remove,
		fmt.Sprintf("INSERT INTO %s (%s) SELECT %[2]s FROM %[3]s%[4]s", target, list, source, upsertClause(target, t)))
}
