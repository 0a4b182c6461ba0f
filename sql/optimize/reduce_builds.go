package optimize

import (
	"slices"

	"github.com/weirflow/weir/sql/logical"
)

// minReducedBuild is the number of rows from which a hash table costs clearly more than another build stage.
const minReducedBuild = 4 * manyRows

// reduceBuilds filters a large build side by the keys of a probe side that earlier joins have made small. The probe rows
// wait in a buffer meanwhile.
func reduceBuilds(n logical.Node, o *Options) (logical.Node, error) {
	if LastStage(n) == 0 {
		return n, nil
	}
	s := stagesOf(n, o)
	return rewriteNodes(n, func(j *logical.Join) logical.Node {
		build := s.ownBuild(j)
		if build == nil || s.filters[build.Number] || isCrossJoin(j.LeftKeys) || !isFilteredScan(build.Input) {
			return j
		}
		right := s.of(build)
		keys, known := right.distinct(j.RightKeys)
		if !known || right.rows < minReducedBuild || minReduction*s.of(j.Left).rows > min(keys, right.rows) {
			return j
		}
		filter := s.collectKeys(&j.Left, j.LeftKeys).runtimeFilter(j.RightKeys)
		build.Input = pruned(push(build.Input, []logical.Expr{filter}))
		return j
	}), nil
}

// stages describes how a plan whose joins are ordered uses its build stages.
type stages struct {
	*estimator
	last        int
	occurrences map[int]int
	filters     map[int]bool // whether an expression reads the stage
}

func stagesOf(n logical.Node, o *Options) *stages {
	s := &stages{estimator: newEstimator(n), last: max(o.LastStage, LastStage(n)), occurrences: map[int]int{}, filters: map[int]bool{}}
	for _, build := range nodesOf[*logical.HashBuild](n) {
		s.occurrences[build.Number]++
	}
	eachExpr(n, func(e logical.Expr) {
		for _, number := range logical.BuildsOf(e) {
			s.filters[number] = true
		}
	})
	return s
}

// ownBuild returns the build stage of an inner join if no other join probes it, and otherwise nil.
func (s *stages) ownBuild(j *logical.Join) *logical.HashBuild {
	if build, ok := j.Right.(*logical.HashBuild); ok && j.Kind == logical.Inner && j.Broadcast() && s.occurrences[build.Number] == 1 {
		return build
	}
	return nil
}

// collectKeys makes a node also feed a new stage with its keys.
func (s *stages) collectKeys(n *logical.Node, key []logical.Expr) buildSide {
	columns := logical.Identity((*n).Columns())
	input := &logical.Project{Input: *n, Items: slices.Clone(columns)}
	build := s.add(&logical.HashBuild{Input: input, KeysOnly: true})
	for _, k := range key {
		build.Key = append(build.Key, itemFor(input, k))
	}
	*n = &logical.Project{Input: build, Items: columns}
	return buildSide{build: build}
}

// add numbers a new stage.
func (s *stages) add(build *logical.HashBuild) *logical.HashBuild {
	s.last++
	build.Number = s.last
	s.builds[s.last] = build
	return build
}
