package environment

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/weirflow/weir/beam/fnapi"
)

// running is a worker that was started.
type running interface {
	// exited is closed when it has ended by itself, nil where nobody can know.
	exited() <-chan struct{}
	// why is the reason, after exited or stop, nil if nobody knows.
	why() error
	// stop ends it and what it has started. It takes about as long as the timeout at
	// most; the worker's streams have ended before.
	stop(timeout time.Duration)
}

// starter starts a worker, whose output goes where w says.
type starter func(ctx context.Context, w *fnapi.Worker) (running, error)

// starter is how this pool's workers are started; stop frees what that took.
func (p *Pool) starter() (start starter, stop func(), err error) {
	if p.choice.endpoint != "" {
		return p.external()
	}
	return p.process, func() {}, nil
}

// attempts bounds how often a worker is started until it is up.
const attempts = 3

// maxStart bounds how long a worker with signs of life may take to start, in StartTimeouts.
const maxStart = 15

// slot keeps one worker.
func (p *Pool) slot(ctx context.Context, start starter) error {
	// A process is killed by the system when the thread ends that has started it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	r := restarts{limit: p.c.Restarts, window: p.c.RestartWindow}
	for {
		err := p.life(ctx, start)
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
		if sleep(ctx, pause) != nil {
			return nil
		}
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}

// errNotUp marks that a worker did not come up, which is not tried again.
var errNotUp = errors.New("the worker did not start")

// life is that of one worker, from its start until it has died, for the reason returned.
func (p *Pool) life(ctx context.Context, start starter) error {
	w, run, err := p.bringUp(ctx, start)
	if err != nil {
		return err
	}
	p.mu.Lock()
	p.mu.up = append(p.mu.up, w)
	p.changeLocked()
	p.mu.Unlock()
	select {
	case <-w.Over():
		err = w.Err()
	case <-run.exited():
		err = run.why()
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
	// Its process may have said more since, and said why it ended.
	var known *fnapi.Error
	if errors.As(err, &known) {
		full := *known
		full.Log = w.Tail().String()
		if e := run.why(); e != nil && !errors.Is(known.Cause, e) {
			full.Cause = errors.Join(known.Cause, e)
		}
		err = &full
	}
	return err
}

// bringUp starts a worker and waits until it has connected. One that fails at once may be
// tried again: a pool that is not there yet, a port that is taken.
func (p *Pool) bringUp(ctx context.Context, start starter) (*fnapi.Worker, running, error) {
	limit, cancel := context.WithTimeout(ctx, p.c.StartTimeout)
	defer cancel()
	pause := firstPause
	for n := 1; ; n++ {
		w, run, err := p.try(ctx, start)
		if err == nil {
			return w, run, nil
		}
		if ctx.Err() != nil {
			return nil, nil, context.Cause(ctx)
		}
		if n == attempts || sleep(limit, pause) != nil {
			return nil, nil, fmt.Errorf("%w: %w", errNotUp, err)
		}
		pause *= 4
	}
}

// try starts a worker once. The worker has ended if it returns an error.
func (p *Pool) try(ctx context.Context, start starter) (*fnapi.Worker, running, error) {
	w, err := p.c.Services.Add(fnapi.WorkerOptions{
		ID: p.name(), Job: p.c.Job, Environment: p.c.ID, Provision: p.c.Provision, Artifacts: p.c.Artifacts,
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
	if err = p.connected(ctx, w, run); err == nil {
		return w, run, nil
	}
	run.stop(p.c.StopTimeout) // what it prints in the end is among its last words
	w.Fail(err)
	return nil, nil, w.Err()
}

// connected waits until a worker has connected. The error says why it will not.
func (p *Pool) connected(ctx context.Context, w *fnapi.Worker, run running) error {
	late := func(after time.Duration, of string) error {
		return fmt.Errorf("it has not connected to %s within %v of its %s", p.c.Services.Endpoint().GetUrl(), after, of)
	}
	most := maxStart * p.c.StartTimeout
	ctx, cancel := context.WithTimeoutCause(ctx, most, late(most, "start"))
	defer cancel()
	silence := time.NewTimer(p.c.StartTimeout)
	defer silence.Stop()
	for {
		select {
		case <-w.Up():
			return nil
		case <-w.Heard():
			silence.Reset(p.c.StartTimeout)
		case <-silence.C:
			return late(p.c.StartTimeout, "last activity")
		case <-w.Over():
			return w.Err()
		case <-run.exited():
			return run.why()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
