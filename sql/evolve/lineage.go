package evolve

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/table"
)

// relation identifies a multiset of rows, and the values in each of its columns. Column hashes are comparable only
// between relations that have the same rows.
type relation struct {
	rows    hash
	columns columns
}

// branch is one path from a stateful operator through stateless ones. The output of a union has several branches.
type branch struct {
	origin *physical.Operator
	// steps are the filters and row expansions on the path, as a sorted set.
	steps []hash
	relation
}

// lineage holds the branches of each operator's output.
type lineage map[*physical.Operator][]branch

// stateful reports whether an operator has state in checkpoints or in an external system.
func stateful(o *physical.Operator) bool { return o.StateID != "" }

func lineageOf(p *physical.Plan) lineage {
	l := lineage{}
	for _, o := range p.Operators {
		if stateful(o) {
			b := branch{origin: o, relation: output(o, l.inputs(o))}
			l[o] = []branch{b.with(pushedPredicates(o)...)}
			continue
		}
		for _, in := range o.Inputs {
			for _, b := range l[in.From] {
				l[o] = append(l[o], b.through(o))
			}
		}
	}
	return l
}

// pushedPredicates returns the conjuncts that a table scan evaluates. They are a filter after the source, whose positions
// do not depend on them.
func pushedPredicates(o *physical.Operator) (all []hash) {
	if scan, ok := o.Node.(*logical.Scan); ok {
		for _, p := range scan.Predicates {
			all = append(all, columns(mapped(p.Columns, tableColumn)).conjuncts(p.Expr)...)
		}
	}
	return all
}

// tableColumn identifies a column of a table.
func tableColumn(c table.Column) hash { return hashOf("column", c.Name, c.Type.String()) }

// of returns the output of a stateful operator.
func (l lineage) of(o *physical.Operator) relation { return l[o][0].relation }

func (l lineage) inputs(o *physical.Operator) []relation {
	return mapped(o.Inputs, func(in physical.Input) relation { return unionOf(l[in.From]) })
}

// id identifies the rows at the end of the branch.
func (b branch) id() hash { return hashOf(b.rows, b.steps) }

// unionOf returns the rows of all branches, whatever their order.
func unionOf(branches []branch) relation {
	if len(branches) == 1 {
		return relation{branches[0].id(), branches[0].columns}
	}
	all := mapped(branches, func(b branch) relation { return relation{b.id(), b.columns} })
	slices.SortFunc(all, func(a, b relation) int {
		return cmp.Or(cmp.Compare(a.rows, b.rows), slices.Compare(sorted(a.columns), sorted(b.columns)),
			slices.Compare(a.columns, b.columns))
	})
	out := relation{rows: hashOf("union", mapped(all, func(r relation) hash { return r.rows }))}
	for i := range all[0].columns {
		out.columns = append(out.columns, hashOf("union", mapped(all, func(r relation) hash { return r.columns[i] })))
	}
	return out
}

// through extends the branch by a stateless operator.
func (b branch) through(o *physical.Operator) branch {
	c := b.columns
	switch n := o.Node.(type) {
	case *logical.Union:
	case *logical.Project:
		b.columns = mapped(n.Items, func(item logical.Item) hash {
			if item.Name == paddingName {
				return padding
			}
			return c.expr(item.Expr)
		})
	case *logical.Filter:
		b = b.with(c.conjuncts(n.Predicate)...)
	case *logical.ExtremumFilter:
		var time hash
		if n.Size != 0 {
			time = c[n.Time]
		}
		b = b.with(hashOf(sorted(mapped(n.Keys, c.expr)), time, c.rest(n, "Keys", "Time")))
	case *logical.TimeWindow:
		b = b.expanded(o, hashOf(c[n.Column], c.rest(n, "Column")))
	case *logical.CurrentWatermark:
		b.columns = appended(c, o, hashOf(o.Kind, c[n.Column]))
	case *logical.TableLookup:
		b = b.lookedUp(n)
	case *logical.ProjectSet:
		b = b.expanded(o, c.rest(n))
	default:
		out := positional(o, []relation{b.relation})
		b = b.with(out.rows)
		b.columns = out.columns
	}
	return b
}

