package sqljob

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/node/execution"
	"github.com/weirflow/weir/internal/node/sqljob/local"
	"github.com/weirflow/weir/internal/node/sqljob/remote"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/sql/session/host"
)

// The second argument of an executor that serves an [api.SQLRequest]. The script and a table name follow it.
const (
	forRows = "--rows"
	forJob  = "--job"
)

// ViewSpec returns the job whose only executor answers [api.AskView] for a request. It has the secrets that the script's
// table options name.
func ViewSpec(r *api.SQLRequest) api.JobSpec {
	kind := forRows
	if r.Job {
		kind = forJob
	}
	return api.JobSpec{Name: "sql", Args: []string{api.SQLProgram, kind, r.Text, r.Into}, Secrets: secretsOf(session.Variables(r.Text))}
}

// viewRequest is the inverse of ViewSpec.
func viewRequest(spec *api.JobSpec) (*api.SQLRequest, bool) {
	if len(spec.Args) != 4 || spec.Args[1] != forRows && spec.Args[1] != forJob {
		return nil, false
	}
	return &api.SQLRequest{Text: spec.Args[2], Job: spec.Args[1] == forJob, Into: spec.Args[3]}, true
}

// serveView runs a request, and answers the agent with the result so far until the agent stops the executor.
func serveView(ctx context.Context, x *execution.Execution, r *api.SQLRequest, drivers []connector.Driver, events io.WriteCloser) error {
	v := &viewer{}
	x.Answer = func(ask string) (string, bool) { return v.answer(), ask == api.AskView }
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	memory := x.Config.Job.Memory
	defer local.LimitMemory(memory)()
	running.Go(func() { runView(ctx, session.Options{Drivers: drivers, Memory: memory}, r, v) })
	return x.Serve(events)
}

// runView runs a request and records its result, or its error, in v.
func runView(ctx context.Context, o session.Options, r *api.SQLRequest, v *viewer) {
	o.Runner = local.Runner{}
	o.Say = func(text string) { v.update(func(to *api.SQLView) { to.Notes = append(to.Notes, text) }) }
	s := &session.Session{Options: o}
	p, err := s.Preview(ctx, r.Text)
	v.update(func(to *api.SQLView) {
		to.Tables = p.Tables
		to.Inserts = p.Inserts
	})
	switch {
	case err != nil:
	case r.Job:
		err = describeJob(ctx, o, r, v)
	case p.Result != nil:
		err = s.Run(ctx, p.Result, v)
	}
	v.finish(err)
}

// finish records the outcome of the script.
func (v *viewer) finish(err error) {
	v.update(func(to *api.SQLView) {
		to.Done = true
		if err == nil {
			return
		}
		to.Mistake = &api.SQLMistake{Message: api.Shorten(err.Error(), maxErrorBytes)}
		if at, ok := errors.AsType[*session.Error](err); ok {
			to.Mistake.Line, to.Mistake.Column = at.Line, at.Column
		} else if at, ok := errors.AsType[*remote.Error](err); ok {
			to.Mistake.Line, to.Mistake.Column = at.Line, at.Column
		}
	})
}

// describeJob records the specification of the request's job. It compiles the job, so that the editor can point at errors.
func describeJob(ctx context.Context, o session.Options, r *api.SQLRequest, v *viewer) error {
	script, err := session.AsJobScript(r.Text, r.Into)
	if err != nil {
		return err
	}
	job, err := (&session.Session{Options: o}).PrepareJob(ctx, script, host.Options{})
	if err != nil {
		return err
	}
	spec, err := Spec(script, session.Options{})
	if err != nil {
		return err
	}
	spec.Parallelism = max(spec.Parallelism, 1)
	v.update(func(to *api.SQLView) { to.Job, to.Notes = &spec, append(to.Notes, job.Notes...) })
	return nil
}
