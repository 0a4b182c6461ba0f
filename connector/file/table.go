package file

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/timetext"
	"github.com/weirflow/weir/internal/parquet"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Table is a set of CSV, JSON Lines or Parquet files whose schema is inferred from the files themselves. It is for
// callers that do not know the columns at compile time, such as SQL; other callers read into structs.
type Table struct {
	path   string
	format string
	schema table.Schema
	size   int64
	rows   int64
	set    settings
	// declared is true if the schema is the caller's, and not inferred.
	declared bool
	// footers are those of all Parquet files, or nil if there are too many files.
	footers []*parquet.Footer
}

// ParquetTable returns a table with a known schema. It is for connectors of table formats whose metadata lists the data
// files; see [FoundBy]. Older files may lack a column or store it with a narrower type.
func ParquetTable(path string, schema table.Schema, opts ...ColumnOption) *Table {
	t := &Table{path: path, format: "parquet", schema: schema}
	for _, o := range opts {
		o(&t.set)
	}
	return t
}

// OpenTable infers the columns and types of the files that a path matches: from the footer for Parquet, and from the
// first records for other formats. A column gets the type of the sampled values, or text if they have no common type.
// Columns of CSV and JSON Lines are nullable.
func OpenTable(ctx context.Context, path string) (*Table, error) { return OpenDeclared(ctx, path, nil) }

// OpenDeclared is like [OpenTable] for files whose columns the user has declared, as with CREATE TABLE.
//
// JSON Lines files get exactly these columns, and are decoded like the messages of a stream: keys match regardless of
// case, a missing key is NULL, and values are converted as by CAST. CSV and Parquet files keep their own columns, which
// the caller casts; CSV columns that are declared as text or numeric are read as by [Table.As]. Empty files are a table
// without rows.
func OpenDeclared(ctx context.Context, path string, columns []table.Column) (*Table, error) {
	var own settings
	own.ensureDefaults()
	at, url, err := sourceAt(path, &own, nil)
	if err != nil {
		return nil, err
	}
	own.url = url
	set, err := own.reached(ctx)
	if err != nil {
		return nil, err
	}
	defer leave(set.fs)
	files, err := list(ctx, set.fs, at, false, set.maxFiles)
	if err != nil {
		return nil, fmt.Errorf("file: %w", err)
	}
	listed := len(files)
	files = slices.DeleteFunc(files, func(f found) bool { return f.size == 0 })
	t := &Table{path: path, format: "json"}
	if len(files) == 0 && (listed == 0 || len(columns) == 0) {
		return nil, fmt.Errorf("file: %q has no file with rows", path)
	}
	for _, f := range files {
		t.size += f.size
	}
	if len(files) > 0 {
		if t.format, err = formatAt(set.fs, files[0].path); err != nil {
			return nil, err
		}
	}
	t.rows = (t.size + usualRow - 1) / usualRow
	if t.format == "json" && len(columns) > 0 {
		t.schema.Columns, t.declared = columns, true
		return t, t.schema.Validate()
	}
	switch t.format {
	case "csv":
		t.schema, err = findCSV(set, files)
	case "json":
		t.schema, err = findJSON(set, files)
	case "parquet":
		err = t.describeParquet(set, files)
	}
	if err != nil {
		return nil, err
	}
	if err := t.schema.Validate(); err != nil {
		return nil, fmt.Errorf("file: the columns of %s: %w", files[0].path, err)
	}
	kinds := map[string]table.Kind{}
	for _, c := range columns {
		kinds[c.Name] = c.Type.Kind
	}
	return t.As(kinds), nil
}

// describeParquet sets the schema and the statistics from the footers of the first files.
func (t *Table) describeParquet(set *settings, files []found) (err error) {
	var footers []*parquet.Footer
	if t.schema, footers, err = findParquet(set, files); err != nil {
		return err
	}
	var rows, size int64
	for i, f := range footers {
		size += files[i].size
		for _, g := range f.Groups {
			rows += g.Rows
		}
	}
	if t.rows = int64(float64(rows) * float64(t.size) / float64(size)); len(footers) == len(files) {
		t.rows, t.footers = rows, footers
	}
	return nil
}

// Schema returns the columns of the table.
func (t *Table) Schema() table.Schema { return t.schema }

// Size returns the total size of the files in bytes at the time they were discovered.
func (t *Table) Size() int64 { return t.size }

// usualRow is the assumed size in bytes of a CSV or JSON Lines record.
const usualRow = 100

// Rows returns the number of rows, estimated from the size of the files.
func (t *Table) Rows() int64 { return t.rows }

