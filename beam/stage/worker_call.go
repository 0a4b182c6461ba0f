package stage

import (
	"errors"
	"fmt"
	"sync"

	pipepb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/pipeline_v1"

	"github.com/weirflow/weir/beam/fnapi"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// workerCall runs a bundle on behalf of an operator that is not a stage, as a synchronous call to a worker. It blocks
// the task, so it is only for short and infrequent calls.
type workerCall struct {
	opt         *Options
	what        string // for error messages
	id          string
	environment string
	env         *pipepb.Environment
	bundle      *translate.Bundle

	once sync.Once
	desc *fnapi.Descriptor
	err  error
}

func (e *workerCall) descriptor() (*fnapi.Descriptor, error) {
	e.once.Do(func() {
		e.desc, e.err = fnapi.NewDescriptor(e.what, e.bundle.Descriptor(e.id, e.opt.Workers.services.Endpoint()))
	})
	return e.desc, e.err
}

// run runs the bundle on input, and returns its output. It makes as many attempts as a stage does.
func (e *workerCall) run(task operator.Task, input []byte) ([]byte, error) {
	d, err := e.descriptor()
	if err != nil {
		return nil, err
	}
	for tries := 1; ; tries++ {
		w, err := e.opt.Workers.get(task.Context(), e.environment, e.env)
		if err != nil {
			return nil, err
		}
		out, err := e.attempt(task, w, d, input)
		switch {
		case err == nil:
			return out, nil
		case task.Context().Err() != nil:
			return nil, err
		case tries >= e.opt.Tries:
			return nil, &flow.Failure{Domain: flow.DomainUser, Cause: errors.Join(err, operator.ErrUser),
				Message: fmt.Sprintf("%s failed %d times; the last error: %v", e.what, tries, err)}
		}
	}
}

func (e *workerCall) attempt(task operator.Task, w *fnapi.Worker, d *fnapi.Descriptor, input []byte) ([]byte, error) {
	a := &callResult{task: task}
	b, err := w.Begin(d, fnapi.BundleOptions{}, a)
	if err != nil {
		return nil, err
	}
	b.SendTo(0, input)
	b.CloseInput()
	if err := task.Yield(func() bool { return a.done }); err != nil {
		b.Abandon(err)
		return nil, err
	}
	return a.data, a.err
}

// callResult is the fnapi.Sink that collects the bundle's output.
type callResult struct {
	task operator.Task
	mu   sync.Mutex
	data []byte
	err  error
	done bool // belongs to the task's goroutine
}

func (a *callResult) Output(_ string, c *fnapi.Chunk) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.data = append(a.data, c.Data...)
	c.Release()
}

func (*callResult) Timers(_, _ string, c *fnapi.Chunk) { c.Release() }

func (*callResult) State(q *fnapi.StateCall) {
	q.Fail(errors.New("stage: the runner's own bundles have no state"))
}

func (*callResult) Resume() {}

// Spill implements fnapi.Sink. There is nothing to spill.
func (*callResult) Spill() {}

func (a *callResult) Done(_ *fnapi.Result, err error) {
	a.task.Mail(func() error {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.done = true
		a.err = err
		return nil
	})
}
