package metastore

import (
	"strings"
	"time"
)

// Column is a column of a table (FieldSchema).
type Column struct{ Name, Type, Comment string }

// Storage describes the files of a table or a partition (StorageDescriptor).
type Storage struct {
	Columns                             []Column
	Location, InputFormat, OutputFormat string
	SerDe                               string
	SerDeParameters                     map[string]string
	// Buckets is the number of buckets, or less than 1 if the rows are not bucketed.
	Buckets int32

	fields Struct
}

// Table is a table or a view.
type Table struct {
	Database, Name string
	// Type is EXTERNAL_TABLE, MANAGED_TABLE, VIRTUAL_VIEW or MATERIALIZED_VIEW.
	Type          string
	Created       time.Time
	PartitionKeys []Column
	Parameters    map[string]string
	Storage

	fields Struct
}

// Partition is a partition of a table.
type Partition struct {
	Database, Table string
	// Values are those of the partition keys, unescaped.
	Values     []string
	Created    time.Time
	Parameters map[string]string
	Storage

	fields Struct
}

// NewTable returns an external table.
func NewTable(database, name string, s Storage) *Table {
	return &Table{Database: database, Name: name, Type: "EXTERNAL_TABLE", Created: time.Now(), Storage: s,
		Parameters: map[string]string{"EXTERNAL": "TRUE"}, fields: Struct{3: User()}}
}

// NewPartition returns a partition that is stored like its table.
func (t *Table) NewPartition(values []string, location string) *Partition {
	p := &Partition{Database: t.Database, Table: t.Name, Values: values, Storage: t.Storage, Parameters: map[string]string{}}
	p.Location = location
	return p
}

// String returns the qualified name.
func (t *Table) String() string { return t.Database + "." + t.Name }

// IsIceberg reports whether the table is registered by Iceberg's HiveCatalog.
func (t *Table) IsIceberg() bool { return strings.EqualFold(t.Parameters["table_type"], "iceberg") }

func columnsOf(s Struct, id int16) (all []Column) {
	for _, c := range Items[Struct](s, id) {
		all = append(all, Column{Field[string](c, 1), Field[string](c, 2), Field[string](c, 3)})
	}
	return all
}

func encodeColumns(columns []Column) List {
	all := make([]Struct, len(columns))
	for i, c := range columns {
		all[i] = (Struct{1: c.Name, 2: c.Type})
		if c.Comment != "" {
			all[i][3] = c.Comment
		}
	}
	return ListOf(all...)
}

func storageOf(s Struct) Storage {
	serde := Field[Struct](s, 7)
	return Storage{Columns: columnsOf(s, 1), Location: Field[string](s, 2), InputFormat: Field[string](s, 3), OutputFormat: Field[string](s, 4),
		Buckets: Field[int32](s, 6), SerDe: Field[string](serde, 2), SerDeParameters: Properties(serde, 3), fields: s}
}

func (s *Storage) encode() Struct {
	empty := Struct{5: false, 8: ListOf[string](), 9: ListOf[Struct](), 10: MapOf(nil)} // Some clients require these fields.
	return empty.with(s.fields).with(Struct{1: encodeColumns(s.Columns), 2: s.Location, 3: s.InputFormat, 4: s.OutputFormat, 6: s.Buckets,
		7: Field[Struct](s.fields, 7).with(Struct{2: s.SerDe, 3: MapOf(s.SerDeParameters)})})
}

func timeOf(s Struct, id int16) time.Time { return time.Unix(int64(Field[int32](s, id)), 0) }

func encodeTime(t time.Time) int32 { return int32(max(t.Unix(), 0)) }

// TableOf decodes a table.
func TableOf(s Struct) *Table {
	return &Table{Name: Field[string](s, 1), Database: Field[string](s, 2), Created: timeOf(s, 4), Storage: storageOf(Field[Struct](s, 7)),
		PartitionKeys: columnsOf(s, 8), Parameters: Properties(s, 9), Type: Field[string](s, 12), fields: s}
}

// Encode is the inverse of [TableOf].
func (t *Table) Encode() Struct {
	return t.fields.with(Struct{1: t.Name, 2: t.Database, 4: encodeTime(t.Created), 7: t.encode(), 8: encodeColumns(t.PartitionKeys),
		9: MapOf(t.Parameters), 12: t.Type})
}

// PartitionOf decodes a partition.
func PartitionOf(s Struct) *Partition {
	return &Partition{Values: Items[string](s, 1), Database: Field[string](s, 2), Table: Field[string](s, 3), Created: timeOf(s, 4),
		Storage: storageOf(Field[Struct](s, 6)), Parameters: Properties(s, 7), fields: s}
}

// Encode is the inverse of [PartitionOf].
func (p *Partition) Encode() Struct {
	return p.fields.with(Struct{1: ListOf(p.Values...), 2: p.Database, 3: p.Table, 4: encodeTime(p.Created), 6: p.encode(), 7: MapOf(p.Parameters)})
}
