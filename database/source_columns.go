package database

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// A CDC source without a column list gets the columns that are added upstream. Nobody has asked for such a column, and a stored column
// cannot be removed. If it is dropped upstream before any object can have used it, it therefore becomes NULL instead of blocking the source.

// alteredTables has the sources whose columns are to be compared with those of their tables.
type alteredTables struct {
	wake chan struct{}
	mu   struct {
		sync.Mutex
		unread map[metadata.ID][]string
	}
}

func newAlteredTables() *alteredTables {
	a := &alteredTables{wake: make(chan struct{}, 1)}
	a.take()
	return a
}

// add does nothing if a is nil. The next job reports its unread columns again.
func (a *alteredTables) add(id metadata.ID, unread []string) {
	if a == nil {
		return
	}
	a.mu.Lock()
	a.mu.unread[id] = slices.Compact(slices.Sorted(slices.Values(append(a.mu.unread[id], unread...))))
	a.mu.Unlock()
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

func (a *alteredTables) take() map[metadata.ID][]string {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := a.mu.unread
	a.mu.unread = map[metadata.ID][]string{}
	return all
}

// followColumns handles altered tables until ctx ends.
func (w *worker) followColumns(ctx context.Context, s *snapshot, altered *alteredTables) {
	backoff := retry.Backoff{Min: 250 * time.Millisecond, Max: maxBackoff}
	for {
		select {
		case <-altered.wake:
		case <-ctx.Done():
			return
		}
		failed := false
		for id, unread := range altered.take() {
			// The job itself reports a table that is missing or unreachable.
			if o := s.catalog.Get(id); o != nil && w.adoptColumns(ctx, s, o, unread) != nil {
				altered.add(id, unread)
				failed = true
			}
		}
		if !failed {
			backoff.Reset()
		} else if backoff.Wait(ctx) != nil {
			return
		}
	}
}

// adoptColumns restarts the job, which then loads the source again, if the source's columns change.
func (w *worker) adoptColumns(ctx context.Context, s *snapshot, o *metadata.Object, unread []string) (err error) {
	defer recoverAs(&err)
	r := &resolver{d: w.d, snapshot: s, catalog: s.catalog, detached: true}
	n, err := r.session(o.TimeZone, o.Parallelism, false)
	if err != nil {
		return err
	}
	_, upstream, err := r.discoverSource(ctx, n, o)
	if err != nil || followedColumns(w.d.catalog(), o, upstream, unread) == nil {
		return err
	}
	w.d.log.Info("the columns of the upstream table have changed, so the source is loaded again", "object", o.Name)
	return w.submit(true, func(e *epoch) error {
		return e.edit(update(o.ID, func(c *metadata.Catalog, source *metadata.Object) error {
			if columns := followedColumns(c, source, upstream, unread); columns != nil {
				source.Columns = columns
				leaveOut(source, nil)
				requestLoad(source, false)
			}
			return nil
		}))
	})
}

// followedColumns returns the next columns of a source, or nil if they stay the same.
func followedColumns(c *metadata.Catalog, o *metadata.Object, upstream []table.Column, unread []string) []metadata.Column {
	columns := slices.Clone(o.Columns)
	changed := false
	for i, column := range columns {
		exists := slices.ContainsFunc(upstream, func(u table.Column) bool { return u.Name == column.Name })
		dropped := column.Followed && !column.Dropped && !exists && i >= visibleColumns(c, o)
		restored := column.Dropped && exists && slices.Contains(unread, column.Name)
		if dropped || restored {
			columns[i].Dropped = dropped
			changed = true
		}
	}
	for _, column := range metadata.ColumnsOf(upstream) {
		if o.Column(column.Name) < 0 && slices.Contains(unread, column.Name) {
			column.Followed = true
			columns = append(columns, column)
			changed = true
		}
	}
	if !changed || checkColumns(parse.Place{}, columns) != nil {
		return nil
	}
	return columns
}

// visibleColumns returns how many of a source's columns its dependents can use.
func visibleColumns(c *metadata.Catalog, o *metadata.Object) (n int) {
	for _, dependent := range c.Dependents(o.ID) {
		if dependent.Kind == metadata.Index {
			continue
		}
		for _, v := range dependent.Versions() {
			_, tables, err := parse.ParseReferences(v.Query)
			if err != nil {
				return len(o.Columns)
			}
			for _, t := range tables {
				if id, columns := metadata.Referenced(t.Name); id == o.ID {
					n = max(n, columns)
				}
			}
		}
	}
	return n
}

// selectDropped makes the query of a source's rows select NULL for its dropped columns.
func selectDropped(q *parse.Query, o *metadata.Object) error {
	if !slices.ContainsFunc(o.Columns, func(c metadata.Column) bool { return c.Dropped }) {
		return nil
	}
	items := make([]string, len(o.Columns))
	for i, c := range o.Columns {
		items[i] = parse.QuoteName(c.Name)
		if c.Dropped {
			items[i] = "CAST(NULL AS " + c.Type.Declaration() + ") AS " + items[i]
		}
	}
	list, _, err := parse.ParseReferences("SELECT " + strings.Join(items, ", "))
	if err == nil {
		q.Body.(*parse.Select).Items = list.Body.(*parse.Select).Items
	}
	return err
}
