package session

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/catalog"
	"github.com/weirflow/weir/sql/compile"
	"github.com/weirflow/weir/sql/evolve"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/optimize"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// This file has what database needs of a session. It uses a new session for each statement and each job.

// Database is a persistent catalog.
type Database interface {
	// Relation is called for each reference to a table or view. It returns the zero value for an unknown name, which may
	// still be that of a stream or of a table in an external catalog.
	Relation(ctx context.Context, at parse.Place, name []string) (Relation, error)
	// Catalog returns the external catalog with a name, or nil.
	Catalog(name string) *parse.CreateCatalog
	// Function returns a function that is not built in, or nil.
	Function(name string) *logical.Function
	// Secret returns the value of ${name} in a table option.
	Secret(name string) (string, error)
	// CheckPath returns an error if a query must not name files.
	CheckPath(at parse.Place, path string) error
}

// Relation is what a name in a query refers to. At most one field is set.
type Relation struct {
	Table    logical.Table
	View     *parse.Query
	External *parse.CreateTable
}

// NewDatabaseSession returns a session for o.Database. With bounded, it reads streams up to their current end.
// The session has revision 0, like a stored definition that names none, until the caller calls [Session.UseRevision].
func NewDatabaseSession(o Options, timeZone string, bounded bool) (*Session, error) {
	if bounded {
		o.runtimeMode = "batch"
	}
	o.Given = map[string]logical.Table{}
	err := setTimeZone(&o, timeZone)
	return &Session{Options: o, revision0: true}, err
}

// resolve adds the relation that the database has for a name to the session.
func (n *Session) resolve(ctx context.Context, at parse.Place, parts []string) error {
	r, err := n.Database.Relation(ctx, at, parts)
	switch name := catalog.Name(parts); {
	case err != nil || n.catalog.View(name) != nil || n.Given[name] != nil:
		return err
	case r.Table != nil:
		n.Given[name] = r.Table
		return nil
	case r.View != nil:
		return n.catalog.CreateView(&parse.CreateView{Place: at, Name: parts, Query: r.View}, false)
	case r.External != nil:
		t := *r.External
		t.Name = parts
		if driver, err := n.driver(&t); err == nil && driver != nil && driver.Topic != nil && n.runtimeMode == "batch" &&
			!hasOption(t.Options, "scan.bounded.mode") {
			t.Options = append(slices.Clip(t.Options), parse.Option{Place: t.Place, Key: "scan.bounded.mode", Value: "latest-offset"})
		}
		return n.createTable(ctx, &t)
	}
	n.attachFromDatabase(parts)
	return n.discover(ctx, at, parts)
}

func (n *Session) attachFromDatabase(name []string) {
	if c := n.Database.Catalog(name[0]); c != nil && len(name) > 1 && n.catalog.CatalogOf(name) == nil {
		_ = n.createCatalog(c) // It was validated when it was created.
	}
}

// Discovered returns the definition of a stream, or of a table in an external catalog, or nil if the name is neither.
func (n *Session) Discovered(ctx context.Context, at parse.Place, name []string) (_ *parse.CreateTable, err error) {
	defer n.substituted.maskIn(&err)
	n.attachFromDatabase(name)
	err = n.discover(ctx, at, name)
	return n.catalog.Table(catalog.Name(name)), err
}

// Define adds a table with a connector to the session. It returns a definition that has the same meaning under any name.
func (n *Session) Define(ctx context.Context, t *parse.CreateTable) (_ *parse.CreateTable, err error) {
	defer n.substituted.maskIn(&err)
	if err := n.createTable(ctx, t); err != nil {
		return nil, err
	}
	defined := *n.catalog.Table(catalog.Name(t.Name))
	options := optionMap(defined.Options)
	option := namedByDefault[options["connector"]]
	if option != "" && options[option]+options["table-name"]+options["topic"]+options["topic-pattern"]+options["path"] == "" {
		defined.Options = append(slices.Clip(defined.Options), parse.Option{Place: t.Place, Key: option, Value: t.Name[len(t.Name)-1]})
	}
	return &defined, nil
}

