package database

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/database/internal/dataflow"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session"
)

// isBehind reports whether a view must be computed from its query: because it is not built yet, or because the transaction has changed
// what it reads.
func (r *resolver) isBehind(view *metadata.Object) bool {
	if !view.Current() {
		return true
	} else if r.conn == nil || len(r.conn.txn.writes) == 0 {
		return false
	}
	return slices.ContainsFunc(r.catalog.Upstream(view), func(o *metadata.Object) bool { return r.conn.txn.writes[o.ID] != nil })
}

// planOf returns the plan of a job that computes a version.
func (r *resolver) planOf(ctx context.Context, v *metadata.Version) (*physical.Plan, error) {
	forJob := &resolver{d: r.d, snapshot: r.snapshot, catalog: r.catalog, job: &dataflow.Job{}, appendOnly: r.appendOnly, viewKeys: r.viewKeys}
	n, q, err := forJob.storedQuery(v)
	if err != nil {
		return nil, err
	}
	plan, err := n.CompileMaterializations(ctx, []session.MaterializedQuery{{Query: q}})
	if err != nil {
		return nil, jobError(err)
	}
	return plan, nil
}

// divergences returns the reasons why the stored rows of a view may rightly differ from the batch result of its query. It omits those
// for which either result is correct, such as ties in a ranking.
func (r *resolver) divergences(v *metadata.Version, plan *physical.Plan) (reasons []string) {
	if o, _ := r.catalog.Stored(v.Storage); o != nil && o.SkipsFailingRows {
		reasons = append(reasons, "the view skips the rows for which an expression fails")
	}
	for _, id := range v.Inputs {
		if input := r.catalog.Get(id); input != nil && r.snapshot.hasExpiredRows(input) {
			reasons = append(reasons, fmt.Sprintf("%s has deleted rows that were older than its retention", r.catalog.Describe(input)))
		}
	}
	for _, o := range plan.Operators {
		switch o.Kind { //nolint:exhaustive // The other operators give the batch result.
		case physical.WindowAggregate, physical.WindowTopN, physical.WindowOver, physical.WindowJoin, physical.IntervalJoin, physical.SessionWindow,
			physical.TimeSort, physical.TimeOver, physical.MatchRecognize, physical.TemporalJoin:
			reasons = append(reasons, "the view drops late rows, and waits for the watermark")
		case physical.LookupJoin, physical.Deduplicate:
			reasons = append(reasons, "the view depends on processing time")
		}
		if o.Node != nil {
			logical.RewriteExprs(o.Node, func(e logical.Expr) logical.Expr {
				if logical.Volatile(e) {
					reasons = append(reasons, "the view has a function that is not deterministic")
				}
				return e
			})
		}
	}
	return reasons
}

// checkRecomputation returns an error if the query of a view, run by this session, may not return the rows that the view will have.
func (r *resolver) checkRecomputation(ctx context.Context, at parse.Place, view *metadata.Object) error {
	if r.conn == nil || r.definition != nil {
		return nil
	}
	plan, err := r.planOf(ctx, &view.Version)
	if err != nil {
		return err
	}
	reasons := r.divergences(&view.Version, plan)
	here := view.Version
	here.TimeZone = r.conn.settings.storedZone()
	here.DateOrder = r.conn.settings.storedDateOrder()
	here.SQLRevision = session.Revision
	if here.TimeZone != view.TimeZone || here.DateOrder != view.DateOrder || here.SQLRevision != view.SQLRevision {
		reason := "the view has another time zone than the session"
		if here.DateOrder != view.DateOrder {
			reason = "the view has another DateStyle than the session"
		} else if here.TimeZone == view.TimeZone {
			reason = "the view keeps the SQL semantics of an earlier release until it is replaced"
		}
		local, err := r.planOf(ctx, &here)
		if err != nil {
			return err
		} else if local.Explain() != plan.Explain() {
			reasons = append(reasons, reason)
		}
	}
	switch {
	case reasons == nil:
		return nil
	case !view.Current():
		return errorAt(at, "55000", "%s cannot be read before its backfill is complete, because %s", r.catalog.Describe(view), reasons[0]).
			Instead("commit its CREATE, and wait until that has returned")
	}
	return errorAt(at, "0A000", "%s cannot be read after the transaction has changed its inputs, because %s", r.catalog.Describe(view), reasons[0]).
		Instead("read it before the changes, or commit them first")
}
