package optimize

import (
	"math"
	"slices"

	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// pushIntoScan moves into each scan the conjuncts of the filter directly above it that its table supports, and copies
// the limit above that. An inexact conjunct also stays in the filter. The rule must follow all that rewrite predicates,
// because they do not look at those of a scan.
//
// Nothing is pushed into a scan that generates watermarks: they derive from all rows of the table, and would otherwise
// depend on what the source skips. Nor is anything pushed into a scan of a changelog.
func pushIntoScan(n logical.Node) logical.Node { return pushDown(n, 0) }

// pushDown rewrites a node of whose rows only limit are needed, or all if limit is 0.
func pushDown(n logical.Node, limit int64) logical.Node {
	switch n := n.(type) {
	case *logical.Watermark:
		return n
	case *logical.Scan:
		return filteredScan(n, nil, limit)
	case *logical.Filter:
		if scan := scanBelow(n); scan != nil {
			return filteredScan(scan, logical.Conjuncts(n.Predicate), limit)
		}
		limit = 0
	case *logical.Project:
		if scan := scanBelow(n.Input); scan != nil {
			p := &logical.Project{Input: pushDown(n.Input, limit), Items: n.Items}
			return pruned(p) // The scan need not return the columns that only its predicates read.
		}
	case *logical.Sort:
		limit = 0
		if len(n.Keys) == 0 && n.Limit > 0 && n.Limit <= math.MaxInt64-n.Offset {
			limit = n.Limit + n.Offset
		}
	case *logical.Rank: // A table that is read with the positions of its rows applies a limit in their order.
		limit = 0
		if n.Partition == nil && isFileOrder(n.Input, n.Keys) {
			limit = n.Limit
		}
	default:
		limit = 0
	}
	return logical.MapInputs(n, func(input logical.Node) logical.Node { return pushDown(input, limit) })
}

func isFileOrder(n logical.Node, keys []logical.SortKey) bool {
	return slices.EqualFunc(keys, []string{table.SplitColumn, table.RowColumn}, func(k logical.SortKey, name string) bool {
		return !k.Descending && n.Columns()[k.Column].Name == name
	})
}

// scanBelow returns the input of a node that is a filter over a scan, or nil.
func scanBelow(n logical.Node) *logical.Scan {
	if f, ok := n.(*logical.Filter); ok {
		scan, _ := f.Input.(*logical.Scan)
		return scan
	}
	return nil
}

// filteredScan returns a scan with what its table supports, below a filter of the remaining conjuncts if there are any.
func filteredScan(n *logical.Scan, conjuncts []logical.Expr, limit int64) logical.Node {
	scan, properties := *n, n.Properties()
	var remaining []logical.Expr
	for _, e := range conjuncts {
		p := logical.NewScanPredicate(e, n.Columns())
		// A conjunct may rely on the earlier ones to exclude the rows on which it fails, as in x <> 0 AND 1 / x > 2.
		// Only a plain comparison may overtake them.
		described := p.Describe()
		if !properties.Retracting && !logical.Volatile(e) && (remaining == nil || described.Conditions != nil && !hasNarrowingCast(e)) {
			p.Support = n.Supports(described)
		}
		if p.Support != table.Unsupported {
			scan.Predicates = append(slices.Clip(scan.Predicates), p)
		}
		if p.Support != table.Exact {
			remaining = append(remaining, e)
		}
	}
	if remaining != nil {
		return &logical.Filter{Input: &scan, Predicate: logical.And(remaining)}
	}
	if !properties.Unbounded {
		scan.Limit = limit
	}
	return &scan
}

// hasNarrowingCast reports whether an expression has a cast that can fail on a value that is out of range.
func hasNarrowingCast(e logical.Expr) (found bool) {
	logical.Transform(e, func(e logical.Expr) (logical.Expr, bool) {
		if c, ok := e.(*logical.Call); ok && c.Name == "cast" {
			from, to := c.Args[0].Type(), c.DataType
			found = found || to.Digits > 0 || to.Kind < from.Kind
		}
		return e, found
	})
	return found
}
