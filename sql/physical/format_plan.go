package physical

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

const (
	// maxOperators bounds the operators of a stored plan, and with them its depth.
	maxOperators = 200_000
	// maxColumns bounds the columns of a stored operator, which each join may double.
	maxColumns = 1 << 16
)

func planMessage(c *coder, p *Plan, stored any) any {
	c.indexes = map[*Operator]int{}
	return c.message(stored, func(m *message) {
		field(m, "checkpoints", &p.Checkpoints, boolean)
		field(m, "operators", &p.Operators, listOf(optional(messageOf(operatorFields))))
		if m.err != nil {
			return
		}
		m.require(len(p.Sinks()) > 0, "there is no sink")
		ids := map[string]bool{}
		for _, o := range p.Operators {
			m.require(o.StateID == "" || !ids[o.StateID], "two operators have the same state id")
			m.require(!o.Transient || !p.Checkpoints, "a job with checkpoints has a transient operator")
			ids[o.StateID] = true
		}
		m.require(p.hasValidStages(), "the build stages are inconsistent")
		m.require(p.hasValidSlices(), "the slices of a window aggregation are inconsistent")
	})
}

func operatorFields(m *message, o *Operator) {
	m.require(len(m.operators) < maxOperators, "there are too many operators")
	field(m, "kind", &o.Kind, text)
	spec, known := specOf(o.Kind)
	if !known {
		m.fail("unknown operator %.40q, which a newer release of Weir may have written", o.Kind)
	}
	field(m, "inputs", &o.Inputs, listOf(messageOf(inputFields)))
	if m.decoding && m.err == nil {
		m.attach(o, spec)
	}
	if m.err != nil {
		return
	}
	m.inputs = nil
	for _, in := range o.Inputs {
		m.inputs = append(m.inputs, scope{columns: in.From.Columns()})
	}
	if o.Node != nil {
		field(m, "spec", &o.Node, messageOf(func(m *message, n *logical.Node) { specFields(m, *n) }))
	}
	if m.err != nil {
		return
	}
	field(m, "parallelism", &o.Parallelism, natural)
	field(m, "state_id", &o.StateID, text)
	field(m, "identity", &o.Identity, text)
	field(m, "servers", &o.Servers, listOf(text[string]))
	field(m, "generation", &o.Generation, natural)
	m.scope = scope{columns: o.Columns()}
	m.require(len(m.scope.columns) <= maxColumns, "there are too many columns")
	field(m, "properties", &o.Properties, messageOf(propertyFields))
	choiceFields(m, o)
	field(m, "state_ttl", &o.StateTTL, listOf(natural[int64]))
	m.require(!o.HasTTL() || o.canExpire() && len(o.StateTTL) == len(o.Inputs), "the state TTL does not fit the operator")
	m.indexes[o], m.operators = len(m.operators), append(m.operators, o)
}

func inputFields(m *message, in *Input) {
	from, known := m.indexes[in.From]
	if !m.decoding && !known {
		m.fail("an operator precedes its input")
	}
	field(m, "from", &from, index(len(m.operators)))
	field(m, "exchange", &in.Exchange, oneOf(Forward, Hash, Single, Rebalance, Broadcast))
	if m.decoding && m.err == nil {
		in.From = m.operators[from]
		m.require(in.From.Kind != SinkKind, "a sink is an input")
	}
}

// attach gives a decoded operator its empty specification, whose children have the columns of the inputs.
func (m *message) attach(o *Operator, spec logical.Node) {
	inputs := 1
	if _, ok := spec.(*logical.Union); ok {
		inputs = max(len(o.Inputs), 1)
	} else if spec != nil {
		inputs = len(spec.Children())
	}
	m.require(len(o.Inputs) == inputs, "wrong number of inputs")
	if m.err != nil || spec == nil {
		return
	}
	var rows []logical.Node
	for _, in := range o.Inputs {
		rows = append(rows, &Row{in.From.Columns()})
	}
	o.Node = withChildren(spec, rows)
}

