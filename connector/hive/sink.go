package hive

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

const (
	triggerOption = "sink.partition-commit.trigger"
	delayOption   = "sink.partition-commit.delay"
	zoneOption    = "sink.partition-commit.watermark-time-zone"
	policyOption  = "sink.partition-commit.policy.kind"
	successOption = "sink.partition-commit.success-file.name"
)

// writing is a table that SQL writes.
type writing struct {
	id      identifier
	columns []table.Column // of the rows

	// These options apply to a table that the sink creates.
	partitionBy []string
	text        bool
	location    string

	byTime    bool // the trigger is partition-time
	delay     time.Duration
	zone      *time.Location
	extractor timeExtractor
	register  bool
	success   string // the name of the success file, or ""
}

func writingOf(d *connector.Definition) (w *writing, err error) {
	w = &writing{columns: d.Schema.Columns, location: d.Option("location")}
	r := d.Reader()
	w.id, err = identifierOf(d)
	r.Check(err)
	for _, name := range r.List("partition-by") {
		w.partitionBy = append(w.partitionBy, strings.ToLower(name))
	}
	w.text = r.OneOf("hive.storage.file-format", "parquet", "textfile") == "textfile"
	w.byTime = r.OneOf(triggerOption, "process-time", byTime) == byTime
	w.delay = r.DurationOrZero(delayOption)
	if w.zone, err = time.LoadLocation(d.Option(zoneOption)); err != nil {
		r.Invalid(zoneOption, "a time zone such as 'Europe/Oslo'")
	}
	w.extractor = timeExtractorOf(r)
	w.setPolicies(r)
	return w, r.Err()
}

func (w *writing) setPolicies(r *connector.OptionReader) {
	name := cmp.Or(r.Option(successOption), "_SUCCESS")
	if name[0] != '_' && name[0] != '.' || strings.ContainsAny(name, `/\?`) || strings.Trim(name, ".") == "" {
		r.Invalid(successOption, "a file name that begins with an underscore or a dot, so that readers skip it")
	}
	policies := r.List(policyOption)
	w.register = len(policies) == 0
	for _, policy := range policies {
		switch strings.ToLower(policy) {
		case "metastore":
			w.register = true
		case "success-file":
			w.success = name
		default:
			r.Invalid(policyOption, "'metastore', 'success-file' or both")
		}
	}
}

// storable has the kinds of the columns that can be written.
var storable = func() map[table.Kind]string {
	names := map[table.Kind]string{}
	for _, k := range []table.Kind{table.Bool, table.Int16, table.Int32, table.Int64, table.Float32, table.Float64, table.Text, table.Bytes,
		table.Date, table.Timestamp, table.Instant} {
		names[k] = metastore.TypeName(k.Of())
	}
	return names
}()

func appendRows(d *connector.Definition) (operator.Sink[connector.Row], error) {
	if _, err := readingOf(d); err != nil { // The same definition may be read.
		return nil, err
	}
	w, err := writingOf(d)
	if err != nil {
		return nil, err
	}
	for _, c := range w.columns {
		if !lake.Storable(c.Type, storable) {
			return nil, lake.Unstorable(c.Type, fmt.Errorf("hive: the column %q has type %s, which Hive does not support",
				c.Name, c.Type.Declaration()))
		}
	}
	for i, name := range w.partitionBy {
		if w.find(name) < 0 || slices.Contains(w.partitionBy[:i], name) || len(w.partitionBy) == len(w.columns) {
			return nil, &connector.OptionError{Option: "partition-by", Reason: "must name different columns of the table, and not all of them"}
		}
	}
	return w, nil
}

// find returns the index in a row of a column of the table, or -1.
func (w *writing) find(name string) int {
	return slices.IndexFunc(w.columns, func(c table.Column) bool { return strings.EqualFold(c.Name, name) })
}

// Info implements operator.Sink.
func (w *writing) Info() operator.SinkInfo {
	return operator.SinkInfo{Kind: "hive", Guarantee: graph.ExactlyOnce,
		Attrs: []graph.Attr{{Key: "table", Value: w.id.String()}, {Key: "catalog", Value: w.id.URIs}}}
}

