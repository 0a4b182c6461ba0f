package file

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

// OpenTable infers the columns and types of the files that a path matches: from the schema for Parquet, ORC and Avro, and
// from the first records for other formats. The table has the columns of all sampled files. A column gets the type of the
// sampled values, or text if they have no common type. Columns of CSV and JSON are nullable.
func OpenTable(ctx context.Context, path string) (*Table, error) { return OpenDeclared(ctx, path, nil) }

// OpenDeclared is like [OpenTable] for files whose columns the user has declared.
//
// JSON files get exactly these columns, and are decoded like the messages of a stream: keys match regardless of case, a
// missing key is NULL, and values are converted as by CAST. Other files keep their own columns, which the caller casts;
// CSV columns that are declared as text or numeric are read as by [Table.As]. Empty files are a table without rows.
func OpenDeclared(ctx context.Context, path string, columns []table.Column) (*Table, error) {
	t := &Table{options: &tableOptions{path: path, hive: new(false)}}
	err := t.withFiles(ctx, len(columns) > 0, func(s *sampler) error {
		if t.format == "json" && len(columns) > 0 {
			t.options.declared = columns
		}
		return t.describe(s)
	})
	if err != nil {
		return nil, err
	}
	kinds := map[string]table.Kind{}
	for _, c := range columns {
		if !t.declared {
			kinds[c.Name] = c.Type.Kind
		}
	}
	return t.As(kinds), nil
}

// OpenDefined opens the files of a table definition, whose options are those of docs/reference/sql-files.md.
//
// If the definition has columns, CSV, JSON and Excel files are parsed with their types; the caller casts those of other
// formats. The schema ends with the partition columns and the virtual columns: see [table.FileColumn].
func OpenDefined(ctx context.Context, d *connector.Definition) (*Table, error) {
	o, err := optionsOf(d)
	if err != nil {
		return nil, err
	}
	if len(d.Schema.Columns) > 0 {
		o.declared = d.Schema.Columns
	} else if o.strict {
		return nil, invalidOption("known_fields_only", "requires declared columns; declare them, or remove it")
	}
	t := &Table{options: o, checkNested: d.CheckNested}
	if err := t.withFiles(ctx, o.declared != nil, t.describe); err != nil {
		return nil, err
	}
	virtual := []table.Column{{Name: table.FileColumn, Type: table.Text.Of()}, {Name: table.SplitColumn, Type: table.Int64.Of()},
		{Name: table.RowColumn, Type: table.Int64.Of()}}
	if !slices.ContainsFunc(virtual, func(c table.Column) bool { return t.schema.Find(c.Name) >= 0 }) {
		t.schema.Columns = append(t.schema.Columns, virtual...)
	}
	return t, nil
}

// withFiles lists the files, detects their format, and calls describe with those that are not empty.
func (t *Table) withFiles(ctx context.Context, mayBeEmpty bool, describe func(*sampler) error) (err error) {
	t.options.footers = new(footerCache) // The scans use the footers from which the schema is read.
	o, own := t.options, t.options.settings
	own.ensureDefaults()
	if t.shownPath, own.url, err = sourceAt(o.path, &own, nil); err != nil {
		return err
	}
	set, err := own.reached(ctx)
	if err != nil {
		return err
	}
	defer leave(set.fs)
	files, err := t.list(ctx, set)
	if err != nil {
		return fmt.Errorf("file: %w", err)
	}
	listed := len(files)
	if files = slices.DeleteFunc(files, func(f found) bool { return f.size == 0 }); listed == 0 || len(files) == 0 && !mayBeEmpty {
		return fmt.Errorf("file: %s", strings.Join(append([]string{fmt.Sprintf("%q has no file with rows", o.path)}, t.warnings...), "; "))
	}
	for _, f := range files {
		t.size, t.places = t.size+f.size, append(t.places, f.place)
	}
	if o.format == "" && len(files) > 0 {
		if o.format, err = formatAt(set.fs, files[0].path); err != nil {
			return err
		}
	}
	o.prepareWorkbook()
	if o.format == "xlsx" {
		set.csvSettings = o.csvSettings
		set.convert = o.convert
	}
	t.path, t.format, t.set, t.rows = o.path, cmp.Or(o.format, "json"), o.settings, (t.size+usualRow-1)/usualRow
	if err := o.checkFormat(); err != nil && o.format != "" {
		return err
	}
	return describe(&sampler{ctx: ctx, set: set, files: files})
}

// prepareWorkbook makes the CSV reader read a worksheet, if that is the format.
func (o *tableOptions) prepareWorkbook() {
	if o.format == "xlsx" {
		o.comma = ','
		o.padding = true
		o.skipEmpty = true
		o.convert = func(in *input) (io.ReadCloser, error) { return convertSheet(in, o.sheet) }
	}
}

// list returns the files of the table. A partitioned directory is read recursively, unless the options say otherwise.
func (t *Table) list(ctx context.Context, set *settings) ([]found, error) {
	o := t.options
	l := lister{ctx: ctx, fs: set.fs, recursive: o.recursive, limit: set.maxFiles, path: t.shownPath}
	files, err := l.list()
	switch {
	case err != nil || l.skipped == "" || !o.sql || o.given["recursive"] != "" || strings.Contains(l.path, anyDepth):
	case strings.Contains(l.skipped, "="):
		o.recursive = true
		return list(ctx, set.fs, l.path, true, set.maxFiles)
	default:
		t.warn("%s has subdirectories such as %q, which are not read; use ** in the path, or set recursive = true", l.path, l.skipped)
	}
	return files, err
}

