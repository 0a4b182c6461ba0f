package base

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// FailingRows is told of the rows for which an expression fails. Tasks call it concurrently.
type FailingRows interface {
	// Touch announces a report, which needs a barrier even if the job emits nothing, as when a timer has retracted a failing row.
	Touch()
	// Report receives the rows since the previous barrier, before the barrier passes their operator. count is negative for
	// retractions. cause is nil for the rows beyond [maxFailingRows].
	Report(b flow.Barrier, cause error, row string, count int64)
}

// maxFailingRows bounds the different rows that an operator reports at one barrier.
const maxFailingRows = 100

// DeferredErrors counts the rows that an operator drops because an expression fails for them. The retraction of such a row fails
// in the same way, and is subtracted.
//
// An error counts only at the next barrier. Until then, joins and aggregates emit rows that no consistent state of their inputs
// has, and retract them again: a join of a count with a sum has seen only one of the two updates.
type DeferredErrors struct {
	columns []table.Column
	report  FailingRows
	failing map[failingRow]failure
}

type failingRow struct{ message, row string }

type failure struct {
	count int64
	err   error
}

// NewDeferredErrors returns the counter for rows with some columns. If report is nil, an error fails the job at the barrier.
func NewDeferredErrors(columns []table.Column, report FailingRows) *DeferredErrors {
	return &DeferredErrors{columns: columns, report: report, failing: map[failingRow]failure{}}
}

// isDataError reports whether an error depends only on the row.
func isDataError(err error) bool {
	_, inQuery := errors.AsType[*parse.Error](err)
	return inQuery && flow.CodeOf(err) != flow.CodeOutOfMemory
}

// Defer counts some copies of a row of a chunk. It returns err if d is nil, or if the error is not the fault of the row.
func (d *DeferredErrors) Defer(err error, c *table.Chunk, row int, copies int64) error {
	if d == nil || d.report != nil && !isDataError(err) {
		return err
	}
	if c.Back(row) {
		copies = -copies
	}
	key := failingRow{message: err.Error()}
	if d.report != nil {
		d.report.Touch()
		key.row = RowText(d.columns, c, row)
		if len(d.failing) >= maxFailingRows && d.failing[key].count == 0 {
			key = failingRow{}
			err = nil
		}
	}
	d.failing[key] = failure{d.failing[key].count + copies, err}
	if d.failing[key].count == 0 {
		delete(d.failing, key)
	}
	return nil
}

// Wrap returns a function that applies another to the rows for which that succeeds.
func (d *DeferredErrors) Wrap(apply eval.ChunkFunc) eval.ChunkFunc {
	return func(c *table.Chunk) (table.Chunk, error) {
		out, err := apply(c)
		if err == nil {
			return out, nil
		}
		rest := *c
		rest.Chosen, err = d.withoutFailing(apply, rest, eval.Selection(c), []int32{})
		if err != nil || len(rest.Chosen) == 0 {
			return rest, err
		}
		return apply(&rest)
	}
}

// withoutFailing appends those of some rows for which apply succeeds, and counts the others. It finds them by bisection.
func (d *DeferredErrors) withoutFailing(apply eval.ChunkFunc, c table.Chunk, rows, passed []int32) ([]int32, error) {
	c.Chosen = rows
	_, err := apply(&c)
	if err == nil || len(rows) == 0 {
		return append(passed, rows...), nil
	} else if len(rows) == 1 {
		return passed, d.Defer(err, &c, int(rows[0]), 1)
	}
	half := len(rows) / 2
	if passed, err = d.withoutFailing(apply, c, rows[:half], passed); err != nil {
		return nil, err
	}
	return d.withoutFailing(apply, c, rows[half:], passed)
}

// Settle reports the rows that have not been retracted before a barrier, or returns the error of one. d may be nil.
func (d *DeferredErrors) Settle(b flow.Barrier) error {
	if d == nil {
		return nil
	}
	for key, f := range d.failing {
		if d.report == nil {
			return f.err
		}
		d.report.Report(b, f.err, key.row, f.count)
	}
	clear(d.failing)
	return nil
}

// maxShownValue is the number of bytes of a value that [RowText] keeps.
const maxShownValue = 4 << 10

// RowText returns a row as a JSON object whose values are text or null.
func RowText(columns []table.Column, c *table.Chunk, row int) string {
	quoted := func(s string) string {
		text, _ := json.Marshal(s[:min(len(s), maxShownValue)]) // Every string can be encoded.
		return string(text)
	}
	fields := make([]string, len(columns))
	for i, column := range columns {
		value := "null"
		if v := &c.Columns[i]; !v.Null(row) {
			value = quoted(v.Text(column.Type, row))
		}
		fields[i] = quoted(column.Name) + ": " + value
	}
	return "{" + strings.Join(fields, ", ") + "}"
}
