package environment

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/internal/base/retry"
)

// workerHandle controls a worker that has been started.
type workerHandle interface {
	// exited is closed when the worker has exited. It is nil if exits cannot be observed.
	exited() <-chan struct{}
	// exitErr returns the reason for the exit, after exited or stop, or nil if it is unknown.
	exitErr() error
	// stop stops the worker and its children, and takes at most about the timeout. The worker's streams have already ended.
	stop(timeout time.Duration)
}

// starter starts a worker, and sends its output to w's tail.
type starter func(ctx context.Context, w *fnapi.Worker) (workerHandle, error)

// starter returns the function that starts this pool's workers. stop releases its resources.
func (p *Pool) starter() (start starter, stop func(), err error) {
	if p.choice.endpoint != "" {
		return p.external()
	}
	return p.process, func() {}, nil
}

// attempts limits the attempts to start a worker or to pull an image.
const attempts = 3

// maxStart limits the start-up of a worker that shows activity, in multiples of StartTimeout.
const maxStart = 15

// slot keeps one worker running, and replaces it when it dies.
func (p *Pool) slot(ctx context.Context, start starter) error {
	// The kernel kills a worker process when the thread that started it exits (Pdeathsig).
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	r := restarts{limit: p.c.Restarts, window: p.c.RestartWindow}
	for {
		err := p.runWorker(ctx, start)
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, errNotUp) {
			return err
		}
		pause, ok := r.next(time.Now())
		if !ok {
			return fmt.Errorf("environment %q: more than %d workers have died within %v; the last error: %w", p.c.ID, p.c.Restarts, p.c.RestartWindow, err)
		}
		if retry.Sleep(ctx, pause) != nil {
			return nil
		}
	}
}

// errNotUp marks a worker that never connected. The slot does not retry after it.
var errNotUp = errors.New("the worker did not start")

// runWorker starts one worker, waits until it ends, and returns the reason.
func (p *Pool) runWorker(ctx context.Context, start starter) error {
	w, run, err := p.bringUp(ctx, start)
	if err != nil {
		return err
	}
	p.mu.Lock()
	p.mu.up = append(p.mu.up, w)
	p.changeLocked()
	p.mu.Unlock()
	select {
	case <-w.Done():
		err = w.Err()
	case <-run.exited():
		err = run.exitErr()
		w.Fail(err)
		err = w.Err()
	case <-ctx.Done():
		settle, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.c.StopTimeout)
		w.Settle(settle)
		cancel()
		w.Fail(fnapi.ErrClosed)
	}
	p.mu.Lock()
	p.mu.up = slices.DeleteFunc(p.mu.up, func(other *fnapi.Worker) bool { return other == w })
	p.changeLocked()
	p.mu.Unlock()
	run.stop(p.c.StopTimeout)
	// Add the output that the process has printed since, and its exit status.
	var known *fnapi.Error
	if errors.As(err, &known) {
		full := *known
		full.Log = w.Tail().String()
		if e := run.exitErr(); e != nil && !errors.Is(known.Cause, e) {
			full.Cause = errors.Join(known.Cause, e)
		}
		err = &full
	}
	return err
}

// bringUp starts a worker and waits until it has connected. It retries an immediate failure, such as a worker pool that
// is not up yet, or a port that is in use.
func (p *Pool) bringUp(ctx context.Context, start starter) (*fnapi.Worker, workerHandle, error) {
	limit, cancel := context.WithTimeout(ctx, p.c.StartTimeout)
	defer cancel()
	backoff := retry.Backoff{Min: 2 * firstPause, Max: lastPause}
	for n := 1; ; n++ {
		w, run, err := p.startOnce(ctx, start)
		if err == nil {
			return w, run, nil
		}
		if ctx.Err() != nil {
			return nil, nil, context.Cause(ctx)
		}
		if n == attempts || backoff.Wait(limit) != nil {
			return nil, nil, fmt.Errorf("%w: %w", errNotUp, err)
		}
	}
}

// startOnce makes one attempt to start a worker. If it returns an error, the worker has ended.
func (p *Pool) startOnce(ctx context.Context, start starter) (*fnapi.Worker, workerHandle, error) {
	w, err := p.c.Services.Add(fnapi.WorkerOptions{
		ID: p.newWorkerID(), Job: p.c.Job, Environment: p.c.ID, Provision: p.c.Provision, Artifacts: p.c.Artifacts,
		Capabilities: p.choice.capabilities, Log: p.c.Log,
	})
	if err != nil {
		return nil, nil, err
	}
	limit, cancel := context.WithTimeout(ctx, p.c.StartTimeout)
	run, err := start(limit, w)
	cancel()
	if err != nil {
		w.Fail(err)
		return nil, nil, w.Err()
	}
	if err = p.awaitConnection(ctx, w, run); err == nil {
		return w, run, nil
	}
	run.stop(p.c.StopTimeout) // stop first, so that the error includes the final output
	w.Fail(err)
	return nil, nil, w.Err()
}

// awaitConnection waits until a worker has connected, or returns the reason why it will not.
func (p *Pool) awaitConnection(ctx context.Context, w *fnapi.Worker, run workerHandle) error {
	late := func(after time.Duration, of string) error {
		return fmt.Errorf("it has not connected to %s within %v of its %s", p.c.Services.Endpoint().GetUrl(), after, of)
	}
	limit := maxStart * p.c.StartTimeout
	ctx, cancel := context.WithTimeoutCause(ctx, limit, late(limit, "start"))
	defer cancel()
	silence := time.NewTimer(p.c.StartTimeout)
	defer silence.Stop()
	for {
		select {
		case <-w.Up():
			return nil
		case <-w.Activity():
			silence.Reset(p.c.StartTimeout)
		case <-silence.C:
			return late(p.c.StartTimeout, "last activity")
		case <-w.Done():
			return w.Err()
		case <-run.exited():
			return run.exitErr()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
