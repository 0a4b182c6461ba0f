package file

import (
	"fmt"

	"github.com/weirflow/weir/table"
)

// ColumnOption is an option that applies to columnar sources: [Parquet].
type ColumnOption func(*settings)

func (o ColumnOption) parquet(s *settings) { o(s) }

// Select reads only the given columns (projection pushdown). The fields of other columns keep their zero values.
func Select(columns ...string) ColumnOption {
	return func(s *settings) { s.selected = append(s.selected, columns...) }
}

// Where reads only the records that satisfy all conditions (predicate pushdown):
//
//	file.Parquet[Order]("orders/", file.Where(table.Equal("state", "paid"), table.AtLeast("price", 100)))
//
// A condition on a column that has a field has the same meaning as the comparison of that field in Go. A null is
// therefore nil in a pointer field, where it satisfies only [table.Null], and zero in any other field. A condition may
// also refer to a column without a field, which behaves like a pointer.
//
// Rows that are filtered out cost little: values are compared before records are built, and parts of a file are skipped
// if their min/max statistics rule out a match. As a result, an invalid value in a row that is filtered out is not
// detected.
func Where(conditions ...table.Condition) ColumnOption {
	return func(s *settings) { s.where = append(s.where, conditions...) }
}

// chooseFields are the fields that Select leaves. It refuses names and conditions that fit no field.
func chooseFields(fields []field, set *settings) ([]field, error) {
	for _, w := range set.where {
		if err := w.Validate(); err != nil {
			return nil, fmt.Errorf("file: %w", err)
		}
		if f := fieldOf(fields, w.Column); f != nil {
			if _, err := newColumnTest(w, f, nil); err != nil {
				return nil, fmt.Errorf("file: %w", err)
			}
		}
	}
	if len(set.selected) == 0 {
		return fields, nil
	}
	var chosen []field
	for _, name := range set.selected {
		f := fieldOf(fields, name)
		if f == nil {
			return nil, fmt.Errorf("file: Select names the column %q, which matches no field; there are fields for %q", name, namesOf(fields))
		}
		chosen = append(chosen, *f)
	}
	return chosen, nil
}

func namesOf(fields []field) []string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.name
	}
	return names
}

// fieldOf is the one that a column goes to, nil if there is none.
func fieldOf(fields []field, name string) *field {
	if i := column(namesOf(fields), name); i >= 0 {
		return &fields[i]
	}
	return nil
}
