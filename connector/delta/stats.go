package delta

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/table"
)

// stats are what the log says of a file's values ("Per-file Statistics" in PROTOCOL.md).
type stats struct {
	NumRecords int64                      `json:"numRecords"`
	MinValues  map[string]json.RawMessage `json:"minValues"`
	MaxValues  map[string]json.RawMessage `json:"maxValues"`
	NullCount  map[string]json.RawMessage `json:"nullCount"`
}

// tests tell of files whether they may have a row that meets all conditions.
type tests []test

type test struct {
	column    string
	partition bool // all rows of a file have the same value
	relation  table.Relation
	// nullable is true if NULL satisfies only IS NULL. Otherwise it may be read as the zero value of a field.
	nullable bool
	lake.Comparison
}

// testsOf makes tests of the conditions that the log can answer. It must for columns by which the table is partitioned: the files
// don't have them.
func testsOf(where []table.Condition, s *schema, partitions []string) (tests, error) {
	var all tests
	for _, w := range where {
		c := s.find(w.Column)
		if c == nil {
			return nil, fmt.Errorf("there is no column %q, which Where refers to; the columns are %q", w.Column, s.names())
		}
		t := test{column: c.Name, partition: slices.Contains(partitions, c.Name), relation: w.Relation}
		// The bounds of a float are printed with too few digits to bound the double that it was widened to.
		if t.partition || c.simple() != "double" || c.annotations().TypeChanges == nil {
			t.Comparison = compare(w, c.simple())
		}
		if t.May == nil && w.Relation != table.IsNull && w.Relation != table.IsNotNull {
			if t.partition {
				return nil, fmt.Errorf("the condition %s compares a column of type %s with another type", w, c.Type)
			}
			continue
		}
		all = append(all, t)
	}
	return all, nil
}

// pushedTests returns the tests for those conditions of a scan request that the log can evaluate.
func pushedTests(conditions []table.Condition, s *schema, partitions []string) (all tests) {
	for _, w := range conditions {
		if of, err := testsOf([]table.Condition{w}, s, partitions); err == nil && len(of) == 1 {
			of[0].nullable = true
			all = append(all, of[0])
		}
	}
	return all
}

// estimate returns the size of the files, and their number of rows. The rows of files without statistics are
// extrapolated.
func estimate(files []add) (s table.Statistics) {
	var rows, counted int64
	for i := range files {
		s.Bytes += files[i].Size
		var of struct {
			NumRecords int64 `json:"numRecords"`
		}
		if i < sampledFiles && json.Unmarshal([]byte(files[i].Stats), &of) == nil {
			rows, counted = rows+of.NumRecords, counted+files[i].Size
			if v := files[i].DeletionVector; v != nil {
				rows -= v.Cardinality
			}
		}
	}
	if counted > 0 {
		s.Rows = int64(math.Round(float64(rows) * float64(s.Bytes) / float64(counted)))
	}
	return s
}

// sampledFiles is the number of files whose statistics estimate parses.
const sampledFiles = 1000

func (ts tests) may(a *add) bool {
	var st stats
	known := a.Stats != "" && json.Unmarshal([]byte(a.Stats), &st) == nil
	for _, t := range ts {
		if t.partition {
			if v := a.PartitionValues[t.column]; !t.holds(v) {
				return false
			}
			continue
		}
		if !known {
			continue
		}
		nulls, err := strconv.ParseInt(string(st.NullCount[t.column]), 10, 64)
		switch least, greatest := plain(st.MinValues[t.column]), plain(st.MaxValues[t.column]); {
		case t.nullable && t.May != nil && t.relation != table.IsNull && least != "" && greatest != "" && !t.May(least, greatest):
			return false
		case err != nil: // A field that is no pointer is zero in rows without a value.
		case t.relation == table.IsNull:
			if nulls == 0 {
				return false
			}
		case t.relation == table.IsNotNull:
			if nulls == st.NumRecords && nulls > 0 {
				return false
			}
		case t.nullable && nulls == st.NumRecords && nulls > 0:
			return false
		case nulls == 0 && least != "" && greatest != "" && !t.May(least, greatest):
			return false
		}
	}
	return true
}

// holds reports whether the value of all rows meets the condition.
func (t *test) holds(v *string) bool {
	switch null := v == nil || *v == ""; {
	case t.relation == table.IsNull:
		return null
	case t.relation == table.IsNotNull:
		return !null
	case null:
		return false
	}
	return t.Is(*v)
}

// plain is a value without the quotes of JSON.
func plain(raw json.RawMessage) string {
	var text string
	if json.Unmarshal(raw, &text) == nil {
		return text
	}
	return string(bytes.TrimSpace(raw))
}

// compare has a condition tell of values of a type of Delta; it has no functions if it can't.
//
// Of times statistics have the milliseconds alone, so the greatest may be a little more than they say. Of long texts they have the
// beginning, and as the greatest what is more than all that begin so.
func compare(w table.Condition, typ string) lake.Comparison {
	switch typ {
	case "byte", "short", "integer", "long":
		return lake.Compare(w, lake.Whole, func(s string) (int64, bool) {
			n, err := strconv.ParseInt(s, 10, 64)
			return n, err == nil
		}, table.OrderOf[int64], nil)
	case "double":
		return lake.Compare(w, lake.Real, func(s string) (float64, bool) {
			x, err := strconv.ParseFloat(s, 64)
			return x, err == nil
		}, table.OrderOf[float64], nil)
	case "string":
		return lake.Compare(w, lake.Text, func(s string) (string, bool) { return s, true }, table.OrderOf[string], untruncated)
	case "timestamp", "timestamp_ntz", "date":
		return lake.Compare(w, lake.Moment, moment, lake.InTime, func(t time.Time) time.Time { return t.Add(time.Millisecond) })
	case "boolean":
		return lake.Compare(w, lake.Truth, func(s string) (int64, bool) {
			b, err := strconv.ParseBool(s)
			if b {
				return 1, err == nil
			}
			return 0, err == nil
		}, table.OrderOf[int64], nil)
	}
	var digits int
	if n, _ := fmt.Sscanf(typ, "decimal(%d", &digits); n == 1 && digits <= 15 { // Some writers convert the bounds to doubles.
		return lake.CompareDecimals(w, func(s string) string { return s })
	}
	return lake.Comparison{}
}

// untruncated returns an upper bound of the strings that a maximum may stand for. Writers truncate long strings, and
// append nothing or a character that is not the greatest.
func untruncated(greatest string) string { return strings.TrimRight(greatest, "\x7f\ufffd") + "\xff" }

// moment reads a time of statistics or of a partition: with a zone, or in UTC.
func moment(s string) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02 15:04:05.999999999", "2006-01-02", "2006-01-02T15:04:05.999999999"} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}
