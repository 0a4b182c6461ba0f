package physical

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// union merges nested unions into one operator.
func (b *builder) union(n *logical.Union) (*Operator, error) {
	o, err := b.operator(Union, &logical.Union{Inputs: branches(n, nil)}, Forward)
	if err != nil {
		return nil, err
	}
	first := o.Inputs[0].From.Parallelism
	if slices.ContainsFunc(o.Inputs, func(in Input) bool { return in.From.Parallelism != first }) {
		for i := range o.Inputs {
			o.Inputs[i].Exchange = Rebalance
		}
		if b.analysis.Of(n).Retracting {
			o.Parallelism = 1 // With several subtasks, a retraction could overtake its row.
		}
	}
	return b.add(o, n), nil
}

func branches(n *logical.Union, all []logical.Node) []logical.Node {
	for _, in := range n.Inputs {
		if inner, ok := in.(*logical.Union); ok {
			all = branches(inner, all)
		} else {
			all = append(all, in)
		}
	}
	return all
}

func (b *builder) aggregate(n *logical.Aggregate) (*Operator, error) {
	o, err := b.operator(HashAggregate, n, exchangeBy(len(n.Keys)))
	if err != nil {
		return nil, err
	}
	switch o.WatermarkKeys = n.WindowKeys; {
	case len(o.WatermarkKeys) > 0:
		o.Kind = WindowAggregate
	case o.Inputs[0].From.Unbounded:
		o.Kind = GroupAggregate
	default:
		o.Blocks = b.legacy == nil
	}
	if len(n.Keys) == 0 {
		o.Parallelism = 1
	}
	return b.add(o, n), nil
}

func (b *builder) join(n *logical.Join) (*Operator, error) {
	if n.Broadcast() {
		return b.simple(BroadcastHashJoin, n, Forward)
	}
	o, err := b.operator(HashJoin, n, Hash)
	if err != nil {
		return nil, err
	}
	if !b.analysis.Of(n).Unbounded {
		return b.add(o, n), nil
	}
	switch o.Join = b.analysis.JoinStrategy(n); {
	case o.Join.Interval != nil:
		o.Kind = IntervalJoin
		return b.add(o, n), nil
	case n.Lookup:
		o.Kind = LookupJoin
	case len(o.Join.WatermarkKeys) > 0:
		o.Kind = WindowJoin
	default:
		o.Kind = StreamJoin
	}
	return b.add(o, n), nil
}

func (b *builder) rank(n *logical.Rank) (*Operator, error) {
	o, err := b.operator(Rank, n, exchangeBy(len(n.Partition)))
	if err != nil {
		return nil, err
	}
	if o.WatermarkKeys = n.WindowKeys; len(o.WatermarkKeys) > 0 {
		o.Kind = WindowTopN
	} else if n.KeepFirst {
		o.Kind = Deduplicate
	} else if o.Inputs[0].From.Unbounded {
		o.Kind, o.Monotonic = TopN, isMonotonic(n, o.Inputs[0].From)
	} else if o.Transient = b.transient(); o.Transient && len(n.Partition) == 0 && (n.Limit == 0 || n.Name == "row_number") {
		o.Parallelism = 1 // All tasks sort, and one merges. The limit of such a sort cannot include ties.
	} else if len(n.Partition) > 0 || n.Limit == 0 { // Otherwise keyed state has far fewer rows than a log.
		o.Blocks = b.logsWindows()
	}
	return b.add(o, n), nil
}

// logsWindows reports whether a Rank or an Over logs its input. Those of a streaming job do not, so that earlier releases can restore it.
func (b *builder) logsWindows() bool { return b.Checkpoints && !b.unbounded && b.legacy == nil }

func (b *builder) over(n *logical.Over) (*Operator, error) {
	o, err := b.operator(Over, n, exchangeBy(len(n.Partition)))
	if err != nil {
		return nil, err
	}
	if o.WatermarkKeys = n.WindowKeys; len(o.WatermarkKeys) > 0 {
		o.Kind = WindowOver
	} else if n.Order != logical.NoTimeOrder {
		o.Kind = TimeOver
	} else if o.Inputs[0].From.Unbounded {
		o.Kind = StreamOver
	} else {
		o.Transient = b.transient()
		o.Blocks = b.logsWindows()
	}
	return b.add(o, n), nil
}