// describe sets the schema. s has all files.
func (t *Table) describe(s *sampler) error {
	o, files := t.options, s.files
	if len(files) == 0 {
		t.schema.Columns = slices.Clone(o.declared)
		t.stored = len(o.declared)
		t.declared = true
		return t.schema.Validate()
	}
	err := t.inspect(s, o.sample(files), files)
	if err == nil && t.format != "json" && t.lacking() != "" && len(s.files) < len(files) {
		err = t.inspect(s, files, files)
	}
	if err == nil && o.declared != nil {
		err = t.declare()
	}
	if err != nil {
		return err
	}
	if t.stored == 0 && o.declared == nil {
		return refused(files[0].path, "has no header row")
	}
	if err := t.schema.Validate(); err != nil {
		return fmt.Errorf("file: the columns of %s: %w", files[0].path, err)
	}
	return nil
}

// inspect infers the schema from the contents of some files and from the paths of all.
func (t *Table) inspect(s *sampler, some, all []found) (err error) {
	o := t.options
	s.files, s.rows = some, max(cmp.Or(o.sampleSize, sampledRows)/min(len(some), sampledFiles), 1)
	if o.sampleSize < 0 {
		s.rows = math.MaxInt
	}
	t.schema = table.Schema{}
	t.variants = nil
	t.layouts = map[string][]string{}
	switch t.format {
	case "csv":
		err = t.describeCSV(s)
	case "xlsx":
		err = t.describeWorkbook(s)
	case "parquet":
		err = t.describeParquet(s)
	case "orc":
		err = t.describeORC(s)
	case "avro":
		err = t.describeAvro(s)
	default: // With declared columns, the keys matter only to tell stored columns from partition columns.
		if o.declared == nil || slices.ContainsFunc(all, func(f found) bool { return strings.Contains(f.path, "=") }) {
			err = t.describeJSON(s)
		}
	}
	t.stored = len(t.schema.Columns)
	t.addPartitions(all)
	if o.filename {
		t.schema.Columns = append(t.schema.Columns, table.Column{Name: filenameColumn, Type: table.Text.Of()})
	}
	return err
}

// lacking returns a declared column that the schema lacks, or "".
func (t *Table) lacking() string {
	for _, c := range t.options.declared {
		if t.schema.Find(c.Name) < 0 {
			return c.Name
		}
	}
	return ""
}

// declare applies the declared columns to the inferred schema.
func (t *Table) declare() error {
	t.declared = !t.hasSchema()
	if t.format == "json" || t.stored == 0 {
		derived := table.Schema{Columns: t.schema.Columns[t.stored:]}
		stored := slices.DeleteFunc(slices.Clone(t.options.declared), func(c table.Column) bool { return derived.Find(c.Name) >= 0 })
		t.schema.Columns = append(stored, derived.Columns...)
		t.stored = len(stored)
	}
	if name := t.lacking(); name != "" && (t.set.watch == 0 || !t.options.unionByName) {
		advice := "correct its name"
		if t.set.watch > 0 {
			advice += ", or set union_by_name = true to read it as NULL"
		}
		if t.declared {
			advice += ", or set header = false if the files have no header row"
		}
		return refused(t.shownPath, "has the columns %s, but not %q: %s", listed(t.schema.Names()), name, advice)
	}
	for _, c := range t.options.declared {
		if i := t.schema.Find(c.Name); i >= 0 && (t.declared || i >= t.stored) && (c.Name != filenameColumn || !t.options.filename) {
			t.schema.Columns[i].Type = c.Type
		}
	}
	return nil
}

// formatNamed returns the format that the name of a file indicates, or "".
func formatNamed(path string) string {
	name := strings.ToLower(filepath.Base(path))
	for _, packed := range []string{".gz", ".zst", ".bz2"} {
		name = strings.TrimSuffix(name, packed)
	}
	return map[string]string{".csv": "csv", ".tsv": "csv", ".jsonl": "json", ".ndjson": "json", ".json": "json", ".parquet": "parquet",
		".pq": "parquet", ".orc": "orc", ".avro": "avro", ".xlsx": "xlsx", ".xlsm": "xlsx"}[filepath.Ext(name)]
}

// formatAt detects the format of a file from its name or its first bytes.
func formatAt(fsys fileSystem, path string) (string, error) {
	if format := formatNamed(path); format != "" {
		return format, nil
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
	what, advice := formatOf(head[:n], true)
	switch head = bytes.TrimLeft(head[:n], " \t\r\n\ufeff"); {
	case bytes.HasPrefix(head, []byte("PAR1")):
		return "parquet", nil
	case bytes.HasPrefix(head, []byte("Obj\x01")):
		return "avro", nil
	case what == orcFile:
		return "orc", nil
	case bytes.HasPrefix(head, []byte("{")), oneArray(head), len(head) == 0:
		return "json", nil
	case what != "":
		return "", refused(path, "is %s: %s", what, advice)
	}
	return "", refused(path, "has a name that does not indicate its format: read it with read_csv or read_json, or set the option format")
}