func propertyFields(m *message, p *Properties) {
	field(m, "unbounded", &p.Unbounded, boolean)
	field(m, "changelog", &p.Changelog, enum[Changelog]("append", "retract", "upsert"))
	field(m, "unique_keys", &p.UniqueKeys, listOf(columns))
	field(m, "distribution", &p.Distribution.Kind, enum[DistributionKind]("arbitrary", "hash", "single"))
	field(m, "distribution_columns", &p.Distribution.Columns, columns)
	field(m, "watermarks", &p.Watermarks, listOf(messageOf(func(m *message, w *Watermark) {
		field(m, "column", &w.Column, column)
		field(m, "delay", &w.Delay, integer)
	})))
}

// choiceFields lists the fields that only some kinds of operators have. Columns refer to the operator's output.
func choiceFields(m *message, o *Operator) {
	is := func(kinds ...Kind) bool { return m.err == nil && slices.Contains(kinds, o.Kind) }
	if is(TableScan) {
		field(m, "event_time", &o.EventTime, optional(messageOf(func(m *message, t *EventTime) {
			field(m, "expression", &t.Expr, expr)
			field(m, "delay", &t.Delay, natural)
		})))
	}
	if is(Sort, Rank, Over) {
		field(m, "transient", &o.Transient, boolean)
	}
	if is(HashAggregate, Rank, Over) {
		field(m, "blocks", &o.Blocks, boolean)
	}
	if is(TopN) {
		field(m, "monotonic", &o.Monotonic, boolean)
	}
	if is(WindowAssign, WindowAggregate) {
		field(m, "sliced", &o.Sliced, boolean)
	}
	if is(TableScan, Values, Buffer) {
		field(m, "await", &o.Await, listOf(natural[int]))
	}
	if is(WindowAggregate, WindowTopN, WindowOver) {
		field(m, "watermark_keys", &o.WatermarkKeys, watermarkKeys(len(o.ExchangeKeys(0))))
		m.require(len(o.WatermarkKeys) > 0, "a window has no watermark key")
	}
	if is(StreamJoin, WindowJoin, LookupJoin, IntervalJoin) {
		joinStrategyFields(m, o)
	}
	if is(TemporalFilter, MaterializeExprs) {
		m.over(0)
		field(m, "partition_by", &o.PartitionBy, exprs)
	}
	if is(UpsertMaterialize) {
		field(m, "previous", &o.Previous, listOf(columnDefinition))
	}
	if is(DropUpdateBefore, UpsertMaterialize, SinkKind) {
		field(m, "sink", &o.Sink, optional(messageOf(func(m *message, s *Sink) {
			field(m, "table", &s.Table, text)
			field(m, "key", &s.Key, columns)
			field(m, "partitioned", &s.Partitioned, boolean)
			field(m, "update_before", &s.UpdateBefore, boolean)
			field(m, "order_by", &s.Order, sortKeys(natural[int]))
		})))
		m.require(o.Sink != nil, "the sink is missing")
	}
}

func watermarkKeys(keys int) form[[]logical.WatermarkKey] {
	return listOf(messageOf(func(m *message, k *logical.WatermarkKey) {
		field(m, "key", &k.Key, index(keys))
		field(m, "delay", &k.Lag, integer)
	}))
}

func joinStrategyFields(m *message, o *Operator) {
	s := &o.Join
	build := uint8(s.BuildSide + 1)
	field(m, "build", &build, enum[uint8]("none", "left", "right"))
	if m.decoding {
		s.BuildSide = int(build) - 1
	}
	field(m, "lookup", &s.Lookup, boolean)
	field(m, "watermark_keys", &s.WatermarkKeys, watermarkKeys(len(o.ExchangeKeys(0))))
	field(m, "append_only", &o.Listed, pairOf(boolean))
	field(m, "interval", &s.Interval, optional(messageOf(func(m *message, b *logical.IntervalBounds) {
		joinTimeFields(m, &b.Columns)
		field(m, "delays", &b.Lag, pairOf(integer[int64]))
		field(m, "lower", &b.Lower, integer)
		field(m, "upper", &b.Upper, integer)
		m.over(0, 1)
		field(m, "residual", &b.Residual, optionalExpr)
	})))
	m.require((s.Interval != nil) == (o.Kind == IntervalJoin), "only an interval join has interval bounds")
}
