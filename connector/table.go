package connector

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// Driver exposes a connector to callers that know a table only by its definition, such as SQL:
//
//	CREATE TABLE clicks (page text, at timestamp) WITH (connector = 'kafka', topic = 'clicks', …)
//
// A connector that knows the columns of its rows sets Open and Into. A connector that carries opaque messages sets Read
// and Write, and the format that the definition names encodes and decodes the messages. Unsupported operations are nil.
type Driver struct {
	// Name is the value of the option connector = '…' that selects the driver.
	Name string
	// Open opens the table for reading. If the definition has no columns, Open infers them.
	Open func(ctx context.Context, d *Definition) (Table, error)
	Into func(d *Definition) (operator.Sink[flow.Change[Row]], error)
	// Append creates an append-only sink. It replaces Into, the changelog sink, for a table without a primary key and
	// for a connector that accepts only inserts.
	Append func(d *Definition) (operator.Sink[Row], error)
	Read   func(d *Definition) (operator.Source[Message], error)
	Write  func(d *Definition) (operator.Sink[Message], error)
	// Takes is the changelog mode that the sink accepts. A table that accepts updates or deletions locates the rows by
	// its primary key, if it has one.
	Takes flow.Changes
	// ByKey declares that updates and deletions require a primary key: a table without one accepts only inserts.
	ByKey bool
	// DeletesStaleRows declares that a table with a primary key has the option 'stale-rows', and can so replace all its rows.
	DeletesStaleRows bool
	// DatabaseSinkDefaults has the options whose default in CREATE SINK differs from that in a standalone job.
	DatabaseSinkDefaults map[string]string
	// Upsert declares that each message replaces the row of its key, and that a tombstone deletes it.
	Upsert bool
	// Topic is set by a connector whose messages have positions, timestamps and headers, which metadata columns require.
	// It returns the name of a table's topic, or "" if the table has several.
	Topic func(d *Definition) string
	// Metadata has the keys of the metadata columns that Open supports: see [Definition.Metadata]. Such a table may have
	// the option 'changelog-mode' = 'upsert', with which SQL also asks for the keys deleted, timestamp and partition.
	Metadata []string
	// Registry, if set, returns the schema registry of a table whose format names none.
	Registry func(d *Definition) (Registry, error)
	// Lookup, if set, finds a table that no statement has defined. It returns the options of the table, with a connector
	// and a format that has a schema, or nil if there is no such table. For a [Driver.Upsert] connector, the key of the
	// message is the primary key.
	Lookup func(ctx context.Context, name string) (options map[string]string, err error)
	// Archive, if set, returns the archive that replaces Read for a table, or nil.
	Archive func(ctx context.Context, d *Definition) (*Archive, error)
	// OpenArchive is set by the connector that reads archives. undecoded reports that the archive may have rows with a
	// [ValueColumn].
	OpenArchive func(ctx context.Context, a *Archive, columns []table.Column) (t TableProvider, undecoded bool, err error)
	// ReadDatabase and WriteDatabase are set by the connectors from and to which whole databases can be replicated. The
	// definition has only options. Package replicate uses the results.
	ReadDatabase  func(d *Definition) (DatabaseSource, error)
	WriteDatabase func(d *Definition) (DatabaseTarget, error)
}

// DatabaseSource is a database whose tables can be replicated; see package replicate. Only the built-in connectors
// implement it.
type DatabaseSource interface {
	SourceInfo() operator.SourceInfo
}

// DatabaseTarget is a system to which tables can be replicated; see package replicate. Only the built-in connectors
// implement it.
type DatabaseTarget interface {
	SinkInfo() operator.SinkInfo
}

// Registry says how to reach a schema registry with Confluent's API.
type Registry struct {
	URLs      []string
	Transport http.RoundTripper
}

// Archive is an Iceberg table that has the older messages of a topic as rows.
type Archive struct {
	// Location is the directory of the table, or "" if the topic has none at present. Source identifies the topic.
	Location, Source string
	// After returns the messages that follow a version of the table.
	After func(read table.Version) operator.Source[Message]
}

// OffsetsOf parses the position at which an archive ends.
func OffsetsOf(p table.Position) (map[int32]int64, error) {
	offsets := map[int32]int64{}
	for partition, offset := range p {
		i, err := strconv.ParseInt(partition, 10, 32)
		if err == nil {
			offsets[int32(i)], err = strconv.ParseInt(offset, 10, 64)
		}
		if err != nil {
			return nil, fmt.Errorf("the table records an invalid partition or offset: %w", err)
		}
	}
	return offsets, nil
}

// The columns of an [Archive] besides those of the messages' schema. A message that was not decoded has its value, and
// the reason if the topic has a schema.
const (
	KeyColumn       = "_key"
	PartitionColumn = "_partition"
	OffsetColumn    = "_offset"
	TimestampColumn = "_timestamp"
	HeadersColumn   = "_headers"
	ValueColumn     = "_value"
	ErrorColumn     = "_error"
)

// Table is a readable table whose columns are known only at run time. See also [TableProvider].
type Table interface {
	Schema() table.Schema
	// Scan returns a source of the given columns, in the given order. The names must be spelled as in the schema.
	Scan(columns []string) operator.Source[table.Chunk]
}

