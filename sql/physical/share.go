package physical

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// shareSubplans turns the trees of some statements into a DAG in which equal sub-plans are one node, so that a CTE, a
// view or a source that is referenced several times is evaluated once. In the result, a node with several parents is
// shared.
//
// It runs after the optimizer, which treats each reference separately. References into which different predicates were
// pushed therefore stay separate above the point where they differ. References that were pruned to different columns
// are merged into a node with the union of these columns, from which each parent projects its own.
func (b *builder) shareSubplans(roots []logical.Node) []logical.Node {
	if !repeatsLeaf(roots) {
		return roots
	}
	s := &sharer{builder: b, numbering: numbering{map[any]int{}}, classes: map[int][]*reference{}}
	s.findEventTimes(roots)
	var references []*reference
	for _, root := range roots {
		references = append(references, s.reference(root))
	}
	// A class has a higher number than the classes of its inputs, so parents are grouped before their children.
	for _, class := range slices.Backward(slices.Sorted(maps.Keys(s.classes))) {
		s.group(s.classes[class])
	}
	shared := make([]logical.Node, len(roots))
	for i, r := range references {
		shared[i] = s.exactly([]*reference{r}, r.values).node
	}
	return shared
}

// repeatsLeaf reports whether two leaves may be equal, without which no larger sub-plans are.
func repeatsLeaf(roots []logical.Node) (repeats bool) {
	seen := map[string]bool{}
	for _, root := range roots {
		logical.Walk(root, func(n logical.Node) {
			if len(n.Children()) > 0 {
				return
			}
			name := ""
			if scan, ok := n.(*logical.Scan); ok {
				name = scan.Name
			}
			repeats, seen[name] = repeats || seen[name], true
		})
	}
	return repeats
}

type sharer struct {
	*builder
	numbering
	classes    map[int][]*reference  // the references other than projections, from left to right
	eventTimes map[*logical.Scan]int // numbers that are equal if two scans generate the same watermarks
}

// reference is one occurrence of a logical node in a tree.
type reference struct {
	relation
	class    int
	children []*reference

	projections []*reference         // the projections whose core this is
	computed    map[logical.Expr]int // the value numbers of expressions over the columns, as far as they were needed

	core      *reference // the reference itself, or its nearest descendant that is not a projection
	parent    *reference // the nearest ancestor that is not a projection, or nil
	position  int        // the input of parent that leads here
	unbounded bool
	reduced   bool   // whether its rows have passed through an aggregation
	group     *group // nil for a projection
}

// relation is a node with its columns and their value numbers.
type relation struct {
	node    logical.Node
	columns []table.Column
	values  []int
}

// group is a set of references of one class that are evaluated once.
type group struct {
	members []*reference
	stage   int // the build stage that the first member is part of, or 0
	merged  *relation

	extended *relation // see withCommonExpressions
}

// findEventTimes numbers the event times of scans. A source has one event time, so scans with different ones cannot be
// merged. A scan without one joins the first scan of its table that has one, and ignores the watermarks.
func (s *sharer) findEventTimes(roots []logical.Node) {
	s.eventTimes = map[*logical.Scan]int{}
	first := map[string]int{}
	var scans []*logical.Scan
	for _, root := range roots {
		logical.Walk(root, func(n logical.Node) {
			switch n := n.(type) {
			case *logical.Scan:
				scans = append(scans, n)
			case *logical.Watermark:
				if scan, at := n.Source(); scan != nil {
					values := s.values(scan, 0, nil, len(scan.Projection))
					s.eventTimes[scan] = s.number([2]int64{int64(s.expr(at, values)), n.Delay})
				}
			}
		})
	}
	for _, scan := range scans {
		if first[scan.Name] == 0 {
			first[scan.Name] = s.eventTimes[scan]
		}
	}
	for _, scan := range scans {
		if s.eventTimes[scan] == 0 {
			s.eventTimes[scan] = first[scan.Name]
		}
	}
}

// reference numbers a tree.
func (s *sharer) reference(n logical.Node) *reference {
	_, projection := n.(*logical.Project)
	r := &reference{}
	r.core = r
	var classes []int
	var inputs []*relation
	for i, child := range n.Children() {
		c := s.reference(*child)
		if projection {
			r.core = c.core
		} else {
			c.core.parent = r
			c.core.position = i
		}
		r.children = append(r.children, c)
		r.unbounded = r.unbounded || c.unbounded
		r.reduced = r.reduced || c.reduced && i == 0
		classes = append(classes, c.class)
		inputs = append(inputs, &c.relation)
	}
	if _, ok := n.(*logical.Aggregate); ok {
		r.reduced = true
	}
	extra := 0
	if scan, ok := n.(*logical.Scan); ok {
		extra, r.unbounded = s.eventTimes[scan], logical.HasUnboundedInput(scan)
	} else if s.Checkpoints && r.unbounded && s.Sharing == ShareReferences {
		extra = s.positionOfState(n)
	}
	if a, ok := n.(*logical.Aggregate); ok && r.unbounded && len(a.Aggregates) == 0 {
		extra = 1 // It is append-only, which it would not be with the calls of another reference.
	}
	if projection {
		r.class, r.core.projections = classes[0], append(r.core.projections, r)
	} else {
		r.class = s.class(n, classes, valuesOf(inputs), extra)
		if stages := r.projectedStages(); len(stages) > 0 {
			r.class = s.number(fmt.Sprint("stages", r.class, stages))
		}
		s.classes[r.class] = append(s.classes[r.class], r)
	}
	r.relation = s.relate(n, r.class, inputs)
	return r
}

