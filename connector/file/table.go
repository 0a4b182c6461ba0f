package file

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/internal/format/orc"
	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// Table is a set of CSV, JSON, Parquet, ORC, Avro or Excel files whose schema is inferred from the files themselves. It
// is for callers that do not know the columns at compile time, such as SQL; other callers read into structs.
type Table struct {
	path      string
	shownPath string // without the parameters of a URL
	format    string
	options   *tableOptions
	set       settings
	size      int64
	rows      int64
	places    []string // of the files, in order

	// schema has the stored columns, and after them those that are derived from a file's path or a row's position.
	schema table.Schema
	stored int
	// declared is true if the types of CSV or JSON columns are the caller's, and overridden has those that [Table.As] set.
	declared    bool
	overridden  map[string]bool
	layouts     map[string][]string // of the times in CSV columns
	variants    []variant
	warnings    []string
	checkNested bool // see [connector.Definition]
	// footers are those of all Parquet files, or nil if there are too many files.
	footers []*parquet.Footer
	// orcFiles is the same for ORC. unreadable has the columns that a scan must not read, with the reasons.
	orcFiles   []*orc.File
	unreadable map[string]error
}

// ParquetTable returns a table with a known schema. It is for connectors of table formats whose metadata lists the data
// files; see [FoundBy]. Older files may lack a column or store it with a narrower type.
func ParquetTable(path string, schema table.Schema, opts ...ColumnOption) *Table {
	t := &Table{path: path, format: "parquet", schema: schema, stored: len(schema.Columns)}
	for _, o := range opts {
		o(&t.set)
	}
	return t
}

// Warnings returns what the user should know about the way in which the files are read, each with a remedy.
func (t *Table) Warnings() []string { return t.warnings }

func (t *Table) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(t.warnings, text) {
		t.warnings = append(t.warnings, text)
	}
}

// hasSchema reports whether the files declare the types of their columns.
func (t *Table) hasSchema() bool {
	return t.format == "parquet" || t.format == "orc" || t.format == "avro"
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
// verbatim, or decimal to keep all digits. The types of Parquet, ORC and Avro files cannot be overridden.
func (t *Table) As(kinds map[string]table.Kind) *Table {
	if t.hasSchema() {
		return t
	}
	as := *t
	as.overridden = map[string]bool{}
	maps.Copy(as.overridden, t.overridden)
	as.schema.Columns = slices.Clone(t.schema.Columns)
	for name, kind := range kinds {
		if i := as.schema.Find(name); i >= 0 && (kind == table.Text || kind == table.Decimal) {
			as.schema.Columns[i].Type = kind.Of()
			as.overridden[as.schema.Columns[i].Name] = true
		}
	}
	return &as
}

// WithInferred returns the table with columns as an earlier call of [OpenTable] inferred them, so that a query keeps
// its types when files are added. The types that the files or a JSON table declare do not change.
func (t *Table) WithInferred(columns []table.Column) *Table {
	if t.declared && t.format == "json" {
		return t
	}
	with := *t
	with.schema.Columns = slices.Clone(t.schema.Columns)
	for _, c := range columns {
		switch i := with.schema.Find(c.Name); {
		case i >= with.stored, i >= 0 && !t.hasSchema():
			with.schema.Columns[i].Type = c.Type
		case i < 0 && t.format == "json": // The sampled records may lack a key.
			with.schema.Columns = slices.Insert(with.schema.Columns, with.stored, c)
			with.stored++
		}
	}
	return &with
}

// rowsPerChunk is the maximum number of rows in a chunk.
const rowsPerChunk = 4096
