package sdktest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/sdk"
)

// Harness drives a pipeline step by step.
type Harness struct {
	t   testing.TB
	p   *sdk.Pipeline
	opt options

	started bool
	cancel  context.CancelFunc
	done    chan struct{} // closed when the job has ended with err
	err     error
	asked   bool // the test knows of err
}

// Option is a setting of [New] and [Run].
type Option func(*options)

type options struct {
	parallelism int
	batchSize   int
	noChaining  bool
}

// Parallelism sets the default parallelism of operators. Default 1, which preserves the order of records.
func Parallelism(n int) Option { return func(o *options) { o.parallelism = n } }

// BatchSize sets the number of records after which a batch is sent. Default: the
// engine's.
func BatchSize(n int) Option { return func(o *options) { o.batchSize = n } }

// NoChaining disables operator chaining, so that each operator runs in its own task.
func NoChaining() Option { return func(o *options) { o.noChaining = true } }

func optionsOf(opts []Option) options {
	o := options{parallelism: 1}
	for _, f := range opts {
		f(&o)
	}
	return o
}

// New returns a harness. It must be called in a testing/synctest bubble, with the bubble's t. The job ends when that
// test does.
func New(t testing.TB, opts ...Option) *Harness {
	t.Helper()
	h := &Harness{t: t, p: sdk.New(t.Name()), opt: optionsOf(opts), done: make(chan struct{})}
	h.quiet()
	t.Cleanup(h.close)
	return h
}

// Pipeline returns the pipeline that the harness runs, so that the test can add its own sources and sinks.
func (h *Harness) Pipeline() *sdk.Pipeline { return h.p }

// Now returns the current processing time.
func (h *Harness) Now() sdk.Time { return sdk.TimeOf(time.Now()) }

// AdvanceTime advances processing time by d. Each timer in that interval fires at its own time.
func (h *Harness) AdvanceTime(d time.Duration) {
	h.t.Helper()
	h.start()
	time.Sleep(d)
	h.settle()
}

// Err returns the job's failure, or nil if the job is running or has finished successfully. If the job fails and the
// test never calls Err, the test fails.
func (h *Harness) Err() error {
	h.t.Helper()
	h.start()
	h.quiet()
	h.asked = true
	if h.ended() {
		return h.err
	}
	return nil
}

// Ended reports whether the job has ended, either because all inputs have ended and were fully processed, or because it
// failed.
func (h *Harness) Ended() bool {
	h.t.Helper()
	h.start()
	h.quiet()
	return h.ended()
}

func (h *Harness) ended() bool {
	select {
	case <-h.done:
		return true
	default:
		return false
	}
}

// building is called by what adds to the pipeline.
func (h *Harness) building(what string) {
	h.t.Helper()
	if h.started {
		h.t.Fatalf("sdktest: %s is called after the first step, when the job is already running; build the whole pipeline first", what)
	}
}

// start starts the job, once.
func (h *Harness) start() {
	h.t.Helper()
	if h.started {
		return
	}
	h.started = true
	job, err := embed(h.p, h.opt)
	if err != nil {
		close(h.done)
		h.asked = true
		h.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(h.t.Context()))
	h.cancel = cancel
	go func() {
		defer close(h.done)
		h.err = job.Run(ctx)
	}()
	h.settle()
}

// quiet waits until all of the job waits for the test.
func (h *Harness) quiet() {
	h.t.Helper()
	defer func() {
		if p := recover(); p != nil {
			h.t.Fatalf("sdktest: a harness requires a synctest bubble: create it inside synctest.Test, with the t that is passed to the function (%v)", p)
		}
	}()
	synctest.Wait()
}

// settle waits until the job is quiet, and ends the test if it has failed.
func (h *Harness) settle() {
	h.t.Helper()
	h.quiet()
	if h.ended() && h.err != nil && !h.asked {
		h.asked = true
		h.t.Fatalf("the job has failed: %v", h.err)
	}
}

// close ends the job with the test.
func (h *Harness) close() {
	if h.cancel == nil {
		return
	}
	h.cancel()
	<-h.done
	if h.err != nil && !h.asked && !errors.Is(h.err, context.Canceled) {
		h.t.Errorf("the job has failed: %v", h.err)
	}
}

// embed makes the job.
func embed(p *sdk.Pipeline, o options) (*node.Embedded, error) {
	g, err := p.Graph()
	if err != nil {
		return nil, err
	}
	plan, err := graph.Build(g, graph.PlanOptions{Parallelism: o.parallelism, Chaining: !o.noChaining})
	if err != nil {
		return nil, fmt.Errorf("pipeline %q: %w", p.Name(), err)
	}
	return node.NewEmbedded(plan, node.Options{Job: flow.JobID(p.Name()), BatchSize: o.batchSize, Interval: time.Minute})
}

// Run runs a pipeline to the end of its input. The test fails if the job fails, or if the input does not end before the
// test's context is cancelled.
func Run(t testing.TB, p *sdk.Pipeline, opts ...Option) {
	t.Helper()
	job, err := embed(p, optionsOf(opts))
	if err == nil {
		err = job.Run(t.Context())
	}
	if err != nil {
		t.Fatalf("the job has failed: %v", err)
	}
}
