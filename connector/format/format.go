// Package format converts between the messages of topics and streams and the rows of tables. SQL and Go programs share
// it, and configure it with the same options, which docs/reference/sql-formats.md lists.
//
// Programs use [Read], [ReadChanges], [Encode] and [EncodeChanges]. A [Mapping] does the same for columns that are known
// only at run time.
//
// A message that cannot be decoded is a bad record. A schema registry that cannot be reached is not: it fails the task,
// whatever the policy for bad records, so that an outage never drops messages.
package format

import (
	"context"
	"fmt"
	"unsafe"

	"github.com/weirflow/weir/table"
)

// decodeFunc reads a key or a value into a row of vectors whose Nulls are allocated. It belongs to one goroutine.
type decodeFunc func(data []byte, into []table.Vector, row int) error

// encodeFunc appends a key or a value. It belongs to one goroutine.
type encodeFunc func(b []byte, from []table.Vector, row int) ([]byte, error)

// codec is a format with one row in each key or value. It is safe for concurrent use.
type codec interface {
	// decoder reads some of the columns that a key or value has.
	decoder(ctx context.Context, all, read []table.Column) (decodeFunc, error)
	encoder(all []table.Column) (encodeFunc, error)
}

// describer is a codec that may know its columns.
type describer interface {
	// describe returns the columns, or nil. It adds to pin the options that select the same schema again.
	describe(ctx context.Context, pin map[string]string) ([]table.Column, error)
}

var codecs = map[string]func(*options) codec{
	"json": openJSON, "raw": openRaw, "csv": openCSV, "avro": openAvro, "protobuf": openProtobuf,
	"avro-confluent": registered(avroLanguage), "protobuf-confluent": registered(protobufLanguage), "json-confluent": registered(jsonLanguage),
}

var envelopes = map[string]func(*options) envelope{
	"debezium-json":           func(o *options) envelope { return openDebezium(o, openJSON(o)) },
	"debezium-avro-confluent": func(o *options) envelope { return openDebezium(o, registered(avroLanguage)(o)) },
	"canal-json":              openCanal,
}

// IsChangelog reports whether the format with a name represents updates and deletions.
func IsChangelog(name string) bool { return envelopes[name] != nil }

func names(columns []table.Column) []string { return (&table.Schema{Columns: columns}).Names() }

// find returns the index of a column, or -1.
func find(columns []table.Column, name string) int {
	return (&table.Schema{Columns: columns}).Find(name)
}

// setNull sets a value to NULL, if its column allows that.
func setNull(c *table.Column, v *table.Vector, row int) error {
	v.Nulls[row] = true
	if !c.Optional {
		return fmt.Errorf("column %q has no value, but is declared NOT NULL", c.Name)
	}
	return nil
}

// newVectors allocates n rows of some columns, with their Nulls.
func newVectors(columns []table.Column, n int) []table.Vector {
	all := make([]table.Vector, len(columns))
	for i, c := range columns {
		all[i] = table.NewVector(c.Type.Kind.Store(), n)
		all[i].Nulls = make([]bool, n)
	}
	return all
}

// asString and asBytes share the memory of their argument, which nobody may modify.
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
func asBytes(s string) []byte  { return unsafe.Slice(unsafe.StringData(s), len(s)) }
