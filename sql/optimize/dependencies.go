package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// keyedTable is a table of a database, which may enforce a primary key and have indexes.
type keyedTable interface {
	// EnforcedKey returns the columns in which no two rows of a scan are equal, or nil.
	EnforcedKey() []int
}

// attribute identifies the values of a column, or the identity of the rows, of some node of a plan. Two columns with the
// same attribute are identical in each row.
type attribute int

// dependency states that rows which are equal in some attributes are equal in others. NULL equals NULL.
type dependency struct{ from, to []attribute }

// attributes describes the output of a node.
type attributes struct {
	row     attribute
	columns []attribute
}

// dependencies collects the functional dependencies of a plan. They follow from its operators and from enforced keys,
// never from statistics.
type dependencies struct {
	last      attribute
	known     []dependency
	constants map[attribute]logical.Expr
}

func dependenciesOf(n logical.Node) (*dependencies, attributes) {
	d := &dependencies{constants: map[attribute]logical.Expr{}}
	return d, d.of(n)
}

func (d *dependencies) add(from []attribute, to ...attribute) {
	d.known = append(d.known, dependency{slices.Clone(from), slices.Clone(to)})
}

func (d *dependencies) fresh() attribute {
	d.last++
	return d.last
}

// rows describes new rows with width columns, of which the first ones are given.
func (d *dependencies) rows(width int, first []attribute) attributes {
	a := attributes{row: d.fresh(), columns: slices.Clone(first)}
	for len(a.columns) < width {
		a.columns = append(a.columns, d.fresh())
	}
	d.add([]attribute{a.row}, a.columns...)
	return a
}

func (a attributes) at(columns []int) (some []attribute) {
	for _, c := range columns {
		some = append(some, a.columns[c])
	}
	return some
}

// exprs returns the attributes of some expressions.
func (d *dependencies) exprs(in attributes, all []logical.Expr) []attribute {
	out := make([]attribute, len(all))
	for i, e := range all {
		if c, ok := e.(*logical.Column); ok {
			out[i] = in.columns[c.Index]
			continue
		}
		out[i] = d.fresh()
		d.add([]attribute{in.row}, out[i])
		if dependsOnEquality(e) {
			d.add(in.at(logical.ColumnsOf(e)), out[i])
		}
		if logical.IsConst(e) {
			d.constants[out[i]] = e
		}
	}
	return out
}

func (d *dependencies) of(n logical.Node) attributes {
	switch n := n.(type) {
	case *logical.Scan:
		return d.scan(n)
	case *logical.Filter:
		return d.filter(n)
	case *logical.Project:
		in := d.of(n.Input)
		return attributes{in.row, d.exprs(in, exprsOf(n.Items))}
	case *logical.Aggregate: // The attributes of the input stay valid, as those of any one row of each group.
		keys := d.exprs(d.of(n.Input), exprsOf(n.Keys))
		out := d.rows(len(keys)+len(n.Aggregates), keys)
		d.add(keys, out.row)
		return out
	case *logical.Rank:
		in := d.of(n.Input)
		if n.Name == "row_number" && n.Limit == 1 {
			d.add(in.at(n.Partition), in.row)
		}
		in.columns = append(in.columns, d.fresh())
		return in
	case *logical.Join:
		if !n.PadsWithNull(0) {
			return d.join(n)
		}
	}
	return d.rows(len(n.Columns()), nil)
}

func (d *dependencies) scan(n *logical.Scan) attributes {
	out := d.rows(len(n.Projection), nil)
	t, ok := n.Table.(keyedTable)
	if !ok {
		return out
	}
	var key []int
	for _, c := range t.EnforcedKey() {
		if !equalMeansIdentical(n.Table.Schema().Columns[c].Type) { // The table may compare other values by their bytes.
			return out
		}
		key = append(key, slices.Index(n.Projection, c))
	}
	if len(key) > 0 && !slices.Contains(key, -1) {
		d.add(out.at(key), out.row)
	}
	return out
}

func (d *dependencies) filter(n *logical.Filter) attributes {
	in := d.of(n.Input)
	for _, e := range logical.Conjuncts(n.Predicate) {
		if r, ok := restrictionOf(e); ok && r.test.Name == "=" && identicalIfEqual(r.test.Args[0], r.test.Args[1]) {
			d.add(nil, in.columns[r.column])
			d.constants[in.columns[r.column]] = r.test.Args[1]
		}
	}
	return in
}

func identicalIfEqual(a, b logical.Expr) bool {
	return equalMeansIdentical(a.Type()) && a.Type().Equal(b.Type())
}

func (d *dependencies) join(n *logical.Join) attributes {
	left := d.of(n.Left)
	if n.Kind == logical.Semi || n.Kind == logical.Anti {
		return left
	}
	if n.Kind == logical.Left { // Padding breaks the dependencies of the right input.
		out := d.rows(len(n.Columns()), left.columns)
		if isUnique(n.Right, n.RightKeys) {
			d.add([]attribute{left.row}, out.row)
		}
		return out
	}
	right := d.of(n.Right)
	leftKeys := d.exprs(left, n.LeftKeys)
	for i, rightKey := range d.exprs(right, n.RightKeys) {
		d.add(leftKeys[i:i+1], rightKey)
		d.add([]attribute{rightKey}, leftKeys[i])
		if c, ok := n.RightKeys[i].(*logical.Column); ok && identicalIfEqual(c, n.LeftKeys[i]) {
			right.columns[c.Index] = leftKeys[i]
		}
	}
	out := d.rows(0, slices.Concat(left.columns, right.columns))
	d.add([]attribute{left.row, right.row}, out.row)
	return out
}

// determine reports whether rows that are equal in some attributes are equal in another.
func (d *dependencies) determine(from []attribute, to attribute) bool {
	closure := make([]bool, d.last+1)
	for _, a := range from {
		closure[a] = true
	}
	for grown := true; grown && !closure[to]; {
		grown = false
		for _, known := range d.known {
			if slices.ContainsFunc(known.from, func(a attribute) bool { return !closure[a] }) {
				continue
			}
			for _, a := range known.to {
				grown = grown || !closure[a]
				closure[a] = true
			}
		}
	}
	return closure[to]
}

// isUnique reports whether no two rows of n can have the same key.
func isUnique(n logical.Node, key []logical.Expr) bool {
	d, out := dependenciesOf(n)
	return d.determine(d.exprs(out, key), out.row)
}
