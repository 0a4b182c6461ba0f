package file

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

// DefinedSink returns the sink of a table definition, whose options are those of docs/reference/sql-files.md. Rows have
// the definition's columns. Unlike [RowSink], it writes arrays, rows and maps to Parquet as nested columns.
func DefinedSink(d *connector.Definition) (*Sink[connector.Row], error) {
	o, err := optionsOf(d)
	switch {
	case err != nil:
		return nil, err
	case !strings.Contains(o.path, "://") && hasGlob(o.path):
		return nil, invalidOption("path", "is a pattern, but rows are written to a directory; set path = 'folder/'")
	}
	return o.sink(d.Schema.Columns)
}

// CheckWriting rejects the options of a definition that apply only to reading, and CheckReading those that apply only
// to writing.
func CheckWriting(d *connector.Definition) error { return checkUse(d, writing, "reading") }

// CheckReading is described at [CheckWriting].
func CheckReading(d *connector.Definition) error { return checkUse(d, reading, "writing") }

func checkUse(d *connector.Definition, want use, other string) error {
	o, err := optionsOf(d)
	if err != nil {
		return err
	}
	return o.reject(func(u use) bool { return u&want == 0 }, "applies only to "+other+"; remove it")
}

func (o *tableOptions) sink(all []table.Column) (*Sink[connector.Row], error) {
	suffix, ok := map[string]string{"csv": ".csv" + packedSuffix(o.compression), "json": ".jsonl" + packedSuffix(o.compression),
		"parquet": ".parquet", "avro": ".avro", "xlsx": ".xlsx"}[o.format]
	if !ok {
		return nil, invalidOption("format", "must be 'parquet', 'csv', 'json', 'avro' or 'xlsx' for files that are written")
	}
	keys, stored, err := o.partitionColumns(all)
	if err := cmp.Or(err, o.checkFormat(),
		o.reject(func(u use) bool { return u&readOnly != 0 }, "describes files in a form that cannot be written; write to a table without it"),
	); err != nil {
		return nil, err
	}
	columns := make([]table.Column, len(stored))
	for i, at := range stored {
		columns[i] = all[at]
	}
	s := newSink[connector.Row](o.format, o.path, suffix, sinkSettings{codec: o.compression, exists: o.exists, sql: true})
	s.texts = nil
	switch o.format {
	case "csv":
		s.encoder = func(w io.Writer) (encoder[connector.Row], error) { return beginCSVRows(w, columns, o) }
	case "json":
		s.encoder = func(w io.Writer) (encoder[connector.Row], error) { return beginJSONRows(w, columns), nil }
	case "xlsx":
		s.encoder = func(w io.Writer) (encoder[connector.Row], error) { return beginSheetRows(w, columns, o) }
	case "avro":
		err = avroRowSink(s, columns)
	default:
		err = parquetRowSink(s, columns, true)
		s.chunks = keys == nil
	}
	if begin := s.encoder; keys != nil {
		s.partition = func(row connector.Row) string { return partitionPath(all, keys, row) }
		s.encoder = func(w io.Writer) (encoder[connector.Row], error) {
			e, err := begin(w)
			return &projectingEncoder{encoder: e, stored: stored}, err
		}
	}
	return s, cmp.Or(s.err, err)
}

// partitionColumns returns the indexes of the columns that name directories, and of those that are stored in the files.
func (o *tableOptions) partitionColumns(all []table.Column) (keys, stored []int, _ error) {
	schema := table.Schema{Columns: all}
	option := o.given["partition_by"]
	for _, name := range o.partitionBy {
		i := schema.Find(strings.TrimSpace(name))
		if i < 0 || slices.Contains(keys, i) {
			return nil, nil, invalidOption(option, "names %q, but must name different columns of %s", name, listed(schema.Names()))
		}
		keys = append(keys, i)
	}
	for i := range all {
		if !slices.Contains(keys, i) {
			stored = append(stored, i)
		}
	}
	if stored == nil {
		return nil, nil, invalidOption(option, "names all columns, which leaves none for the files; remove one")
	}
	return keys, stored, nil
}

var partitionEscapes = strings.NewReplacer("%", "%25", "/", "%2F", "=", "%3D")

// partitionPath returns the directories of a row, as Hive names them.
func partitionPath(columns []table.Column, keys []int, row connector.Row) string {
	var path strings.Builder
	for _, i := range keys {
		value := nullPartition
		if !row[i].Null {
			value = partitionEscapes.Replace(valueText(columns[i].Type, row[i]))
		}
		path.WriteString(partitionEscapes.Replace(columns[i].Name) + "=" + value + "/")
	}
	return path.String()
}

// projectingEncoder writes some columns of each row, and NULL for the index -1.
type projectingEncoder struct {
	encoder[connector.Row]
	stored []int
	row    connector.Row
}

func (e *projectingEncoder) encode(row *connector.Row) error {
	e.row = e.row[:0]
	for _, i := range e.stored {
		if i < 0 {
			e.row = append(e.row, connector.Value{Null: true})
		} else {
			e.row = append(e.row, (*row)[i])
		}
	}
	return e.encoder.encode(&e.row)
}
