package aggregate

import (
	"slices"

	"github.com/weirflow/weir/sql/accumulator"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// exchangeForm is what an operator of a bounded aggregation sends or receives: see [physical.Operator.Blocks].
type exchangeForm int

const (
	usesBlocks exchangeForm = iota
	sendsRecords
	receivesRecords
)

// hashLimits are the sizes at which a bounded aggregation changes its method.
type hashLimits struct {
	// A table with tableRows groups or tableBytes bytes is partitioned, because it is much larger than the CPU's cache.
	tableRows  int
	tableBytes int64
	// scatterRows replaces tableRows where a larger table is not expected to merge more rows.
	scatterRows int
	// freeBytes is the size that a table, or the blocks of its partitions, may have without a reservation.
	freeBytes int64
	// batchBytes is the size up to which small partitions are merged together, to keep chunks large.
	batchBytes int64
	// compactionBytes is the size at which the blocks in memory are first merged.
	compactionBytes int64
	// Short blocks are merged together once they have stagedRows rows or batchBytes bytes.
	stagedRows int
}

var defaultLimits = hashLimits{tableRows: 1 << 18, tableBytes: 16 << 20, scatterRows: 1 << 15, freeBytes: 1 << 20, batchBytes: 32 << 10,
	compactionBytes: 16 << 20, stagedRows: 512}

// hashSpec describes a bounded aggregation to one of its two operators. It is immutable.
type hashSpec struct {
	*logical.Aggregate
	form   exchangeForm
	limits hashLimits
	// merged has the positions of the aggregates whose partial states are merged. deferred has those of the others, which
	// need all values of a group, and are computed only when these are complete.
	merged, deferred []int
	groups           setLayout
	// values describes the values for the deferred aggregates. The first of them are nested in groups. The others are the
	// distinct values of a global aggregation, which are partitioned by their own hash.
	values []*setLayout
}

// setLayout describes a [groupSet].
type setLayout struct {
	// tag is the number with which the set's blocks start.
	tag    int
	keys   []table.Type
	calls  []*logical.AggregateCall
	nested []*setLayout
	// list indicates that equal keys are not merged.
	list bool
	// collects indicates that a nested list grows with every input row.
	collects bool
	// members are the positions of the DISTINCT aggregates that share a set of values.
	members []int
}

// hashSpecs returns the specifications of both phases.
func hashSpecs(n *logical.Aggregate, blocks bool) (first, final *hashSpec, err error) {
	if blocks {
		first, err = newHashSpec(n, usesBlocks)
		return first, first, err
	}
	if first, err = newHashSpec(n, sendsRecords); err != nil {
		return nil, nil, err
	}
	final, err = newHashSpec(n, receivesRecords)
	return first, final, err
}

func newHashSpec(n *logical.Aggregate, form exchangeForm) (*hashSpec, error) {
	s := &hashSpec{Aggregate: n, form: form, limits: defaultLimits}
	for j, a := range n.Aggregates {
		if a.Distinct || accumulator.Collects(a) && form != sendsRecords {
			s.deferred = append(s.deferred, j)
		} else {
			s.merged = append(s.merged, j)
		}
	}
	s.groups = setLayout{keys: logical.ColumnTypes(n.Columns()[:len(n.Keys)]), calls: s.callsAt(s.merged)}
	deferred, err := accumulator.New(s.callsAt(s.deferred), accumulator.Options{})
	if err != nil {
		return nil, err
	}
	listed := deferred.InputTypes()
	s.groups.collects = len(listed) > 0
	if form == receivesRecords && len(s.deferred) > 0 {
		listed = []table.Type{table.Bytes.Of()} // their encoded partials
	}
	if len(listed) > 0 {
		s.addValues(&setLayout{keys: listed, list: true})
	}
	for j, members := range distinctSets(n.Aggregates) {
		if members != nil {
			s.addValues(&setLayout{keys: []table.Type{n.Aggregates[j].Arg.Type()}, calls: s.markCalls(members), members: members})
		}
	}
	return s, nil
}

// addValues adds a set of values, and prepends the id of their group to its keys.
func (s *hashSpec) addValues(l *setLayout) {
	s.values = append(s.values, l)
	l.tag = len(s.values)
	l.keys = append([]table.Type{table.Int64.Of()}, l.keys...)
	if l.list || len(s.Keys) > 0 || s.form != usesBlocks {
		s.groups.nested = s.values
	}
}

func (s *hashSpec) callsAt(positions []int) (calls []*logical.AggregateCall) {
	for _, j := range positions {
		calls = append(calls, s.Aggregates[j])
	}
	return calls
}

// markCalls returns the aggregates of a set of distinct values. They compute marks, which have a bit for each member.
// The first mark has the members whose filter a value has passed, and is omitted if that must be all. Records have a
// second one, for the members whose accumulator has the value already.
func (s *hashSpec) markCalls(members []int) (calls []*logical.AggregateCall) {
	filtered := slices.ContainsFunc(members, func(j int) bool { return s.Aggregates[j].Filter != nil })
	var names []string
	if s.form == receivesRecords {
		names = []string{"passed", "counted"}
	} else if s.form == sendsRecords || filtered && len(members) > 1 {
		names = []string{"passed"}
	}
	for i, name := range names {
		mark := &logical.Column{Index: i, Name: name, DataType: table.Int64.Of()}
		calls = append(calls, &logical.AggregateCall{Name: "bit_or", Arg: mark, DataType: mark.DataType})
	}
	return calls
}

// newSets returns an empty set of groups, followed by one for each of s.values. The index of a set is its tag.
func (s *hashSpec) newSets() ([]*groupSet, error) {
	var sets []*groupSet
	for _, l := range append([]*setLayout{&s.groups}, s.values...) {
		set, err := newGroupSet(l)
		if err != nil {
			return nil, err
		}
		sets = append(sets, set)
	}
	sets[0].values = sets[1:][:len(s.groups.nested)]
	return sets, nil
}

// hasBlocks reports whether the set with a tag has blocks of its own, because it is not nested.
func (s *hashSpec) hasBlocks(tag int) bool { return tag == 0 || tag > len(s.groups.nested) }
