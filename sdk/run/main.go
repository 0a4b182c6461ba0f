package run

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log" //nolint:depguard // only its writer is borrowed, for what users log while progress is drawn
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/sdk"
)

// The exit codes of Main.
const (
	ExitFinished = 0
	ExitFailed   = 1
	ExitUsage    = 2   // invalid flags or an invalid pipeline
	ExitStopped  = 130 // by Ctrl-C or SIGTERM, before the end of the input
)

// exit ends the process. Main is the one place of the engine that may: it is the
// body of the user's own main.
var exit = os.Exit

// Main is the entry point of a pipeline program:
//
//	var input = flag.String("input", "", "directory `DIR` of text files")
//
//	func main() {
//		run.Main("wordcount", func(p *sdk.Pipeline) error {
//			lines := sdk.Read(p, file.Text(*input))
//			...
//			return nil
//		})
//	}
//
// Main adds the engine's flags to those of package flag, parses the command line, calls build, runs the pipeline with
// progress output on standard error, and exits with one of the exit codes above. Do not call flag.Parse before it.
//
// Flags must precede positional arguments: everything from the first positional argument on is left to the program, in
// flag.Args (see [Arguments]). If a flag would be ignored as a result, as in `--watch true --output DIR`, Main reports
// an error.
//
// The first Ctrl-C or SIGTERM stops the job. By default the sources stop, and the records already read are processed
// and committed; a job with a checkpoint location takes a checkpoint instead, from which it can resume (see [OnStop]).
// The second signal cancels the job, and the third terminates the process.
//
// If the environment has WEIR_ROLE=graph, Main does not run the pipeline but writes its graph to the file named by
// WEIR_GRAPH_OUT; `weir graph` uses this. If WEIR_EXECUTOR is set, the program was started by a cluster agent, and runs
// its part of the job with the arguments of the submission.
func Main(name string, build func(p *sdk.Pipeline) error) {
	m := &program{
		job: name, build: build, fs: flag.CommandLine, args: os.Args[1:], lookup: os.LookupEnv,
		program: filepath.Base(os.Args[0]),
	}
	exit(m.run())
}

// program is a process that is a pipeline.
type program struct {
	job     string
	program string
	build   func(p *sdk.Pipeline) error
	fs      *flag.FlagSet
	args    []string
	lookup  func(string) (string, bool)

	flags    Flags
	words    words // that belong to no flag
	screen   *screen
	drawing  bool   // a block on the screen, rather than lines
	restore  func() // of the standard output
	stopping chan struct{}
	// cancelled is set by the second signal.
	cancelled atomic.Bool
}

func (m *program) run() int {
	m.screen = newScreen(os.Stderr)
	m.restore = func() {}
	if protocol, ok := m.lookup(api.ExecutorEnv); ok && protocol != "" {
		return m.executor(protocol)
	}
	if code, end := m.parse(); end {
		return code
	}
	if role, _ := m.lookup("WEIR_ROLE"); role == "graph" {
		return m.writeGraph()
	} else if role != "" {
		return m.refuse(fmt.Errorf("environment variable WEIR_ROLE=%q: it must be graph, or not set", role))
	}
	m.openScreen()
	defer func() { m.restore() }()
	p, err := m.pipeline()
	if err != nil {
		return m.refuse(err)
	}
	plan, err := planToResume(context.Background(), p, m.flags.Options)
	if err != nil {
		return m.refuse(err)
	}
	return m.execute(p, plan)
}

// parse reads flags and environment. It reports true where that was all.
func (m *program) parse() (code int, end bool) {
	switch err := m.read(); {
	case errors.Is(err, flag.ErrHelp):
		usage(os.Stdout, m.program, m.job, m.fs)
		return ExitFinished, true
	case err != nil:
		return m.refuse(err), true
	}
	return 0, false
}

// read is parse without what is said.
func (m *program) read() error {
	m.fs.Init(m.program, flag.ContinueOnError)
	m.fs.SetOutput(io.Discard) // package flag would print errors and usage together
	if err := m.flags.Register(m.fs, m.lookup); err != nil {
		return err
	}
	if err := m.fs.Parse(m.args); errors.Is(err, flag.ErrHelp) {
		return err
	} else if err != nil {
		return fmt.Errorf("%w (%s --help lists the flags)", err, m.program)
	}
	m.words = leftWords(m.fs, m.args)
	return m.words.value()
}

