package exec

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// MaxFutureOption is the option of a table that sets [BadRecords.MaxFuture].
const MaxFutureOption = "scan.watermark.max-future"

// CheckFuture returns an error if an event time is further ahead of the clock than a limit. Such a time would advance the watermark
// beyond all correct rows.
func CheckFuture(t flow.Time, now time.Time, limit time.Duration) error {
	if int64(t) <= now.Add(limit).UnixMicro() {
		return nil
	}
	return fmt.Errorf("its event time %s is further in the future than the %v that '%s' allows",
		time.UnixMicro(int64(t)).UTC().Format(time.DateTime), limit, MaxFutureOption)
}

// checkEventTimes returns a source for which a row is a bad record if its event time is NULL or fails [CheckFuture].
func checkEventTimes(from operator.Source[table.Chunk], columns []table.Column, at logical.Expr, limit time.Duration) operator.Source[table.Chunk] {
	type chunks = operator.Records[table.Chunk]
	return connector.Convert(from, func(ctx *operator.ReaderContext) func(read, into *chunks) error {
		check := eventTimeCheck{columns: columns, at: eval.Must(eval.Compile(at, false)), limit: limit, bad: ctx.Bad}
		return func(read, into *chunks) error {
			for i := range read.Values {
				c, err := check.apply(&read.Values[i], read.Split)
				if err != nil {
					return err
				} else if c.Rows > 0 {
					into.Values = append(into.Values, *c)
				}
			}
			return nil
		}
	})
}

type eventTimeCheck struct {
	columns []table.Column
	at      eval.Program
	limit   time.Duration
	bad     func(operator.BadRecord) error
}

// apply returns a chunk without its bad rows. It copies the others, because rows that are not selected still advance the watermark.
func (e *eventTimeCheck) apply(c *table.Chunk, split string) (*table.Chunk, error) {
	now := time.Now()
	if v, err := e.at(c, nil); c.Rows == 0 || err == nil && !slices.Contains(firstN(v.Nulls, c.Rows), true) &&
		CheckFuture(flow.Time(slices.Max(v.Integers[:c.Rows])), now, e.limit) == nil {
		return c, nil
	}
	good := make([]int32, 0, c.Len())
	for _, row := range eval.Selection(c) {
		reason := e.check(c, row, now)
		if reason == nil {
			good = append(good, row)
			continue
		}
		raw := firstN([]byte(base.RowText(e.columns, c, int(row))), operator.MaxBadRaw)
		if err := e.bad(operator.BadRecord{Where: split, Reason: reason.Error(), Raw: raw, Time: flow.MinTime}); err != nil {
			return nil, err
		}
	}
	return compact(c, good, len(c.Columns)), nil
}

var errNoEventTime = errors.New("its event time is NULL, but the column of WATERMARK FOR must have a value")

func (e *eventTimeCheck) check(c *table.Chunk, row int32, now time.Time) error {
	v, err := e.at(c, []int32{row})
	if err != nil {
		return err
	} else if v.Null(int(row)) {
		return errNoEventTime
	}
	return CheckFuture(flow.Time(v.Integers[row]), now, e.limit)
}

func firstN[V any](values []V, n int) []V { return values[:min(n, len(values))] }
