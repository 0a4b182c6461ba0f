package session

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/sql/internal/catalog"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

// Files opens the files that a path matches, and infers their columns.
func (n *Session) Files(ctx context.Context, path string, known map[string]table.Kind) (logical.Table, error) {
	t, err := openFiles(ctx, path, nil)
	if err != nil {
		return nil, err
	}
	return n.fileTable(t.As(known)), nil
}

// DeclaredFiles opens the files of a CREATE TABLE.
func (n *Session) DeclaredFiles(ctx context.Context, path string, columns []table.Column) (logical.Table, error) {
	t, err := openFiles(ctx, path, columns)
	if err != nil {
		return nil, err
	}
	return n.fileTable(t), nil
}

func openFiles(ctx context.Context, path string, declared []table.Column) (*file.Table, error) {
	// The directory of a Delta table also contains files whose rows were deleted.
	if _, err := os.Stat(filepath.Join(path, "_delta_log")); err == nil && confine.Check(path) == nil {
		return nil, fmt.Errorf("%s is a Delta Lake table: read it with CREATE TABLE name WITH (connector = 'delta', path = '…')", path)
	}
	return file.OpenDeclared(ctx, path, declared)
}

func (n *Session) fileTable(t *file.Table) logical.Table {
	if n.testing.endless {
		return unbounded(t)
	}
	return fileTable{t}
}

// fileTable is a fixed set of files.
type fileTable struct{ *file.Table }

// Pin implements [physical.InferredTable].
func (t fileTable) Pin(columns []table.Column) logical.Table {
	return fileTable{t.WithInferred(columns)}
}

// tableView returns the view through which a table with a connector is read. The files may not exist yet, so their
// columns are checked only when the table is read.
func (n *Session) tableView(t *parse.CreateTable) (*parse.CreateView, error) {
	switch driver, err := n.driver(t); {
	case err != nil:
		return nil, err
	case driver == nil:
		return catalog.FileView(t, true)
	case len(t.Columns) == 0 && driver.Open == nil:
		return nil, withoutColumns(t)
	}
	return catalog.ConnectorView(t)
}

// inferFileTypes makes the tables over JSON files cast inferred types until restore is called, as the plans of version
// 1 did. The ids of their operators depend on these casts.
func (n *Session) inferFileTypes() (restore func()) {
	current := n.catalog
	n.catalog = current.WithViews(func(t *parse.CreateTable) *parse.CreateView {
		if driver, err := n.driver(t); driver != nil || err != nil {
			return nil
		}
		v, _ := catalog.FileView(t, false) // CREATE TABLE has reported any error.
		return v
	})
	return func() { n.catalog = current }
}

// withoutColumns returns the error for a table whose columns are neither declared nor known to its connector.
func withoutColumns(t *parse.CreateTable) error {
	return parse.Errorf(t.Place, strings.Join(t.Name, "."), "has no columns, and its connector cannot infer them").
		Instead("write CREATE TABLE name (column type, …) WITH (…)")
}
