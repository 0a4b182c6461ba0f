package hive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/checkpoint/store/s3"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/table"
)

// identifier names a table in a metastore.
type identifier struct {
	lake.Metastore
	database, name string
}

func identifierOf(d *connector.Definition) (id identifier, err error) {
	if id.Metastore, err = lake.MetastoreOf(d); err != nil {
		return id, err
	}
	if id.database, id.name, err = metastore.SplitName(cmp.Or(d.Option("table"), d.Name), id.Database); err != nil {
		return id, &connector.OptionError{Option: "table", Reason: "is invalid: " + err.Error()}
	}
	return id, nil
}

func (id *identifier) String() string { return id.database + "." + id.name }

func (id *identifier) client() *metastore.Client { return &metastore.Client{Config: id.Config} }

// errNoTable is wrapped by the error for a table that the metastore lacks.
var errNoTable = errors.New("there is no such table")

func (id *identifier) load(ctx context.Context, c *metastore.Client) (*metastore.Table, error) {
	t, err := c.Table(ctx, id.database, id.name)
	if errors.Is(err, metastore.ErrNoObject) {
		return nil, fmt.Errorf("%w in the Hive Metastore %s", errNoTable, id.Config)
	}
	return t, err
}

// failed names the table and the action in an error, and says whether a retry may help.
func (id *identifier) failed(action string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("hive: %s %s: %w", action, id, err)
	if _, ok := errors.AsType[*flow.Failure](err); ok {
		return err
	}
	permanent := slices.ContainsFunc([]error{errNoTable, errors.ErrUnsupported, fs.ErrPermission, s3.ErrNoCredentials},
		func(is error) bool { return errors.Is(err, is) })
	return &flow.Failure{Domain: flow.DomainExternal, Retryable: !permanent, Cause: err}
}

// rejected returns an error that only the user can correct.
func rejected(format string, args ...any) error {
	return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf(format, args...)}
}

func isTrue(text string) bool { return strings.EqualFold(text, "true") }

const sparkProvider = "spark.sql.sources.provider"

// connectorOf returns the connector of a table that has metadata of its own, or "".
func connectorOf(t *metastore.Table) string {
	switch provider := strings.ToLower(t.Parameters[sparkProvider]); {
	case t.IsIceberg():
		return "iceberg"
	case provider == "delta" || strings.HasPrefix(t.Parameters["storage_handler"], "io.delta."):
		return "delta"
	case provider == "hudi" || strings.Contains(t.InputFormat, ".hudi."):
		return "hudi"
	}
	return ""
}

// checkTable rejects a table whose rows are not simply those of the files in its partitions.
func checkTable(t *metastore.Table) error {
	switch handler, other := t.Parameters["storage_handler"], connectorOf(t); {
	case other == "iceberg":
		return rejected("it is an Iceberg table; set connector = 'iceberg'")
	case other != "":
		return rejected("it is a %s table; set connector = '%[1]s', and path to its directory", other)
	case t.Type == "VIRTUAL_VIEW":
		return rejected("it is a view, which is not supported; query its tables instead")
	case isTrue(t.Parameters["transactional"]):
		return rejected("it is an ACID (transactional) table, which is not supported; copy it to an external table with Hive")
	case handler != "":
		return rejected("it has the storage handler %s, which is not supported", handler)
	case t.Parameters["flink.connector"] != "":
		return rejected("it is the definition of a Flink table with the connector %s; define it with CREATE TABLE", t.Parameters["flink.connector"])
	case len(t.PartitionKeys) > 0 && t.Parameters["spark.sql.partitionProvider"] == "filesystem":
		return rejected("Spark does not record its partitions in the metastore; run MSCK REPAIR TABLE in Spark")
	}
	return nil
}

// schemaOf returns the columns and then the partition columns, except for those whose types SQL lacks.
func schemaOf(t *metastore.Table) table.Schema {
	var all lake.Defined
	for _, c := range slices.Concat(t.Columns, t.PartitionKeys) {
		all.Add(c.Name, metastore.ParseType(c.Type))
	}
	return all.Of
}

// The classes of the supported formats.
const (
	textSerDe     = "org.apache.hadoop.hive.serde2.lazy.LazySimpleSerDe"
	textInput     = "org.apache.hadoop.mapred.TextInputFormat"
	textOutput    = "org.apache.hadoop.hive.ql.io.HiveIgnoreKeyTextOutputFormat"
	parquetSerDe  = "org.apache.hadoop.hive.ql.io.parquet.serde.ParquetHiveSerDe"
	parquetInput  = "org.apache.hadoop.hive.ql.io.parquet.MapredParquetInputFormat"
	parquetOutput = "org.apache.hadoop.hive.ql.io.parquet.MapredParquetOutputFormat"
	orcSerDe      = "org.apache.hadoop.hive.ql.io.orc.OrcSerde"
	orcInput      = "org.apache.hadoop.hive.ql.io.orc.OrcInputFormat"
)

// formats maps a SerDe and an input format to a format of package file. The classes in package parquet are those of
// Hive before 0.13.
var formats = map[[2]string]string{{textSerDe, textInput}: "text", {parquetSerDe, parquetInput}: "parquet", {orcSerDe, orcInput}: "orc",
	{"parquet.hive.serde.ParquetHiveSerDe", "parquet.hive.DeprecatedParquetInputFormat"}: "parquet"}

