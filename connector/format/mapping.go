package format

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// Layout has what a [connector.Definition] does not say about a table's messages.
type Layout struct {
	// Upsert indicates that each message replaces the row of its key, and that a tombstone deletes it.
	Upsert bool
	// Metadata maps the metadata columns to what they contain, such as "timestamp" or "headers".
	Metadata map[string]string
	// Precisions has the declared fractional digits of times and timestamps, by paths in lower case such as "order.at".
	Precisions map[string]int
	// Topic is the default prefix of the subjects in a schema registry.
	Topic string
	// Sample, if set, is a value of the format protobuf-confluent, whose message [Mapping.Describe] then describes.
	Sample []byte
	// Registry, if set, returns the schema registry to use if no option names one.
	Registry func() (connector.Registry, error)
}

// Mapping assigns the columns of a table to the keys, values and metadata of messages. It is safe for concurrent use.
type Mapping struct {
	layout      Layout
	schema      table.Schema
	key, value  part
	envelope    envelope // replaces the codec of the values in a changelog
	keyPrefix   string
	keyFields   []string
	formerKeys  [][]string
	exceptKey   bool
	checkNested bool
}

// part is the key or the value of a message.
type part struct {
	codec codec
	// fields are its columns, with the names that they have in the message, and columns their indexes in the table.
	fields  []table.Column
	columns []int
}

// Open reads the options of a definition that concern formats. It does not contact a schema registry.
func Open(d *connector.Definition, l Layout) (*Mapping, error) {
	m := &Mapping{layout: l, schema: d.Schema, checkNested: d.CheckNested}
	if err := cmp.Or(m.openFormats(d), m.readKeyOptions(d)); err != nil {
		return nil, err
	}
	for _, c := range m.schema.Columns {
		if key := l.Metadata[c.Name]; key != "" {
			if _, err := m.metadataReader(c, key); err != nil {
				return nil, err
			}
		}
	}
	if len(m.schema.Columns) == len(l.Metadata) { // The columns are yet to be derived.
		return m, nil
	}
	return m, m.assignColumns()
}

func (m *Mapping) openFormats(d *connector.Definition) error {
	r := d.Reader()
	value := &options{reader: r, layout: &m.layout, role: "value", format: cmp.Or(d.Option("value.format", "format"), "json")}
	key := &options{reader: r, layout: &m.layout, role: "key", format: cmp.Or(d.Option("key.format"), "json"), value: value}
	if d.Option("format") != value.format {
		d.Ignore("format", "has no effect, because 'value.format' is set too; remove one of them")
	}
	plain := strings.Join(slices.Sorted(maps.Keys(codecs)), ", ")
	switch {
	case codecs[key.format] == nil:
		return invalid("key.format", "is %q, but the formats of keys are %s", key.format, plain)
	case codecs[value.format] != nil:
		m.value.codec = codecs[value.format](value)
	case !IsChangelog(value.format):
		return invalid(value.formatOption(), "is %q, but the formats of messages are %s, %s", value.format, plain,
			strings.Join(slices.Sorted(maps.Keys(envelopes)), ", "))
	case m.layout.Upsert:
		return invalid(value.formatOption(), "is %s, which has its own updates and deletions: remove upsert- from the connector", value.format)
	default:
		m.envelope = envelopes[value.format](value)
	}
	m.key.codec = codecs[key.format](key)
	return r.Err()
}

func (m *Mapping) readKeyOptions(d *connector.Definition) error {
	const include = "value.fields-include"
	r := d.Reader()
	m.keyPrefix = d.Option("key.fields-prefix")
	m.keyFields = m.schema.Key
	m.exceptKey = r.OneOf(include, "ALL", "EXCEPT_KEY") == "EXCEPT_KEY"
	if list := d.Option("key.fields"); list != "" {
		m.keyFields = strings.Split(list, ";")
		if m.layout.Upsert {
			r.Fail("key.fields", "does not apply to upserts, whose key is the PRIMARY KEY; remove it")
		}
	}
	m.readFormerKeys(r)
	switch {
	case m.exceptKey && m.keyFields == nil:
		r.Fail(include, "is EXCEPT_KEY, but the table has no key: add 'key.fields' = 'column'")
	case m.keyPrefix != "" && !m.exceptKey:
		r.Fail("key.fields-prefix", "requires '%s' = 'EXCEPT_KEY'", include)
	}
	return r.Err()
}

func (m *Mapping) assignColumns() error {
	for _, name := range m.keyFields {
		i := m.schema.Find(strings.TrimSpace(name))
		if i < 0 || m.layout.Metadata[m.schema.Columns[i].Name] != "" || slices.Contains(m.key.columns, i) {
			return invalid("key.fields", "or the primary key names %q, but must name distinct physical columns, as in 'a;b'", name)
		}
		field := m.schema.Columns[i]
		if len(field.Name) < len(m.keyPrefix) || !strings.EqualFold(field.Name[:len(m.keyPrefix)], m.keyPrefix) {
			return invalid("key.fields-prefix", "is %q, but the key column %q does not begin with it", m.keyPrefix, name)
		}
		field.Name = field.Name[len(m.keyPrefix):]
		m.key.fields, m.key.columns = append(m.key.fields, field), append(m.key.columns, i)
	}
	for i, c := range m.schema.Columns {
		if m.layout.Metadata[c.Name] == "" && !(m.exceptKey && slices.Contains(m.key.columns, i)) {
			m.value.fields, m.value.columns = append(m.value.fields, c), append(m.value.columns, i)
		}
	}
	return nil
}

// Changes returns the kinds of change that the messages represent.
func (m *Mapping) Changes() flow.Changes {
	if m.layout.Upsert || m.envelope != nil {
		return flow.AllChanges
	}
	return flow.Appends
}

// Describe returns the columns that the schema of the values defines, or nil if their format has no schema. With
// 'value.fields-include' = 'EXCEPT_KEY', those of the keys' schema come first. pin has the options that select the same
// versions of the schemas in a registry.
func (m *Mapping) Describe(ctx context.Context) (columns []table.Column, pin map[string]string, err error) {
	value, ok := cmp.Or[any](m.envelope, m.value.codec).(describer)
	pin = map[string]string{}
	if !ok {
		return nil, nil, nil
	}
	if columns, err = value.describe(ctx, pin); err != nil || columns == nil {
		return nil, nil, err
	}
	if key, ok := m.key.codec.(describer); ok && m.exceptKey {
		fields, err := key.describe(ctx, pin)
		for i := range fields {
			fields[i].Name = m.keyPrefix + fields[i].Name
		}
		return append(fields, columns...), pin, err
	}
	return columns, pin, nil
}
