package postgres

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// reject hands over a record that the table does not take. What becomes of it is the user's choice: it returns an error where the job is to
// fail.
func (w *writer[T]) reject(r *rejectedValue, raw []byte, t flow.Time) error {
	record := fmt.Sprintf("record %d of this subtask", r.record)
	field := fmt.Sprintf("the field for column %q of table %s", w.fields[r.column].Column, quoted(w.table))
	where := record + ": " + field
	cause := flow.During(record, fmt.Errorf("%s: %w", field, r.err))
	err := error(&flow.Failure{Domain: flow.DomainUser, Cause: fmt.Errorf("postgres: %w", cause)})
	if w.task.Bad == nil {
		return err
	}
	bad := w.task.Bad(operator.BadRecord{Where: where, Raw: raw[:min(len(raw), operator.MaxBadRaw)], Reason: r.err.Error(), Time: t})
	switch {
	case bad == nil:
		w.skipped++
		return nil
	case w.skipped > 0:
		return bad // it says how many may be skipped
	}
	return err
}

// cut takes a row out of the buffer, which begins at an index.
func (w *writer[T]) cut(row int) {
	end := row + 2
	for range binary.BigEndian.Uint16(w.buf[row:]) {
		end += 4 + max(int(int32(binary.BigEndian.Uint32(w.buf[end:]))), 0)
	}
	w.rows--
	if w.changes && w.buf[end-1] == 1 {
		w.gone--
	}
	w.buf = slices.Delete(w.buf, row, end)
	w.asks = slices.DeleteFunc(w.asks, func(q question) bool { return q.row == row })
	for i := range w.asks {
		if q := &w.asks[i]; q.row > row {
			q.row, q.from, q.to = q.row-(end-row), q.from-(end-row), q.to-(end-row)
		}
	}
}