// lookedUp extends the branch by a lookup join, whichever columns it reads.
func (b branch) lookedUp(n *logical.TableLookup) branch {
	stored := columns(mapped(n.Table.Columns(), tableColumn))
	right := columns(mapped(n.Items, func(item logical.Item) hash { return stored.expr(item.Expr) }))
	step := hashOf(n.Table.Name, n.Outer, mapped(n.LeftKeys, b.columns.expr), mapped(n.RightKeys, right.expr),
		sorted(slices.Concat(b.columns, right).conjuncts(n.Residual)))
	for slices.Contains(b.steps, step) {
		step = hashOf(step)
	}
	b.columns = slices.Concat(b.columns, mapped(right, func(c hash) hash { return hashOf(step, c) }))
	return b.with(step)
}

func (b branch) with(steps ...hash) branch {
	b.steps = slices.Compact(sorted(slices.Concat(b.steps, steps)))
	return b
}

// expanded extends the branch by an operator that repeats rows and appends columns. Unlike a filter, it has an effect
// each time that it is applied.
func (b branch) expanded(o *physical.Operator, step hash) branch {
	for slices.Contains(b.steps, step) {
		step = hashOf(step)
	}
	b.columns = appended(b.columns, o, step)
	return b.with(step)
}

// appended returns the columns of an operator whose output begins with the columns of its input.
func appended(input columns, o *physical.Operator, step hash) columns {
	out := slices.Clip(input)
	for i := range len(o.Columns()) - len(input) {
		out = append(out, hashOf(step, i))
	}
	return out
}

// output returns what a stateful operator computes from the given inputs. Its rows cover everything on which the meaning
// of the operator's state depends, but not the state's layout: a matched operator is run as it was stored.
func output(o *physical.Operator, in []relation) relation {
	switch n := o.Node.(type) {
	case *logical.Scan:
		return relation{hashOf("source", o.Identity, o.Unbounded, o.Changelog, n.Limit), mapped(o.Columns(), tableColumn)}
	case *logical.Aggregate:
		c := in[0].columns
		keys := mapped(n.Keys, func(k logical.Item) hash { return c.expr(k.Expr) })
		rows := hashOf(o.Kind, o.Changelog, in[0].rows, sorted(keys), closing(o.WatermarkKeys, keys),
			c.rest(n, "Keys", "Aggregates", "WindowKeys", "InitialRow"))
		return relation{rows, append(keys, mapped(n.Aggregates, func(a *logical.AggregateCall) hash { return hashOf(rows, c.rest(a)) })...)}
	case *logical.Join:
		return joined(o, n, in)
	case *logical.TemporalJoin:
		j := joined(o, n.Join(), in)
		j.rows = hashOf(j.rows, in[0].columns[n.Times[0]], in[1].columns[n.Times[1]], n.Upserts)
		return j
	case *logical.ChangelogNormalize:
		return extended(o, in[0], sorted(mapped(n.Key, in[0].columns.at)))
	case *logical.Rank:
		c := in[0].columns
		keys := mapped(n.Partition, c.at)
		return extended(o, in[0], sorted(keys), closing(o.WatermarkKeys, keys), c.sortKeys(n.Keys),
			c.rest(n, "Partition", "Keys", "WindowKeys"))
	case *logical.SessionWindow:
		c := in[0].columns
		return extended(o, in[0], sorted(mapped(n.Partition, c.at)), c[n.Column], c.rest(n, "Partition", "Column"))
	case *logical.TimeSort:
		return extended(o, in[0], sorted(mapped(n.Partition, in[0].columns.at)), in[0].columns.sortKeys(n.Keys))
	case *logical.Over:
		if o.Kind == physical.TimeOver {
			return timeOver(o, n, in[0])
		}
	case *logical.MatchRecognize:
		return matched(o, n, in[0])
	case *logical.Expand:
		return extended(o, in[0], in[0].columns.rest(n, "InitialRow"))
	case *logical.TemporalFilter, *logical.MaterializeExprs:
		return extended(o, in[0], in[0].columns.rest(n))
	case *logical.WindowOrder: // Whichever column identifies the window, the order is the same.
		return extended(o, in[0], sorted(mapped(n.Key, in[0].columns.expr)))
	}
	return positional(o, in)
}

