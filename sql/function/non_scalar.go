package function

import "github.com/weirflow/weir/table"

var aggregateFunctions = []Function{
	{Name: "count", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "sum", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "avg", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "min", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "max", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "bool_and", Aliases: "every", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "bool_or", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "bit_and", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "bit_or", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "bit_xor", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "stddev_samp", Aliases: "stddev", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "stddev_pop", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "var_samp", Aliases: "variance", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "var_pop", Class: Aggregate, MinArgs: 1, MaxArgs: 1},
	{Name: "approx_count_distinct", Class: Aggregate, MinArgs: 1, MaxArgs: 1, CallName: "count"},
	{Name: "string_agg", Aliases: "listagg", Class: Aggregate, MinArgs: 1, MaxArgs: 2, Collects: true},
	{Name: "array_agg", Class: Aggregate, MinArgs: 1, MaxArgs: 1, Collects: true},
	{Name: "any_value", Class: Aggregate, MinArgs: 1, MaxArgs: 1, Collects: true},
	{Name: "arg_min", Aliases: "min_by", Class: Aggregate, MinArgs: 2, MaxArgs: 2, Collects: true},
	{Name: "arg_max", Aliases: "max_by", Class: Aggregate, MinArgs: 2, MaxArgs: 2, Collects: true},
	{Name: "jsonb_agg", Class: Aggregate, MinArgs: 1, MaxArgs: 1, Collects: true},
	{Name: "jsonb_object_agg", Class: Aggregate, MinArgs: 2, MaxArgs: 2, Collects: true},
	{Name: "percentile_cont", Class: Aggregate, MinArgs: 1, MaxArgs: 1, Collects: true},
	{Name: "approx_percentile", Class: Aggregate, MinArgs: 1, MaxArgs: 2, Collects: true},
	{Name: "percentile_disc", Class: Aggregate, MinArgs: 1, MaxArgs: 1, Collects: true},
	{Name: "mode", Class: Aggregate, Collects: true},
	{Name: "first_value", Class: Aggregate | Window, MinArgs: 1, MaxArgs: 1, Collects: true},
	{Name: "last_value", Class: Aggregate | Window, MinArgs: 1, MaxArgs: 1, Collects: true},
}

var windowFunctions = []Function{
	{Name: "row_number", Class: Window},
	{Name: "rank", Class: Window},
	{Name: "dense_rank", Class: Window},
	{Name: "percent_rank", Class: Window},
	{Name: "cume_dist", Class: Window},
	{Name: "ntile", Class: Window, MinArgs: 1, MaxArgs: 1},
	{Name: "lag", Class: Window, MinArgs: 1, MaxArgs: 3},
	{Name: "lead", Class: Window, MinArgs: 1, MaxArgs: 3},
	{Name: "nth_value", Class: Window, MinArgs: 2, MaxArgs: 2},
	// It takes no OVER clause, but also depends on the rows before its own. Over a stream it becomes an operator.
	{Name: "current_watermark", Signatures: "timestamp → timestamp; timestamptz → timestamptz", Volatile: true, CalledOnNull: true,
		Result: Nullable, Zone: inAnyZone, Kernel: noWatermark},
}

// noWatermark is current_watermark over a bounded input.
func noWatermark(_ []*table.Vector, to *table.Vector, i int) error {
	to.SetNull(i, len(to.Integers))
	return nil
}

var tableFunctions = []Function{
	{Name: "generate_series", Class: Table},
	{Name: "range", Class: Table},
	{Name: "unnest", Class: Table},
	{Name: "generate_subscripts", Class: Table},
	{Name: "string_to_table", Class: Table},
	{Name: "regexp_split_to_table", Class: Table},
	{Name: "regexp_matches", Class: Table},
	{Name: "jsonb_array_elements", Class: Table},
	{Name: "jsonb_array_elements_text", Class: Table},
	{Name: "jsonb_each", Class: Table},
	{Name: "jsonb_each_text", Class: Table},
	{Name: "jsonb_object_keys", Class: Table},
}
