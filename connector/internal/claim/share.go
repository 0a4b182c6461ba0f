package claim

import (
	"cmp"
	"context"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
)

// Share is what one sink contributes to a transaction of its commit group. Each sink has its own marker, so a checkpoint
// that an earlier release has written to only some of them is completed.
type Share[P any] struct {
	Group[P]
	// Member is the index of the sink in its commit group.
	Member int
	// Now is the marker in the target, and Parts are the data that it does not cover. Both are set when it is locked.
	Now   Mark
	Parts []P
}

// Compare orders origins. Markers are locked in this order, so that two runs of a job cannot deadlock on them.
func Compare(a, b Origin) int {
	return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Operator, b.Operator))
}

// Transactions decodes the pre-commit data of a commit group, and returns the shares of each transaction in the order of
// their origins. There is at most one transaction, unless a sink has data of several origins.
func Transactions[P any](members []commitgroup.Member, decode func([]byte) (P, Writer, error)) (all [][]Share[P], _ error) {
	for member, m := range members {
		groups, err := Groups(m.Committables, decode)
		if err != nil {
			return nil, commitgroup.Attribute(member, err)
		}
		for i, g := range groups {
			if i == len(all) {
				all = append(all, nil)
			}
			all[i] = append(all[i], Share[P]{Group: g, Member: member})
		}
	}
	for _, shares := range all {
		slices.SortStableFunc(shares, func(a, b Share[P]) int { return Compare(a.Origin, b.Origin) })
	}
	return all, nil
}

// Pending returns the shares that have parts, ordered by the tables of their sinks. Jobs that write the same tables
// therefore lock their rows in the same order.
func Pending[P any](shares []Share[P], table func(member int) string) []Share[P] {
	pending := slices.DeleteFunc(slices.Clone(shares), func(s Share[P]) bool { return len(s.Parts) == 0 })
	slices.SortStableFunc(pending, func(a, b Share[P]) int { return cmp.Compare(table(a.Member), table(b.Member)) })
	return pending
}

// Members returns the indexes of the sinks of some shares.
func Members[P any](shares []Share[P]) []int {
	members := make([]int, len(shares))
	for i, s := range shares {
		members[i] = s.Member
	}
	return members
}

// Sharer is implemented by the committer of a connector.Sink with transactions. A connector whose sinks can share a
// transaction uses it to implement the interfaces of package commitgroup. Errors are those of that package.
type Sharer interface {
	CommitShared(ctx context.Context, target Target, members []commitgroup.Member) error
	RecoverShared(ctx context.Context, target Target, restored flow.Epoch) error
}

// Target is the database of a commit group. Sinks are identified by their indexes in the group.
type Target interface {
	Committers() []Sharer
	Table(member int) string
	// Begin begins a transaction for some sinks. The Begin function of each then returns that transaction, which ends
	// when one of them is committed or rolled back.
	Begin(ctx context.Context, members []int) error
	// References returns the foreign keys between the tables of some of those sinks, with indexes into members.
	References(ctx context.Context, members []int) ([]commitgroup.Reference, error)
}
