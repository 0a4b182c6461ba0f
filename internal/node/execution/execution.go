package execution

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/checkpoint/store/local"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/obs/mask"
	"github.com/weirflow/weir/obs/metrics"
	"github.com/weirflow/weir/obs/traces"
)

// ErrToldToEnd ends an executor that got a signal: its agent has closed the input before, and
// waits no more.
var ErrToldToEnd = errors.New("the executor received a termination signal")

// Execution is a process's part of a job, as its agent wants it.
type Execution struct {
	// Config is what the agent wants.
	Config api.ExecutorConfig
	// Answer, where set, answers questions of which this package knows nothing; ok is false where
	// it does not either. It is called by the goroutine that hears the agent.
	Answer func(ask string) (answer string, ok bool)

	in     *agentInput
	events *agentEvents
	asked  *askable
	trust  func(*api.ExecutorTrust) // takes over what the agent has made anew

	side      sync.WaitGroup // of profiles and samples
	profiling atomic.Bool
	sampling  atomic.Int32
}

// Heed is a context that ends with ErrToldToEnd when a signal says so, until stop is called.
func Heed() (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	over := make(chan struct{})
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		defer close(over)
		select {
		case <-signals:
			cancel(ErrToldToEnd)
		case <-ctx.Done():
		}
	}()
	return ctx, func() {
		signal.Stop(signals)
		cancel(nil)
		<-over
	}
}

// Read reads from the agent what it wants. protocol is what it has put into the environment.
func Read(protocol string, in io.Reader) (*Execution, error) {
	if protocol != api.ExecutorProtocol {
		return nil, fmt.Errorf("environment variable %s=%q: this program uses version %s of the protocol between agent and executor; "+
			"build it with a release of Weir that the agent supports", api.ExecutorEnv, protocol, api.ExecutorProtocol)
	}
	x := &Execution{in: &agentInput{bufio.NewReader(in)}}
	if err := x.in.next(&x.Config); err != nil {
		return nil, fmt.Errorf("reading the executor's configuration: %w", err)
	}
	return x, nil
}

// Run runs the job's plan as the agent wants it: as the coordinator, or as one of the others.
// It is nil when the job is over, as somebody has wished or by itself, and when the agent wants no
// such executor any more. The events are closed when all was told. It is called once. An executor that is not the
// coordinator may have node.Options.Load instead of a plan.
//
// If an operator does not return after its task was cancelled, Run returns an error without waiting for it. The caller
// must then end the process, which the agent replaces.
func (x *Execution) Run(ctx context.Context, events io.WriteCloser, plan *graph.Plan, n node.Options) error {
	ended := make(chan error, 1)
	end := func(err error) {
		select {
		case ended <- err:
		default: // The first result counts.
		}
	}
	n.Stuck = end
	go func() { end(x.run(ctx, events, plan, n)) }()
	err := <-ended
	if !errors.Is(err, errAgentGone) {
		return err
	}
	if n.Log != nil {
		n.Log.Info("the executor is exiting", "why", err)
	}
	return nil
}

