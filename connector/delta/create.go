package delta

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/lake"
)

// The table properties that the sink acts on.
const (
	appendOnlyProperty = "delta.appendOnly"
	feedProperty       = "delta.enableChangeDataFeed"
	vectorsProperty    = "delta.enableDeletionVectors"
	wideningProperty   = "delta.enableTypeWidening"
	mappingProperty    = "delta.columnMapping.mode"
	lastIDProperty     = "delta.columnMapping.maxColumnId"
)

// Property sets a property of a table that the sink creates, such as delta.columnMapping.mode. It has no effect on an existing table.
func Property(key, value string) SinkOption {
	return func(w *writing) { w.properties[key] = value }
}

// settable lists the properties with which a table can be created.
var settable = map[string]struct {
	feature string // which a value other than false or none requires
	valid   func(string) bool
	values  string
}{
	appendOnlyProperty: {"appendOnly", isBoolean, booleans},
	feedProperty:       {"changeDataFeed", isBoolean, booleans},
	vectorsProperty:    {"deletionVectors", isBoolean, booleans},
	wideningProperty:   {"typeWidening", isBoolean, booleans},
	mappingProperty: {"columnMapping", func(v string) bool { return slices.Contains([]mappingMode{unmapped, byName, byID}, mappingMode(v)) },
		"'name', 'id' or 'none'"},
	"delta.checkpointInterval": {"", func(v string) bool { n, err := strconv.ParseInt(v, 10, 32); return err == nil && n > 0 },
		"a positive integer"},
	"delta.deletedFileRetentionDuration":    {"", isInterval, intervals},
	deltaCleanupProperty:                    {"", isBoolean, booleans},
	logRetentionProperty:                    {"", isInterval, intervals},
	"delta.setTransactionRetentionDuration": {"", isInterval, intervals},
}

const booleans, intervals = "'true' or 'false'", "an interval such as 'interval 7 days'"

func isBoolean(v string) bool  { return v == "true" || v == "false" }
func isInterval(v string) bool { return parseRetention(v) != forever }

// checkProperties validates the properties, and gives their names the case that other engines expect.
func (w *writing) checkProperties() error {
	known := slices.Sorted(maps.Keys(settable))
	checked := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(w.properties)) {
		i := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, key) })
		if i < 0 {
			return fmt.Errorf("delta: the sink cannot set the table property %s, only %s; create the table with another engine",
				key, strings.Join(known, ", "))
		}
		value := strings.ToLower(w.properties[key])
		if on, ok := connector.ParseBool(value); ok && settable[known[i]].values == booleans {
			value = strconv.FormatBool(on) // Other engines read only this spelling.
		}
		checked[known[i]] = value
		if !settable[known[i]].valid(value) {
			return fmt.Errorf("delta: the table property %s is %q, but must be %s", key, w.properties[key], settable[known[i]].values)
		}
	}
	w.properties = checked
	if w.keyed() && checked[appendOnlyProperty] == "true" {
		return fmt.Errorf("delta: a table that receives changes cannot be append-only; remove the property %s", appendOnlyProperty)
	}
	return nil
}

// createTable returns the actions that create the table.
func (w *writing) createTable() []action {
	m := &metaData{ID: lake.NewID(), Format: format{Provider: "parquet", Options: pairs{}}, Configuration: pairs{},
		PartitionColumns: append([]string{}, w.partitions...), CreatedTime: new(time.Now().UnixMilli())}
	m.set(cleanupProperty, "true")
	if w.keyed() {
		m.set(vectorsProperty, "true")
	}
	for key, value := range w.properties {
		m.set(key, value)
	}
	s := schema{Type: "struct"}
	features := map[string]bool{}
	for _, c := range w.columns.Columns {
		field := newColumn(c)
		s.Fields = append(s.Fields, field)
		if field.hasType("timestamp_ntz") {
			features["timestampNtz"] = true
		}
	}
	for key, value := range m.Configuration {
		if feature := settable[key].feature; feature != "" && *value != "false" && *value != string(unmapped) {
			features[feature] = true
		}
	}
	if features["columnMapping"] {
		m.mapColumns(s.Fields, sameName)
	}
	m.setSchema(s)
	p := protocol{MinReaderVersion: 1, MinWriterVersion: 2}
	for feature := range features {
		if !isLegacy(feature) { // The table then lists only the features that it uses.
			p.MinWriterVersion = featuresWriter
		}
	}
	for _, feature := range slices.Sorted(maps.Keys(features)) {
		p = p.with(feature)
	}
	return []action{{Protocol: &p}, {MetaData: m}}
}

// set sets a property, without changing the map of an earlier version.
func (m *metaData) set(key, value string) {
	properties := pairs{}
	maps.Copy(properties, m.Configuration)
	m.Configuration = properties
	properties[key] = &value
}

func (m *metaData) setSchema(s schema) {
	text, _ := json.Marshal(s) // It has only strings, booleans and valid JSON.
	m.SchemaString = string(text)
}

// sameName is the physical name of the columns that a table has when it gets column mapping, and uniqueName that of later ones.
func sameName(name string) string { return name }
func uniqueName(string) string    { return "col-" + lake.NewID() }

// mapColumns gives columns, and the fields within them, new ids and physical names.
func (m *metaData) mapColumns(fields []column, physical func(name string) string) {
	for i := range fields {
		last, _ := strconv.Atoi(m.property(lastIDProperty)) // 0 if there is none
		m.set(lastIDProperty, strconv.Itoa(last+1))
		fields[i].annotate("delta.columnMapping.id", last+1)
		fields[i].annotate("delta.columnMapping.physicalName", physical(fields[i].Name))
		fields[i].Type = m.mapWithin(fields[i].Type, physical)
	}
}

func (m *metaData) mapWithin(typ json.RawMessage, physical func(name string) string) json.RawMessage {
	var members map[string]json.RawMessage
	if json.Unmarshal(typ, &members) != nil { // It is a primitive type.
		return typ
	}
	for _, key := range []string{"elementType", "keyType", "valueType"} {
		if members[key] != nil {
			members[key] = m.mapWithin(members[key], physical)
		}
	}
	var fields []column
	if json.Unmarshal(members["fields"], &fields) == nil {
		m.mapColumns(fields, physical)
		members["fields"], _ = json.Marshal(fields) // They were decoded from JSON.
	}
	typ, _ = json.Marshal(members)
	return typ
}

// annotate sets an entry of the column's metadata.
func (c *column) annotate(key string, value any) {
	var entries map[string]json.RawMessage
	if json.Unmarshal(c.Metadata, &entries) != nil || entries == nil {
		entries = map[string]json.RawMessage{}
	}
	entries[key], _ = json.Marshal(value) // Strings and numbers cannot fail.
	c.Metadata, _ = json.Marshal(entries)
}