// storage says how the files of a partition are read. It is their note in checkpoints; see docs/format/file.md.
type storage struct {
	Format string `msgpack:"format"`
	// Partition is the name of the partition. It distinguishes the splits of partitions that share a directory.
	Partition string `msgpack:"partition,omitempty"`
	// Store is the scheme and the authority of the location, as the metastore has them.
	Store string `msgpack:"store,omitempty"`
	// Columns is the number of the table's columns that a text partition has.
	Columns    int  `msgpack:"columns,omitempty"`
	ByPosition bool `msgpack:"by_position,omitempty"`

	Separators     [3]byte `msgpack:"separators"`
	Null           string  `msgpack:"null,omitempty"`
	Escape         string  `msgpack:"escape,omitempty"`
	EscapeLineEnds bool    `msgpack:"escape_line_ends,omitempty"`
	LastTakesRest  bool    `msgpack:"last_takes_rest,omitempty"`
	HeaderLines    int64   `msgpack:"header_lines,omitempty"`
}

// whole returns a table as its only partition.
func whole(t *metastore.Table) *metastore.Partition { return &metastore.Partition{Storage: t.Storage} }

// storageOf returns the format of a partition, or rejects it. As in Hive, its properties override those of the table.
func storageOf(t *metastore.Table, p *metastore.Partition) (s storage, err error) {
	properties := map[string]string{}
	for _, some := range []map[string]string{t.SerDeParameters, t.Parameters, p.SerDeParameters, p.Parameters} {
		maps.Copy(properties, some)
	}
	if len(t.PartitionKeys) == 0 { // Its own parameters override those of its SerDe.
		maps.Copy(properties, t.Parameters)
	}
	if scheme, rest, ok := strings.Cut(p.Location, "://"); ok {
		authority, _, _ := strings.Cut(rest, "/")
		s.Store = scheme + "://" + authority + "/"
	}
	switch s.Format = formats[[2]string{p.SerDe, p.InputFormat}]; s.Format {
	case "":
		return s, rejected("it has the SerDe %q with the input format %q, but only Parquet, ORC, and text files with LazySimpleSerDe "+
			"are supported; rewrite it in one of these formats", p.SerDe, p.InputFormat)
	case "parquet":
		if isTrue(properties["parquet.column.index.access"]) {
			return s, rejected("it has the property parquet.column.index.access, but Parquet columns can be matched only by name")
		}
	case "orc":
		s.ByPosition = isTrue(properties["orc.force.positional.evolution"])
	case "text":
		s.Columns, err = len(p.Columns), s.setDelimiters(properties)
		for _, c := range t.Columns {
			if err == nil && !new(file.Delimited).Holds(metastore.ParseType(c.Type)) {
				err = rejected("its column %q needs more than 8 levels of delimiters; store it as Parquet", c.Name)
			}
		}
	}
	return s, err
}

// textDefaults has the properties of text files that are supported only with these values.
var textDefaults = map[string][]string{"skip.footer.line.count": {"0"}, "line.delim": {"\n", "10"}, "textinputformat.record.delimiter": {"\n"},
	"serialization.encoding": {"utf-8", "utf8"}, "timestamp.formats": nil, "hive.lazysimple.extended_boolean_literal": {"false"},
	"hive.serialization.decode.binary.as.base64": {"true"}}

func (s *storage) setDelimiters(properties map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(textDefaults)) {
		if value := properties[name]; value != "" && !slices.Contains(textDefaults[name], strings.ToLower(value)) {
			return rejected("it has the property %s=%q, which is not supported", name, value)
		}
	}
	var escape byte
	for _, d := range []struct {
		to   *byte
		text string
	}{
		{&s.Separators[0], cmp.Or(properties["field.delim"], properties["serialization.format"], "1")},
		{&s.Separators[1], cmp.Or(properties["collection.delim"], properties["colelction.delim"], "2")}, // as Hive 2 spells it
		{&s.Separators[2], cmp.Or(properties["mapkey.delim"], "3")},
		{&escape, cmp.Or(properties["escape.delim"], `\`)},
	} {
		// Hive takes a number for the value of a byte, and otherwise the low byte of the first character.
		if n, err := strconv.ParseInt(d.text, 10, 8); err == nil {
			*d.to = byte(n)
		} else {
			*d.to = byte([]rune(d.text)[0])
		}
	}
	if _, ok := properties["escape.delim"]; ok {
		s.Escape = string([]byte{escape})
	}
	var ok bool
	if s.Null, ok = properties["serialization.null.format"]; !ok {
		s.Null = `\N`
	}
	s.EscapeLineEnds = isTrue(properties["serialization.escape.crlf"])
	s.LastTakesRest = isTrue(properties["serialization.last.column.takes.rest"])
	header, err := strconv.ParseUint(cmp.Or(properties["skip.header.line.count"], "0"), 10, 31)
	s.HeaderLines = int64(header)
	if err != nil {
		return rejected("its property skip.header.line.count is %q, but must be a number", properties["skip.header.line.count"])
	}
	return nil
}

// layout returns the layout of the files of a table with the given columns.
func (s *storage) layout(id *identifier, columns []metastore.Column) *file.Layout {
	l := &file.Layout{Format: s.Format, Parameters: id.Query(s.Store), ByPosition: s.ByPosition, Text: file.Delimited{Separators: s.Separators,
		Null: s.Null, Escape: s.Escape, EscapeLineEnds: s.EscapeLineEnds, LastTakesRest: s.LastTakesRest, HeaderLines: s.HeaderLines}}
	for i, c := range columns {
		if s.Format != "text" || i < s.Columns {
			l.Columns = append(l.Columns, c.Name)
		}
	}
	return l
}

// inPartition names the partition in an error, unless the table has none.
func inPartition(name string, err error) error {
	if err == nil || name == "" {
		return err
	}
	return fmt.Errorf("partition %s: %w", name, err)
}
