package physical

import (
	"reflect"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// Plan is the physical plan of one job.
type Plan struct {
	// Operators are in topological order: an operator comes after its inputs.
	Operators []*Operator
	// Checkpoints indicates that the job may be restored from a checkpoint.
	Checkpoints bool
}

// Operator is a vertex of a physical plan. It may be the input of several operators.
type Operator struct {
	Kind Kind
	// Node specifies what the operator computes. It is nil for an operator without a logical counterpart, such as a
	// sink. Its children are [Row] leaves.
	Node   logical.Node
	Inputs []Input
	// Parallelism is 1 for an operator that must have a single subtask. Otherwise it is 0, and the operator has the
	// parallelism of its input if the exchange is Forward, or else that of the job.
	Parallelism int
	// StateID identifies the operator's state in checkpoints. It is unique in the plan, and "" for a stateless operator.
	StateID string
	// Identity describes the external data that a table scan reads or a sink writes, without secrets.
	Identity string
	// Servers has the addresses through which that data is reached, if the table's options name any.
	Servers []string
	// Generation counts the edits after which the operator had to emit its result again.
	Generation int
	Properties

	// Transient indicates that a Sort, Rank or Over uses an external sort, which is not checkpointed.
	Transient bool
	// Await lists the build stages that must be complete before a source or a Buffer emits a row.
	Await []int
	// WatermarkKeys are the grouping or partitioning keys by which the watermark closes a window.
	WatermarkKeys []logical.WatermarkKey
	// Sliced indicates that a WindowAggregate stores slices of time instead of windows: see [Slicing]. Its WindowAssign
	// is marked too, and emits each row once, with the start of its slice in all three window columns.
	Sliced bool
	// Blocks indicates that a HashAggregate exchanges and stores blocks of groups, and not one record for each group.
	// A Rank or an Over with checkpoints logs its input in blocks, and does not store it by partition.
	Blocks bool
	// Monotonic indicates that the input of a TopN replaces each retracted row by one that sorts earlier. The operator
	// then stores only the first rows of a partition.
	Monotonic bool
	// PartitionBy has the keys of the exchange before a TemporalFilter or a MaterializeExprs.
	PartitionBy []logical.Expr
	// Join is the strategy of a join that has an unbounded input.
	Join logical.JoinStrategy
	// Listed is set only in plans of releases up to 0.3.0, for the inputs of such a join that those releases store as lists.
	Listed [2]bool
	// StateTTL has the state TTL of each input in microseconds, or 0 for no expiry. It is empty for an operator that
	// has never had a TTL.
	StateTTL []int64
	// EventTime is set for a TableScan that generates watermarks.
	EventTime *EventTime
	// Previous has the columns that an UpsertMaterialize wrote before the job was edited, if they were different.
	Previous []table.Column
	// Sink is set for a Sink and for the operators that prepare its input.
	Sink *Sink
}

// Kind is the implementation of an operator. Its value appears in EXPLAIN, in the job graph and in stored plans.
type Kind string

// The kinds of operators.
const (
	TableScan      Kind = "TableScan"
	Values         Kind = "Values"
	Filter         Kind = "Filter"
	Project        Kind = "Project"
	Union          Kind = "Union"
	Expand         Kind = "Expand"         // repeats each row for each grouping set
	ProjectSet     Kind = "ProjectSet"     // evaluates set-returning functions
	WindowAssign   Kind = "WindowAssign"   // TUMBLE, HOP and CUMULATE
	SessionWindow  Kind = "SessionWindow"  // SESSION
	ExtremumFilter Kind = "ExtremumFilter" // drops rows that cannot be the minimum or maximum of their group

	HashAggregate   Kind = "HashAggregate"   // emits at the end of its bounded input
	GroupAggregate  Kind = "GroupAggregate"  // emits an update whenever a group changes
	WindowAggregate Kind = "WindowAggregate" // emits a group when the watermark closes it

	HashJoin          Kind = "HashJoin"          // partitions both of its bounded inputs
	BroadcastHashJoin Kind = "BroadcastHashJoin" // probes a hash table that all subtasks share
	HashBuild         Kind = "HashBuild"         // builds that hash table in every executor
	Buffer            Kind = "Buffer"            // stores its input until some hash tables are built
	StreamJoin        Kind = "StreamJoin"        // stores both inputs, or only the bounded one
	WindowJoin        Kind = "WindowJoin"        // stores both inputs until the watermark closes their key
	LookupJoin        Kind = "LookupJoin"        // joins with the current rows of the right input
	IntervalJoin      Kind = "IntervalJoin"      // joins rows that are close in event time
	TemporalJoin      Kind = "TemporalJoin"      // joins with the version that was valid at a row's event time

	Rank       Kind = "Rank"       // numbers the rows of its bounded input
	TopN       Kind = "TopN"       // emits updates to the first rows of each partition
	WindowTopN Kind = "WindowTopN" // emits the first rows of a partition when the watermark closes it
	Over       Kind = "Over"       // evaluates window functions over its bounded input
	StreamOver Kind = "StreamOver" // evaluates them again for the rows that a change affects, and emits updates
	WindowOver Kind = "WindowOver" // evaluates them for a partition when the watermark closes it
	Sort       Kind = "Sort"       // the outermost ORDER BY, with its LIMIT and OFFSET
	Limit      Kind = "Limit"      // the outermost LIMIT and OFFSET, without ORDER BY

	ChangelogNormalize Kind = "ChangelogNormalize" // applies upserts and deletions by key
	TableLookup        Kind = "TableLookup"        // joins with an external table, which it reads itself
	Deduplicate        Kind = "Deduplicate"        // emits the first rows that arrive for each partition
	TemporalFilter     Kind = "TemporalFilter"     // retracts or releases rows as the clock advances
	MaterializeExprs   Kind = "MaterializeExprs"   // stores non-deterministic values until their row is retracted
	WindowOrder        Kind = "WindowOrder"        // orders the rows of each sink key by their windows

	TimeSort         Kind = "TimeSort"         // emits rows in order when the watermark passes them
	TimeOver         Kind = "TimeOver"         // evaluates window functions over rows in time order
	MatchRecognize   Kind = "MatchRecognize"   // finds row patterns
	CurrentWatermark Kind = "CurrentWatermark" // appends the watermark to each row

	DropUpdateBefore  Kind = "DropUpdateBefore"  // turns a retraction stream into upserts by its unique key, without state
	UpsertMaterialize Kind = "UpsertMaterialize" // turns a retraction stream into upserts by the sink's key
	SinkKind          Kind = "Sink"
)

// Input is an edge of the plan.
type Input struct {
	From     *Operator
	Exchange Exchange
}

// Exchange specifies how the rows of an input are distributed to the subtasks of its consumer.
type Exchange string

// The exchanges.
const (
	Forward   Exchange = "forward"   // rows stay in their subtask
	Hash      Exchange = "hash"      // rows are partitioned by [Operator.ExchangeKeys]
	Single    Exchange = "single"    // all rows go to one subtask
	Rebalance Exchange = "rebalance" // rows are distributed evenly
	Broadcast Exchange = "broadcast" // all rows go to every subtask
)

// EventTime specifies the watermarks that a table scan generates.
type EventTime struct {
	// Expr computes a row's event time from the columns of the scan.
	Expr logical.Expr
	// Delay is the maximum out-of-orderness, in microseconds.
	Delay int64
}

// Sink describes where the rows of a statement go.
type Sink struct {
	// Table is the name of the target table, or "" if the rows are returned to the caller.
	Table string
	// Key lists the columns of the target's primary key. Retractions are turned into upserts by this key.
	Key []int
	// Partitioned requires that all rows with the same key reach the same subtask, even if there are no retractions.
	// Without a key, rows are partitioned by all their columns.
	Partitioned bool
	// UpdateBefore indicates that the table needs the retraction of the row that an upsert replaces.
	UpdateBefore bool
	// Order is the ORDER BY of a query whose result is updated, for a caller that displays the current rows. It may
	// refer to columns that the result does not have.
	Order []logical.SortKey
}

// Row is the child of an operator's logical node. It stands for an input, of which it only has the columns.
type Row struct{ Schema []table.Column }

// Columns returns the columns of the input.
func (r *Row) Columns() []table.Column { return slices.Clip(r.Schema) }

// Children returns nil.
func (*Row) Children() []*logical.Node { return nil }

// Describe implements [logical.Node].
func (*Row) Describe() string { return "Input" }

// Columns returns the columns of the operator's output, or of the rows that a sink receives.
func (o *Operator) Columns() []table.Column {
	if o.Node == nil {
		return o.Inputs[0].From.Columns()
	}
	return o.Node.Columns()
}

// ExchangeKeys returns the expressions by which an input is partitioned, if its exchange is Hash. A sliced aggregation
// omits the window bounds among them.
func (o *Operator) ExchangeKeys(input int) (keys []logical.Expr) {
	var columns []int
	switch n := o.Node.(type) {
	case *logical.Aggregate:
		for _, k := range n.Keys {
			keys = append(keys, k.Expr)
		}
	case *logical.Join:
		return [2][]logical.Expr{n.LeftKeys, n.RightKeys}[input]
	case *logical.TemporalJoin:
		return [2][]logical.Expr{n.LeftKeys, n.RightKeys}[input]
	case *logical.ChangelogNormalize:
		columns = n.Key
	case *logical.Rank:
		columns = n.Partition
	case *logical.Over:
		columns = n.Partition
	case *logical.TimeSort:
		columns = n.Partition
	case *logical.MatchRecognize:
		columns = n.Partition
	case *logical.SessionWindow:
		columns = n.Partition
	case *logical.TemporalFilter, *logical.MaterializeExprs:
		return o.PartitionBy
	case *logical.WindowOrder:
		return n.Key
	case nil:
		columns = o.sinkKey()
	}
	all := logical.Identity(o.Inputs[input].From.Columns())
	for _, c := range columns {
		keys = append(keys, all[c].Expr)
	}
	return keys
}

// Sinks returns the sinks of the plan, in the order of its statements.
func (p *Plan) Sinks() []*Operator {
	return slices.DeleteFunc(slices.Clone(p.Operators), func(o *Operator) bool { return o.Kind != SinkKind })
}

// Unbounded reports whether the plan reads an unbounded table.
func (p *Plan) Unbounded() bool {
	return slices.ContainsFunc(p.Operators, func(o *Operator) bool { return o.Unbounded })
}

// Scans returns the specifications of the plan's table scans.
func (p *Plan) Scans() (scans []*logical.Scan) {
	for _, o := range p.Operators {
		if s, ok := o.Node.(*logical.Scan); ok {
			scans = append(scans, s)
		}
	}
	return scans
}

// withChildren returns a shallow copy of n that has other children.
func withChildren(n logical.Node, children []logical.Node) logical.Node {
	if _, ok := n.(*logical.Union); ok {
		return &logical.Union{Inputs: children}
	}
	c := reflect.New(reflect.TypeOf(n).Elem())
	c.Elem().Set(reflect.ValueOf(n).Elem())
	n = c.Interface().(logical.Node)
	for i, child := range n.Children() {
		*child = children[i]
	}
	return n
}
