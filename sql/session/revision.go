package session

import (
	"context"

	"github.com/weirflow/weir/sql/evolve"
)

// Revision is the current revision of the SQL semantics. A stored plan has one meaning in all releases, but its SQL may
// have other types, keys or values in another revision. Whoever stores SQL with its results must store the revision too.
const Revision = 1

// Semantics are the settings that decide the values of stored SQL.
type Semantics struct {
	Revision int
	// TimeZone is "" for UTC.
	TimeZone string
	// DateOrder is the argument of [Session.UseDateOrder].
	DateOrder string
}

// UseRevision makes the session compile SQL in a revision.
func (n *Session) UseRevision(revision int) { n.revision0 = revision == 0 }

// Revision0 implements [bind.RevisionCatalog].
func (n *Session) Revision0() bool { return n.revision0 || n.legacy }

// query returns what a checkpoint stores beside a plan that is compiled now.
func (q jobSQL) query() evolve.Query {
	if q.session.revision0 {
		return evolve.Query{Digest: q.digest}
	}
	return evolve.Query{Digest: q.digest, Revision: Revision}
}

const revision0Note = "the job keeps the SQL semantics of the earlier release that started it, because this release's corrections " +
	"to its results do not fit its state or its sinks (see the changelog); to get them, start it with empty state (--fresh)"

// continueFrom returns the version with which the SQL continues from a stored one, and how that affects the job. An edited
// job stays in its revision if the current one rejects its SQL or loses more state.
func (q jobSQL) continueFrom(ctx context.Context, stored *version, o evolve.Options) (*version, *evolve.Result, error) {
	if p := q.unchanged(ctx, stored); p != nil {
		return &version{stored.Query, p}, &evolve.Result{Plan: p}, nil
	}
	v, result, err := q.edit(ctx, stored, o)
	isNew := len(stored.plan.Operators) == 0
	if isNew || stored.Revision > 0 || q.session.revision0 || err == nil && result.Losses() == 0 {
		return v, result, err
	}
	q.session.UseRevision(stored.Revision)
	defer q.session.UseRevision(Revision)
	kept, outcome, failed := q.edit(ctx, stored, o)
	if failed != nil || err == nil && !outcome.LosesLess(result) {
		return v, result, err
	}
	outcome.Effects = append(outcome.Effects, evolve.Effect{Severity: evolve.Harmless, Text: revision0Note})
	return kept, outcome, nil
}
