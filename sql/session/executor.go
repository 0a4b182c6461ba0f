package session

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/internal/node/execution"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/sql/internal/parse"
)

// Program is the first argument of a job that is SQL. The text is the second one.
const Program = "sql"

// ExecutorMain is the body of a process that an agent has started for a job that is SQL. protocol is what the agent has put into the environment. It returns the exit
// code.
func ExecutorMain(protocol string, drivers []connector.Driver) int {
	ctx, stop := execution.Heed()
	defer stop()
	x, err := execution.Read(protocol, os.Stdin)
	if err == nil {
		err = execute(ctx, x, drivers, os.NewFile(3, "events"))
	}
	switch {
	case err == nil:
		return 0
	case errors.Is(err, execution.ErrToldToEnd):
		return 130
	}
	fmt.Fprintln(os.Stderr, "weir:", err)
	if _, wrong := errors.AsType[*parse.Error](err); x == nil || wrong || errors.Is(err, confine.ErrDenied) {
		return api.ExitMisuse
	}
	return 1
}

func execute(ctx context.Context, x *execution.Execution, drivers []connector.Driver, events io.WriteCloser) error {
	job := &x.Config.Job
	if err := applyPolicy(job); err != nil {
		return err
	}
	if len(job.Args) == 4 && (job.Args[1] == forRows || job.Args[1] == forJob) {
		return (&Session{Options: Options{Drivers: drivers}}).serveView(ctx, x, events)
	}
	if len(job.Args) != 2 {
		return fmt.Errorf("job %q has %d arguments, and SQL has its text behind %q", job.Name, len(job.Args), Program)
	}
	n := &Session{Options: Options{Parallelism: job.Parallelism, Drivers: drivers}}
	o := node.Options{Job: flow.JobID(job.Name), Registry: &obs.Registry{}, Log: slog.New(slog.NewTextHandler(os.Stderr, nil)).With("job", job.Name, "executor", x.Config.Alloc.ID)}
	n.Say = func(text string) { o.Log.Warn(text) }
	o.State = stateOf(job)
	if job.State == "" {
		o.Job = node.NewRun(job.Name) // what keeps nothing begins anew
	}
	if job.Memory > 0 {
		node.LimitMemory(job.Memory) // for good: the process is the job's
	}
	w, err := n.only(ctx, job.Args[1], o)
	if err != nil {
		return err
	}
	for _, what := range w.notes {
		o.Log.Warn(what)
	}
	x.Answer = func(ask string) (string, bool) {
		if ask != api.AskFit {
			return "", false
		}
		t, err := node.CheckResume(ctx, w.plan, w.options)
		if err != nil {
			t.Refused = fmt.Sprintf("what the job has kept at %s can't be read: %v", job.State, n.substituted.set().Error(err))
		}
		text, err := json.Marshal(&t)
		return string(text), err == nil
	}
	defer w.keeping.wait()
	return x.Run(ctx, events, w.plan, w.options)
}

// stateOf says where a job keeps what. That is on disk while it runs, also where nothing outlives it: what a query keeps may be more than there is memory for.
func stateOf(job *api.JobSpec) node.State {
	s := node.State{Location: job.State, From: job.From, Version: job.Version, Since: job.FreshSince(), Backend: node.LSM}
	if job.Memory > 0 {
		s.Memory = node.StateMemory(job.Memory)
	}
	return s
}

// Job is a text as a job for a cluster: statements that define, and one INSERT. Variables that options name are secrets, which the agents have. Notes are what people
// should know before it begins.
func (n *Session) Job(ctx context.Context, text string) (job api.JobSpec, notes []string, err error) {
	n.secrets = map[string]string{}
	w, err := n.only(ctx, text, node.Options{})
	if err != nil {
		return job, nil, err
	}
	return api.JobSpec{Name: string(w.options.Job), Args: []string{Program, text}, Secrets: n.secrets, Parallelism: max(n.Parallelism, 1), State: n.State, Memory: n.Memory}, w.notes, nil
}

// only plans the one INSERT of a text. Where the job has no name it gets that of its table.
func (n *Session) only(ctx context.Context, text string, o node.Options) (w *writing, err error) {
	defer n.substituted.maskIn(&err)
	all, err := parse.Parse(text)
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		switch s := s.(type) {
		case *parse.CreateTable, *parse.CreateView:
			err = n.Run(ctx, s, nil)
		case *parse.Insert:
			if w != nil {
				return nil, parse.Errorf(s.Place, "insert", "is the second one, and a job on a cluster has one").Instead("submit each by itself, or join their queries by UNION ALL")
			}
			if o.Job == "" {
				o.Job = n.jobOf(s)
			}
			w, err = n.writing(ctx, s, o)
		default:
			err = parse.Errorf(s.At(), "", "gives rows to whoever asks, and a job on a cluster writes them to a table").Instead("write INSERT INTO name SELECT …")
		}
		if err != nil {
			return nil, err
		}
	}
	if w == nil {
		return nil, errors.New("the text has no INSERT INTO, which makes a job")
	}
	return w, nil
}
