package mysql

import (
	"context"
	"slices"

	"github.com/weirflow/weir/internal/engine/commitgroup"
)

// rounds is the appliers of tables that foreign keys link, parents first, or one applier alone. The server cannot defer a
// constraint, so each round writes the upserts from the parents down, and then the deletions from the children up.
type rounds []*applier

// each calls do for each applier, and attributes its error to the sink of that applier.
func (r rounds) each(do func(*applier) error) error {
	for _, a := range r {
		if err := do(a); err != nil {
			return commitgroup.Attribute(a.turn.Index, a.failed("writing to table "+a.shape.table.String(), err))
		}
	}
	return nil
}

func (r rounds) pending() (n int) {
	for _, a := range r {
		n += a.pending.count()
	}
	return n
}

// finish applies all pending changes. The upserts of the first round have been written.
func (r rounds) finish(ctx context.Context) error {
	upsert := func(a *applier) error { return a.upsertRound(ctx) }
	for round, before := 1, 0; ; round++ {
		if err := r.deleteRound(ctx); err != nil {
			return err
		}
		left := r.pending()
		if left == 0 && !slices.ContainsFunc(r, func(a *applier) bool { return a.stale > 0 }) {
			return nil
		}
		if round > 1 && left >= before-before/8 { // What remains is a cycle, or a chain that would take a round per row.
			break
		}
		before = left
		if err := r.each(upsert); err != nil {
			return err
		}
	}
	err := r.each(func(a *applier) error {
		a.final = true
		if a.pending.count() == 0 {
			return nil
		}
		return a.reinsert(ctx)
	})
	if err == nil {
		err = r.each(upsert)
	}
	if err != nil {
		return err
	}
	return r.deleteRound(ctx)
}

// deleteRound tries to apply the pending deletions. While a row is waiting to get another parent, no parent is deleted,
// because the deletion could cascade to that row.
func (r rounds) deleteRound(ctx context.Context) error {
	moving := false
	err := r.each(func(a *applier) error {
		if !a.turn.Refers || !a.orphans {
			return nil
		}
		return a.identify(ctx, recordFilter{chosen: a.pendingUpsert, form: keyMatch}, func(_, _ int, ids []string) { moving = moving || len(ids) > 0 })
	})
	if err != nil {
		return err
	}
	reversed := slices.Clone(r)
	slices.Reverse(reversed)
	return reversed.each(func(a *applier) (err error) {
		if moving && a.turn.Referenced {
			return nil
		}
		if a.deletions > 0 && a.pending.count() > 0 {
			err = a.settle(ctx, a.deleteAll, a.detachDeletions)
		}
		if err == nil && a.stale > 0 {
			err = a.deleteStale(ctx, a.stale)
			a.stale = 0
		}
		return err
	})
}

// upsertRound tries to apply the pending upserts.
func (a *applier) upsertRound(ctx context.Context) error {
	a.orphans = false
	if a.pending.count() == 0 {
		return nil
	}
	a.updated = 0 // The sinks of a transaction share the variable.
	if err := a.do(ctx, "SET "+updatedVariable+" = 0"); err != nil {
		return err
	}
	err := a.settle(ctx, a.upsertAll, a.detachUpserts)
	a.orphans = a.dangling > 0
	return err
}
