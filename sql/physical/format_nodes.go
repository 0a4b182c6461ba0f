package physical

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// specOf returns an empty specification for a kind of operator: nil if it has none, and false if the kind is unknown.
func specOf(k Kind) (n logical.Node, ok bool) {
	switch k {
	case TableScan:
		n = &logical.Scan{}
	case Values:
		n = &logical.Values{}
	case Filter:
		n = &logical.Filter{}
	case Project:
		n = &logical.Project{}
	case Union:
		n = &logical.Union{}
	case Expand:
		n = &logical.Expand{}
	case ProjectSet:
		n = &logical.ProjectSet{}
	case WindowAssign:
		n = &logical.TimeWindow{}
	case SessionWindow:
		n = &logical.SessionWindow{}
	case ExtremumFilter:
		n = &logical.ExtremumFilter{}
	case HashAggregate, GroupAggregate, WindowAggregate:
		n = &logical.Aggregate{}
	case HashJoin, BroadcastHashJoin, StreamJoin, WindowJoin, LookupJoin, IntervalJoin:
		n = &logical.Join{}
	case HashBuild:
		n = &logical.HashBuild{}
	case TemporalJoin:
		n = &logical.TemporalJoin{}
	case TemporalFilter:
		n = &logical.TemporalFilter{}
	case MaterializeExprs:
		n = &logical.MaterializeExprs{}
	case WindowOrder:
		n = &logical.WindowOrder{}
	case Rank, TopN, WindowTopN, Deduplicate:
		n = &logical.Rank{}
	case ChangelogNormalize:
		n = &logical.ChangelogNormalize{}
	case TableLookup:
		n = &logical.TableLookup{Table: &logical.Scan{}}
	case TimeSort:
		n = &logical.TimeSort{}
	case MatchRecognize:
		n = &logical.MatchRecognize{}
	case CurrentWatermark:
		n = &logical.CurrentWatermark{}
	case Over, StreamOver, WindowOver, TimeOver:
		n = &logical.Over{}
	case Sort, Limit:
		n = &logical.Sort{}
	case Buffer, DropUpdateBefore, UpsertMaterialize, SinkKind:
	default:
		return nil, false
	}
	return n, true
}

