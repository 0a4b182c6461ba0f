//go:build integration

package lakemodel

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// row is a row of the table. The zero values of P and V stand for NULL, and At is in Unix seconds.
type row struct {
	ID int64  `json:"id"`
	P  int64  `json:"p,omitempty"`
	V  string `json:"v,omitempty"`
	At int64  `json:"seconds"`
}

// tuple is a row in the form of the other engine: an array.
type tuple row

func (r tuple) MarshalJSON() ([]byte, error) {
	values := []any{r.ID, nil, nil, r.At}
	if r.P != 0 {
		values[1] = r.P
	}
	if r.V != "" {
		values[2] = r.V
	}
	return json.Marshal(values)
}

func (r *tuple) UnmarshalJSON(data []byte) error {
	*r = tuple{}
	return json.Unmarshal(data, &[]any{&r.ID, &r.P, &r.V, &r.At})
}

// parseLines decodes rows from JSON Lines.
func parseLines(data []byte) (all []tuple, err error) {
	for line := range bytes.Lines(data) {
		var r row
		if err := json.Unmarshal(line, &r); err != nil {
			return nil, fmt.Errorf("%s: %w", line, err)
		}
		all = append(all, tuple(r))
	}
	return all, nil
}

// rows are the contents of a table, by id.
type rows map[int64]tuple

func rowsOf(all []tuple) rows {
	byID := rows{}
	byID.add(all...)
	return byID
}

func (m rows) add(all ...tuple) {
	for _, r := range all {
		m[r.ID] = r
	}
}

// difference describes how some rows differ from these, or returns "".
func (m rows) difference(got []tuple) string {
	missing := maps.Clone(m)
	var extra []tuple
	for _, r := range got {
		if want, ok := missing[r.ID]; ok && want == r {
			delete(missing, r.ID)
		} else {
			extra = append(extra, r)
		}
	}
	if len(missing)+len(extra) == 0 {
		return ""
	}
	return fmt.Sprintf("missing %+v, extra %+v", slices.Collect(maps.Values(missing)), extra)
}
