package connector

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/commitgroup"
)

// sinkGroup is the sinks that share their transactions.
type sinkGroup struct {
	claim.Target
	markers []*marker
	// transactions has the current transaction of each sink that takes part in it.
	transactions []transaction
}

func groupOf(target claim.Target) *sinkGroup {
	g := &sinkGroup{Target: target}
	for _, c := range target.Committers() {
		g.markers = append(g.markers, c.(*marker))
	}
	g.transactions = make([]transaction, len(g.markers))
	return g
}

// alone is the target of a sink that shares no transaction.
type alone struct{ committer *marker }

func (a alone) Committers() []claim.Sharer                                       { return []claim.Sharer{a.committer} }
func (alone) Table(int) string                                                   { return "" }
func (alone) Begin(context.Context, []int) error                                 { return nil }
func (alone) References(context.Context, []int) ([]commitgroup.Reference, error) { return nil, nil }

// try calls what in one transaction of some sinks.
func (g *sinkGroup) try(ctx context.Context, members []int, what func(context.Context) error) error {
	start := func(ctx context.Context) (_ transaction, err error) {
		err = g.Begin(ctx, members)
		for i := 0; i < len(members) && err == nil; i++ {
			g.transactions[members[i]], err = g.markers[members[i]].start(ctx)
		}
		return g.transactions[members[0]], err
	}
	return g.markers[members[0]].try(ctx, start, what)
}

// CommitShared implements [claim.Sharer].
func (*marker) CommitShared(ctx context.Context, target claim.Target, members []commitgroup.Member) error {
	g := groupOf(target)
	failed := func(member int, err error) error {
		c := g.markers[member]
		all := members[member].Committables
		return &commitgroup.Error{Index: member, Err: commitError(c.kind, all[len(all)-1].Epoch, c.ctx.Name, err)}
	}
	transactions, err := claim.Transactions(members, decodePrepared)
	if err != nil {
		return failed(commitgroup.IndexOf(err, 0), err)
	}
	for _, shares := range transactions {
		err := g.try(ctx, claim.Members(shares), func(ctx context.Context) error { return g.write(ctx, shares) })
		if err == nil {
			continue
		}
		member := commitgroup.IndexOf(err, shares[0].Member)
		if !mends(err) && !errors.Is(err, ErrReplaced) && !errors.Is(err, ErrUnknown) && !errors.Is(err, resync.ErrUndecided) {
			// Every restart repeats this commit.
			s := shares[slices.Index(claim.Members(shares), member)]
			err = flow.Advise(err, flow.SkipCheckpoint.Remedy().Prefix("no rows of this checkpoint were written; ").
				Suffix("set the commit marker %q to %q", s.Origin, mark{s.Last().Attempt, s.Last().Epoch, "-"}))
		}
		return failed(member, err)
	}
	return nil
}

// write locks all markers before it reads anything else, so that a snapshot of the transaction includes the commits
// for which it has waited.
func (g *sinkGroup) write(ctx context.Context, shares []claim.Share[prepared]) error {
	for i, s := range shares {
		if err := g.markers[s.Member].lock(ctx, g.transactions[s.Member], &shares[i]); err != nil {
			return commitgroup.Attribute(s.Member, err)
		}
	}
	pending := claim.Pending(shares, g.Table)
	if len(pending) == 0 {
		return errDone
	}
	references, err := g.References(ctx, claim.Members(pending))
	if err != nil {
		return err
	}
	err = commitgroup.Write(len(pending), references, func(t commitgroup.Turn) error {
		s := &pending[t.Index]
		return g.markers[s.Member].put(ctx, g.transactions[s.Member], s, t)
	})
	return commitgroup.Renumber(err, claim.Members(pending))
}

// RecoverShared implements [claim.Sharer]. It claims the sinks, and sets their markers to the restored checkpoint.
func (*marker) RecoverShared(ctx context.Context, target claim.Target, restored flow.Epoch) error {
	g := groupOf(target)
	members := make([]int, len(g.markers))
	before := make([]mark, len(g.markers))
	for i := range members {
		members[i] = i
	}
	slices.SortFunc(members, func(a, b int) int { return claim.Compare(g.markers[a].Own, g.markers[b].Own) })
	err := g.try(ctx, members, func(ctx context.Context) error {
		for _, i := range members {
			c := g.markers[i]
			now, _, err := c.read(ctx, g.transactions[i], c.Own)
			if err != nil {
				return commitgroup.Attribute(i, err)
			}
			if now.Run != c.Run { // Otherwise an earlier try has written it.
				before[i] = now
			}
		}
		for _, i := range members {
			if err := g.markers[i].claim(ctx, g.transactions[i], restored); err != nil {
				return commitgroup.Attribute(i, err)
			}
		}
		return nil
	})
	if err != nil {
		i := commitgroup.IndexOf(err, 0)
		return fmt.Errorf("%s: starting sink %q: %w", g.markers[i].kind, g.markers[i].ctx.Name, err)
	}
	for i, c := range g.markers {
		c.Claimed = true
		if c.ctx.Anew && before[i].Epoch > 0 && c.ctx.Tell != nil && c.form.key == nil {
			c.ctx.Tell("the target contains rows that this job wrote before it was restarted from scratch; they remain alongside the new rows")
		}
	}
	return nil
}
