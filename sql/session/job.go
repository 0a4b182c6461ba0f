package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime"
	"strings"
	"time"
	"unicode"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/session/host"
)

// fallbackRunner is the runner of sessions that have none. Only tests set it.
var fallbackRunner host.Runner

func (n *Session) runner() host.Runner {
	if n.Runner != nil {
		return n.Runner
	}
	return fallbackRunner
}

// planGraph chains a graph's operators and sets their parallelism.
func (n *Session) planGraph(g *graph.Graph) (*graph.Plan, error) {
	if err := n.checkBounded(g); err != nil {
		return nil, err
	}
	return graph.Build(g, graph.PlanOptions{Parallelism: cmp.Or(n.Parallelism, runtime.GOMAXPROCS(0)), Chaining: true})
}

// jobStatement is what runs as one job: some INSERT statements, or a REPLICATE. The zero value is no job.
type jobStatement struct {
	inserts   []*parse.Insert
	replicate *parse.Replicate
}

func jobOf(s parse.Statement) jobStatement {
	r, _ := s.(*parse.Replicate)
	return jobStatement{jobInserts(s), r}
}

func (s jobStatement) exists() bool { return s.inserts != nil || s.replicate != nil }

func (s jobStatement) at() parse.Place {
	if s.replicate != nil {
		return s.replicate.Place
	}
	return s.inserts[0].Place
}

// defaultName is the name of a job for which the user has chosen none.
func (s jobStatement) defaultName() string {
	if r := s.replicate; r != nil {
		return "replicate-to-" + notInJobName.ReplaceAllString(cmp.Or(r.To.Catalog, optionMap(r.To.Options)["connector"]), "-")
	}
	if path := s.inserts[0].Path; path != "" {
		return copyJobName(path)
	}
	return defaultJobPrefix + strings.Join(s.inserts[0].Table, ".")
}

// The prefixes of the default names of jobs.
const (
	defaultJobPrefix = "insert-into-"
	copyJobPrefix    = "copy-to-"
)

var (
	urlExtras    = lazyregexp.New(`^\w+://(?:[^/]*@)?([^?]*).*`) // A user and parameters may be secret.
	notInJobName = lazyregexp.New(`[^A-Za-z0-9_]+`)
)

// copyJobName returns a valid job name for a directory. If that lacks letters of the path, it ends in a checksum.
func copyJobName(path string) string {
	const longest = 60
	path = strings.TrimRight(urlExtras.ReplaceAllString(path, "$1"), "/")
	name := strings.Trim(notInJobName.ReplaceAllString(path, "-"), "-")
	if name == "" || len(name) > longest || strings.ContainsFunc(path, func(r rune) bool { return r > unicode.MaxASCII }) {
		name = strings.TrimLeft(fmt.Sprintf("%s-%08x", name[max(len(name)-longest, 0):], crc32.ChecksumIEEE([]byte(path))), "-")
	}
	return copyJobPrefix + name
}

// execute runs a job.
func (n *Session) execute(ctx context.Context, s jobStatement) error {
	name := cmp.Or(n.Job, s.defaultName())
	o, err := n.jobOptions(name, s.at())
	if err != nil {
		return err
	}
	job, err := n.prepareOwn(ctx, s, o)
	if err != nil {
		return err
	}
	trial, err := n.CheckJob(ctx, job)
	if err != nil {
		return err
	}
	for _, note := range trial.Notes {
		n.say("%s", note)
	}
	switch {
	case trial.Finished:
		err = n.skipFinished(ctx, job, &trial)
	case n.DryRun:
		if s.replicate != nil {
			if err := n.inspectReplication(ctx, s.replicate, trial.Epoch > 0); err != nil {
				return err
			}
		}
		n.say("job %q would %s", name, describeStart(&trial, job.Options.State))
	default:
		err = n.runJob(ctx, job)
	}
	if err != nil {
		return err
	}
	if n.script != nil && !trial.Finished {
		n.script.ran = true
	}
	n.countJob(name)
	return nil
}

