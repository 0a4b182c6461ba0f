package physical

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// hashBuild adds the operator of a build stage, unless the plan already has a stage with its number.
func (b *builder) hashBuild(n *logical.HashBuild) (*Operator, error) {
	o := b.stages[n.Number]
	if o == nil {
		var err error
		if o, err = b.simple(HashBuild, n, Broadcast); err != nil {
			return nil, err
		}
		b.stages[n.Number] = o
	}
	if n.KeysOnly { // Its rows go on to the parent.
		return o.Inputs[0].From, nil
	}
	return o, nil
}

func (b *builder) subquery(n *logical.Subquery) (*Operator, error) {
	if _, err := b.node(n.Build); err != nil {
		return nil, err
	}
	return b.node(n.Input)
}

// Stage returns the number of a HashBuild operator, and 0 for any other.
func (o *Operator) Stage() int {
	if n, ok := o.Node.(*logical.HashBuild); ok {
		return n.Number
	}
	return 0
}

// StagesRead returns the numbers of the build stages that the operator's expressions read.
func (o *Operator) StagesRead() []int { return logical.BuildsOf(o.stageExpressions()...) }

// stageExpressions returns those expressions of an operator that may read build stages.
func (o *Operator) stageExpressions() (all []logical.Expr) {
	switch n := o.Node.(type) {
	case *logical.Scan:
		for _, p := range n.Predicates {
			all = append(all, p.Expr)
		}
	case *logical.Filter:
		all = append(all, n.Predicate)
	case *logical.Project:
		for _, item := range n.Items {
			all = append(all, item.Expr)
		}
	}
	return all
}

// rowInputs returns the inputs whose rows the operator receives. A broadcast join receives only its left input.
func (o *Operator) rowInputs() []Input {
	if o.Kind == BroadcastHashJoin {
		return o.Inputs[:1]
	}
	return o.Inputs
}

// stageScheduler makes sure that no row reaches an operator before the build stages that it needs are complete.
//
// Rows are held back where that is free: the sources upstream of the operator wait. That would deadlock if such a source
// also fed one of the stages. The rows are then stored in a Buffer, on the edge where the two paths diverge.
type stageScheduler struct {
	*builder
	// next has the edges of the wait-for graph: from an operator to its consumers, and from a stage to those that wait.
	next    map[*Operator][]*Operator
	waiting map[*Operator][]int
}

func (b *builder) scheduleStages() {
	if len(b.stages) == 0 {
		return
	}
	s := &stageScheduler{builder: b, next: map[*Operator][]*Operator{}, waiting: map[*Operator][]int{}}
	operators := slices.Clone(b.plan.Operators)
	for _, o := range operators {
		for _, in := range o.rowInputs() {
			s.next[in.From] = append(s.next[in.From], o)
		}
		s.wait(o, o.StagesRead())
		if o.Kind == BroadcastHashJoin {
			s.wait(o, []int{o.Inputs[1].From.Stage()})
		}
	}
	for _, o := range slices.Backward(operators) {
		if len(o.Inputs) == 0 {
			o.Await = s.waiting[o]
		}
		for i := range o.rowInputs() {
			s.holdBack(&o.Inputs[i], s.waiting[o])
		}
	}
	s.sort()
}

func (s *stageScheduler) wait(o *Operator, stages []int) {
	for _, number := range stages {
		if !slices.Contains(s.waiting[o], number) {
			s.next[s.stages[number]] = append(s.next[s.stages[number]], o)
		}
	}
	s.waiting[o] = logical.UnionOf(s.waiting[o], stages)
}

// holdBack delays the rows of an input until some stages are complete.
func (s *stageScheduler) holdBack(in *Input, stages []int) {
	from := in.From
	if len(stages) == 0 || len(s.next[from]) == 1 {
		s.wait(from, stages)
		return
	}
	downstream := map[*Operator]bool{}
	s.reach(from, downstream)
	if !slices.ContainsFunc(stages, func(number int) bool { return downstream[s.stages[number]] }) {
		s.wait(from, stages)
		return
	}
	in.From = s.append(&Operator{Kind: Buffer, Inputs: []Input{{from, Forward}}, Properties: from.Properties, Await: stages}, nil)
}

func (s *stageScheduler) reach(o *Operator, seen map[*Operator]bool) {
	if !seen[o] {
		seen[o] = true
		for _, next := range s.next[o] {
			s.reach(next, seen)
		}
	}
}

// sort puts every operator after its inputs and after the stages that it waits for. The sinks keep their order.
func (s *stageScheduler) sort() {
	var sorted []*Operator
	seen := map[*Operator]bool{}
	var visit func(o *Operator)
	visit = func(o *Operator) {
		if seen[o] {
			return
		}
		seen[o] = true
		for _, number := range o.Await {
			visit(s.stages[number])
		}
		for _, in := range o.Inputs {
			visit(in.From)
		}
		sorted = append(sorted, o)
	}
	for _, o := range s.plan.Operators {
		visit(o)
	}
	s.plan.Operators = sorted
}

// hasValidStages checks the references to build stages in a decoded plan. Each must be to an earlier operator.
func (p *Plan) hasValidStages() bool {
	stages := map[int]*logical.HashBuild{}
	valid := true
	for _, o := range p.Operators {
		for _, number := range o.Await {
			valid = valid && stages[number] != nil
		}
		for _, e := range o.stageExpressions() {
			logical.Visit(e, func(e logical.Expr) {
				if c, ok := e.(*logical.Call); ok && c.Build != 0 {
					valid = valid && stages[c.Build] != nil && fitsStage(c, stages[c.Build])
				}
			})
		}
		for i, in := range o.Inputs {
			valid = valid && (in.From.Kind == HashBuild) == (o.Kind == BroadcastHashJoin && i == 1)
		}
		switch n := o.Node.(type) {
		case *logical.HashBuild:
			valid = valid && n.Number > 0 && stages[n.Number] == nil
			stages[n.Number] = n
		case *logical.Join:
			if valid && o.Kind == BroadcastHashJoin {
				build := o.Inputs[1].From.Node.(*logical.HashBuild)
				valid = !build.KeysOnly && fitsKey(n.LeftKeys, build) && n.Kind != logical.Right && n.Kind != logical.Full
			}
		}
	}
	return valid
}

func fitsStage(c *logical.Call, build *logical.HashBuild) bool {
	if c.Name == logical.RuntimeFilter {
		return fitsKey(c.Args, build)
	}
	if len(c.Args) != 1 || len(build.Key) > 0 || build.KeysOnly {
		return false
	}
	index, ok := c.Args[0].(*logical.Const)
	if !ok || len(index.Value.Integers) == 0 {
		return false
	}
	columns := build.Columns()
	i := index.Value.Integers[0]
	return i >= 0 && i < int64(len(columns)) && storeOf(columns[i].Type) == storeOf(c.DataType)
}

func fitsKey(key []logical.Expr, build *logical.HashBuild) bool {
	columns := build.Columns()
	return slices.EqualFunc(key, build.Key, func(k logical.Expr, c int) bool { return storeOf(k.Type()) == storeOf(columns[c].Type) })
}
