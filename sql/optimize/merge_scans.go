package optimize

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// mergeScans lets aggregations without keys over different rows of one table share a scan, as scalar subqueries often
// can. The predicates in which they differ become FILTER clauses. Their inputs are then equal, and the physical plan merges them.
func mergeScans(n logical.Node) logical.Node {
	byTable := map[string][]*scanAggregation{}
	for _, a := range nodesOf[*logical.Aggregate](n) {
		if s := scanAggregationOf(a); s != nil {
			byTable[s.scan.Name] = append(byTable[s.scan.Name], s)
		}
	}
	for _, all := range byTable {
		if len(all) < 2 {
			continue
		}
		for _, s := range all {
			s.common, s.own = partition(s.predicates, func(e logical.Expr) bool {
				return !slices.ContainsFunc(all, func(other *scanAggregation) bool { return !slices.Contains(other.texts, s.text(e)) })
			})
		}
		if sharedScanPays(all) {
			for _, s := range all {
				s.widen()
			}
		}
	}
	return n
}

// scanAggregation is an aggregation without keys over a filtered scan.
type scanAggregation struct {
	original *logical.Aggregate
	calls    []*logical.AggregateCall // over the columns of the scan
	scan     *logical.Scan
	// predicates consists of those that all aggregations of the table have, and the others. texts identifies them.
	predicates, common, own []logical.Expr
	texts                   []string
}

// scanAggregationOf returns nil for any other aggregation.
func scanAggregationOf(original *logical.Aggregate) *scanAggregation {
	if len(original.Keys) > 0 || slices.ContainsFunc(original.Aggregates, func(call *logical.AggregateCall) bool {
		return call.Filter != nil || resultParts(call) == nil
	}) {
		return nil
	}
	a := withInlinedProjection(original)
	s := &scanAggregation{original: original, calls: a.Aggregates}
	input := a.Input
	if f, ok := input.(*logical.Filter); ok && onlyCompares(f.Predicate) {
		s.predicates = logical.Conjuncts(f.Predicate)
		input = f.Input
	}
	s.scan, _ = input.(*logical.Scan)
	if s.scan == nil || len(s.scan.Projection) == 0 { // Counting all rows may need no data.
		return nil
	}
	for _, e := range s.predicates {
		s.texts = append(s.texts, s.text(e))
	}
	return s
}

// text describes a predicate regardless of the columns that its scan reads.
func (s *scanAggregation) text(e logical.Expr) string {
	return logical.Remap(e, maps.Collect(slices.All(s.scan.Projection))).String()
}

// sharedScanPays predicts whether the separate scans each read many rows, and together most, so that little is lost
// without their pushdown.
func sharedScanPays(all []*scanAggregation) bool {
	seen := map[string]bool{}
	read := 0.0
	for _, s := range all {
		text := strings.Join(s.texts, "\n")
		if seen[text] {
			continue
		}
		seen[text] = true
		pushed, _ := partition(s.own, func(e logical.Expr) bool {
			p := logical.NewScanPredicate(e, s.scan.Columns())
			return s.scan.Supports(p.Describe()) != table.Unsupported
		})
		rows := newEstimator(s.scan).of(logical.WithFilter(s.scan, pushed))
		if rows.unfiltered < manyRows || rows.selectivity() < 0.1 {
			return false
		}
		read += rows.selectivity()
	}
	return len(seen) > 1 && read >= 0.75
}

// widen replaces the aggregation's own predicates by FILTER clauses.
func (s *scanAggregation) widen() {
	slices.SortStableFunc(s.common, func(a, b logical.Expr) int { return strings.Compare(s.text(a), s.text(b)) })
	s.original.Input = logical.WithFilter(s.scan, s.common)
	s.original.Aggregates = nil
	for _, call := range s.calls {
		filtered := *call
		filtered.Filter = logical.And(s.own)
		s.original.Aggregates = append(s.original.Aggregates, &filtered)
	}
}
