package mysql

import (
	"encoding/hex"
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/replica"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// image is a decoded row of the binlog or of a query. It refers to the bytes from which it was decoded.
type image []value

// readLogged decodes a row of the binlog, which begins with a bitmap of its NULLs, and returns what follows it.
func (m *image) readLogged(columns []column, b []byte) []byte {
	*m = slices.Grow((*m)[:0], len(columns))[:len(columns)]
	nulls, b := b, b[(len(columns)+7)/8:]
	for i := range columns {
		if v := &(*m)[i]; isSet(nulls, i) {
			v.form = 0
		} else {
			b, v.err = columns[i].logged(v, b)
		}
	}
	return b
}

// readResult decodes a row of a query, which begins with a zero byte and a bitmap of its NULLs, whose first two bits are unused.
func (m *image) readResult(columns []column, b []byte) (err error) {
	defer caught(&err)
	*m = slices.Grow((*m)[:0], len(columns))[:len(columns)]
	nulls, b := b[1:], b[1+(len(columns)+9)/8:]
	for i := range columns {
		if v := &(*m)[i]; isSet(nulls, i+2) {
			v.form = 0
		} else {
			b = columns[i].result(v, b)
		}
	}
	return nil
}

func isSet(bitmap []byte, i int) bool { return bitmap[i>>3]&(1<<(i&7)) != 0 }

// appendAs appends a value in PostgreSQL's text format, which replications and cursors use.
func (v *value) appendAs(dst []byte, kind table.Kind) []byte {
	switch kind {
	case table.Bytes:
		return hex.AppendEncode(append(dst, `\x`...), v.text())
	case table.Instant:
		return append(v.appendTo(dst), "+00"...)
	}
	return v.appendTo(dst)
}

// relation is a table with the columns that it has in a part of the binlog, or in the result of a query.
type relation struct {
	*sourceTable
	columns []column
	said    []byte // the table map event
	key     []uint64
	err     error // why the rows cannot be decoded

	// readings has nil for the columns without a field. order has the indexes of the columns of a cursor.
	readings []*reading
	order    []int
	// to has the index of each column in the definition bound of a replication, or -1.
	bound *replica.Definition
	to    []int
}

// result returns the relation of a query for the table's fields.
func (t *sourceTable) result(columns []column) (_ *relation, err error) {
	if len(columns) != len(t.Fields) {
		return nil, errShort
	}
	r := &relation{sourceTable: t, columns: columns, readings: make([]*reading, len(columns))}
	for i, f := range t.Fields {
		if r.readings[i], err = readingOf(&t.Table, f, &columns[i]); err != nil {
			return nil, userFailure("column %q of table %v: %w", f.Column, t.name, err)
		}
	}
	return r, nil
}

// put sets the fields of an empty record.
func (r *relation) put(record unsafe.Pointer, m image, texts *dbrow.Texts) error {
	row := r.In(record)
	for i, field := range r.readings {
		v := &m[i]
		if field == nil || v.form == 0 {
			continue
		}
		err := v.err
		if err == nil {
			err = field.set(field.In(row), v, texts)
		}
		if err != nil {
			if err := r.Reject(record, field.Field, v.text(), err); err != nil {
				return err
			}
		}
	}
	return nil
}

// badRecord describes a row that put has rejected, with its key and the columns that the job reads.
func (r *relation) badRecord(m image, which string, at flow.Time, err error) operator.BadRecord {
	var raw []byte
	for i, c := range r.columns {
		if m[i].form != 0 && (!c.unread || slices.Contains(r.key, uint64(i))) && len(raw) < operator.MaxBadRaw {
			raw = fmt.Appendf(raw, "%s=%q ", c.name, m[i].text())
		}
	}
	return operator.BadRecord{Where: fmt.Sprintf("table %v, %s", r.name, which), Raw: raw[:min(len(raw), operator.MaxBadRaw)], Reason: err.Error(), Time: at}
}
