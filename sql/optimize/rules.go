package optimize

import (
	"slices"
	"time"

	"github.com/weirflow/weir/sql/logical"
)

// Options select rules, and give them what a plan does not say. The zero value applies every rule.
type Options struct {
	// RequiredOnly skips the rules that only make a plan cheaper. Tests compare its results with those of all rules.
	RequiredOnly bool
	// Version1 applies only the rules that existed in version 1 of the stored format, so that package legacy can derive
	// the operator ids of a job that stored no plan.
	Version1 bool
	// Conservative skips the optional rules that version 1 lacked. The plan has today's semantics and, as far as
	// possible, the operators of that version, so that an edited job of that version can keep their state.
	Conservative bool
	// Stable skips the batch rules and their estimates, so that plans are those of release 0.3.0. It is set for all statements
	// of streaming jobs and for views, whose state depends on their plans, and for jobs that that release may have to restore.
	Stable bool
	// Without names a rule that is skipped, for tests.
	Without string
	// Revision0 selects revision 0 of the SQL semantics, in which the time zone applies to fewer expressions.
	Revision0 bool
	// Now is the value of now() in a bounded query. Default: the current time.
	Now time.Time
	// TimeZone is the name of the session's time zone, or "" for UTC.
	TimeZone string
	// SinkKey lists the columns of the primary key of the table that the query writes, if it has one.
	SinkKey []int
	// SinkRetracts indicates that the table accepts retractions.
	SinkRetracts bool
	// SinkAppends indicates that the query writes a table that does not.
	SinkAppends bool
	// EmitOnClose indicates EMIT ON WINDOW CLOSE. It requires SinkAppends.
	EmitOnClose bool
	// BroadcastBytes is the largest estimated size of a join input that is broadcast to all executors; a join with
	// larger inputs partitions both. The default is [DefaultBroadcastBytes]. If it is negative, plans have no build
	// stages.
	BroadcastBytes int64
	// LastStage is the highest number of a build stage in the other statements of the job.
	LastStage int
	// Trace, if set, is called with the plan after each rule.
	Trace func(rule string, n logical.Node)
}

// rule rewrites a whole plan. It may reuse or modify the nodes of its argument.
type rule struct {
	name  string
	apply func(logical.Node, *Options) (logical.Node, error)
	flags flags
}

type flags uint8

const (
	required flags = 1 << iota // the rule gives a query its meaning, or makes it executable
	version1                   // see Options.Version1
	batch                      // see Options.Stable; such a rule never sees unbounded input or a volatile expression
)

// rules are applied once each, in this order. Each has a file of its name.
var rules = []rule{
	{"time_zone", applyTimeZone, required},
	{"time_functions", resolveTimeFunctions, required | version1},
	{"preaggregate_sets", func(n logical.Node, o *Options) (logical.Node, error) { return preaggregateSets(n, o), nil }, 0},
	{"fold_constants", infallible(foldConstants), 0},
	{"simplify_outer_joins", infallible(simplifyOuterJoins), 0},
	{"push_predicates", infallible(pushPredicates), version1},
	{"infer_predicates", infallible(inferPredicates), 0},
	{"prune_columns", infallible(pruned), version1},
	{"fold_constants", infallible(foldConstants), 0}, // pushdown and merged projections have substituted constants

	// These rules change only plans with unbounded input.
	{"processing_time", addProcessingTime, required | version1},
	{"interval_join", intervalJoins, required | version1},
	{"emit_modes", chooseEmitModes, required | version1},
	{"keep_first", keepFirstByEventTime, required},
	{"current_watermark", resolveWatermarks, required},
	{"time_sort", sortStream, required},
	{"emit_on_close", emitOnClose, required},
	{"temporal_filters", infallible(pushTemporalFilters), 0},
	{"extremum_filter", infallible(func(n logical.Node) logical.Node { addExtremumFilters(n, nil); return n }), required | version1},
	{"top_n", infallible(sortToTopN), required | version1},
	{"materialize_volatile", materializeVolatile, required},
	{"initial_rows", infallible(addInitialRows), required},
	{"window_order", orderWindows, required},

	// These rules change only plans with bounded input.
	{"empty_branches", infallible(removeEmptyBranches), 0},
	{"null_safe_keys", infallible(addNullSafeKeys), 0},
	{"function_joins", forEach(joinFunction), batch},
	{"partition_predicates", infallible(pushPartitionPredicates), batch},
	{"anti_joins", forEach(findAntiJoin), batch},
	{"unused_joins", infallible(removeUnusedJoins), batch},
	{"redundant_distinct", infallible(removeRedundantDistinct), batch},
	{"flatten_unions", forEach(flattenUnion), batch},
	{"merge_scans", infallible(mergeScans), batch},
	{"share_sums", forEach(shareSums), batch},
	{"dependent_keys", forEach(dropDependentKeys), batch},
	{"preaggregate_outer", infallible(preaggregateOuter), batch},
	{"late_materialization", infallible(materializeLate), batch},
	{"prune_columns", infallible(pruned), batch},
	{"order_joins", orderJoins, 0},
	{"partition_predicates", infallible(pushPartitionPredicates), batch}, // for runtime filters
	{"cyclic_joins", extendJoinKeys, batch},
	{"preaggregate_joins", infallible(preaggregateJoins), batch},
	{"reduce_builds", reduceBuilds, batch},
	{"reduce_set_operations", reduceSetOperations, batch},
	{"outer_build_side", swapOuterJoins, batch},
	{"range_joins", infallible(addRangeJoins), 0},
	{"common_subexpressions", forEach(hoistCommonSubexpressions), batch},
	{"cascade_rollups", infallible(cascadeRollups), batch},

	{"push_into_scan", infallible(pushIntoScan), 0}, // no later rule may rewrite a predicate
	{"limit_exists", infallible(limitExists), batch},
}

// infallible adapts a rule that needs no options and cannot fail.
func infallible(f func(logical.Node) logical.Node) func(logical.Node, *Options) (logical.Node, error) {
	return func(n logical.Node, _ *Options) (logical.Node, error) { return f(n), nil }
}

// forEach adapts a rule that rewrites each node of one type.
func forEach[N logical.Node](f func(N) logical.Node) func(logical.Node, *Options) (logical.Node, error) {
	return infallible(func(n logical.Node) logical.Node { return rewriteNodes(n, f) })
}

// admitsBatchRules reports whether a plan is bounded and has no volatile expression. The references to a CTE with one must
// stay equal, to see the same values.
func admitsBatchRules(n logical.Node) bool {
	admits := !logical.HasUnboundedInput(n)
	eachExpr(n, func(e logical.Expr) { admits = admits && !logical.Volatile(e) })
	return admits
}

// Apply applies the rules to the plan of a whole query. The caller must not use n afterwards.
func Apply(n logical.Node, o Options) (_ logical.Node, err error) {
	firstBatchRule := slices.IndexFunc(rules, func(r rule) bool { return r.flags&batch != 0 })
	for i, r := range rules {
		if i == firstBatchRule { // By now, now() is a constant.
			o.Stable = o.Stable || !admitsBatchRules(n)
		}
		if o.RequiredOnly && r.flags&required == 0 || o.Version1 && r.flags&version1 == 0 ||
			o.Conservative && r.flags&(required|version1) == 0 || o.Stable && r.flags&batch != 0 || r.name == o.Without {
			continue
		}
		if n, err = r.apply(n, &o); err != nil {
			return nil, err
		}
		if o.Trace != nil {
			o.Trace(r.name, n)
		}
	}
	return n, nil
}
