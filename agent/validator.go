package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/runtime/executor"
)

// validator starts job programs, one at a time, to check that they can run. A validation run is an unscheduled executor
// that uses no slot and gets no tasks.
type validator struct {
	options executor.Options
	turn    chan struct{} // capacity 1, because a program may need as much memory as its job

	mu struct {
		sync.Mutex
		manager *executor.Manager // nil until the first validation
		closed  bool
		current *validation // the run in progress, or nil
	}
}

// validation is one validation run.
type validation struct {
	id      api.AllocID
	changed chan struct{} // capacity 1
	// Guarded by validator.mu:
	status api.AllocStatus
	ran    bool // the program has started to listen
	answer *api.Answer
}

func (v *validator) open(o executor.Options) {
	v.options = o
	v.turn = make(chan struct{}, 1)
	v.options.Report = func(s api.AllocStatus) {
		v.update(func(t *validation) {
			if s.Alloc == t.id {
				t.status = s
				t.ran = t.ran || s.State == api.AllocRunning
			}
		})
	}
	v.options.Answer = func(a api.Answer) { v.update(func(t *validation) { t.answer = &a }) }
}

// update applies f to the run in progress, and wakes its goroutine.
func (v *validator) update(f func(*validation)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	t := v.mu.current
	if t == nil {
		return
	}
	f(t)
	offer(t.changed, struct{}{})
}

// fitTimeout bounds a program's compatibility check against its job's checkpoints. A program that does not support the
// check says so immediately.
const fitTimeout = time.Minute

// answer runs a validation, and returns its result as JSON.
func (v *validator) answer(ctx context.Context, spec *api.JobSpec) (io.ReadCloser, error) {
	t, err := v.run(ctx, spec)
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(&t)
	return io.NopCloser(bytes.NewReader(data)), err
}

// run starts the program, requests the compatibility check, and stops the program. An error means no verdict.
func (v *validator) run(ctx context.Context, spec *api.JobSpec) (out api.Trial, err error) {
	select {
	case v.turn <- struct{}{}:
	case <-ctx.Done():
		return out, context.Cause(ctx)
	}
	defer func() { <-v.turn }()
	t := &validation{id: api.AllocID(fmt.Sprintf("%s.try-%s", spec.Name, randomText())), changed: make(chan struct{}, 1)}
	manager, err := v.begin(t)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, v.end(ctx, manager, t)) }()
	a := api.Alloc{ID: t.id, Job: spec.Name, Version: spec.Version, Slots: 1}
	if err := manager.Apply([]api.Assignment{{Alloc: a, Job: *spec, Wish: api.WishRun}}); err != nil {
		return out, err
	}
	var timeout <-chan time.Time
	for {
		v.mu.Lock()
		now := *t
		v.mu.Unlock()
		switch {
		case now.answer != nil && now.answer.Error == "":
			return out, json.Unmarshal([]byte(now.answer.Answer), &out)
		case now.status.State.Ended():
			return exitVerdict(&now.status, now.ran), nil
		case now.answer != nil:
			return out, nil // a program of an older release: it starts, but does not support the check
		case now.ran && timeout == nil:
			timeout = time.After(fitTimeout)
			manager.Ask(api.Request{ID: localRequest | 1, Alloc: t.id, Ask: api.AskFit})
		}
		select {
		case <-t.changed:
		case <-timeout:
			return out, nil
		case <-ctx.Done():
			return out, context.Cause(ctx)
		}
	}
}

// exitVerdict returns the result for a program that has exited instead of answering.
func exitVerdict(s *api.AllocStatus, ran bool) api.Trial {
	t := api.Trial{Refused: s.Exit, Lines: s.Lines}
	if !ran && s.State == api.AllocEnded {
		t.Refused = "it exited without contacting its agent, so it is not a Weir program: its main function must call run.Main"
	}
	if n := len(t.Lines); n > 0 && !strings.Contains(t.Refused, t.Lines[n-1]) {
		t.Refused += "; its last line: " + t.Lines[n-1]
	}
	return t
}

// begin registers a run. It creates the executor manager on first use, because most agents never validate a program.
func (v *validator) begin(t *validation) (*executor.Manager, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.closed {
		return nil, executor.ErrClosed
	}
	if v.mu.manager == nil {
		var err error
		if v.mu.manager, err = executor.New(v.options); err != nil {
			return nil, err
		}
	}
	v.mu.current = t
	return v.mu.manager, nil
}

// end stops the program and waits for its exit, because the next program may need its resources.
func (v *validator) end(ctx context.Context, manager *executor.Manager, t *validation) error {
	err := manager.Apply(nil)
	for err == nil {
		v.mu.Lock()
		over := t.status.State.Ended()
		v.mu.Unlock()
		if over {
			break
		}
		select {
		case <-t.changed:
		case <-ctx.Done():
			err = context.Cause(ctx) // the program is stopped regardless
		}
	}
	manager.Known([]api.AllocID{t.id})
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mu.current = nil
	return err
}

func (v *validator) close() error {
	v.mu.Lock()
	manager := v.mu.manager
	v.mu.closed = true
	v.mu.Unlock()
	if manager == nil {
		return nil
	}
	return manager.Close()
}
