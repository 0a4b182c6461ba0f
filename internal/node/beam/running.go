package beam

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/jobservice"
	"github.com/weirflow/weir/beam/stage"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/scheduler/job"
)

// Cancelling is the message in the log when a job is being cancelled: what its workers have
// in hand may take until the environment's StopTimeout.
const Cancelling = "a Beam job is being cancelled"

// running is a job that runs.
type running struct {
	r       *Runner
	job     *jobservice.Job
	sink    jobservice.Sink
	tally   *stage.JobMetrics
	log     *slog.Logger
	share   int64 // of the memory
	workers *stage.Workers
	engine  *node.Embedded
	ctx     context.Context
	cancel  context.CancelCauseFunc
	saves   atomic.Int64 // savepoints that were asked for
}

// prepare makes everything that run needs, and starts nothing.
func (j *running) prepare() (err error) {
	o := j.job.Options
	if j.r.opt.Memory > 0 {
		j.share = j.r.memory.take()
	}
	j.workers = j.r.workers(j.job, j.logged)
	defer func() {
		if err != nil {
			_ = j.workers.Close() // It has nothing that could fail.
			j.r.memory.give(j.share)
		}
	}()
	so := stage.Options{Name: j.job.Name, Workers: j.workers, Metrics: j.tally}
	bounds(&so, j.share, j.r.parallelism(o))
	_, plan, err := planned(j.job.Pipeline, o, so, planOptions{j.r.parallelism(o), j.r.state(o), j.job.Savepoint})
	if err != nil {
		return err
	}
	n := node.Options{
		Job: flow.JobID(j.job.ID), Interval: o.EpochInterval, Log: j.log, Check: node.CheckTypes,
		// Of a user's function nobody knows from the size of its input how long it takes.
		TaskInput: -1,
		Listener:  scheduler.Listener{State: j.state, Restarting: j.restarting},
		State: node.State{
			Location: j.r.state(o), From: j.job.Savepoint, Memory: j.share, Work: filepath.Join(j.r.dir, "work", j.job.ID),
		},
	}
	if n.Interval == 0 {
		n.Interval = j.r.opt.Epoch
	}
	if j.share > 0 {
		n.State.Backend = node.LSM
	}
	if j.engine, err = node.NewEmbedded(plan, n); err != nil {
		return err
	}
	j.ctx, j.cancel = context.WithCancelCause(j.r.ctx)
	j.log.Info("a Beam job starts", "name", j.job.Name, "mode", plan.Mode, "operators", len(plan.Graph.Operators), "parallelism", j.r.parallelism(o))
	return nil
}

// run runs the job to its end.
func (j *running) run() jobservice.End {
	defer j.cancel(nil)
	began := time.Now()
	told := context.AfterFunc(j.ctx, func() {
		j.log.Info(Cancelling, "after", time.Since(began).Round(time.Millisecond), "cause", context.Cause(j.ctx))
	})
	err := j.engine.Run(j.ctx)
	told()
	// What workers still say of the job they say before its end.
	err = errors.Join(err, j.workers.Close())
	j.r.memory.give(j.share)
	end := jobservice.End{State: jobpb.JobState_DONE, Metrics: j.measured()}
	switch {
	case err == nil, errors.Is(err, scheduler.ErrStopped):
	case errors.Is(err, errCancelled), errors.Is(err, errClosed), errors.Is(err, scheduler.ErrCancelled):
		end.State = jobpb.JobState_CANCELLED
		if errors.Is(err, errClosed) {
			j.sink.Message(jobpb.JobMessage_JOB_MESSAGE_WARNING, errClosed.Error())
		}
	default:
		end.State = jobpb.JobState_FAILED
		end.Cause = cause(err)
	}
	j.log.Info("a Beam job has ended", "state", end.State, "after", time.Since(began).Round(time.Millisecond), "cause", end.Cause)
	return end
}

// Cancel ends the job as it is.
func (j *running) Cancel(context.Context) error {
	j.cancel(errCancelled)
	return nil
}

// Drain ends the sources; what they have read is finished.
func (j *running) Drain(context.Context) error {
	j.engine.Stop()
	return nil
}

// Suspend takes a savepoint beside the job's state, and ends the job with it.
func (j *running) Suspend(ctx context.Context) (string, error) {
	at := j.r.state(j.job.Options)
	if at == "" {
		return "", errors.New("beam: a savepoint requires a checkpoint location: " +
			"set the pipeline option weir_state, or start the runner with --state")
	}
	to := fmt.Sprintf("%s/savepoints/%s-%d", strings.TrimRight(at, "/"), j.job.ID, j.saves.Add(1))
	if _, err := j.engine.SavepointAndHold(ctx, to); err != nil {
		return "", err
	}
	j.engine.Suspend("")
	return to, nil
}

// Metrics are those until now.
func (j *running) Metrics(context.Context) (jobservice.Metrics, error) { return j.measured(), nil }

func (j *running) measured() jobservice.Metrics {
	return jobservice.Metrics{Attempted: j.tally.Attempted(), Committed: j.tally.Committed()}
}

// state hears of the engine's states; those of the end come with it.
func (j *running) state(s job.State, _ *flow.Failure) {
	if s == job.Running {
		j.sink.State(jobpb.JobState_RUNNING)
	}
}

func (j *running) restarting(next flow.Attempt, delay time.Duration, why *flow.Failure) {
	j.sink.Message(jobpb.JobMessage_JOB_MESSAGE_WARNING,
		fmt.Sprintf("attempt %d of the job starts in %v, from the last checkpoint: %v", next, delay, cause(why)))
}

// echoSources are where clients log the messages of their jobs. One whose workers are in its own
// process (LOOPBACK) logs there what we have just told it, and so on for ever.
var echoSources = []string{"/runners/universal/runnerlib/", "/runners/portability/portable_runner.py"}

// logged takes what a worker logs.
func (j *running) logged(e fnapi.LogEntry) {
	if !logEntry(j.log, e) {
		return
	}
	var place strings.Builder
	for _, p := range []string{e.Transform, e.Location} {
		if p != "" {
			place.WriteString(p + ": ")
		}
	}
	j.sink.Message(Importance(e.Level), place.String()+e.Message)
}

// logEntry logs what a worker logs. It reports false for an echo, which is not to be told.
func logEntry(log *slog.Logger, e fnapi.LogEntry) bool {
	if slices.ContainsFunc(echoSources, func(place string) bool { return strings.Contains(e.Location, place) }) {
		return false
	}
	log.Log(context.Background(), e.Level, e.Message, "worker", e.Worker, "transform", e.Transform, "at", e.Location)
	return true
}

// Importance is how Beam calls the level of a log entry. None is an error: clients take a job's
// first message of that importance for the cause of its failure, and that is not what somebody
// has logged before.
func Importance(l slog.Level) jobservice.Importance {
	switch {
	case l < slog.LevelInfo:
		return jobpb.JobMessage_JOB_MESSAGE_DEBUG
	case l < slog.LevelWarn:
		return jobpb.JobMessage_JOB_MESSAGE_DETAILED
	}
	return jobpb.JobMessage_JOB_MESSAGE_WARNING
}
