package physical_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/physical"
)

func isSliced(o *physical.Operator) bool { return o.Sliced }

func TestChooseSlices(t *testing.T) {
	cumulate := strings.Replace(hop, "HOP", "CUMULATE", 1)
	for text, want := range map[string]bool{
		"count(*) FROM " + hop + " GROUP BY window_start":                                      true,
		"count(DISTINCT v), total(k) FROM " + hop + " WHERE v > 0 GROUP BY k + 1, window_time": true,
		"array_agg(v ORDER BY at) FROM " + cumulate + " GROUP BY window_start, window_end":     true,
		"count(*) FROM views GROUP BY k, HOP(at, INTERVAL '2' SECOND, INTERVAL '5' SECOND)":    true,

		"count(*) FROM " + tumble + " GROUP BY window_end":                               false,
		"count(*) FROM " + cumulate + " GROUP BY window_start":                           false,
		"count(*) FROM " + hop + " GROUP BY k":                                           false,
		"array_agg(v) FROM " + hop + " GROUP BY window_end":                              false,
		"max(window_end - at) FROM " + hop + " GROUP BY window_end":                      false,
		"count(*) FILTER (WHERE at > window_start) FROM " + hop + " GROUP BY window_end": false,
		"count(*) FROM " + hop + " WHERE at > window_start GROUP BY window_end":          false,
		"count(*) FROM " + hop + " GROUP BY window_end, at - window_start":               false,
	} {
		p := decoded(t, encoded(t, compiled(t, compile.Options{Checkpoints: true}, query{text: "SELECT " + text})))
		if got := slices.ContainsFunc(p.Operators, isSliced); got != want {
			t.Errorf("%s: sliced is %t, want %t\n%s", text, got, want, p.Explain())
		}
	}
}

// Operators that share a WindowAssign with a sliced aggregation must still receive windows.
func TestSlicesAreNotShared(t *testing.T) {
	for second, want := range map[string]int{"array_agg(v)": 2, "max(v)": 4} {
		p := compiled(t, compile.Options{Checkpoints: true}, query{text: "SELECT sum(v) FROM " + hop + " GROUP BY window_end"},
			query{text: "SELECT " + second + " FROM " + hop + " GROUP BY window_start"})
		aggregations := slices.DeleteFunc(slices.Clone(p.Operators), func(o *physical.Operator) bool { return o.Kind != physical.WindowAggregate })
		unused := aggregations[1].Inputs[0].From
		aggregations[1].Inputs[0].From = aggregations[0].Inputs[0].From
		p.Operators = slices.DeleteFunc(p.Operators, func(o *physical.Operator) bool { return o == unused })
		if _, err := physical.Decode(encoded(t, p)); err == nil {
			t.Errorf("%s: a plan with shared slices is accepted", second)
		}
		p.AssignSlices()
		if text := decoded(t, encoded(t, p)).Explain(); strings.Count(text, "sliced") != want {
			t.Errorf("want %d sliced operators in\n%s", want, text)
		}
	}
}
