package mysql

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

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

// Write implements [replica.Database].
func (d *replicaDatabase) Write(ctx context.Context, w *replica.Write) error {
	t := w.Table
	to := tableWriter{d.connection, &shape{table: d.qualify(w.To), columns: t.Names(t.All()), keys: t.Names(t.Key), changes: true, guarded: true}}
	for _, c := range t.Columns {
		to.shape.textual = append(to.shape.textual, c.Type.Kind == table.Text)
	}
	change := func(to tableWriter) error {
		if w.Each == nil {
			return to.merge(ctx, t, d.Quote(w.From))
		}
		return w.Each(func(b *replica.Batch) error { return d.writeBatch(ctx, to, t, b) })
	}
	if !w.Careful || len(t.Key) == 0 {
		return change(to)
	}
	if err := d.do(ctx, "SAVEPOINT weir"); err != nil {
		return err
	}
	conflict := change(to)
	if !violatesConstraint(conflict) {
		return conflict
	}
	if err := d.do(ctx, "ROLLBACK TO weir"); err != nil {
		return err
	}
	obstacle, err := to.exchange(ctx, "weir_rows", func(head string) error {
		if w.Each == nil {
			return d.do(ctx, head+" FROM "+d.Quote(w.To))
		}
		return w.Each(func(b *replica.Batch) error {
			return d.put(ctx, to.byKey(head), d.literals(to.shape, t, b, keyMatch), nil)
		})
	}, change)
	if err != nil {
		return err
	} else if obstacle != "" {
		return userFailure("%w; if rows have only exchanged unique values, %s", explainConflict(conflict), obstacle)
	}
	return d.do(ctx, fmt.Sprintf("INSERT INTO %v (%s) SELECT %[2]s FROM weir_rows WHERE NOT weir_exists", to.shape.table, quotedAll(to.shape.columns)),
		"DROP TEMPORARY TABLE weir_rows")
}

// literals returns the rows of a batch as SQL. The result is valid until the next call.
func (d *replicaDatabase) literals(s *shape, t *replica.Table, b *replica.Batch, form rowForm) []row {
	columns := t.Key
	if form == allValues {
		columns = b.Columns
	}
	d.rows = d.rows[:0]
	sql := d.sql[:0]
	for _, values := range b.Rows {
		start := len(sql)
		for position, i := range columns {
			sql = appendValue(s.appendDelimiter(sql, form, position), t.Columns[i].Type.Kind, values[i])
		}
		sql = append(sql, ')')
		d.rows = append(d.rows, row{values: sql[start:]})
	}
	d.sql = sql
	return d.rows
}

func (d *replicaDatabase) writeBatch(ctx context.Context, to tableWriter, t *replica.Table, b *replica.Batch) error {
	if b.Op == replica.Delete {
		return d.put(ctx, to.byKey("DELETE"), d.literals(to.shape, t, b, keyMatch), nil)
	} else if b.Op != replica.Update {
		return d.put(ctx, to.shape.upsert(false), d.literals(to.shape, t, b, allValues), nil)
	}
	keys := d.literals(to.shape, t, b, keyMatch)
	head := []byte("UPDATE " + to.shape.table.String() + " SET ")
	for at, values := range b.Rows {
		sql := head
		for _, i := range b.Columns {
			sql = append(append(sql, quoted(t.Columns[i].Name)...), '=')
			sql = append(appendValue(sql, t.Columns[i].Type.Kind, values[i]), ',')
		}
		head = sql[:len(head)]
		if err := d.put(ctx, to.whereKey(string(sql[:len(sql)-1])), keys[at:at+1], nil); err != nil {
			return err
		}
	}
	return nil
}

// merge makes the rows of the table equal to those of another.
func (w tableWriter) merge(ctx context.Context, t *replica.Table, from string) error {
	remove := "DELETE FROM " + w.shape.table.String()
	if len(w.shape.keys) > 0 {
		remove = cmp.Or(t.Marking(w.shape.table.String(), w.absentFrom(from), quotedAll), remove+" WHERE "+w.absentFrom(from))
	}
	return w.do(ctx, remove,
		fmt.Sprintf("INSERT INTO %v (%s) SELECT %[2]s FROM %[3]s%[4]s", w.shape.table, quotedAll(w.shape.columns), from, w.shape.upsert(false).tail))
}
