package physical

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
)

// Output is the optimized logical plan of one statement, and the destination of its rows.
type Output struct {
	Node logical.Node
	Sink Sink
}

// Options configure [Build].
type Options struct {
	// Checkpoints indicates that the job may be restored from a checkpoint.
	Checkpoints bool
	// Sharing selects the stateful operators that a streaming job with checkpoints evaluates only once.
	Sharing Sharing
	// StateTTL applies to the operators without a hint. Default: state does not expire.
	StateTTL time.Duration
	// Legacy is set for a job that was stored without a physical plan. It returns the id that was stored for a logical
	// node. The plan then shares only the sub-plans that such a job has shared, and has the same state ids.
	Legacy func(logical.Node) string
}

// Sharing says which equal sub-plans become one. A shared operator has the columns of all its consumers and one state for
// them, so an edit of one consumer may affect the others. Sources are always shared.
type Sharing uint8

// The kinds of sharing.
const (
	ShareReferences Sharing = iota // the references to one CTE or view
	ShareEqual                     // also equal sub-plans that are written separately, as in other jobs
	ShareNothing
)

// Build chooses the operators for some statements, which run as one job. It does not modify the logical plans.
func Build(outputs []Output, o Options) (*Plan, error) {
	b := &builder{Options: o, plan: &Plan{Checkpoints: o.Checkpoints}, built: map[logical.Node]*Operator{}, ids: map[string]int{},
		stages: map[int]*Operator{}}
	roots := make([]logical.Node, len(outputs))
	for i, out := range outputs {
		roots[i] = out.Node
		b.unbounded = b.unbounded || logical.HasUnboundedInput(out.Node)
	}
	if o.Legacy == nil {
		roots = b.shareSubplans(roots)
	}
	for i, root := range roots {
		var err error
		if b.analysis, err = logical.Analyze(root); err != nil {
			return nil, err
		}
		if o.Legacy != nil {
			b.legacy = newLegacySharing(root)
		}
		in, err := b.root(root)
		if err != nil {
			return nil, err
		}
		b.sink(in, outputs[i].Sink)
	}
	if o.Legacy == nil {
		b.plan.removeProjections()
		b.plan.chooseSlices()
		b.plan.assignTTL(o.StateTTL.Microseconds())
	}
	b.scheduleStages()
	b.plan.shareWindowExchanges()
	return b.plan, nil
}

// builder holds the state of one call of Build.
type builder struct {
	Options
	plan      *Plan
	unbounded bool              // whether any statement reads an unbounded table
	analysis  *logical.Analysis // of the current statement
	// built has the latest operator for each logical node. After shareSubplans, a node with several parents is shared.
	built  map[logical.Node]*Operator
	ids    map[string]int    // how often each state id has been used
	stages map[int]*Operator // the HashBuild operators by their numbers
	legacy *legacySharing    // nil unless Options.Legacy is set
}

// transient reports whether operators may hold their data outside the engine's state.
func (b *builder) transient() bool { return !b.Checkpoints && !b.unbounded }

// root builds the outermost node of a statement, which is the only one that may be a sort.
func (b *builder) root(n logical.Node) (*Operator, error) {
	s, ok := n.(*logical.Sort)
	if !ok {
		return b.node(n)
	}
	o, err := b.operator(Sort, s, Single)
	if err != nil {
		return nil, err
	}
	if in := o.Inputs[0].From; in.Retracting() {
		what, _ := in.RetractionCause()
		return nil, parse.Errorf(s.Place, "limit", "returns the first rows that arrive, but these may be retracted by %s", what).
			Instead("add an ORDER BY clause").WithState(parse.FeatureNotSupported)
	}
	if len(s.Keys) == 0 {
		o.Kind = Limit
	} else {
		o.Parallelism = 1
		o.Transient = b.transient()
	}
	return b.add(o, n), nil
}

// node returns the operator that computes a logical node, and adds it and its inputs to the plan if they are new.
func (b *builder) node(n logical.Node) (o *Operator, err error) {
	if b.legacy != nil {
		o, err = b.legacyNode(n)
	} else if o = b.built[n]; o == nil {
		o, err = b.choose(n)
	}
	b.built[n] = o
	return o, err
}