// extended returns the output of an operator that selects or repeats input rows and may append columns.
func extended(o *physical.Operator, in relation, parameters ...any) relation {
	rows := hashOf(o.Kind, o.Changelog, in.rows, hashOf(parameters...))
	return relation{rows, appended(in.columns, o, rows)}
}

// positional returns the output of an operator about which nothing else is known. It depends on the order of the
// input's columns, to which the operator may refer by index.
func positional(o *physical.Operator, in []relation) relation {
	var all columns
	for _, r := range in {
		all = append(all, r.columns...)
	}
	parameters := hashOf(o.Kind, o.Changelog, o.WatermarkKeys, in)
	if o.Node != nil {
		parameters = hashOf(parameters, all.rest(o.Node))
	}
	if o.Sink != nil { // The names of the target's columns are part of what is written.
		parameters = hashOf(parameters, primaryKey(o), mapped(o.Columns(), func(c table.Column) hash { return hashOf(c.Name) }))
	}
	return relation{parameters, appended(nil, o, parameters)}
}

// primaryKey identifies the key of a sink. The order of its columns matters, because it determines a message's key.
func primaryKey(o *physical.Operator) hash {
	all := o.Columns()
	return hashOf(mapped(o.Sink.Key, func(i int) hash { return hashOf(all[i].Name, all[i].Type.String()) }))
}

// closing identifies the keys on which the watermark closes a window.
func closing(watermarkKeys []logical.WatermarkKey, keys []hash) []hash {
	return sorted(mapped(watermarkKeys, func(k logical.WatermarkKey) hash { return hashOf(keys[k.Key], k.Lag) }))
}

// joined returns the output of a join. Each side is identified by its rows, its keys and its role, not by its position.
func joined(o *physical.Operator, n *logical.Join, in []relation) relation {
	keys := [2][]hash{mapped(n.LeftKeys, in[0].columns.expr), mapped(n.RightKeys, in[1].columns.expr)}
	preserved := [2]bool{n.Kind == logical.Left || n.Kind == logical.Full, n.Kind == logical.Right || n.Kind == logical.Full}
	var sides [2]hash
	for i := range sides {
		role := hashOf(preserved[i], o.Join.BuildSide == i)
		if !symmetric(o) {
			role = hashOf(role, n.Kind, i)
		}
		sides[i] = hashOf(in[i].rows, sorted(keys[i]), role)
	}
	if sides[0] == sides[1] {
		sides[1] = hashOf(sides[1])
	}
	var all columns
	for i, r := range in {
		all = append(all, mapped(r.columns, func(c hash) hash { return hashOf(sides[i], c) })...)
	}
	pairs := make([]hash, len(keys[0]))
	for k := range pairs {
		pairs[k] = hashOf(sorted([]hash{hashOf(sides[0], keys[0][k]), hashOf(sides[1], keys[1][k])}))
	}
	var bounds []hash
	if b := o.Join.Interval; b != nil { // The residual condition determines Lower and Upper.
		bounds = []hash{hashOf(all[b.Columns[0]], b.Lag[0]), hashOf(all[len(in[0].columns)+b.Columns[1]], b.Lag[1])}
	}
	rows := hashOf(o.Kind, o.Changelog, sorted(pairs), sorted(all.conjuncts(n.Residual)), closing(o.Join.WatermarkKeys, pairs),
		sorted(bounds), all.rest(n, "Kind", "LeftKeys", "RightKeys", "Residual", "WindowKeys"))
	return relation{rows, all[:len(o.Columns())]}
}

// symmetric reports whether an operator is a join that can be written with its sides swapped.
func symmetric(o *physical.Operator) bool {
	n, ok := o.Node.(*logical.Join)
	return ok && !n.Lookup && n.Kind != logical.Semi && n.Kind != logical.Anti
}