// specFields lists the fields of an operator's specification. Columns refer to the first input unless stated otherwise.
func specFields(m *message, n logical.Node) {
	m.scope = (scope{})
	if len(n.Children()) > 0 {
		m.over(0)
	}
	switch n := n.(type) {
	case *logical.Scan:
		scanFields(m, n)
	case *logical.Values:
		field(m, "columns", &n.Schema, listOf(columnDefinition))
		field(m, "rows", &n.Rows, listOf(exprs))
		for _, row := range n.Rows {
			m.require(len(row) == len(n.Schema), "a row has the wrong width")
		}
	case *logical.Filter:
		field(m, "predicate", &n.Predicate, expr)
	case *logical.TemporalFilter:
		field(m, "value", &n.Value, expr)
		field(m, "operator", &n.Op, oneOf("<", "<=", ">", ">="))
		field(m, "bound", &n.Bound, expr)
		field(m, "unless", &n.Unless, optionalExpr)
		label(m, "at", &n.Place, position)
		m.require(m.err != nil || storeOf(n.Value.Type()) == table.InIntegers && storeOf(n.Bound.Type()) == table.InIntegers &&
			len(logical.ColumnsOf(n.Bound)) == 0, "a temporal filter does not compare a time with the clock")
	case *logical.MaterializeExprs:
		field(m, "items", &n.Items, items)
	case *logical.WindowOrder:
		field(m, "key", &n.Key, exprs)
		field(m, "window", &n.Column, column)
		field(m, "delay", &n.Lag, integer)
	case *logical.Project:
		field(m, "items", &n.Items, items)
	case *logical.Union:
		same := func(a, b table.Column) bool { return storeOf(a.Type) == storeOf(b.Type) }
		for _, in := range m.inputs {
			m.require(slices.EqualFunc(in.columns, m.scope.columns, same), "the inputs of a union have different columns")
		}
	case *logical.Expand:
		field(m, "keys", &n.Keys, items)
		field(m, "sets", &n.Sets, listOf(listOf(index(len(n.Keys)))))
		label(m, "initial_row", &n.InitialRow, boolean)
		label(m, "at", &n.Place, position)
	case *logical.ProjectSet:
		field(m, "functions", &n.Functions, listOf(optional(messageOf(tableFunctionFields))))
		field(m, "ordinality", &n.Ordinality, boolean)
		label(m, "at", &n.Place, position)
	case *logical.TimeWindow:
		field(m, "window", &n.Kind, enum[logical.WindowKind]("tumble", "hop", "cumulate"))
		field(m, "time", &n.Column, column)
		field(m, "size", &n.Size, natural)
		field(m, "step", &n.Step, natural)
		label(m, "at", &n.Place, position)
		m.require(n.Size > 0 && n.Step > 0, "a window is empty")
	case *logical.SessionWindow:
		field(m, "partition", &n.Partition, columns)
		field(m, "time", &n.Column, column)
		field(m, "gap", &n.Gap, natural)
		label(m, "at", &n.Place, position)
	case *logical.ExtremumFilter:
		field(m, "keys", &n.Keys, exprs)
		field(m, "value", &n.Value, expr)
		field(m, "minimum", &n.Minimum, boolean)
		field(m, "size", &n.Size, natural)
		if n.Size > 0 {
			field(m, "time", &n.Time, column)
		}
	case *logical.Aggregate:
		field(m, "keys", &n.Keys, items)
		field(m, "aggregates", &n.Aggregates, listOf(optional(messageOf(aggregateCallFields))))
		field(m, "window_keys", &n.WindowKeys, watermarkKeys(len(n.Keys)))
		label(m, "initial_row", &n.InitialRow, boolean)
		label(m, "at", &n.Place, position)
	case *logical.Join:
		field(m, "type", &n.Kind, enum[logical.JoinKind]("inner", "left", "right", "full", "semi", "anti"))
		joinKeyFields(m, &n.LeftKeys, &n.RightKeys)
		m.over(0, 1)
		field(m, "residual", &n.Residual, optionalExpr)
		field(m, "lookup", &n.Lookup, boolean)
		field(m, "retracts_lookups", &n.RetractsLookups, boolean)
		field(m, "window_keys", &n.WindowKeys, watermarkKeys(len(n.LeftKeys)))
		label(m, "at", &n.Place, position)
	case *logical.HashBuild:
		field(m, "stage", &n.Number, natural)
		field(m, "key", &n.Key, columns)
		field(m, "keys_only", &n.KeysOnly, boolean)
	case *logical.TemporalJoin:
		joinKeyFields(m, &n.LeftKeys, &n.RightKeys)
		joinTimeFields(m, &n.Times)
		field(m, "outer", &n.Outer, boolean)
		label(m, "at", &n.Place, position)
		field(m, "upserts", &n.Upserts, boolean)
		if n.Upserts {
			m.over(1)
			field(m, "change_time", &n.ChangeTime, column)
			requireTime(m, n.ChangeTime)
		}
	case *logical.TableLookup:
		tableLookupFields(m, n)
	case *logical.ChangelogNormalize:
		field(m, "key", &n.Key, columns)
		field(m, "deleted", &n.Deleted, column)
		field(m, "partition", &n.Partition, column)
		field(m, "time", &n.Time, column)
		label(m, "at", &n.Place, position)
		requireTime(m, n.Time)
		m.require(!m.decoding || m.err != nil || m.scope.columns[n.Deleted].Type.Kind == table.Bool && m.scope.columns[n.Partition].Type.Kind == table.Int32,
			"the metadata of an upsert has the wrong types")
	case *logical.Rank:
		field(m, "function", &n.Name, oneOf("row_number", "rank", "dense_rank"))
		field(m, "partition", &n.Partition, columns)
		field(m, "order_by", &n.Keys, sortKeys(column))
		field(m, "limit", &n.Limit, natural)
		field(m, "unnumbered", &n.Unnumbered, boolean)
		field(m, "window_keys", &n.WindowKeys, watermarkKeys(len(n.Partition)))
		field(m, "keep_first", &n.KeepFirst, boolean)
		label(m, "at", &n.Place, position)
	case *logical.Over:
		field(m, "partition", &n.Partition, columns)
		field(m, "order_by", &n.Keys, sortKeys(column))
		field(m, "functions", &n.Functions, listOf(optional(messageOf(windowFunctionFields))))
		field(m, "window_keys", &n.WindowKeys, watermarkKeys(len(n.Partition)))
		label(m, "at", &n.Place, position)
		timeOrderField(m, &n.Order, n.Keys)
		label(m, "recompute", &n.Recompute, boolean)
	case *logical.TimeSort:
		field(m, "partition", &n.Partition, columns)
		field(m, "order_by", &n.Keys, sortKeys(column))
		label(m, "at", &n.Place, position)
		requireTimeKey(m, n.Keys)
	case *logical.MatchRecognize:
		matchFields(m, n)
	case *logical.CurrentWatermark:
		field(m, "time", &n.Column, column)
		requireTime(m, n.Column)
	case *logical.Sort:
		field(m, "order_by", &n.Keys, sortKeys(column))
		field(m, "limit", &n.Limit, integer)
		field(m, "offset", &n.Offset, natural)
		field(m, "visible", &n.Visible, index(len(m.scope.columns)+1))
		label(m, "at", &n.Place, position)
	default:
		m.fail("%T has no stored form", n)
	}
	for i, hint := range logical.TTLHints(n) {
		if i == 0 {
			field(m, "ttl_hint", hint, integer)
		} else {
			field(m, "right_ttl_hint", hint, integer)
		}
	}
}

