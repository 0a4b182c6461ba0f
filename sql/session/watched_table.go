package session

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

const monitorInterval = "source.monitor-interval"

// extensionFormats has the formats that the extensions of files indicate, including common ones that are not supported.
var extensionFormats = map[string]string{
	".csv": "csv", ".tsv": "csv", ".json": "json", ".jsonl": "json", ".ndjson": "json", ".parquet": "parquet", ".pq": "parquet",
	".orc": "orc", ".avro": "avro", ".xlsx": "xlsx", ".xlsm": "xlsm", ".xls": "xls", ".xlsb": "xlsb", ".ods": "ods", ".xml": "xml",
	".html": "html", ".pdf": "pdf", ".yaml": "yaml", ".yml": "yaml", ".arrow": "arrow", ".feather": "arrow", ".ipc": "arrow",
	".sqlite": "sqlite", ".duckdb": "duckdb", ".sql": "sql", ".zip": "zip", ".tar": "tar", ".7z": "7z", ".bz2": "bzip2", ".xz": "xz", ".lz4": "lz4",
}

// formatOfPath returns the format and the compression that a path indicates. Either may be "".
func formatOfPath(location string) (format, compression string) {
	name := strings.ToLower(cleanPath(location))
	compression = map[string]string{".gz": "gzip", ".zst": "zstd"}[path.Ext(name)]
	if compression != "" {
		name = strings.TrimSuffix(name, path.Ext(name))
	}
	return extensionFormats[path.Ext(name)], compression
}

// watchedFormat returns the format of an unbounded table of files, or "" if its files are lines of messages.
func watchedFormat(t *parse.CreateTable) string {
	named, _ := formatOfPath(optionMap(t.Options)["path"])
	format := strings.ToLower(cmp.Or(formatName(t), named))
	if hasOption(t.Options, "follow") || !slices.Contains([]string{"csv", "parquet", "orc", "avro", "xlsx"}, format) {
		return ""
	}
	return format
}

// hasRecords reports whether a connector decodes files or messages, whose records may be bad.
func hasRecords(driver *connector.Driver) bool { return driver.Open == nil || driver.Name == "file" }

// watchDriver returns the connector that watches a directory for files of a format.
func (n *Session) watchDriver(format string) *connector.Driver {
	return &connector.Driver{Name: "file", Open: func(_ context.Context, d *connector.Definition) (connector.Table, error) {
		r := d.Reader()
		r.Need(monitorInterval)
		every := r.Duration(monitorInterval)
		if r.Err() != nil {
			return nil, r.Err()
		}
		settings := &Session{Options: n.Options} // Readers must not use the session itself.
		return file.WatchDefined(filesOf(d, format), every, settings.castChunks)
	}}
}

// filesOf returns the definition of a watched table with only the options of its files.
func filesOf(d *connector.Definition, format string) *connector.Definition {
	options := d.Options("")
	delete(options, monitorInterval)
	delete(options, "value.format")
	options["format"] = format
	files := connector.Define(d.Name, d.Schema, options)
	files.CheckNested = d.CheckNested
	return files
}

// castChunks is a [file.ChunkCast].
func (n *Session) castChunks(from, to []table.Column) (_ func(*table.Chunk) (table.Chunk, error), err error) {
	casts := &logical.Project{Input: &logical.Values{Schema: from}}
	stored := logical.Identity(from)
	for _, c := range to {
		e := logical.NullOf(c.Type)
		if i := (&table.Schema{Columns: from}).Find(c.Name); i >= 0 {
			if e, err = bind.Cast(parse.Place{}, stored[i].Expr, c.Type); err != nil {
				return nil, fmt.Errorf("its column %q has the type %s, which cannot be cast to %s", c.Name, from[i].Type, c.Type)
			}
		}
		casts.Items = append(casts.Items, logical.Item{Expr: bind.InDateOrder(e, n.DateOrder()), Name: c.Name})
	}
	if casts.Items, err = n.Evaluable(casts); err != nil {
		return nil, err
	}
	return exec.Computed(casts)
}

// watchedColumns returns the columns of the files that a watched directory has now.
func (n *Session) watchedColumns(ctx context.Context, t *parse.CreateTable, d *connector.Definition) ([]table.Column, error) {
	const remedy = "declare the columns, as in name (column type, …) WITH (…)"
	format := watchedFormat(t)
	if format == "csv" || format == "xlsx" {
		return nil, parse.Errorf(t.Place, d.Name, "has no columns, and the types in %s files that arrive later cannot be inferred", format).Instead(remedy)
	}
	files, err := file.OpenDefined(ctx, filesOf(d, format))
	if err != nil {
		return nil, parse.Errorf(t.Place, d.Name, "has no columns, and its schema cannot be read: %v", err).Instead(remedy)
	}
	columns := slices.Clone(files.Schema().Columns)
	for i := range columns {
		columns[i].Optional = true // Later files may have NULLs where these have none.
	}
	return slices.DeleteFunc(columns, func(c table.Column) bool {
		return c.Name == table.FileColumn || c.Name == table.SplitColumn || c.Name == table.RowColumn
	}), nil
}
