package session

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/pgtime"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/evolve"
	"github.com/weirflow/weir/sql/optimize"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session/host"
)

// RejectedEditError is the error for SQL that was edited in a way that the job's state does not allow. Test for it with
// [errors.As].
type RejectedEditError = evolve.RejectedError

// jobSQL is SQL that runs with checkpoints: the INSERTs of a job, or a query in a program.
type jobSQL struct {
	session *Session
	digest  string
	compile func(compile.Options) (*physical.Plan, error)
}

// version is a plan with the data that a checkpoint stores beside it.
type version struct {
	evolve.Query
	plan *physical.Plan
}

// digest identifies some statements together with all definitions that they may refer to. The SQL itself is not stored,
// because its options may contain passwords.
func (n *Session) digest(statements ...string) string {
	h := sha256.New()
	for _, definition := range slices.DeleteFunc(n.catalog.Definitions(), n.isDiscovered) {
		if _, isView := definition.(*parse.CreateView); isView && n.Database != nil {
			continue // It cannot change while a job depends on it.
		}
		fmt.Fprintf(h, "%s;\n", parse.Print(definition))
	}
	for i, s := range statements {
		if i > 0 {
			fmt.Fprint(h, ";\n")
		}
		fmt.Fprint(h, s)
	}
	if n.timeZone != "" {
		fmt.Fprintf(h, ";\ntime zone %s", n.timeZone)
	}
	if n.DateOrder() != pgtime.MDY {
		fmt.Fprintf(h, ";\ndate order %s", n.DateOrder())
	}
	if n.stateTTL > 0 {
		fmt.Fprintf(h, ";\nstate TTL %s", n.stateTTL)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// plan compiles the SQL for a job with checkpoints.
func (q jobSQL) plan(o compile.Options) (*physical.Plan, error) {
	o.Checkpoints = true
	if o.Rules.Version1 || o.Rules.Conservative {
		defer q.session.useViews(catalog.ViewOptions{Inferred: true, RowsAsText: true, Shapeless: o.Rules.Version1})()
	} else if o.RowsAsText {
		defer q.session.useViews(catalog.ViewOptions{RowsAsText: true})()
	}
	return q.compile(o)
}

// unchanged returns the stored plan, ready to run, if the SQL and its tables are those from which it was compiled. The
// job then does not depend on how this release would compile it.
func (q jobSQL) unchanged(ctx context.Context, stored *version) *physical.Plan {
	if stored.Digest != q.digest {
		return nil
	}
	p, err := q.session.reopen(ctx, stored.plan)
	if err != nil {
		return nil // A table has changed, which is treated as an edit.
	}
	q.session.identify(p)
	if !slices.EqualFunc(p.Operators, stored.plan.Operators, sameTable) {
		return nil
	}
	return p
}

// reopen returns a copy of a plan that is bound to the session's tables and functions.
func (n *Session) reopen(ctx context.Context, p *physical.Plan) (*physical.Plan, error) {
	data, err := physical.Encode(p)
	if err == nil {
		p, err = physical.Decode(data)
	}
	if err != nil {
		return nil, err
	}
	return p, compile.Resolve(ctx, n, p)
}

// edit compiles the SQL in the session's revision, and carries over as much state of a stored version as it can.
func (q jobSQL) edit(ctx context.Context, stored *version, o evolve.Options) (*version, *evolve.Result, error) {
	next, err := q.plan(compile.Options{})
	if err != nil {
		return nil, nil, err
	}
	if err := q.session.checkVariables(next, stored.plan); err != nil {
		return nil, nil, err
	}
	o.Verifies = verifiesPositions
	v := &version{Query: q.query()}
	v.Generation = o.Generation
	result := evolve.Reconcile(stored.plan, next, o)
	if result.Losses() > 0 && !next.Unbounded() { // The stored plan may have been made without the batch rules.
		result = cmp.Or(q.better(result, stored, compile.Options{Rules: optimize.Options{Stable: true}}, o), result)
	}
	// Sharing more lets a new consumer use a stored operator, and sharing less keeps it from widening one.
	for _, sharing := range []physical.Sharing{physical.ShareEqual, physical.ShareNothing} {
		if result.Losses() > 0 {
			result = cmp.Or(q.better(result, stored, compile.Options{Sharing: sharing}, o), result)
		}
	}
	for _, sharing := range []physical.Sharing{physical.ShareReferences, physical.ShareEqual, physical.ShareNothing} {
		if result.Losses() == 0 || !q.session.declaresNested() {
			break
		}
		if older := q.better(result, stored, compile.Options{Sharing: sharing, RowsAsText: true}, o); older != nil {
			result = older
			result.Effects = append(result.Effects, evolve.Effect{Severity: evolve.Harmless, Text: rowsAsTextNote})
		}
	}
	if stored.Version1 && !result.Identical {
		if older := q.reconcileWithOlderRules(stored, o, result); older != nil {
			result = older
			v.Version1 = true
			v.Revision = 0
		}
	}
	v.plan, err = q.session.reopen(ctx, result.Plan)
	return v, result, err
}

const rowsAsTextNote = "the job keeps the plan of the earlier release that started it, in which the fields of a ROW column are " +
	"case-sensitive and nested keys are compared as text; to change that, start it with empty state (--fresh)"

// declaresNested reports whether any table has a column of a nested type.
func (n *Session) declaresNested() bool {
	return slices.ContainsFunc(n.catalog.Definitions(), func(s parse.Statement) bool {
		t, ok := s.(*parse.CreateTable)
		return ok && slices.ContainsFunc(t.Columns, func(c parse.ColumnDefinition) bool { return c.Type != nil && c.Type.Fields != nil })
	})
}

// better compiles the SQL with other options, and returns the outcome of the edit if it then loses less, or else nil.
func (q jobSQL) better(than *evolve.Result, stored *version, with compile.Options, o evolve.Options) *evolve.Result {
	if next, err := q.plan(with); err == nil {
		if r := evolve.Reconcile(stored.plan, next, o); r.LosesLess(than) {
			return r
		}
	}
	return nil
}

// storedSQL returns the SQL part of a graph that runs some versions.
func storedSQL(versions ...*version) (_ *graph.SQL, err error) {
	queries := make([]evolve.Query, len(versions))
	for i, v := range versions {
		queries[i] = v.Query
		if queries[i].Plan, err = physical.Encode(v.plan); err != nil {
			return nil, err
		}
	}
	plans, err := evolve.Marshal(queries)
	return &graph.SQL{Plans: plans}, err
}

// storedVersions decodes the queries of a checkpoint's graph.
func storedVersions(last *graph.Graph) ([]*version, error) {
	queries, err := evolve.Unmarshal(last.StoredPlans())
	versions := make([]*version, len(queries))
	for i := 0; i < len(queries) && err == nil; i++ {
		versions[i] = &version{Query: queries[i]}
		versions[i].plan, err = physical.Decode(queries[i].Plan)
	}
	return versions, err
}

// recordEdit tells the scheduler how the state of an edited query carries over.
func recordEdit(sql *graph.SQL, r *evolve.Result) {
	for _, id := range r.Dropped {
		sql.Dropped = append(sql.Dropped, flow.OperatorID(id))
	}
	for to, from := range r.Copied {
		if sql.Copied == nil {
			sql.Copied = map[flow.OperatorID]flow.OperatorID{}
		}
		sql.Copied[flow.OperatorID(to)] = flow.OperatorID(from)
	}
	for _, e := range r.Effects {
		sql.Notes = append(sql.Notes, e.Text)
	}
}

// resume returns the plan of a job with checkpoints, and the SQL part of its graph. It returns an
// [*RejectedEditError] if the SQL was edited in a way that the job's state does not allow. It changes nothing.
func (n *Session) resume(ctx context.Context, inserts []*parse.Insert, o host.Options) (*physical.Plan, *graph.SQL, error) {
	texts := make([]string, len(inserts))
	for i, s := range inserts {
		if err := n.Discover(ctx, s.Place, s.Table); err != nil {
			return nil, nil, err
		}
		texts[i] = parse.Print(s)
	}
	q := jobSQL{n, n.digest(texts...), func(o compile.Options) (*physical.Plan, error) { return n.compileInserts(ctx, inserts, o) }}
	q = q.restorable(o.State)
	last, err := n.runner().LastGraph(ctx, o)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the checkpoints at %s: %w", o.State.Location, err)
	}
	v := &version{Query: q.query()}
	result := &evolve.Result{}
	if last == nil {
		v.plan, err = q.plan(compile.Options{})
	} else {
		v, result, err = n.resumeFrom(ctx, q, inserts, last, o)
	}
	if err == nil {
		err = evolve.Check(result.Effects, o.State.AllowDropped)
	}
	if err != nil {
		return nil, nil, err
	}
	sql, err := storedSQL(v)
	if err != nil || last == nil {
		return v.plan, sql, err
	}
	sql.Base = last.StoredPlans()
	recordEdit(sql, result)
	return v.plan, sql, nil
}

func (n *Session) resumeFrom(ctx context.Context, q jobSQL, inserts []*parse.Insert, last *graph.Graph, o host.Options) (
	*version, *evolve.Result, error,
) {
	var stored []*version
	var err error
	if len(last.StoredPlans()) == 0 {
		stored = make([]*version, 1)
		stored[0], err = n.version1Job(ctx, q, inserts, last, o)
	} else if stored, err = storedVersions(last); err == nil && (len(stored) != 1 || stored[0].plan.Sinks()[0].Sink.Table == "") {
		err = errors.New("its checkpoint belongs to a Go program; choose another name with --job")
	}
	if err != nil {
		return nil, nil, fmt.Errorf("job %q cannot resume: %w", o.Job, err)
	}
	v, result, err := q.continueFrom(ctx, stored[0], evolve.Options{
		Generation: stored[0].Generation + 1,
		Discards:   func(sink *physical.Operator) bool { return slices.Contains(discardingConnectors, sink.Identity) },
	})
	if err == nil && q.hasOlderSemantics(v) {
		result.Effects = append(result.Effects, evolve.Effect{Severity: evolve.Harmless, Text: olderSemanticsNote})
	}
	return v, result, err
}
