package iceberg

import (
	"fmt"
	"slices"
)

// fieldIDs maps a job's names for columns to the table's field ids. A job keeps the mapping in its state, so that it
// reads or writes the same columns after they were renamed.
type fieldIDs map[string]int32

// bind resolves a job's column names in a schema, given the job's previous mapping. In order of precedence:
//
//  1. A name that is new in the job gets the column of exactly that name: the user has adapted the job to a rename.
//  2. A name keeps its field id if the schema still has it.
//  3. A name gets the column of that name in any case, such as a column that was dropped and added again.
//  4. A name keeps the id of a dropped column.
//
// A column is bound to at most one name. Names that match nothing are absent from the result.
func bind(s *schema, names []string, previous fieldIDs) fieldIDs {
	ids, taken := fieldIDs{}, map[int32]bool{}
	assign := func(choose func(name string) int32) {
		for _, name := range names {
			if ids[name] != 0 {
				continue
			}
			if id := choose(name); id != 0 && !taken[id] {
				ids[name] = id
				taken[id] = true
			}
		}
	}
	assign(func(name string) int32 {
		if c := s.find(name); c != nil && c.Name == name && previous[name] == 0 {
			return c.ID
		}
		return 0
	})
	assign(func(name string) int32 { return s.column(previous[name]).id() })
	assign(func(name string) int32 { return s.find(name).id() })
	assign(func(name string) int32 { return previous[name] })
	return ids
}

// id returns the field id, or 0 for a nil column.
func (c *column) id() int32 {
	if c == nil {
		return 0
	}
	return c.ID
}

// renamed returns the column that had a name in an earlier schema, if no column has that name now.
func (m *metadata) renamed(name string) *column {
	if m.schema().find(name) != nil {
		return nil
	}
	for i := range slices.Backward(m.Schemas) {
		if was := m.Schemas[i].find(name); was != nil {
			return m.schema().column(was.ID)
		}
	}
	return nil
}

// formerIDs reconstructs the mapping of a job that resumes without one, as from a savepoint, from earlier schemas.
func (m *metadata) formerIDs(names []string) fieldIDs {
	ids := fieldIDs{}
	for _, name := range names {
		if c := m.renamed(name); c != nil {
			ids[name] = c.ID
		}
	}
	return ids
}

// missingColumn describes a column that the table lacks. The description follows "the table <name>".
func (m *metadata) missingColumn(s *schema, name string) string {
	if c := m.renamed(name); c != nil && s == m.schema() {
		return fmt.Sprintf("has no column %q, because it was renamed to %q", name, c.Name)
	}
	return fmt.Sprintf("has no column %q; its columns are %q", name, s.names())
}