// refuse says what is wrong before anything ran.
func (m *program) refuse(err error) int {
	m.restore()
	m.restore = func() {}
	complain(os.Stderr, err)
	return ExitUsage
}

// openScreen chooses how progress is shown. It comes before the pipeline is
// built, because sinks may keep the standard output that they find then.
func (m *program) openScreen() {
	if m.flags.Quiet || m.flags.JSON {
		return
	}
	t := findTerminals(m.lookup)
	m.drawing = t.stderr
	if !m.drawing {
		return
	}
	if log.Writer() == io.Writer(os.Stderr) {
		log.SetOutput(m.screen)
	}
	if t.same {
		restore, err := m.screen.capture()
		if err != nil {
			m.drawing = false
			return
		}
		m.restore = restore
	}
}

func (m *program) pipeline() (*sdk.Pipeline, error) {
	p := sdk.New(m.job)
	err := m.build(p)
	if err != nil {
		err = fmt.Errorf("pipeline %q: %w", m.job, err)
	}
	remark, lost := m.words.check()
	if err := errors.Join(err, lost); err != nil {
		return nil, err
	}
	if remark != "" {
		m.say("weir: " + remark)
	}
	if n := m.flags.MaxParallelism; n > 0 {
		p.MaxParallelism(n)
	}
	return p, nil
}

func (m *program) writeGraph() int {
	err := func() error {
		to, _ := m.lookup("WEIR_GRAPH_OUT")
		if to == "" {
			return errors.New("WEIR_ROLE=graph requires a file name in WEIR_GRAPH_OUT")
		}
		// weir graph makes the plan, and hands its own flags on in the environment.
		var misplaced error
		m.fs.Visit(func(f *flag.Flag) {
			if slices.Contains([]string{"parallelism", "no-chaining", "mode"}, f.Name) {
				misplaced = fmt.Errorf("%s changes the plan: pass it to weir graph, before --", dashed(f.Name))
			}
		})
		if misplaced != nil {
			return misplaced
		}
		p, err := m.pipeline()
		if err != nil {
			return err
		}
		g, err := p.Graph()
		if err != nil {
			return err
		}
		if m.flags.Options.Mode.Of(g) == graph.Batch {
			// Only here the operators know what they are in batch mode.
			g = g.ForBatch()
		}
		g.SQL = nil // The command does not need the plans, and an older one would reject them.
		data, err := graph.Marshal(g)
		if err != nil {
			return err
		}
		return os.WriteFile(to, data, 0o666)
	}()
	if err != nil {
		return m.refuse(err)
	}
	return ExitFinished
}

// execute runs the plan and tells how it went.
func (m *program) execute(p *sdk.Pipeline, plan *graph.Plan) int {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	m.stopping = make(chan struct{})
	o := m.flags.Options
	o.Stop = m.stopping
	o.Log = slog.New(slog.NewTextHandler(m.screen, &slog.HandlerOptions{Level: m.flags.level()}))
	defer m.heed(cancel)()

	meter := newMeter(plan, time.Now())
	if o.Job != "" {
		m.job, meter.job = o.Job, o.Job
	}
	stopProgress := m.progress(meter)
	err := runPlan(ctx, p, plan, o, watch{registry: meter.registry, listener: meter.listener().And(m.narrator()), stuck: m.stuck})
	stopProgress()
	return m.conclude(meter.take(time.Now(), true), err)
}

// stuck ends the process because an operator does not return. A supervisor such as systemd can then restart the job.
func (m *program) stuck(err error) {
	fmt.Fprintf(m.screen, "weir: job %q failed: %s; the process exits, because a blocked function cannot be interrupted\n", m.job, oneLine(err.Error()))
	exit(ExitFailed)
}

// narrator tells what happens to a job that keeps its state.
func (m *program) narrator() scheduler.Listener {
	first := true
	return scheduler.Listener{
		Restored: func(r scheduler.Restored) {
			line := restoredLine(m.job, r)
			if line == "" && first && m.program != m.job {
				line = elsewhereLine(context.Background(), &m.flags.Options, m.program)
			}
			if line != "" && first {
				m.say(line)
			}
			first = false
		},
		Restarting: func(_ flow.Attempt, delay time.Duration, cause *flow.Failure) {
			m.say(fmt.Sprintf("weir: job %q failed and will restart in %s: %s", m.job, elapsed(delay), oneLine(cause.Error())))
		},
	}
}