// Message is a serialized row.
type Message struct {
	// Key holds the key columns, by default as a JSON object; it is nil if the table has no key.
	Key []byte
	// Value is the serialized row. In a table with a primary key, a retraction has no value (a tombstone): the receiver
	// deletes the key.
	Value []byte
	// Time is the timestamp that the external system gives to a message that is read, or flow.MinTime if it gives none.
	// In a message that is written, 0 leaves the timestamp to the sink.
	Time flow.Time
	// Change is the kind of change of a row that is written.
	Change flow.ChangeKind
	// Topic, Partition and Offset are the position of a message that is read. Topic is empty if it has no position.
	Topic     string
	Partition int32
	Offset    int64
	// Headers may be omitted from a message that is read, unless [Definition.Headers] is set.
	Headers []Header
}

// Header is a header of a [Message].
type Header struct {
	Key   string
	Value []byte
}

// String returns the key and the value as text, for error messages.
func (m Message) String() string {
	if m.Key == nil {
		return string(m.Value)
	}
	return fmt.Sprintf("key %s, value %s", m.Key, m.Value)
}

// Definition is a table descriptor: the name, schema and options that the user declared.
type Definition struct {
	// Name is the name of the table.
	Name string
	// Schema holds the columns that are read and written, and the primary key.
	Schema table.Schema
	// Metadata maps the names of the metadata columns in Schema to their keys. It is set for [Driver.Open].
	Metadata map[string]string
	// Headers indicates that a column needs the headers of the messages.
	Headers bool
	// CheckNested makes a record bad if a value within a row, map or array does not have its declared type.
	CheckNested bool

	options map[string]string
	asked   map[string]bool
	ignored []*OptionError
	asText  []string
}

// Define returns a definition with the given options.
func Define(name string, s table.Schema, options map[string]string) *Definition {
	return &Definition{Name: name, Schema: s, options: maps.Clone(options), asked: map[string]bool{}}
}

// Option returns the value of an option that may have several names, or "" if the option is not set.
func (d *Definition) Option(names ...string) string {
	value := ""
	for _, n := range names {
		d.asked[n] = true
		if v := d.options[n]; v != "" && value == "" {
			value = v
		}
	}
	return value
}

// Need is like Option, but returns an error if the option is not set.
func (d *Definition) Need(names ...string) (string, error) {
	v := d.Option(names...)
	if v == "" {
		return "", &OptionError{Option: names[0], Reason: fmt.Sprintf("is missing: add %s = '…'", quoted(names[0]))}
	}
	return v, nil
}

// Duration returns the value of a duration option, written in the syntax of Go or Flink: 500ms, 5 s, 1 min. It returns
// 0 if the option is not set. [Definition.Reader] parses options of all types.
func (d *Definition) Duration(names ...string) (time.Duration, error) {
	r := d.Reader()
	value := r.Duration(r.Alias(names...))
	return value, r.Err()
}

// Options returns the options whose names begin with the prefix, with the prefix removed.
func (d *Definition) Options(prefix string) map[string]string {
	all := map[string]string{}
	for name, value := range d.options {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			d.asked[name] = true
			all[rest] = value
		}
	}
	return all
}

// Ignore accepts an option that has no effect. If the option is set, the user gets a warning with the reason.
func (d *Definition) Ignore(option, reason string) {
	if d.Option(option) != "" {
		d.ignored = append(d.ignored, &OptionError{Option: option, Reason: reason})
	}
}

// Ignored returns the warnings of [Definition.Ignore].
func (d *Definition) Ignored() []*OptionError { return d.ignored }

// ReadAsText records that a discovered column has the type text, although the external system gives it a type with other comparisons.
func (d *Definition) ReadAsText(column, externalType string) {
	d.asText = append(d.asText, fmt.Sprintf("%s (%s)", column, externalType))
}

// ColumnsReadAsText describes the columns of [Definition.ReadAsText].
func (d *Definition) ColumnsReadAsText() []string { return d.asText }

// Unknown returns an error if the definition has an option that no caller has looked up.
func (d *Definition) Unknown() error {
	for _, name := range slices.Sorted(maps.Keys(d.options)) {
		if remedy := jobSettings[name]; remedy != "" && !d.asked[name] {
			return &OptionError{Option: name, Reason: "applies to the whole job in Weir; remove it, and use SET '" + remedy + "'"}
		} else if !d.asked[name] {
			return &OptionError{Option: name, Reason: fmt.Sprintf("is not an option of this table; the supported options are %s", strings.Join(slices.Sorted(maps.Keys(d.asked)), ", "))}
		}
	}
	return nil
}

// jobSettings maps options of Flink's tables to the settings that replace them.
var jobSettings = map[string]string{"sink.parallelism": "parallelism.default", "scan.parallelism": "parallelism.default",
	"sink.buffer-flush.interval": "execution.checkpointing.interval", "sink.buffer-flush.max-rows": "execution.checkpointing.interval"}

func quoted(name string) string {
	if strings.ContainsAny(name, ".-") {
		return "'" + name + "'"
	}
	return name
}

// OptionError reports an invalid option of a definition. Reason completes a sentence whose subject is the option.
type OptionError struct{ Option, Reason string }

func (e *OptionError) Error() string {
	return fmt.Sprintf("the option %s %s", quoted(e.Option), e.Reason)
}