// newTable returns the table that the sink creates in a location.
func (w *writing) newTable(location string) *metastore.Table {
	s := metastore.Storage{Location: location, SerDe: parquetSerDe, InputFormat: parquetInput, OutputFormat: parquetOutput, Buckets: -1,
		SerDeParameters: map[string]string{"serialization.format": "1"}}
	if w.text {
		s.SerDe, s.InputFormat, s.OutputFormat = textSerDe, textInput, textOutput
		s.SerDeParameters["escape.delim"], s.SerDeParameters["serialization.escape.crlf"] = `\`, "true"
	}
	t := metastore.NewTable(w.id.database, w.id.name, s)
	t.PartitionKeys = make([]metastore.Column, len(w.partitionBy))
	for _, c := range w.columns {
		own := metastore.Column{Name: strings.ToLower(c.Name), Type: metastore.TypeName(c.Type)}
		if i := slices.Index(w.partitionBy, own.Name); i >= 0 {
			t.PartitionKeys[i] = own
		} else {
			t.Columns = append(t.Columns, own)
		}
	}
	return t
}

// target is a table that the sink can write.
type target struct {
	*metastore.Table
	root, query string
	storage     storage
	stored      []table.Column // the columns of the files
	from, keys  []int          // the indexes in a row of these columns (or -1), and of the partition columns
	tiny        []int          // the indexes of the values for tinyint columns
}

// bind checks that the sink's rows can be written to a table.
func (w *writing) bind(t *metastore.Table) (to *target, err error) {
	to = &target{Table: t}
	if err := checkTable(t); err != nil {
		return nil, err
	} else if to.storage, err = storageOf(t, whole(t)); err != nil {
		return nil, err
	} else if to.root, to.query, err = w.id.Locate(t.Location); err != nil {
		return nil, err
	}
	var keys []string
	for _, key := range t.PartitionKeys {
		keys = append(keys, key.Name)
	}
	switch {
	case to.storage.Format == "orc":
		return nil, rejected("it is stored as ORC, which can only be read; write to a table that is stored as Parquet")
	case t.Buckets > 0 || t.Parameters["spark.sql.sources.schema.numBuckets"] != "":
		return nil, rejected("it is bucketed (CLUSTERED BY), and such tables can only be read; write to another table")
	case t.Type == "MATERIALIZED_VIEW" || to.storage.HeaderLines > 0:
		return nil, rejected("it is a materialized view or has skip.header.line.count, and such tables can only be read")
	case w.partitionBy != nil && !slices.Equal(keys, w.partitionBy):
		return nil, rejected("it is partitioned by %q; correct or remove PARTITIONED BY", keys)
	}
	all := slices.Concat(t.Columns, t.PartitionKeys)
	for _, c := range w.columns {
		if !slices.ContainsFunc(all, func(own metastore.Column) bool { return strings.EqualFold(own.Name, c.Name) }) {
			return nil, rejected("it has no column %q; add it with ALTER TABLE in Hive, or remove it from CREATE TABLE", c.Name)
		}
	}
	for i, c := range all {
		if err := to.add(w, c, i >= len(t.Columns)); err != nil {
			return nil, err
		}
	}
	if !slices.ContainsFunc(to.from, func(at int) bool { return at >= 0 }) {
		return nil, rejected("the job writes only its partition columns; add another column to CREATE TABLE")
	}
	return to, nil
}

// add binds a column of the table. One that the rows lack is NULL.
func (to *target) add(w *writing, c metastore.Column, isKey bool) error {
	at := w.find(c.Name)
	typ := metastore.ParseType(c.Type)
	switch text := to.storage.Format == "text"; {
	case at < 0 && isKey:
		return rejected("the job does not write its partition column %q; add the column to CREATE TABLE", c.Name)
	case at < 0:
		if text {
			to.stored, to.from = append(to.stored, table.Column{Name: c.Name}), append(to.from, -1)
		}
		return nil
	case typ.Kind == 0 || metastore.TypeName(typ) != metastore.TypeName(w.columns[at].Type):
		return rejected("its column %q has the type %s, but the job writes %s; change the type in CREATE TABLE", c.Name, c.Type, metastore.TypeName(w.columns[at].Type))
	case isKey && (lake.IsNested(typ) || typ.Kind.Store() == table.InFloats || typ.Kind == table.Bytes || w.columns[at].Type.Kind == table.Instant):
		return rejected("the partition column %q is a %s, by which the sink cannot partition; use a string, an integer or a date",
			c.Name, w.columns[at].Type.Declaration())
	case text && lake.IsNested(typ):
		return rejected("its column %q is nested, and such values cannot be written as text; write to a table that is stored as Parquet", c.Name)
	case isKey:
		to.keys = append(to.keys, at)
	default:
		to.stored, to.from = append(to.stored, table.Column{Name: c.Name, Type: typ}), append(to.from, at)
	}
	if strings.EqualFold(c.Type, "tinyint") {
		to.tiny = append(to.tiny, at)
	}
	return nil
}

// files returns the sink of the table's files.
func (to *target) files(w *writing, directory func(connector.Row) string) *file.Sink[connector.Row] {
	return file.LayoutSink(to.root, to.storage.layout(&w.id, to.Columns), to.stored, to.from, directory)
}

// checkPartition rejects an existing partition in which the sink's files would be missed or misread.
func (to *target) checkPartition(name string, p *metastore.Partition) error {
	s, err := storageOf(to.Table, p)
	if s.Format == "text" && !s.LastTakesRest && slices.Max(append([]int{-1}, to.from[min(s.Columns, len(to.from)):]...)) < 0 {
		s.Columns = to.storage.Columns // It lacks only columns that the job does not write.
	}
	s.Store = to.storage.Store
	switch {
	case err != nil:
	case lake.Path(p.Location) != to.root+"/"+name:
		location, _, _ := strings.Cut(p.Location, "?")
		err = rejected("its location is %s, but the sink writes only to the default location, %s/%s; change the location, or drop the partition",
			location, to.root, name)
	case s != to.storage:
		err = rejected("its format or its columns differ from those of the table; rewrite the partition, or drop it")
	}
	return inPartition(name, err)
}