// positionOfState numbers the position in the text of a node that has state over a stream, and returns 0 for other nodes.
func (s *sharer) positionOfState(n logical.Node) int {
	switch n.(type) {
	case *logical.Aggregate, *logical.Join, *logical.TemporalJoin, *logical.Rank, *logical.Over, *logical.SessionWindow,
		*logical.TimeSort, *logical.MatchRecognize:
		return s.number(n.(interface{ At() parse.Place }).At())
	}
	return 0
}

// projectedStages returns the build stages that the projections directly below a reference read. References that differ
// in them are not merged: one of the references may be part of such a stage, which would then wait for itself.
func (r *reference) projectedStages() (stages []int) {
	for _, c := range r.children {
		for ; c.isProjection(); c = c.children[0] {
			for _, item := range c.node.(*logical.Project).Items {
				stages = logical.UnionOf(stages, logical.BuildsOf(item.Expr))
			}
		}
	}
	return stages
}

// relate returns the relation of a node whose inputs are known.
func (s *sharer) relate(n logical.Node, class int, inputs []*relation) relation {
	var rows []logical.Node
	for _, in := range inputs {
		rows = append(rows, &Row{in.columns})
	}
	columns := withChildren(n, rows).Columns()
	return relation{n, columns, s.values(n, class, valuesOf(inputs), len(columns))}
}

func valuesOf(inputs []*relation) (values [][]int) {
	for _, in := range inputs {
		values = append(values, in.values)
	}
	return values
}

func (r *reference) isProjection() bool { return r.core != r }

// group decides which references of a class are evaluated together.
func (s *sharer) group(references []*reference) {
	type key struct {
		parent    *group
		position  int
		statement *reference
		stage     int
	}
	groups := map[key]*group{}
	for _, r := range references {
		var k key
		switch {
		case r.volatile(): // Whatever that costs, all references must see the same values.
		case s.worthSharing(r):
			if _, build := r.node.(*logical.HashBuild); !build && !r.reduced {
				k.stage = r.stage() // Rows that two stages share must be stored, which costs more than a scan.
			}
		case r.parent != nil: // It is still evaluated only once for a shared parent.
			k = key{parent: r.parent.group, position: r.position}
		default:
			k = key{statement: r}
		}
		if groups[k] == nil {
			groups[k] = &group{stage: r.stage()}
		}
		r.group = groups[k]
		r.group.members = append(r.group.members, r)
	}
}

// stage returns the build stage that evaluates a reference whose parent has been grouped, or 0.
func (r *reference) stage() int {
	if r.parent == nil {
		return 0
	}
	if build, ok := r.parent.node.(*logical.HashBuild); ok {
		return build.Number
	}
	return r.parent.group.stage
}

// worthSharing reports whether a reference is merged with all others of its class.
func (s *sharer) worthSharing(r *reference) bool {
	switch r.node.(type) {
	case *logical.HashBuild:
		return true
	case *logical.Values:
		return false
	}
	if _, scan := r.node.(*logical.Scan); s.Sharing == ShareNothing && !scan {
		return false
	}
	// After an edit, a bounded input of a streaming job is read again for an operator that starts from empty state. If
	// the input were shared, its other consumers would have to be reset too.
	return r.unbounded || !s.unbounded || !s.Checkpoints
}

