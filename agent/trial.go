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

// trials start programs of jobs to see whether they can run, one at a time: as executors that no
// leader knows of, take no slots and get no work.
type trials struct {
	options executor.Options
	room    chan struct{} // 1: a program may need as much memory as its job has

	mu struct {
		sync.Mutex
		runs   *executor.Manager // nil until one is wanted
		closed bool
		now    *trial // nil: there is none
	}
}

// trial is one that runs.
type trial struct {
	id   api.AllocID
	news chan struct{} // 1
	// Under the lock of trials:
	status api.AllocStatus
	ran    bool // it has listened
	answer *api.Answer
}

func (ts *trials) open(o executor.Options) {
	ts.options = o
	ts.room = make(chan struct{}, 1)
	ts.options.Report = func(s api.AllocStatus) {
		ts.change(func(t *trial) {
			if s.Alloc == t.id {
				t.status = s
				t.ran = t.ran || s.State == api.AllocRunning
			}
		})
	}
	ts.options.Answer = func(a api.Answer) { ts.change(func(t *trial) { t.answer = &a }) }
}

// change tells the trial that runs what is new.
func (ts *trials) change(f func(*trial)) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.mu.now
	if t == nil {
		return
	}
	f(t)
	select {
	case t.news <- struct{}{}:
	default:
	}
}

// fitTimeout is how long a program may take to compare itself with what its job has kept. Those
// that don't know the question say so at once.
const fitTimeout = time.Minute

// answer is what came of a trial, as JSON.
func (ts *trials) answer(ctx context.Context, spec *api.JobSpec) (io.ReadCloser, error) {
	t, err := ts.run(ctx, spec)
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(&t)
	return io.NopCloser(bytes.NewReader(data)), err
}

// run starts the program, asks it, and ends it. An error says that nobody knows whether it can run.
func (ts *trials) run(ctx context.Context, spec *api.JobSpec) (out api.Trial, err error) {
	select {
	case ts.room <- struct{}{}:
	case <-ctx.Done():
		return out, context.Cause(ctx)
	}
	defer func() { <-ts.room }()
	t := &trial{id: api.AllocID(fmt.Sprintf("%s.try-%s", spec.Name, randomText())), news: make(chan struct{}, 1)}
	runs, err := ts.begin(t)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(err, ts.end(ctx, runs, t)) }()
	a := api.Alloc{ID: t.id, Job: spec.Name, Version: spec.Version, Slots: 1}
	if err := runs.Apply([]api.Assignment{{Alloc: a, Job: *spec, Wish: api.WishRun}}); err != nil {
		return out, err
	}
	var patience <-chan time.Time
	for {
		ts.mu.Lock()
		now := *t
		ts.mu.Unlock()
		switch {
		case now.answer != nil && now.answer.Error == "":
			return out, json.Unmarshal([]byte(now.answer.Answer), &out)
		case now.status.State.Ended():
			return refused(&now.status, now.ran), nil
		case now.answer != nil:
			return out, nil // a program of an older release: it listens, and can say no more
		case now.ran && patience == nil:
			patience = time.After(fitTimeout)
			runs.Ask(api.Request{ID: own | 1, Alloc: t.id, Ask: api.AskFit})
		}
		select {
		case <-t.news:
		case <-patience:
			return out, nil
		case <-ctx.Done():
			return out, context.Cause(ctx)
		}
	}
}

// refused says how a program has ended that was to listen.
func refused(s *api.AllocStatus, ran bool) api.Trial {
	t := api.Trial{Refused: s.Exit, Lines: s.Lines}
	if !ran && s.State == api.AllocEnded {
		t.Refused = "it exited without contacting its agent, so it is not a Weir program: its main function must call run.Main"
	}
	if n := len(t.Lines); n > 0 && !strings.Contains(t.Refused, t.Lines[n-1]) {
		t.Refused += "; its last line: " + t.Lines[n-1]
	}
	return t
}

// begin makes what runs programs, if need be: most agents never try one.
func (ts *trials) begin(t *trial) (*executor.Manager, error) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.mu.closed {
		return nil, executor.ErrClosed
	}
	if ts.mu.runs == nil {
		var err error
		if ts.mu.runs, err = executor.New(ts.options); err != nil {
			return nil, err
		}
	}
	ts.mu.now = t
	return ts.mu.runs, nil
}

// end ends the program, and waits for that: what takes its place may want what it has.
func (ts *trials) end(ctx context.Context, runs *executor.Manager, t *trial) error {
	err := runs.Apply(nil)
	for err == nil {
		ts.mu.Lock()
		over := t.status.State.Ended()
		ts.mu.Unlock()
		if over {
			break
		}
		select {
		case <-t.news:
		case <-ctx.Done():
			err = context.Cause(ctx) // it ends all the same
		}
	}
	runs.Known([]api.AllocID{t.id})
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.mu.now = nil
	return err
}

func (ts *trials) close() error {
	ts.mu.Lock()
	runs := ts.mu.runs
	ts.mu.closed = true
	ts.mu.Unlock()
	if runs == nil {
		return nil
	}
	return runs.Close()
}
