package database

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/database/internal/expired"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/table"
)

// tableHistory is the part of a [storedTable] that a query reads from the topic of its source.
type tableHistory struct {
	summary *expired.Summary
	// conn receives the warning if rows are gone. It may be nil.
	conn *Conn
}

// addHistory makes a table include the rows that have expired, if its source can read them again.
func (r *resolver) addHistory(t *storedTable) error {
	if !r.snapshot.hasExpiredRows(t.object) || r.conn != nil && r.conn.skipsHistory() ||
		!r.d.storesPositions(t.object) && t.object.Kind != metadata.External {
		return nil
	}
	if r.conn != nil && t.object.Kind == metadata.Source && !r.previewing && r.conn.settings.value(readHistoryParameter) == "auto" {
		r.conn.notify("NOTICE", "00000", "the result omits the expired rows of %s; SET %s = on includes them", r.catalog.Describe(t.object), readHistoryParameter)
		return nil
	}
	summary, err := r.snapshot.summaryOf(t.object)
	t.history = &tableHistory{summary, r.conn}
	return err
}

// needsHistory reports whether an expired row can satisfy some predicates.
func (t *storedTable) needsHistory(predicates []table.Predicate) bool {
	return t.history != nil && !slices.ContainsFunc(predicates, func(p table.Predicate) bool {
		return slices.ContainsFunc(p.Conditions, func(c table.Condition) bool {
			column := t.object.Column(c.Column)
			return !t.history.summary.MayMatch(c, column, t.columns[column].Type)
		})
	})
}

// historyScanner reads the split that has the history of a table.
type historyScanner struct {
	ctx    context.Context
	source *tableSource
	rows   *historyRows
}

func (s *historyScanner) next() (*table.Chunk, error) {
	t := s.source.table
	c, err := s.rows.Next(s.ctx)
	switch {
	case errors.Is(err, errRowsGone):
		if conn := t.history.conn; conn != nil {
			conn.notify("WARNING", "01000", "%s", incompleteResult(err))
		}
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("reading the expired rows of %s (SET %s = off omits them): %w", t.catalog.Describe(t.object), readHistoryParameter, err)
	case c == nil:
		return nil, nil
	}
	selected := &table.Chunk{Rows: c.Rows}
	for _, column := range s.source.columns {
		selected.Columns = append(selected.Columns, c.Columns[column])
	}
	return selected, nil
}

func (s *historyScanner) close() { s.rows.Close() }
