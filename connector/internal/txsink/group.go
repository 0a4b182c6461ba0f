package txsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/afterrestore"
	"github.com/weirflow/weir/internal/engine/commitgroup"
)

// group is the sinks of a job that share their transactions. They use the connection of the first.
type group []*Committer

func (c *Committer) base() *Committer { return c }

func groupOf(members []commitgroup.Member) (g group) {
	for _, m := range members {
		g = append(g, m.Committer.(interface{ base() *Committer }).base())
	}
	return g
}

// Tables names n tables in a message, of which the committer's is the first.
func (c *Committer) Tables(n int) string {
	if n == 1 {
		return c.config.Label
	}
	return fmt.Sprintf("%s and %d more", c.config.Label, n-1)
}

func compareOrigins(a, b claim.Origin) int {
	return cmp.Or(cmp.Compare(a.Job, b.Job), cmp.Compare(a.Operator, b.Operator))
}

// commitAll needs at most one transaction, unless a sink has data of several origins.
func (g group) commitAll(ctx context.Context, members []commitgroup.Member) error {
	var transactions [][]Share
	for member, m := range members {
		shares, err := Shares(m.Committables)
		if err != nil {
			return commitgroup.Attribute(member, fmt.Errorf("%s: %w", g[member].config.Kind, err))
		}
		for i, s := range shares {
			if i == len(transactions) {
				transactions = append(transactions, nil)
			}
			s.member = member
			transactions[i] = append(transactions[i], s)
		}
	}
	for _, shares := range transactions {
		if err := g.commit(ctx, shares); err != nil {
			return err
		}
	}
	for i, c := range g {
		if c.config.Committed != nil {
			c.config.Committed(members[i].Committables)
		}
	}
	return nil
}

func (g group) commit(ctx context.Context, shares []Share) error {
	slices.SortStableFunc(shares, func(a, b Share) int { return compareOrigins(a.Origin, b.Origin) })
	err := g[0].Transact(ctx, g[shares[0].member].Tables(len(shares)), func(conn Connection) error { return g.write(ctx, conn, shares) })
	if err == nil {
		return nil
	}
	// An error that is not attributed to one sink, such as the violation of a deferred constraint, concerns all.
	if member := commitgroup.IndexOf(err, -1); member >= 0 {
		shares = slices.DeleteFunc(shares, func(s Share) bool { return s.member != member })
	}
	c := g[shares[0].member]
	doing := fmt.Sprintf("committing checkpoint %d of %q", Last(shares).Epoch, c.job.Name)
	return &commitgroup.Error{Index: shares[0].member, Err: c.config.Sink.Explain(doing, shares, err)}
}

func (g group) write(ctx context.Context, conn Connection, shares []Share) (err error) {
	for i, s := range shares {
		if err := g[s.member].Lock(ctx, conn, &shares[i]); err != nil {
			return commitgroup.Attribute(s.member, err)
		}
	}
	pending := slices.DeleteFunc(slices.Clone(shares), func(s Share) bool { return len(s.Parts) == 0 })
	if len(pending) == 0 {
		return errDone
	}
	slices.SortStableFunc(pending, func(a, b Share) int { return cmp.Compare(g[a.member].config.Label, g[b.member].config.Label) })
	var members []int
	var tables []Name
	for _, s := range pending {
		members = append(members, s.member)
		tables = append(tables, g[s.member].config.Table)
	}
	var references []commitgroup.Reference
	if len(pending) > 1 {
		if references, err = conn.References(ctx, tables); err != nil {
			return err
		}
	}
	err = commitgroup.Write(len(pending), references, func(t commitgroup.Turn) error {
		s := &pending[t.Index]
		c := g[s.member]
		if err := c.config.Sink.Write(ctx, conn, s, t); err != nil {
			return err
		}
		if len(s.Parts) == 0 { // The sink has locked the marker again, and another run had written them.
			return errDone
		}
		return conn.SetMarker(ctx, s.Origin, c.Next(s.Origin, c.Marked, s.Last()))
	})
	return commitgroup.Renumber(err, members)
}

func (g group) recover(ctx context.Context, restored flow.Epoch) error {
	sorted := slices.SortedFunc(slices.Values(g), func(a, b *Committer) int { return compareOrigins(a.Own, b.Own) })
	wrote := map[*Committer]bool{}
	err := g[0].Transact(ctx, g[0].Tables(len(g)), func(conn Connection) (err error) {
		for _, c := range sorted {
			if c.Marked, _, err = conn.Marker(ctx, c.Own); err != nil {
				return commitgroup.Attribute(slices.Index(g, c), err)
			}
			if c.Marked.Run != c.Run { // Otherwise an earlier try has written it.
				wrote[c] = c.Marked.Epoch > 0
			}
		}
		for _, c := range sorted {
			if err = c.config.Sink.Start(ctx, conn, restored); err == nil {
				err = afterrestore.Check(ctx, "the target", c.Marked.Epoch, restored)
			}
			if err == nil {
				err = conn.SetMarker(ctx, c.Own, claim.Mark{Attempt: c.Attempt, Epoch: restored, Run: c.Run})
			}
			if err != nil {
				return commitgroup.Attribute(slices.Index(g, c), err)
			}
		}
		return nil
	})
	if err != nil {
		c := g[commitgroup.IndexOf(err, 0)]
		return c.config.Sink.Explain(fmt.Sprintf("starting sink %q", c.job.Name), nil, err)
	}
	for _, c := range g {
		c.Claimed = true
		err = errors.Join(err, c.config.Sink.Started(ctx, g[0].config.Conn, wrote[c]))
	}
	return err
}