// choose selects the implementation of a logical node.
func (b *builder) choose(n logical.Node) (*Operator, error) {
	switch n := n.(type) {
	case *logical.Scan:
		return b.simple(TableScan, n, Forward)
	case *logical.Watermark:
		return b.watermark(n)
	case *logical.Values:
		return b.simple(Values, n, Forward)
	case *logical.Filter:
		return b.simple(Filter, n, Forward)
	case *logical.Project:
		return b.simple(Project, n, Forward)
	case *logical.Union:
		return b.union(n)
	case *logical.Expand:
		return b.simple(Expand, n, Forward)
	case *logical.ProjectSet:
		return b.simple(ProjectSet, n, Forward)
	case *logical.TimeWindow:
		return b.simple(WindowAssign, n, Forward)
	case *logical.SessionWindow:
		return b.simple(SessionWindow, n, exchangeBy(len(n.Partition)))
	case *logical.ExtremumFilter:
		return b.simple(ExtremumFilter, n, Forward)
	case *logical.TemporalFilter:
		return b.temporalFilter(n)
	case *logical.MaterializeExprs:
		return b.materializeExprs(n)
	case *logical.WindowOrder:
		return b.simple(WindowOrder, n, Hash)
	case *logical.Aggregate:
		return b.aggregate(n)
	case *logical.Join:
		return b.join(n)
	case *logical.HashBuild:
		return b.hashBuild(n)
	case *logical.Subquery:
		return b.subquery(n)
	case *logical.TemporalJoin:
		return b.simple(TemporalJoin, n, Hash)
	case *logical.TableLookup:
		return b.simple(TableLookup, n, Forward)
	case *logical.ChangelogNormalize:
		return b.simple(ChangelogNormalize, n, Hash)
	case *logical.Rank:
		return b.rank(n)
	case *logical.TimeSort:
		return b.timeSort(n)
	case *logical.MatchRecognize:
		return b.simple(MatchRecognize, n, exchangeBy(len(n.Partition)))
	case *logical.CurrentWatermark:
		return b.simple(CurrentWatermark, n, Forward)
	case *logical.Over:
		return b.over(n)
	}
	return nil, fmt.Errorf("physical: no operator implements %T in a subquery", n)
}

// exchangeBy returns the exchange that partitions rows by some keys.
func exchangeBy(keys int) Exchange {
	if keys == 0 {
		return Single
	}
	return Hash
}

// simple adds an operator that involves no further choice.
func (b *builder) simple(kind Kind, n logical.Node, x Exchange) (*Operator, error) {
	o, err := b.operator(kind, n, x)
	if err != nil {
		return nil, err
	}
	return b.add(o, n), nil
}

// operator builds the inputs of a node, and returns an operator for it that the caller completes and passes to add.
func (b *builder) operator(kind Kind, n logical.Node, x Exchange) (*Operator, error) {
	o := &Operator{Kind: kind}
	var rows []logical.Node
	for _, child := range n.Children() {
		in, err := b.node(*child)
		if err != nil {
			return nil, err
		}
		o.Inputs = append(o.Inputs, Input{in, x})
		rows = append(rows, &Row{in.Columns()})
	}
	o.Node = withChildren(n, rows)
	return o, nil
}

// add derives the properties and the state id of the operator that computes n, and appends it to the plan.
func (b *builder) add(o *Operator, n logical.Node) *Operator {
	o.setStreamProperties(b.analysis.Of(n))
	o.deriveKeys()
	return b.append(o, n)
}

// append adds an operator whose properties are set. n is nil if the operator has no logical counterpart.
func (b *builder) append(o *Operator, n logical.Node) *Operator {
	if len(o.Inputs) > 0 && o.Inputs[0].Exchange == Forward {
		o.Parallelism = o.Inputs[0].From.Parallelism
	}
	o.StateID = b.stateID(o, n)
	b.plan.Operators = append(b.plan.Operators, o)
	return o
}
