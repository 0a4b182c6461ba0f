package mysql

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// transaction is the part of one sink in the transaction of its group, which is the only one of its connection.
type transaction struct {
	*sink
	tableWriter
	// nulled lists the columns for which literals returns NULL; see detachUpserts.
	nulled []string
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

var errNoKey = errors.New("the row has NULL in a key column")

// appendAll inserts the records of a sink without a key.
func (t *transaction) appendAll(ctx context.Context, records reflect.Value, reject func(int, error) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var rows []row
	for i := range records.Len() {
		if values, err := t.literals(records.Index(i), allValues); err == nil {
			rows = append(rows, row{i, values})
		} else if err := reject(i, err); err != nil {
			return err
		}
	}
	err := t.put(ctx, t.shape.upsert(false), rows, reject)
	return t.failed("writing to table "+t.shape.table.String(), err)
}

// rejecting returns the handler of rejected records. It is reject, except in SQL, which has no bad-record policy to offer.
func (t *transaction) rejecting(records reflect.Value, reject func(int, error) error) func(int, error) error {
	if !t.sqlSink {
		return reject
	}
	return func(i int, err error) error {
		record := records.Index(i)
		change := "the row "
		form := allValues
		remedies := []flow.Remedy{{Before: "change the table so that it accepts the row", Action: flow.Restart}}
		if t.isDeletion(record) {
			change = "the deletion of the key "
			form = keyValues
		}
		if violatesForeignKey(err) {
			remedies = dbrow.ForeignKeyRemedies
		}
		values, invalid := t.literals(record, form)
		if invalid != nil {
			change = "a row"
		} else if form == keyValues && len(t.keys) == 1 {
			values = values[1 : len(values)-1]
		}
		err = userFailure("table %v rejects %s%s: %w", t.shape.table, change, operator.Excerpt(string(values), 120), err)
		markers := fmt.Sprintf(" (commit markers are in the column mark of table %v)", t.connection.epochs)
		return flow.Explain(flow.CodeTargetRejected.Wrap(err, remedies...)).WithContext("", markers).Wrap(err)
	}
}

func (s *sink) isDeletion(record reflect.Value) bool {
	return s.changes && !flow.ChangeKind(record.Field(1).Uint()).There()
}

// literals are the values of a record, or of its key alone, in the order of the keys.
func (t *transaction) literals(record reflect.Value, form rowForm) (dst []byte, err error) {
	key := form != allValues
	one := func(i int) error {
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
		if key && t.shape.textual[i] && value[0] != '\'' { // as numbers, "1" and "1a" are the same
			dst = append(append(append(dst[:from], '\''), slices.Clone(value)...), '\'')
		}
		return nil
	}
	columns := t.shape.columns
	if key {
		columns = t.keys
	}
	for i, column := range columns {
		dst = t.shape.appendDelimiter(dst, form, i)
		if key {
			i = slices.Index(t.shape.columns, column)
		}
		if err := one(i); err != nil {
			return nil, err
		}
	}
	return append(dst, ')'), nil
}
