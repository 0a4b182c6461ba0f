package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/internal/node/execution"
	"github.com/weirflow/weir/obs"
)

// executor runs the program as an executor of a cluster: its agent says on the standard
// input what to run, and hears on file descriptor 3 what becomes of it.
func (m *program) executor(protocol string) int {
	ctx, stop := execution.Heed()
	defer stop()
	code := m.execution(ctx, protocol, os.Stdin, os.NewFile(3, "events"))
	if code == ExitUsage {
		code = api.ExitMisuse
	}
	return code
}

// execution is executor with its input and its events.
func (m *program) execution(ctx context.Context, protocol string, in io.Reader, events io.WriteCloser) int {
	x, err := execution.Read(protocol, in)
	if err != nil {
		return m.refuse(err)
	}
	hasWorkingDir, err := execution.EnterWorkingDir()
	if err != nil {
		return m.refuse(err)
	}
	job := &x.Config.Job
	m.args = job.Args
	if code, end := m.parse(); end {
		return code
	}
	p, err := m.pipeline()
	if err != nil {
		return m.refuse(err)
	}
	o := asDecided(m.flags.Options, job)
	if o.Fresh {
		// The program is started with these arguments again and again, whenever its coordinator is lost.
		return m.refuse(fmt.Errorf("--fresh as a program argument would discard the state of job %q at every restart: pass it to weir submit, before --", job.Name))
	}
	// Whether the job begins anew is said for a version, and the program's arguments stay the same after it.
	replace := o.ReplaceResults
	o.ReplaceResults = false
	plan, err := Plan(p, o)
	if err != nil {
		return m.refuse(err)
	}
	if err := checkPlaces(plan.Graph); err != nil && !hasWorkingDir {
		return m.refuse(err)
	}
	level := slog.LevelInfo
	if l := m.flags.LogLevel; l != nil {
		level = *l
	}
	o.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level})).With("job", job.Name, "executor", x.Config.Alloc.ID)
	o.EnsureDefaults()
	n, restore := o.node(job.Name, watch{registry: &obs.Registry{}})
	defer restore()
	n.State.Version, n.State.Since, n.State.Replace = job.Version, job.FreshSince(), replace
	if plan, err = node.Reconcile(ctx, plan, n); err != nil {
		failed(os.Stderr, job.Name, err, m.flags.level() <= slog.LevelDebug)
		return ExitFailed
	}
	o.sayGuarantees(plan)
	x.Answer = func(ask string) (string, bool) { return answerFit(ctx, ask, plan, n) }
	err = x.Run(ctx, events, plan, n)
	switch {
	case err == nil:
		return ExitFinished
	case errors.Is(err, execution.ErrToldToEnd):
		return ExitStopped
	}
	failed(os.Stderr, job.Name, err, m.flags.level() <= slog.LevelDebug)
	return ExitFailed
}

// answerFit answers whether the program can go on from what its job has kept.
func answerFit(ctx context.Context, ask string, plan *graph.Plan, n node.Options) (string, bool) {
	if ask != api.AskFit {
		return "", false
	}
	t, err := node.CheckResume(ctx, plan, n)
	if err != nil {
		t.Refused = fmt.Sprintf("cannot read the job's checkpoints at %s: %v", n.State.Location, err)
	}
	text, err := json.Marshal(&t)
	return string(text), err == nil
}

// asDecided are the options of the command line with what the cluster has decided.
func asDecided(o Options, spec *api.JobSpec) Options {
	o.Job = spec.Name
	if spec.Parallelism > 0 {
		o.Parallelism = spec.Parallelism
	}
	if spec.State != "" {
		o.State = spec.State
	}
	if spec.From != "" {
		o.From = spec.From
	}
	if spec.Memory > 0 {
		o.Memory = max(spec.Memory, leastMemory)
	}
	return o
}