// As returns the table with the types of some columns overridden, for example text to read values such as 00501
// verbatim, or decimal to keep all digits. The types of Parquet files cannot be overridden.
func (t *Table) As(kinds map[string]table.Kind) *Table {
	if t.format == "parquet" {
		return t
	}
	as := *t
	as.schema.Columns = slices.Clone(t.schema.Columns)
	for name, kind := range kinds {
		if i := as.schema.Find(name); i >= 0 && (kind == table.Text || kind == table.Decimal) {
			as.schema.Columns[i].Type = kind.Of()
		}
	}
	return &as
}

// WithInferred returns the table with columns as an earlier call of [OpenTable] inferred them, so that a query keeps
// its types when files are added. It returns t if the types of the table are not inferred.
func (t *Table) WithInferred(columns []table.Column) *Table {
	if t.format == "parquet" || t.declared {
		return t
	}
	with := *t
	with.schema.Columns = slices.Clone(t.schema.Columns)
	for _, c := range columns {
		if i := with.schema.Find(c.Name); i >= 0 {
			with.schema.Columns[i].Type = c.Type
		} else if t.format == "json" { // The sampled records may lack a key.
			with.schema.Columns = append(with.schema.Columns, c)
		}
	}
	return &with
}

// rowsPerChunk is the maximum number of rows in a chunk.
const rowsPerChunk = 4096

// formatAt detects the format of a file from its name or its first bytes.
func formatAt(fsys fileSystem, path string) (string, error) {
	name := strings.ToLower(filepath.Base(path))
	for _, packed := range []string{".gz", ".zst", ".bz2"} {
		name = strings.TrimSuffix(name, packed)
	}
	switch filepath.Ext(name) {
	case ".csv", ".tsv":
		return "csv", nil
	case ".jsonl", ".ndjson", ".json":
		return "json", nil
	case ".parquet", ".pq":
		return "parquet", nil
	}
	f, err := fsys.Open(path)
	if err != nil {
		return "", external(true, fmt.Errorf("file: opening %s to detect its format: %w", path, err))
	}
	defer f.Close()
	head := make([]byte, glance)
	n, err := f.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return "", external(true, fmt.Errorf("file: reading the beginning of %s: %w", path, err))
	}
	switch head = bytes.TrimLeft(head[:n], " \t\r\n\ufeff"); {
	case bytes.HasPrefix(head, []byte("PAR1")):
		return "parquet", nil
	case bytes.HasPrefix(head, []byte("{")), len(head) == 0:
		return "json", nil
	}
	return "", refused(path, "has a name that does not indicate CSV, JSON Lines or Parquet: name it *.csv, *.jsonl or *.parquet")
}

// Column types are inferred from a sample of this many records and files.
const (
	sampledRows  = 20_000
	sampledFiles = 8
)

// sampleFiles calls read for each of the first files, with the number of rows to sample from it.
func sampleFiles(set *settings, files []found, read func(in *input, d splitData, env *environment, rows int) error) error {
	files = files[:min(len(files), sampledFiles)]
	for _, f := range files {
		d := splitData{Path: f.path, End: f.size, Size: f.size, ModTime: f.modTime, Work: f.size}
		in, err := openInput(set.fs, &d)
		if err != nil {
			return err
		}
		env := &environment{set: set, ctx: &operator.ReaderContext{Bad: func(operator.BadRecord) error { return nil }, Now: func() flow.Time { return 0 },
			Log: slog.New(slog.DiscardHandler)}}
		if err := read(in, d, env, sampledRows/len(files)); err != nil {
			return err
		}
	}
	return nil
}

// guessed is the common type of the values of a column so far.
type guessed struct {
	kind table.Kind // 0: no value was seen
}

// see widens the type to include a value of the given kind.
func (g *guessed) see(k table.Kind) {
	switch {
	case g.kind == 0 || g.kind == k:
		g.kind = k
	case isNumber(g.kind) && isNumber(k):
		if g.kind == table.Int64 || k == table.Float64 {
			g.kind = k
		}
	case g.kind == table.Date && k == table.Timestamp, g.kind == table.Timestamp && k == table.Date:
		g.kind = table.Timestamp
	case g.kind == table.JSON || k == table.JSON:
		g.kind = table.JSON
	default:
		g.kind = table.Text
	}
}

func isNumber(k table.Kind) bool {
	return k == table.Int64 || k == table.Decimal || k == table.Float64
}

func (g *guessed) column(name string) table.Column {
	kind := g.kind
	if kind == 0 {
		kind = table.Text
	}
	return table.Column{Name: name, Type: kind.Of(), Optional: true}
}

// textKind returns the type that a string is inferred as: a date, a timestamp with or without time zone, or text.
func textKind(s string) table.Kind {
	if len(s) < len("2006-01-02") || s[0] < '0' || s[0] > '9' || s[4] != '-' {
		return table.Text
	}
	if _, ok := timetext.Parse(s); !ok {
		return table.Text
	}
	switch {
	case len(s) == len("2006-01-02"):
		return table.Date
	case timetext.Zoned(s):
		return table.Instant
	}
	return table.Timestamp
}