func tableLookupFields(m *message, n *logical.TableLookup) {
	field(m, "left_keys", &n.LeftKeys, exprs)
	field(m, "outer", &n.Outer, boolean)
	label(m, "at", &n.Place, position)
	field(m, "scan", n.Table, messageOf(scanFields))
	m.require(n.Table.Table != nil, "a lookup has no table")
	if m.err != nil {
		return
	}
	m.scope = scope{columns: n.Table.Columns()}
	field(m, "items", &n.Items, items)
	if m.err != nil {
		return
	}
	m.scope = scope{columns: n.Join().Right.Columns()}
	field(m, "right_keys", &n.RightKeys, exprs)
	m.require(len(n.LeftKeys) == len(n.RightKeys) && len(n.LeftKeys) > 0, "the sides of a lookup have different numbers of keys, or none")
	m.scope = scope{columns: slices.Concat(m.inputs[0].columns, m.scope.columns)}
	field(m, "residual", &n.Residual, optionalExpr)
}

func scanFields(m *message, n *logical.Scan) {
	field(m, "name", &n.Name, text)
	field(m, "table", &n.From, optional(tableReference))
	label(m, "at", &n.Place, position)
	m.require(n.From != nil, "a scan has no table")
	if n.From == nil && !m.decoding {
		m.runtimeObject("table", n.Table)
	}
	var read []table.Column
	if !m.decoding {
		read = n.Columns()
	}
	// Scans that differ only in their columns can be merged, so the columns are not part of the structure.
	label(m, "columns", &read, listOf(columnDefinition))
	if m.decoding {
		n.Table = &storedTable{read}
		for i := range read {
			n.Projection = append(n.Projection, i)
		}
	}
	m.scope = scope{columns: read}
	if m.numbering != nil {
		m.scope.values = m.numbering.values(n, 0, nil, len(read))
	}
	field(m, "predicates", &n.Predicates, listOf(messageOf(func(m *message, p *logical.ScanPredicate) {
		exact := p.Support == table.Exact
		field(m, "columns", &p.Columns, listOf(columnDefinition))
		output := m.scope
		m.scope = scope{columns: p.Columns}
		for i := 0; i < len(p.Columns) && m.numbering != nil; i++ {
			m.scope.values = append(m.scope.values, m.numbering.number(p.Columns[i].Name))
		}
		field(m, "expression", &p.Expr, expr)
		m.scope = output
		field(m, "exact", &exact, boolean)
		if m.decoding {
			p.Support = table.Inexact
			if exact {
				p.Support = table.Exact
			}
		}
	})))
	field(m, "limit", &n.Limit, natural)
}

func joinKeyFields(m *message, left, right *[]logical.Expr) {
	m.over(0)
	field(m, "left_keys", left, exprs)
	m.over(1)
	field(m, "right_keys", right, exprs)
	m.require(len(*left) == len(*right), "the inputs of a join have different numbers of keys")
}

func joinTimeFields(m *message, times *[2]int) {
	m.over(0)
	field(m, "left_time", &times[0], column)
	m.over(1)
	field(m, "right_time", &times[1], column)
}

func tableFunctionFields(m *message, f *logical.TableFunction) {
	field(m, "function", &f.Name, text)
	field(m, "arguments", &f.Args, exprs)
	field(m, "columns", &f.Columns, listOf(columnDefinition))
}

func windowFunctionFields(m *message, f *logical.WindowFunction) {
	field(m, "function", &f.Name, text)
	field(m, "arguments", &f.Args, columns)
	field(m, "aggregate", &f.Aggregate, optional(messageOf(aggregateCallFields)))
	field(m, "frame", &f.Frame.Kind, oneOf("", "rows", "groups", "range"))
	bound := messageOf(func(m *message, b *logical.FrameBound) {
		field(m, "unbounded", &b.Unbounded, boolean)
		field(m, "offset", &b.Offset, integer)
		field(m, "column", &b.Column, integer)
		if b.Column >= 0 && f.Frame.Kind == "range" && !b.Unbounded {
			m.require(b.Column < len(m.scope.columns), "index out of range")
			if m.numbering != nil {
				field(m, "value", &b.Column, column)
			}
		}
	})
	field(m, "from", &f.Frame.From, bound)
	field(m, "to", &f.Frame.To, bound)
	field(m, "ignore_nulls", &f.IgnoreNulls, boolean)
	field(m, "distance", &f.Distance, integer)
	field(m, "type", &f.DataType, dataType)
	label(m, "at", &f.Place, position)
}