// jobOptions returns the options of the session's next job. Later jobs with the same name get the suffixes -2, -3 and so
// on, so that each has its own checkpoints.
func (n *Session) jobOptions(name string, at parse.Place) (host.Options, error) {
	o := n.testing.node
	o.Interval = cmp.Or(n.CheckpointInterval, o.Interval)
	if n.State == "" {
		o.Job = host.NewRun("insert")
		return o, n.requireState()
	}
	o.Job = flow.JobID(name)
	if n.jobs[name] > 0 {
		o.Job = flow.JobID(fmt.Sprintf("%s-%d", name, n.jobs[name]+1))
	}
	if n.From != "" && n.From == n.restored {
		return o, parse.Errorf(at, "", "an earlier job has started from the savepoint %s, which holds the state of one job", n.From).
			Instead("run each job in a script of its own")
	}
	o.State.Location = n.State
	o.State.From = n.From
	o.State.Fresh = n.Fresh
	o.State.AllowDropped = n.AllowDroppedState
	return o, nil
}

// requireState returns an error for options that have no effect without checkpoints. Fresh is allowed, because such a
// job always starts with empty state.
func (n *Session) requireState() error {
	switch {
	case n.State != "":
	case n.From != "":
		return errors.New("a savepoint to start from (--from) requires a checkpoint location: set --state")
	case n.AllowDroppedState:
		return errors.New("dropping state (--allow-dropped-state) requires a checkpoint location: set --state")
	}
	return nil
}

// countJob records that a job has run to its end.
func (n *Session) countJob(name string) {
	if n.jobs == nil {
		n.jobs = map[string]int{}
	}
	n.jobs[name]++
	n.restored = n.From
}

func describeStart(t *api.Trial, s host.State) string {
	switch {
	case t.Epoch > 0:
		return fmt.Sprintf("resume from checkpoint %d", t.Epoch)
	case s.Fresh:
		return "discard its checkpoints and start with empty state"
	}
	return "start with empty state"
}

// skipFinished handles a job whose latest checkpoint is its final one. The job is still started, although it reads
// nothing: the earlier run may have been killed before its sinks had committed that checkpoint.
func (n *Session) skipFinished(ctx context.Context, job *Job, t *api.Trial) error {
	finished := fmt.Sprintf("job %q already finished with checkpoint %d at %s",
		job.Options.Job, t.Epoch, time.UnixMicro(t.Written).UTC().Format(time.RFC3339))
	const remedy = "use --fresh to run it again from the start"
	if !n.DryRun {
		if err := n.runJob(ctx, job); err != nil {
			return fmt.Errorf("%s, and its output cannot be verified (%s): %w", finished, remedy, err)
		}
	}
	if n.script == nil || n.script.next != nil || n.script.ran {
		n.say("%s, and is skipped", finished)
	}
	if n.script != nil {
		n.script.finished = append(n.script.finished, fmt.Errorf("%s, so nothing was run: %s", finished, remedy))
	}
	return nil
}

// CheckJob reports how a job would start. It returns an error if the job must not start from what its checkpoint
// location holds. It changes nothing.
func (n *Session) CheckJob(ctx context.Context, job *Job) (t api.Trial, err error) {
	defer n.substituted.maskIn(&err)
	if t, err = n.runner().CheckResume(ctx, job.Plan, job.Options); err != nil {
		return t, fmt.Errorf("cannot read the checkpoints at %s: %w", job.Options.State.Location, err)
	}
	if err := n.checkOwner(ctx, job); err != nil {
		return t, err
	}
	if t.Refused != "" {
		return t, errors.New(t.Refused)
	}
	t.Others = false // That hint is about the names of Go pipelines.
	t.Notes = append(t.Notes, job.Notes...)
	for i, note := range t.Notes {
		t.Notes[i] = n.substituted.set().String(note)
	}
	return t, nil
}
