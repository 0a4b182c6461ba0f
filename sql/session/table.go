package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// Files opens the files that a path matches, and infers their columns.
func (n *Session) Files(ctx context.Context, path string, known map[string]table.Kind) (logical.Table, error) {
	return n.DeclaredFiles(ctx, &parse.Table{Path: path}, nil, known)
}

// DeclaredFiles implements [bind.DeclaringCatalog].
func (n *Session) DeclaredFiles(ctx context.Context, t *parse.Table, columns []table.Column, known map[string]table.Kind) (logical.Table, error) {
	files, err := n.openFiles(ctx, t, columns)
	if err != nil {
		return nil, atOption(&parse.CreateTable{Place: t.Place, Options: t.Options}, err)
	}
	files.Table = files.As(known)
	if n.testing.endless {
		return unbounded(files.Table), nil
	}
	return files, nil
}

// stdinPath is the path of the standard input.
const stdinPath = "/dev/stdin"

// tableFormats are recognised by their metadata. Their directories also contain files whose rows were updated or deleted.
var tableFormats = []struct{ name, connector, metadata string }{{"Delta Lake", "delta", "_delta_log"}, {"Hudi", "hudi", ".hoodie"}}

func (n *Session) openFiles(ctx context.Context, t *parse.Table, declared []table.Column) (files fileTable, err error) {
	if n.Database != nil && !t.Declared {
		if err := n.Database.CheckPath(t.Place, t.Path); err != nil {
			return files, err
		}
	}
	if t, err = n.expandFiles(t); err != nil {
		return files, err
	}
	for _, format := range tableFormats {
		if _, err := os.Stat(filepath.Join(t.Path, format.metadata)); err == nil && confine.Check(t.Path) == nil {
			return files, fmt.Errorf("%s is a %s table: read it with CREATE TABLE name WITH (connector = '%s', path = '…')",
				t.Path, format.name, format.connector)
		}
	}
	path := t.Path
	if path == stdinPath && n.Stdin != nil {
		if n.State != "" {
			return files, errors.New("a job with checkpoints must be able to read its input again: save it to a file, or remove --state")
		}
		if path, err = n.Stdin(); err != nil {
			return files, err
		}
	}
	skip := skipInPath
	if t.Of != nil || t.Declared {
		skip = n.skipInTable("ignore_errors = true")
	}
	d, bad, err := fileDefinition(path, skip, t.Options, declared)
	if err == nil && t.Of == nil && !t.Declared && !n.legacy { // A table with a name may be written too.
		err = file.CheckReading(d)
	}
	files.badRecordHandling = bad
	if err == nil {
		files.Table, err = file.OpenDefined(ctx, d)
	}
	if err != nil {
		return files, err
	}
	for _, warning := range files.Warnings() {
		n.WarnOnce(strings.ReplaceAll(warning, path, t.Path))
	}
	reopen := reopener(d, func(ctx context.Context, d *connector.Definition) (connector.Table, error) {
		return file.OpenDefined(ctx, d)
	})
	files.lookupHandling, err = newLookupHandling(optionMap(t.Options), files.Table, bad, reopen)
	return files, err
}

// WarnOnce implements [bind.WarningCatalog].
func (n *Session) WarnOnce(text string) {
	if n.warned == nil {
		n.warned = map[string]bool{}
	}
	if !n.warned[text] {
		n.warned[text] = true
		n.say("%s", text)
	}
}

// fileDefinition divides the options of files between their connector and the policy for bad records.
func fileDefinition(path, skip string, options []parse.Option, columns []table.Column) (*connector.Definition, *badRecordHandling, error) {
	all := optionMap(options)
	bad, err := newBadRecordHandling(connector.Define("", table.Schema{}, all), skip)
	maps.DeleteFunc(all, func(key, _ string) bool {
		return key == "connector" || slices.Contains(badRecordOptions, key) || strings.HasPrefix(key, lookupPrefix)
	})
	all["path"] = path
	d := connector.Define("", table.Schema{Columns: columns}, all)
	d.CheckNested = bad.checksNested
	return d, bad, err
}

// fileTable is a fixed set of files.
type fileTable struct {
	*file.Table
	*badRecordHandling
	lookupHandling
}

// Pin implements [physical.InferredTable].
func (t fileTable) Pin(columns []table.Column) logical.Table {
	t.Table = t.WithInferred(columns)
	return t
}

// tableView returns the view through which a table with a connector is read. The files may not exist yet, so their
// columns are checked only when the table is read.
func (n *Session) tableView(t *parse.CreateTable) (*parse.CreateView, error) {
	as := n.views
	as.Inferred = false // Version 1 had no OPTIONS hint, which is the only caller while other views are in use.
	driver, err := n.driver(t)
	if err == nil {
		err = checkMetadata(t, driver)
	}
	switch {
	case err != nil:
		return nil, err
	case driver == nil:
		view, err := catalog.FileView(t, as)
		if slices.ContainsFunc(t.Options, func(o parse.Option) bool { return o.Key != "path" && hasVariable(o) }) {
			return view, err // As for other connectors, variables are read when the table is used.
		}
		d, _, invalid := fileDefinition(optionMap(t.Options)["path"], skipInPath, t.Options, nil)
		return view, atOption(t, cmp.Or(err, invalid, file.CheckDefinition(d)))
	case len(t.Columns) == 0 && driver.Open == nil:
		return nil, withoutColumns(t)
	}
	return catalog.ConnectorView(scanned(t, driver), as)
}

// checkMetadata rejects the metadata columns that a connector lacks. The format of a topic checks its own.
func checkMetadata(t *parse.CreateTable, driver *connector.Driver) error {
	for _, c := range t.Columns {
		switch {
		case c.From == "", driver != nil && (driver.Topic != nil || slices.Contains(driver.Metadata, c.From)):
		case driver == nil || driver.Metadata == nil:
			return parse.Errorf(c.Place, c.Name, "is a metadata column, which only topics, streams and CDC tables have").Instead("remove it")
		default:
			return parse.Errorf(c.Place, c.Name, "has the unknown metadata key %q", c.From).Instead("use one of %s", strings.Join(driver.Metadata, ", "))
		}
	}
	return nil
}

// useViews makes the tables have the views of an earlier release until restore is called. The ids and the state of that
// release's operators depend on them.
func (n *Session) useViews(as catalog.ViewOptions) (restore func()) {
	current := n.catalog
	n.catalog = current.WithViews(func(t *parse.CreateTable) (v *parse.CreateView) {
		switch driver, err := n.driver(t); { // CREATE TABLE has reported any error.
		case err != nil:
		case driver == nil:
			v, _ = catalog.FileView(t, as)
		default:
			v, _ = catalog.ConnectorView(scanned(t, driver), as)
		}
		return v
	})
	n.views = as
	n.legacy = as.Inferred
	return func() { n.catalog, n.views, n.legacy = current, catalog.ViewOptions{}, false }
}

// Legacy implements [bind.LegacyCatalog].
func (n *Session) Legacy() bool { return n.legacy }

// withoutColumns returns the error for a table whose columns are neither declared nor known to its connector.
func withoutColumns(t *parse.CreateTable) error {
	return parse.Errorf(t.Place, logical.WrittenName(t.Name...), "has no columns, and its connector cannot infer them").
		Instead("write CREATE TABLE name (column type, …) WITH (…)")
}
