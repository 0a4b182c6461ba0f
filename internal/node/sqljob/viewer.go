package sqljob

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/node/sqlprint"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// The limits of a view.
const (
	maxViewRows   = 1000
	maxCellRunes  = 500
	maxErrorBytes = 4 << 10
)

// viewer is the output that the web UI shows. Its methods may be called from any goroutine.
type viewer struct {
	mu       sync.Mutex
	view     api.SQLView
	columns  []table.Column
	snapshot *sqlprint.Snapshot // nil unless the result has retractions
	cached   string             // the last answer, or "" if the view has changed since
}

func (v *viewer) update(f func(*api.SQLView)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f(&v.view)
	v.cached = ""
}

func (v *viewer) Live() { v.update(func(to *api.SQLView) { to.Live = true }) }

func (v *viewer) Changing(order []host.SortKey) (end func()) {
	v.update(func(*api.SQLView) { v.snapshot = sqlprint.NewSnapshot(order) })
	return func() {}
}

func (v *viewer) Begin(columns []table.Column) error {
	v.update(func(to *api.SQLView) { v.columns, to.Columns = columns, session.DescribeColumns(columns) })
	return nil
}

func (v *viewer) Rows(c *table.Chunk) (err error) {
	v.update(func(to *api.SQLView) {
		if v.snapshot != nil {
			err = v.snapshot.Apply(v.columns, c)
			return
		}
		from, end := 0, min(c.Rows, maxViewRows-len(to.Rows))
		if to.Live {
			from, end = max(c.Rows-maxViewRows, 0), c.Rows
		}
		for i := from; i < end; i++ {
			to.Rows = append(to.Rows, truncateCells(sqlprint.MarkedCells(v.columns, c, i)))
		}
		to.Rows, to.Count = to.Rows[max(len(to.Rows)-maxViewRows, 0):], to.Count+int64(c.Rows)
	})
	return err
}

func (v *viewer) End() error { return nil }

func truncateCells(row []string) []string {
	for i, cell := range row {
		if utf8.RuneCountInString(cell) > maxCellRunes {
			cell = fmt.Sprintf("%.*s…", maxCellRunes, cell)
		}
		row[i] = strings.Clone(cell) // The cell may point into a large buffer.
	}
	return row
}

// answer returns the view as JSON, with as many rows as fit in an executor's event.
func (v *viewer) answer() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.cached != "" {
		return v.cached
	}
	view := v.view
	if v.snapshot != nil {
		rows, all := v.snapshot.FirstMarked(maxViewRows)
		for _, row := range rows {
			truncateCells(row)
		}
		view.Rows = rows
		view.Count = int64(all)
	}
	for {
		shown := view
		shown.Rows, shown.Nulls = sqlprint.Unmark(view.Rows)
		shown.Tables, shown.Columns, shown.Rows = orEmpty(shown.Tables), orEmpty(shown.Columns), orEmpty(shown.Rows)
		text, _ := json.Marshal(&shown) // Strings and numbers can always be encoded.
		event, _ := json.Marshal(string(text))
		switch half := len(view.Rows) / 2; {
		case len(event) < api.MaxExecutorEvent-1<<10:
			v.cached = string(text)
			return v.cached
		case len(view.Rows) == 0:
			const tooLarge = "the script has too many tables and columns to show: run it with weir sql"
			view = api.SQLView{Done: true, Mistake: &api.SQLMistake{Message: tooLarge}}
		case view.Live && v.snapshot == nil:
			view.Rows = view.Rows[len(view.Rows)-half:]
		default:
			view.Rows = slices.Clip(view.Rows[:half])
		}
	}
}

// orEmpty makes a nil slice encode as [] instead of null.
func orEmpty[T any](all []T) []T {
	if all == nil {
		return []T{}
	}
	return all
}