// Bind returns the logical plan of a query, before optimization.
func (n *Session) Bind(ctx context.Context, q *parse.Query) (_ logical.Node, err error) {
	defer n.substituted.maskIn(&err)
	return bind.Query(ctx, q, n)
}

// Compile returns the plan of a SELECT.
func (n *Session) Compile(ctx context.Context, q *parse.Query) (_ *physical.Plan, err error) {
	defer n.substituted.maskIn(&err)
	return n.compileQuery(ctx, q)
}

// RunPlan runs the result of [Session.Compile] as a job.
func (n *Session) RunPlan(ctx context.Context, p *physical.Plan, to Output) (err error) {
	defer n.substituted.maskIn(&err)
	return n.runQuery(ctx, p, to, nil)
}

// MaterializedQuery is a query whose changes a database stores.
type MaterializedQuery struct {
	// Name identifies the result within its job.
	Name  string
	Query *parse.Query
	// Columns, unless nil, are those to which the rows are converted by name.
	Columns []table.Column
	Sink    operator.Sink[table.Chunk]
	// Semantics, unless nil, replace those of the session, because the queries of one job may have different definers.
	Semantics *Semantics
	// FailingRows may be set for the only query of a job; see [exec.Env].
	FailingRows exec.FailingRows
	// Capture is set for all queries of a job, or for none.
	Capture *Capture
}

// relationSink is the prefix of the identity of a materialization's sink.
const relationSink = "relation "

// CompileMaterializations returns the plan of a job that starts with empty state.
func (n *Session) CompileMaterializations(ctx context.Context, all []MaterializedQuery) (_ *physical.Plan, err error) {
	defer n.substituted.maskIn(&err)
	return n.materializationSQL(ctx, all).plan(compile.Options{})
}

func (n *Session) materializationSQL(ctx context.Context, all []MaterializedQuery) jobSQL {
	statements := make([]compile.Statement, len(all))
	texts := make([]string, len(all))
	for i, m := range all {
		statements[i] = compile.Statement{Query: m.Query, Unordered: true, Retracts: true, Columns: m.Columns,
			Sink: physical.Sink{Table: relationSink + m.Name}}
		if s := m.Semantics; s != nil {
			statements[i].Configure = func(rules *optimize.Options) {
				n.UseRevision(s.Revision)
				n.UseDateOrder(s.DateOrder)
				rules.Revision0 = n.Revision0()
				rules.TimeZone = s.TimeZone
			}
		}
		texts[i] = m.Name + " " + parse.Print(m.Query)
	}
	return jobSQL{n, n.digest(texts...), func(o compile.Options) (*physical.Plan, error) {
		defer func(own bool) { n.revision0 = own }(n.revision0)
		defer n.UseDateOrder(n.DateOrder().String())
		o.Rules.Stable = true
		o.Rules.BroadcastBytes = -1 // A flush barrier does not wait for build stages.
		return n.compile(ctx, statements, o)
	}}
}

