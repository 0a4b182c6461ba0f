package cdc

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// SQL opens a table of a database for SQL.
type SQL struct {
	// Tag is the key of the database's struct tags.
	Tag     string
	Bounded func(url, name string, t dbrow.Table, where *dbrow.Pushdown) Bounded
}

// Bounded has the ways to read the present contents of a table. Err reports an invalid URL or name.
type Bounded struct {
	Err        error
	Rows       operator.Source[dbrow.Held]
	Columns    func(context.Context, *connector.Definition) ([]table.Column, error)
	PrimaryKey func(context.Context) ([]string, error)
	Estimate   func(context.Context) (table.Statistics, error)
	Lookup     func(context.Context, *slog.Logger) (dbrow.Session, error)
}

// Named returns the URL and the name of the database table that a definition refers to.
func Named(d *connector.Definition) (url, name string, err error) {
	url, err = dbrow.URLOf(d)
	return url, cmp.Or(d.Option("table", "table-name"), d.Name), err
}

// Open returns a bounded table.
func (s SQL) Open(ctx context.Context, r *connector.OptionReader) (connector.Table, error) {
	r.Option("epoch-table", resync.Option, dbrow.InexactKeyOption) // A table that is written may also be read.
	return s.OpenChanges(ctx, r, r.Schema, nil, false)
}

// OpenChanges returns a table with the given columns, or else with those of the database table. It adds the setting "url" to c.
// keepsRows indicates that the source may miss deletions; see [dbrow.ReusedKey].
func (s SQL) OpenChanges(ctx context.Context, r *connector.OptionReader, stored table.Schema, c *dbrow.Capture, keepsRows bool) (connector.Table, error) {
	url, name, err := Named(r.Definition)
	r.Check(err)
	b := s.Bounded(url, name, dbrow.Table{}, nil)
	t := &dbrow.Provider{Name: name, Of: stored, Tag: s.Tag, Discovered: len(stored.Columns) == 0, BadValues: dbrow.BadValuesOf(r),
		Estimate: b.Estimate, PrimaryKey: b.PrimaryKey, Capture: c}
	t.Read = func(shape *dbrow.Shape, where *dbrow.Pushdown) operator.Source[table.Chunk] {
		return shape.Rows(s.Bounded(url, name, shape.Table(), where).Rows)
	}
	t.Connect = func(ctx context.Context, shape *dbrow.Shape, log *slog.Logger) (dbrow.Session, error) {
		return s.Bounded(url, name, shape.Table(), nil).Lookup(ctx, log)
	}
	if err = r.Err(); err == nil && t.Discovered {
		t.Of.Columns, err = b.Columns(ctx, r.Definition)
	}
	if err != nil {
		return nil, err
	}
	if c != nil {
		c.Settings["url"] = url
	}
	if keepsRows && b.Err == nil { // The source reports its error when it is validated.
		c.ReusedKey = stored.Key
		if len(c.ReusedKey) == 0 {
			c.ReusedKey, err = b.PrimaryKey(ctx)
		}
	}
	return t, err
}
