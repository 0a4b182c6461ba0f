package physical

import (
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/pattern"
	"github.com/weirflow/weir/table"
)

// timeOrderField stores how an operator orders its input, and checks that the first sort key can be a time.
func timeOrderField(m *message, order *logical.TimeOrder, keys []logical.SortKey) {
	field(m, "time_order", order, enum[logical.TimeOrder]("", "event_time", "processing_time"))
	if *order != logical.NoTimeOrder {
		requireTimeKey(m, keys)
	}
}

func requireTimeKey(m *message, keys []logical.SortKey) {
	m.require(len(keys) > 0, "the time key is missing")
	if m.err == nil {
		requireTime(m, keys[0].Column)
	}
}

func requireTime(m *message, column int) {
	m.require(m.err != nil || !m.decoding || storeOf(m.scope.columns[column].Type) == table.InIntegers, "a time column has another type")
}

func matchFields(m *message, n *logical.MatchRecognize) {
	field(m, "partition", &n.Partition, columns)
	field(m, "order_by", &n.Keys, sortKeys(column))
	timeOrderField(m, &n.Order, n.Keys)
	field(m, "within", &n.Pattern.Within, natural)
	if n.Pattern.Within > 0 {
		requireTimeKey(m, n.Keys)
	}
	field(m, "values", &n.Values, listOf(messageOf(matchValueFields)))
	if m.err != nil {
		return
	}
	m.scope = scope{columns: n.ValueColumns()}
	for i := 0; i < len(n.Values) && m.numbering != nil; i++ {
		m.scope.values = append(m.scope.values, i)
	}
	field(m, "variables", &n.Variables, items)
	field(m, "measures", &n.Measures, items)
	field(m, "pattern", &n.Pattern.Terms, listOf(messageOf(func(m *message, t *pattern.Term) {
		field(m, "variable", &t.Variable, index(len(n.Variables)))
		field(m, "min", &t.Min, natural)
		field(m, "max", &t.Max, integer)
		field(m, "reluctant", &t.Reluctant, boolean)
	})))
	field(m, "skip", &n.Pattern.Skip, enum[pattern.Skip]("past_last_row", "to_next_row", "to_first", "to_last"))
	field(m, "skip_to", &n.Pattern.SkipTo, index(len(n.Variables)))
	label(m, "at", &n.Place, position)
	m.require(n.Pattern.Validate() == nil, "the pattern is invalid")
	for _, v := range n.Variables {
		m.require(m.err != nil || v.Type().Kind == table.Bool, "a condition is not a boolean")
	}
}

func matchValueFields(m *message, v *logical.MatchValue) {
	field(m, "variable", &v.Variable, integer)
	field(m, "aggregate", &v.Aggregate, optional(messageOf(aggregateCallFields)))
	field(m, "argument", &v.Arg, optionalExpr)
	field(m, "first", &v.First, boolean)
	field(m, "offset", &v.Offset, natural)
	field(m, "previous", &v.Previous, natural)
	m.require((v.Arg == nil) != (v.Aggregate == nil) && max(v.Offset, v.Previous) <= logical.MaxNavigation, "a value of a match is invalid")
}