// PrepareMaterializations returns the job of some materializations, which continues with the plan in its checkpoint.
func (n *Session) PrepareMaterializations(ctx context.Context, all []MaterializedQuery, o host.Options) (_ *graph.Plan, err error) {
	defer n.substituted.maskIn(&err)
	last, err := n.runner().LastGraph(ctx, o)
	if err != nil {
		// As for the scheduler, any error of the storage may pass, such as one about expired credentials.
		err = fmt.Errorf("reading the checkpoints of job %s: %w", o.Job, err)
		return nil, &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Message: err.Error(), Cause: err}
	}
	v, edit, err := continuation(ctx, n.materializationSQL(ctx, all).restorable(o.State), last, reloadsOf(all))
	if err != nil {
		return nil, err
	}
	env := exec.Env{DeferErrors: true, FailingRows: all[0].FailingRows, Supervisors: planCaptures(all, v.plan, edit)}
	for _, m := range all {
		env.Targets = append(env.Targets, exec.Gathered(m.Sink, n.Parallelism != 1))
	}
	if err := n.openDeadLetters(v.plan); err != nil {
		return nil, err
	}
	g, err := newGraph(string(o.Job), v.plan, env)
	if err != nil {
		return nil, err
	}
	if all[0].Capture != nil {
		allowOtherTables(g)
	}
	if g.SQL, err = storedSQL(v); err != nil {
		return nil, err
	}
	if last != nil {
		g.SQL.Base = last.StoredPlans()
		recordEdit(g.SQL, edit)
	}
	return n.planGraph(g)
}

// continuation returns the version with which a job follows the graph of its last checkpoint, which may be nil. reloads is
// for [evolve.Options].
func continuation(ctx context.Context, q jobSQL, last *graph.Graph, reloads map[string]bool) (v *version, edit *evolve.Result, err error) {
	if last == nil {
		v = &version{Query: q.query()}
		v.plan, err = q.plan(compile.Options{})
		return v, nil, err
	}
	stored, err := storedVersions(last)
	if err != nil {
		return nil, nil, err
	} else if len(stored) != 1 {
		return nil, nil, fmt.Errorf("the checkpoint has %d plans instead of one", len(stored))
	}
	if len(reloads) > 0 {
		stored[0].Digest = "" // The same SQL needs another plan.
	}
	v, edit, err = q.continueFrom(ctx, stored[0], evolve.Options{
		Reloads:    reloads,
		Generation: stored[0].Generation + 1,
		Discards:   func(*physical.Operator) bool { return true }, // A relation is dropped together with its sink.
	})
	if err != nil {
		return nil, nil, err
	}
	return v, edit, evolve.Check(edit.Effects, false)
}

// PrepareInsert returns the job of an INSERT into a table with a connector.
func (n *Session) PrepareInsert(ctx context.Context, s *parse.Insert, o host.Options) (_ *Job, err error) {
	defer n.substituted.maskIn(&err)
	return n.prepare(ctx, []*parse.Insert{s}, o)
}

// Insert runs an INSERT into a table with a connector, and returns the number of rows that it has written.
func (n *Session) Insert(ctx context.Context, s *parse.Insert) (rows int64, err error) {
	defer n.substituted.maskIn(&err)
	job, err := n.prepare(ctx, []*parse.Insert{s}, host.Options{Job: host.NewRun("insert"), Registry: &obs.Registry{}})
	if err == nil {
		err = n.runJob(ctx, job)
	}
	if err != nil {
		return 0, err
	}
	for _, o := range job.Options.Registry.Operators() {
		if o.Kind == graph.KindSink {
			rows += o.RecordsIn.Load()
		}
	}
	return rows, nil
}

// Evaluable returns the items of a bound projection with the session's time and time zone, so that they can be compiled.
func (n *Session) Evaluable(p *logical.Project) ([]logical.Item, error) {
	alone := &logical.Project{Input: &logical.Values{Schema: p.Input.Columns()}, Items: p.Items}
	resolved, err := optimize.Apply(alone, optimize.Options{RequiredOnly: true, Now: n.Now, TimeZone: n.timeZone})
	if err != nil {
		return nil, err
	}
	return resolved.(*logical.Project).Items, nil
}

// Mask returns an error whose message contains none of the secrets that the session has used.
func (n *Session) Mask(err error) error { return n.substituted.maskError(err) }

// InspectReplication checks the tables that a REPLICATE selects, and reports the verdict on each. It changes nothing.
func (n *Session) InspectReplication(ctx context.Context, r *parse.Replicate, resumes bool) (err error) {
	defer n.substituted.maskIn(&err)
	return n.inspectReplication(ctx, r, resumes)
}
