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
func OpenTable(ctx context.Context, path string) (*Table, error) {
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
	files = slices.DeleteFunc(files, func(f found) bool { return f.size == 0 })
	if len(files) == 0 {
		return nil, fmt.Errorf("file: %q has no file with rows", path)
	}
	t := &Table{path: path}
	for _, f := range files {
		t.size += f.size
	}
	if t.format, err = formatAt(set.fs, files[0].path); err != nil {
		return nil, err
	}
	t.rows = t.size / usualRow
	switch t.format {
	case "csv":
		t.schema, err = findCSV(set, files)
	case "json":
		t.schema, err = findJSON(set, files)
	case "parquet":
		var rowsOfFirst int64
		t.schema, rowsOfFirst, err = findParquet(set, files)
		t.rows = int64(float64(rowsOfFirst) * float64(t.size) / float64(files[0].size))
	}
	if err != nil {
		return nil, err
	}
	if err := t.schema.Validate(); err != nil {
		return nil, fmt.Errorf("file: the columns of %s: %w", files[0].path, err)
	}
	return t, nil
}

// Schema returns the columns of the table.
func (t *Table) Schema() table.Schema { return t.schema }

// Size returns the total size of the files in bytes at the time they were discovered.
func (t *Table) Size() int64 { return t.size }

// usualRow is how many bytes a record of CSV or JSON Lines is taken to have.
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

// Scan returns a source that reads the given columns into chunks. The names must be spelled as in the schema.
func (t *Table) Scan(columns []string) operator.Source[table.Chunk] { return t.Sift(columns, nil, nil) }

// Sifts reports whether the table supports a filtered scan with Sift, which is the case for Parquet files.
func (t *Table) Sifts() bool { return t.format == "parquet" }

// Sift is a filtered scan: it is like Scan, but returns only the rows that pass the row filters, which sieves creates
// for each split. Only the columns marked in wanted have values; nil means all columns.
func (t *Table) Sift(columns []string, wanted []bool, sieves func() []table.Sieve) operator.Source[table.Chunk] {
	s := newSource[table.Chunk](t.format, t.path, t.set)
	if len(columns) > 0 { // where only rows are counted, all are shown
		s.set.selected = columns
	}
	if sieves != nil && !t.Sifts() {
		s.err = fmt.Errorf("file: %s does not support Sift because it is not Parquet: use Scan", t.path)
	}
	var of []table.Column
	for _, name := range columns {
		i := t.schema.Find(name)
		if i < 0 {
			s.err = fmt.Errorf("file: there is no column %q in %s; its columns are %q", name, t.path, t.schema.Names())
			return s
		}
		of = append(of, t.schema.Columns[i])
	}
	switch t.format {
	case "csv":
		s.plan = planWhole
		s.open = func(in *input, d splitData, env *environment) (cursor[table.Chunk], error) {
			return openCSVTable(in, d, env, &t.schema, of)
		}
	case "json":
		s.plan = planBytes
		s.open = func(in *input, d splitData, env *environment) (cursor[table.Chunk], error) {
			return openJSONTable(in, d, env, of)
		}
	case "parquet":
		s.plan = planRowGroups
		s.open = func(in *input, d splitData, env *environment) (cursor[table.Chunk], error) {
			c, err := openParquetTable(in, d, env, of)
			if err != nil {
				return nil, err
			}
			if c.gives = wanted; sieves != nil {
				c.sifting = siftingBy(sieves())
			}
			return c, nil
		}
	}
	return s
}

// rowsPerChunk is how many rows a chunk has at most.
const rowsPerChunk = 4096

// formatAt tells the format of a file by its name, or by how it begins.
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
	case bytes.HasPrefix(head, []byte("{")):
		return "json", nil
	}
	return "", refused(path, "has a name that does not indicate CSV, JSON Lines or Parquet: name it *.csv, *.jsonl or *.parquet")
}

// Of CSV and JSON Lines so many records are looked at for the types of columns, of so many files.
const (
	sampledRows  = 20_000
	sampledFiles = 8
)

// sampleFiles opens the first files for read, which is to look at so many rows of each.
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

// Types that values may have, found one after the other.
type guessed struct {
	kind table.Kind // 0: no value was seen
}

// see takes one more value of a kind into account.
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

// textKind is what a text may be besides: a day, or a time with a zone or without.
func textKind(s string) table.Kind {
	if len(s) < len("2006-01-02") || s[0] < '0' || s[0] > '9' || s[4] != '-' {
		return table.Text
	}
	if _, ok := timeOf(s); !ok {
		return table.Text
	}
	switch rest := s[len("2006-01-02"):]; {
	case rest == "":
		return table.Date
	case zoned(rest):
		return table.Instant
	}
	return table.Timestamp
}

// zoned reports whether there is a zone in what stands behind a day.
func zoned(rest string) bool {
	return strings.ContainsAny(rest, "Zz+-") || strings.HasSuffix(rest, "UTC")
}

// micros is a time as its kind has it: an instant has a zone, and a timestamp none.
func micros(k table.Kind, s string) (int64, bool) {
	t, ok := timeOf(s)
	if !ok {
		return 0, false
	}
	if k != table.Date {
		return t.UnixMicro(), zoned(s[len("2006-01-02"):]) == (k == table.Instant)
	}
	const day = 24 * 60 * 60
	return t.Unix() / day, t.Unix()%day == 0 // a day before 1970 divides without rest, too
}
