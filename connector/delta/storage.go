package delta

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/internal/format/parquet"
)

// storage says how a version of a table stores its columns in data files ("Writer Requirements for Column Mapping" in PROTOCOL.md).
type storage struct {
	schema
	mode mappingMode
	// physical has the physical name of each column, and partitions those of the partition columns.
	physical, partitions []string
	ids                  []int32
}

func (h *header) storage() (*storage, error) {
	s, err := h.metaData.schema()
	if err != nil {
		return nil, err
	}
	st := &storage{schema: s, mode: h.protocol.mappingMode(&h.metaData)}
	for _, c := range s.Fields {
		st.physical, st.ids = append(st.physical, c.physicalName(st.mode)), append(st.ids, c.annotations().ID)
	}
	st.partitions = st.physicalNames(h.metaData.PartitionColumns)
	return st, nil
}

// storageOf returns the storage of a table, or of the one that the sink will create.
func (w *writing) storageOf(h header) (*storage, error) {
	if h.Version == newest {
		for _, a := range w.createTable() {
			h.applyAction(&a)
		}
	}
	return h.storage()
}

func (st *storage) physicalNames(names []string) []string {
	names = slices.Clone(names)
	for i, name := range names {
		if c := st.find(name); c != nil {
			names[i] = c.physicalName(st.mode)
		}
	}
	return names
}

// columnOf returns the index of the table's column that a column of a file holds, or -1.
func (st *storage) columnOf(stored *parquet.Schema) int {
	if st.mode == byID && stored.ID != 0 {
		return slices.Index(st.ids, stored.ID)
	}
	return slices.IndexFunc(st.physical, func(name string) bool { return strings.EqualFold(name, stored.Name) })
}

// locate returns the index in a file of each of the table's columns, or -1.
func (st *storage) locate(columns []parquet.Schema) []int {
	at := slices.Repeat([]int{-1}, len(st.Fields))
	for i := range columns {
		if c := st.columnOf(&columns[i]); c >= 0 {
			at[c] = i
		}
	}
	return at
}

// interpret returns a column of a file as the table sees it. The table has an sdk.Time as a long, which files annotate.
func (st *storage) interpret(stored parquet.Schema) parquet.Schema {
	if c := st.columnOf(&stored); c >= 0 {
		stored.Name = st.physical[c]
		if stored.Meaning == parquet.Timestamp && st.Fields[c].simple() == "long" {
			stored.Meaning = parquet.Plain
			stored.Unit = 0
		}
	}
	return stored
}

// mappings returns the ids and the physical names with which some columns are written.
func (st *storage) mappings(names []string) map[string]*parquet.Mapping {
	all := map[string]*parquet.Mapping{}
	for _, name := range names {
		if c := st.find(name); c != nil {
			all[name] = new(c.written(st.mode))
		}
	}
	return all
}

func (c *column) written(mode mappingMode) parquet.Mapping {
	m := parquet.Mapping{Name: c.Name, Stored: []string{c.physicalName(mode)}}
	if mode != unmapped {
		m.ID = c.annotations().ID
	}
	_, parts := c.parts()
	for _, p := range parts {
		m.Fields = append(m.Fields, p.written(mode))
	}
	return m
}