func (x *Execution) run(ctx context.Context, events io.WriteCloser, plan *graph.Plan, n node.Options) error {
	x.events = newAgentEvents(events)
	defer x.events.close()
	alloc, spec := &x.Config.Alloc, &x.Config.Job
	if n.Registry == nil {
		n.Registry = &obs.Registry{}
	}
	n.Metrics = node.Metrics(n.Registry)
	n.Check = node.CheckTypes
	n.State.HasRun = spec.Env[api.HasRunEnv] == "1"
	n.Planned = func(p *graph.Plan) { x.asked.plan.Store(p) }
	var secrets []string // Traces do not pass through the agent, which masks everything else.
	for variable := range spec.Secrets {
		secrets = append(secrets, os.Getenv(variable))
	}
	t, err := traces.Open(context.Background(), traces.Options{Endpoint: x.Config.Traces, Service: "weir-executor", Instance: string(alloc.ID),
		Lookup: os.LookupEnv, Log: n.Log, Secrets: mask.New(secrets...)})
	if err != nil {
		return err
	}
	defer func() {
		if err := t.Close(); err != nil && n.Log != nil {
			n.Log.Warn("cannot export traces", "err", err) // which is no failure of the job
		}
	}()
	n.Traces = t.Job(traces.Version{Job: spec.Name, Number: spec.Version, Submitted: spec.Submitted})
	x.asked = newAskable(spec.Name, cmp.Or(plan, &graph.Plan{}), n.Registry, alloc.Coordinator)
	x.asked.metrics = metrics.Of(n.Metrics)
	defer func() { x.events.tell(api.ExecutorEvent{Summary: x.asked.summary()}) }()
	defer x.side.Wait()
	member, err := x.member()
	if err != nil {
		return err
	}
	x.trust = func(t *api.ExecutorTrust) {
		if err := member.Trust(t.CA, t.Cert, t.Key); err != nil && n.Log != nil {
			n.Log.Error("the agent's new certificates are invalid, so the old ones remain in use", "err", err)
		}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if alloc.Coordinator {
		return x.coordinate(ctx, cancel, plan, n, member)
	}
	e, err := node.NewExecutor(plan, n, member)
	if err != nil {
		return err
	}
	where := make(chan node.Address)
	go x.listen(ctx, cancel, where)
	return e.Run(ctx, where)
}

// member is what this process is to the job's others.
func (x *Execution) member() (node.Member, error) {
	c := &x.Config
	m := node.Member{
		Hello: api.Hello{Job: c.Job.Name, Alloc: c.Alloc.ID, Node: c.Node.ID, Term: c.Alloc.Term, Slots: c.Alloc.Slots, Zone: c.Node.Zone,
			Store: c.Outputs},
		Dir: c.Dir, Listen: c.Listen,
		Files: local.Options{Dir: c.Files, Name: string(c.Alloc.ID), Budget: c.FilesBudget},
		Ready: func(r api.ExecutorReady) { x.events.tell(api.ExecutorEvent{Ready: &r}) },
	}
	return m, m.Trust(c.CA, c.Cert, c.Key)
}

// coordinate runs the job's scheduler.
func (x *Execution) coordinate(ctx context.Context, cancel context.CancelCauseFunc, plan *graph.Plan, n node.Options, m node.Member) error {
	n.Listener = x.asked.checkpoints.listener(x.asked.plan.Load).And(n.Listener)
	c, err := node.NewCoordinator(plan, n, m, func(r api.JobReport) {
		x.asked.report.Store(&r)
		x.events.tell(api.ExecutorEvent{Job: &r})
	})
	if err != nil {
		return err
	}
	s := &steered{c: c, x: x, ctx: ctx, cancel: cancel, room: make(chan struct{}, maxWishes)}
	go s.listen()
	err = c.Run(ctx)
	if errors.Is(err, node.ErrStopped) || errors.Is(err, node.ErrCancelled) {
		err = nil // as somebody has wished
	}
	s.wait()
	return err
}

// listen tells an executor where its coordinator is, as it hears it from the agent.
func (x *Execution) listen(ctx context.Context, cancel context.CancelCauseFunc, where chan<- node.Address) {
	tell := func(a node.Address) {
		select {
		case where <- a:
		case <-ctx.Done():
		}
	}
	if at := x.Config.Coordinator; at != "" {
		tell(node.Address{Control: at, Term: x.Config.Alloc.Term})
	}
	for {
		c, err := x.next()
		if err != nil {
			cancel(err)
			return
		}
		if c.Coordinator != "" {
			tell(node.Address{Control: c.Coordinator, Term: c.Term})
		}
		switch {
		case c.Ask != "":
			x.ask(ctx, c)
		case c.Wish != "":
			x.answer(c.Request, "", errNotCoordinator)
		}
	}
}

// next is the agent's next command. Certificates are for each executor, and are taken over here.
func (x *Execution) next() (c api.ExecutorCommand, err error) {
	if err = x.in.next(&c); err == nil && c.Trust != nil {
		x.trust(c.Trust)
	}
	return c, err
}

var errNotCoordinator = errors.New("this executor is not the job's coordinator")

// ask answers a question, unless the agent does not read what it has asked for.
func (x *Execution) ask(ctx context.Context, c api.ExecutorCommand) {
	if x.events.full() {
		return
	}
	if kind, over, ok := api.AsksProfile(c.Ask); ok {
		x.profile(ctx, c.Request, kind, over)
		return
	}
	if edge, records, over, ok := api.AsksSample(c.Ask); ok {
		x.sample(ctx, c.Request, edge, records, over)
		return
	}
	if x.Answer != nil {
		if text, ok := x.Answer(c.Ask); ok {
			x.answer(c.Request, text, nil)
			return
		}
	}
	text, err := x.asked.answer(c.Ask, time.Now())
	ev := api.ExecutorEvent{Request: c.Request, Answer: text}
	if line, jerr := json.Marshal(&ev); err == nil && (jerr != nil || len(line) >= api.MaxExecutorEvent) {
		text = ""
		err = fmt.Errorf("the response to %s is too long: %d bytes, and the limit is %d", c.Ask, len(line), api.MaxExecutorEvent)
	}
	x.answer(c.Request, text, err)
}

// answer tells what came of a request, where somebody waits for it.
func (x *Execution) answer(request uint64, text string, err error) {
	if request == 0 {
		return
	}
	ev := api.ExecutorEvent{Request: request, Answer: text}
	if err != nil {
		ev.Error = err.Error()
	}
	x.events.tell(ev)
}