// restoredLine says what a run starts from, "" where that is nothing.
func restoredLine(job string, r scheduler.Restored) string {
	written := r.Created.Std().Local().Format("2006-01-02 15:04:05")
	switch {
	case r.Finished:
		return fmt.Sprintf("weir: job %q already finished with checkpoint %d at %s: there is nothing to do (--fresh runs it again from scratch)",
			job, r.Epoch, written)
	case r.Savepoint:
		return fmt.Sprintf("weir: job %q starts from savepoint %d, taken at %s", job, r.Epoch, written)
	case r.Epoch > 0:
		return fmt.Sprintf("weir: job %q resumes from checkpoint %d of %s", job, r.Epoch, written)
	}
	return ""
}

// heed follows the signals until the function that it returns is called.
func (m *program) heed(cancel context.CancelFunc) (done func()) {
	signals := make(chan os.Signal, 3)
	ended := make(chan struct{})
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		for n := 1; ; n++ {
			select {
			case <-ended:
				return
			case <-signals:
			}
			switch n {
			case 1:
				m.say("weir: stopping: " + stopping[m.flags.Options.onStop()] + "; press Ctrl-C again to cancel the job")
				close(m.stopping) // after the message, because the process may then exit at once
			case 2:
				m.say("weir: cancelling: uncommitted output is discarded" + m.again() + "; press Ctrl-C again to terminate the process")
				m.cancelled.Store(true)
				cancel()
			case 3:
				// A user function that does not return cannot be cancelled, but a process can be ended.
				exit(ExitStopped)
			}
		}
	}()
	return func() {
		signal.Stop(signals)
		close(ended)
	}
}

// stopping says what a stop does.
var stopping = map[OnStop]string{
	StopDrain:      "the sources stop, and the records already read are processed and committed",
	StopCheckpoint: "taking a checkpoint, from which the job resumes when it is started again",
	StopSavepoint:  "taking a savepoint, from which the job resumes when it is started again",
}

// again says that a job which ends now can go on.
func (m *program) again() string {
	if m.flags.Options.State == "" {
		return ""
	}
	return "; the job resumes from its latest checkpoint when it is started again"
}

// say tells people something, unless they want silence.
func (m *program) say(line string) {
	if !m.flags.Quiet && !m.flags.JSON {
		fmt.Fprintln(m.screen, line)
	}
}

// How often progress is shown: often enough to look alive, and seldom enough for
// a log.
const (
	drawEvery = 250 * time.Millisecond
	lineEvery = 5 * time.Second
)

// progress shows progress until the function that it returns is called.
func (m *program) progress(meter *meter) (stop func()) {
	if m.flags.Quiet || m.flags.JSON {
		return func() {}
	}
	every := lineEvery
	if m.drawing {
		every = drawEvery
	}
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		t := time.NewTicker(every)
		defer t.Stop()
		for {
			select {
			case <-end:
				return
			case now := <-t.C:
				v := meter.take(now, false)
				if m.drawing {
					m.screen.draw(m.block(v))
				} else {
					fmt.Fprintln(m.screen, progressLine(v))
				}
			}
		}
	}()
	return func() {
		close(end)
		<-ended
	}
}

// block is the view in the terminal's size.
func (m *program) block(v view) []string {
	columns, rows := size()
	return block(v, columns, rows)
}

// conclude shows the end of the job and turns it into an exit code.
func (m *program) conclude(v view, err error) int {
	m.restore() // all that the job printed comes before
	m.restore = func() {}
	var cause error
	code := ExitFinished
	switch {
	case err == nil:
		v.State = "finished"
	case errors.Is(err, ErrStopped):
		v.State = "stopped"
		code = ExitStopped
	case m.cancelled.Load() && errors.Is(err, context.Canceled):
		v.State = "cancelled"
		code = ExitStopped
	default:
		v.State = "failed"
		code = ExitFailed
		cause = err
	}
	switch {
	case m.flags.JSON:
		if err := writeReport(os.Stdout, v, cause); err != nil {
			complain(os.Stderr, err)
			code = max(code, ExitFailed)
		}
	case m.flags.Quiet:
	case m.drawing:
		m.screen.draw(m.block(v))
		m.screen.leave()
	default:
		fmt.Fprintln(m.screen, summary(v))
	}
	for _, line := range noteLines(v) {
		m.say(line)
	}
	if cause != nil {
		failed(os.Stderr, m.job, cause, m.flags.level() <= slog.LevelDebug)
	}
	return code
}
