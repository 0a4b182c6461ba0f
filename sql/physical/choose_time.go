package physical

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// temporalFilter partitions a retracting input by a unique key if it has one, so that the two halves of an update stay
// together. Otherwise it partitions by the compared value, so that all rows of a key are due at once.
func (b *builder) temporalFilter(n *logical.TemporalFilter) (*Operator, error) {
	o, err := b.operator(TemporalFilter, n, Hash)
	if err != nil {
		return nil, err
	}
	o.PartitionBy = []logical.Expr{n.Value}
	if in := o.Inputs[0].From; in.Retracting() && len(in.UniqueKeys) > 0 {
		o.partitionByColumns(in.UniqueKeys[0])
	}
	return b.add(o, n), nil
}

// materializeExprs partitions its input so that the two halves of an update stay together, if that is possible.
func (b *builder) materializeExprs(n *logical.MaterializeExprs) (*Operator, error) {
	o, err := b.operator(MaterializeExprs, n, Hash)
	if err != nil {
		return nil, err
	}
	switch in := o.Inputs[0].From; {
	case len(in.UniqueKeys) > 0:
		o.partitionByColumns(in.UniqueKeys[0])
	case in.Distribution.Kind != Arbitrary:
		o.partitionByColumns(in.Distribution.Columns)
	default:
		o.partitionByColumns(logical.AllColumns(n.Input))
	}
	return b.add(o, n), nil
}

func (b *builder) timeSort(n *logical.TimeSort) (*Operator, error) {
	o, err := b.simple(TimeSort, n, exchangeBy(len(n.Partition)))
	if err == nil && len(n.Partition) == 0 {
		o.Parallelism = 1
	}
	return o, err
}

func (o *Operator) partitionByColumns(columns []int) {
	all := logical.Identity(o.Inputs[0].From.Columns())
	o.PartitionBy = nil
	o.Inputs[0].Exchange = exchangeBy(len(columns))
	for _, c := range columns {
		o.PartitionBy = append(o.PartitionBy, all[c].Expr)
	}
}

// DropsLateRows reports whether the operator drops, and counts, the rows that arrive after the watermark has passed
// them.
func (o *Operator) DropsLateRows() bool {
	switch o.Kind {
	case WindowAggregate, WindowTopN, WindowOver, WindowJoin, SessionWindow, IntervalJoin, TemporalJoin, TimeSort:
		return true
	case TimeOver:
		return o.Node.(*logical.Over).Order == logical.EventTime
	case MatchRecognize:
		return o.Node.(*logical.MatchRecognize).Order == logical.EventTime
	}
	return false
}

// AppendOnlyRemedy says how to rewrite a query so that the operator that [Operator.RetractionCause] names is
// append-only.
func (o *Operator) AppendOnlyRemedy() string {
	for _, in := range o.Inputs {
		if in.From.Retracting() {
			return in.From.AppendOnlyRemedy()
		}
	}
	if o.Kind == ChangelogNormalize {
		return "read the messages as an append-only table, with a plain connector and format"
	}
	if o.Kind == TemporalFilter {
		return "write proctime() instead of now() to test each row only once"
	}
	column, size := o.timeKey()
	window := fmt.Sprintf("read from TABLE(TUMBLE(TABLE name, DESCRIPTOR(%s), INTERVAL '1' %s))", column, size)
	switch {
	case column == "":
		return "group by a window"
	case o.Kind == GroupAggregate:
		return window + " and GROUP BY window_start, window_end instead of " + column
	case o.Kind == TopN, o.Kind == StreamOver:
		return window + " and PARTITION BY window_start, window_end instead of " + column
	}
	return fmt.Sprintf("join on an interval, as in a.%s BETWEEN b.%[1]s AND b.%[1]s + INTERVAL '1' SECOND, or %s and join on window_end",
		column, window)
}

// timeKey returns the name of a watermark column that a key of the operator is, or truncates, and the unit of the
// corresponding window. The name is "" if there is no such key.
func (o *Operator) timeKey() (column, unit string) {
	if o.Kind != GroupAggregate && o.Kind != TopN && o.Kind != StreamOver && o.Kind != StreamJoin {
		return "", ""
	}
	in := o.Inputs[0].From
	for _, key := range o.ExchangeKeys(0) {
		unit = "SECOND"
		if c, ok := key.(*logical.Call); ok && c.Name == "date_trunc" {
			if name, ok := c.Args[0].(*logical.Const); ok && name.DataType.Kind == table.Text && !name.Null() {
				key = c.Args[1]
				unit = strings.TrimSuffix(strings.ToUpper(name.Value.Texts[0]), "S")
			}
		}
		c, _, ok := logical.ColumnOffset(key)
		for _, w := range in.Watermarks {
			if ok && w.Column == c && (unit == "SECOND" || unit == "MINUTE" || unit == "HOUR" || unit == "DAY") {
				return in.Columns()[c].Name, unit
			}
		}
	}
	return "", ""
}