// merged returns the node that evaluates a group. It has the columns of all members.
func (s *sharer) merged(g *group) *relation {
	if g.merged != nil {
		return g.merged
	}
	first := g.members[0]
	inputs := make([]*relation, len(first.children))
	children := make([]logical.Node, len(first.children))
	for i := range inputs {
		var references []*reference
		for _, r := range g.members {
			references = append(references, r.children[i])
		}
		inputs[i] = s.exactly(references, s.inputValues(g, i))
		children[i] = inputs[i].node
	}
	// Each input starts with the columns that it has in the first member, so that member's column indexes stay valid.
	n := withChildren(first.node, children)
	switch n := n.(type) {
	case *logical.Scan:
		for _, r := range g.members[1:] {
			n.Projection = appendNew(slices.Clip(n.Projection), r.node.(*logical.Scan).Projection)
		}
	case *logical.Aggregate:
		n.Aggregates = slices.Clip(n.Aggregates)
		eachNewColumn(g.members, func(r *reference, c int) {
			a := *r.node.(*logical.Aggregate).Aggregates[c-len(n.Keys)]
			a.Arg, a.Filter = translate(a.Arg, r.children[0], inputs[0]), translate(a.Filter, r.children[0], inputs[0])
			n.Aggregates = append(n.Aggregates, &a)
		})
	case *logical.Join:
		width := len(first.children[0].columns)
		n.Residual = mapColumns(n.Residual, func(c int) int {
			if c < width {
				return c
			}
			return c - width + len(inputs[0].columns)
		})
	}
	g.merged = new(s.relate(n, first.class, inputs))
	return g.merged
}

// eachNewColumn calls f for the first occurrence of each value that the first reference does not have.
func eachNewColumn(references []*reference, f func(r *reference, column int)) {
	seen := map[int]bool{}
	for i, r := range references {
		for c, value := range r.values {
			if !seen[value] && i > 0 {
				f(r, c)
			}
			seen[value] = true
		}
	}
}

// inputValues returns the columns of one input of a merged node: those of the first member, then those that the other
// members add.
func (s *sharer) inputValues(g *group, input int) []int {
	values := slices.Clone(g.members[0].children[input].values)
	if _, ok := g.members[0].node.(*logical.Union); ok { // The columns of all inputs must stay aligned.
		eachNewColumn(g.members, func(r *reference, c int) { values = append(values, r.children[input].values[c]) })
		return values
	}
	var more []int
	for _, r := range g.members[1:] {
		more = append(more, r.children[input].values...)
	}
	return appendNew(values, more)
}

// exactly returns a node that evaluates some references of one group, or projections of them, and has the given
// columns. The first of these are the columns of the first reference.
func (s *sharer) exactly(references []*reference, values []int) *relation {
	projects := slices.ContainsFunc(references, (*reference).isProjection)
	in := s.below(references)
	if !projects && slices.Equal(in.values, values) {
		return in
	}
	// items has an expression over in for each value. Projections are merged one level at a time.
	var own []logical.Item
	items, available := map[int]logical.Item{}, logical.Identity(in.columns)
	for i, r := range references {
		for c, value := range r.values {
			if _, known := items[value]; known && i > 0 {
				continue
			}
			item := logical.Item{Name: r.columns[c].Name}
			if p, ok := r.node.(*logical.Project); ok {
				item.Expr = s.translateItem(p.Items[c].Expr, r.children[0], in)
			} else {
				item.Expr = available[in.find(value, c)].Expr
			}
			items[value] = item
			if i == 0 {
				own = append(own, item)
			}
		}
	}
	for _, value := range values[len(own):] {
		item, known := items[value]
		if !known { // It is a common expression, which a projection further up uses.
			item = available[slices.Index(in.values, value)]
		}
		own = append(own, item)
	}
	return new(s.relate(&logical.Project{Input: in.node, Items: own}, references[0].class, []*relation{in}))
}

// below returns a node that has at least the input columns of those references that are projections, and the columns
// of the others.
func (s *sharer) below(references []*reference) *relation {
	g, inputs := references[0].core.group, slices.Clone(references)
	for i, r := range references {
		if r.isProjection() {
			inputs[i] = r.children[0]
		}
	}
	switch {
	case !slices.ContainsFunc(references, (*reference).isProjection):
		return s.merged(g)
	case !slices.ContainsFunc(inputs, (*reference).isProjection):
		return s.withCommonExpressions(g)
	}
	more := slices.Clone(s.commonValues(g))
	for _, r := range inputs[1:] {
		more = append(more, r.values...)
	}
	return s.exactly(inputs, appendNew(slices.Clone(inputs[0].values), more))
}

// find returns the index of the column that has a value, preferring the given index.
func (r *relation) find(value, preferred int) int {
	if preferred < len(r.values) && r.values[preferred] == value {
		return preferred
	}
	return slices.Index(r.values, value)
}

// translate converts an expression over the columns of from into one over those of to.
func translate(e logical.Expr, from *reference, to *relation) logical.Expr {
	return mapColumns(e, func(c int) int { return to.find(from.values[c], c) })
}

// mapColumns changes the column indexes of an expression, which may be nil.
func mapColumns(e logical.Expr, f func(int) int) logical.Expr {
	if e == nil {
		return nil
	}
	return logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		c, ok := e.(*logical.Column)
		if !ok {
			return e, false
		}
		moved := *c
		moved.Index = f(c.Index)
		return &moved, true
	})
}
