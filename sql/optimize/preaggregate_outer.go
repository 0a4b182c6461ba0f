package optimize

import "github.com/weirflow/weir/sql/logical"

// preaggregateOuter is [preaggregateJoins] for the right input of a left join, as in a count of each customer's orders.
// That input becomes a build side whatever its size, so the rule runs before the joins are ordered.
func preaggregateOuter(n logical.Node) logical.Node { return preaggregate(n, 1) }
