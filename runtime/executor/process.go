package executor

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/obs/mask"
	"github.com/weirflow/weir/runtime/artifact"
)

// drainTime is how long a process's output is read after its exit. Its own output is available immediately, and any
// other process that holds the pipes is about to be killed.
const drainTime = 200 * time.Millisecond

// process is a running executor.
type process struct {
	*Child
	dir    string
	lines  chan []byte // lines for its input, one at a time
	once   sync.Once
	cgroup *cgroup // may be nil
	// secrets are the values in its environment that must not appear in its log, status or errors.
	secrets *mask.Set
}

// closeInput closes the executor's input, and interrupts a blocked write.
func (p *process) closeInput() {
	p.once.Do(func() {
		_ = p.Input.Close() // nothing is buffered
		close(p.lines)
	})
}

// kill kills the process, its group and its cgroup.
func (p *process) kill() {
	p.cgroup.kill()
	p.Kill()
}

// spawn adopts the allocation's prestarted process, or fetches the program and starts it. That can be slow; ctx cancels it.
func (x *alloc) spawn(ctx context.Context) (*process, error) {
	m, a := x.m, x.first
	if err := checkNames(a.Alloc); err != nil {
		return nil, err
	}
	log, err := newLog(m.logDir(a.Alloc.ID), m.o.logOptions(), m.o.testing.now)
	if err != nil {
		return nil, err
	}
	x.log.Store(log)
	l, err := m.prepare(ctx, a)
	if err != nil {
		return nil, err
	}
	x.release = l.release
	if p, err := m.adopt(ctx, l); p != nil || err != nil {
		return p, err
	}
	return m.start(ctx, l)
}

func checkNames(a api.Alloc) error {
	return cmp.Or(checkName("allocation", string(a.ID)), checkName("job", a.Job))
}

// launch is everything that is fixed when a process starts.
type launch struct {
	assignment api.Assignment
	args, env  []string
	secrets    *mask.Set
	release    func() // unpins the program
}

// prepare fetches and pins the program, and reads the secrets.
func (m *Manager) prepare(ctx context.Context, a api.Assignment) (_ *launch, err error) {
	l := &launch{assignment: a, release: func() {}}
	defer func() {
		if err != nil {
			l.release()
		}
	}()
	if l.args, err = m.program(ctx, l); err != nil {
		return nil, err
	}
	var secrets []string
	job := a.Job
	if m.o.Env != nil {
		job.Env = m.o.Env()
		maps.Copy(job.Env, a.Job.Env)
	}
	l.env, err = environment(job, m.localDir(a.Alloc), m.inherit, func(name string) (string, error) {
		value, err := ReadSecret(m.o.Secrets, name, a.Job.By)
		secrets = append(secrets, value)
		return value, err
	})
	if err != nil {
		return nil, err
	}
	if m.o.JobEnv != nil {
		l.env = append(l.env, m.o.JobEnv(&a.Job)...)
	}
	l.secrets = mask.New(secrets...)
	l.env = append(l.env, m.o.CommonEnv...)
	if l.args[0] == m.o.Program {
		l.env = append(l.env, m.o.ProgramEnv...)
	}
	l.args = append(l.args, a.Job.Args...)
	for _, arg := range l.args {
		if strings.ContainsRune(arg, 0) {
			return nil, fmt.Errorf("executor: the argument %.80q contains a NUL byte", arg)
		}
	}
	return l, nil
}

// start creates an executor's directory and cgroup, and starts its process.
func (m *Manager) start(ctx context.Context, l *launch, extraEnv ...string) (_ *process, err error) {
	a := l.assignment
	dir := m.localDir(a.Alloc)
	if err := m.makeDir(dir); err != nil {
		return nil, err
	}
	p := &process{dir: dir, lines: make(chan []byte, 1), secrets: l.secrets}
	defer func() {
		if err != nil {
			p.cgroup.remove()
			m.removeDir(dir)
		}
	}()
	tmp := filepath.Join(dir, "tmp")
	if err := errors.Join(os.RemoveAll(tmp), os.Mkdir(tmp, 0o700)); err != nil {
		return nil, fmt.Errorf("executor: make the directory of an executor: %w", err)
	}
	if err := m.handOver(a.Alloc); err != nil {
		return nil, err
	}
	if p.cgroup, err = m.cgroups.create(a); err != nil {
		m.o.Log.Warn("an executor runs without cgroup limits", "alloc", a.Alloc.ID, "error", err)
	}
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}
	cmd := Command{Alloc: a.Alloc, Path: l.args[0], Args: l.args, Env: slices.Concat(l.env, extraEnv), Dir: dir}
	if m.o.Start != nil {
		p.Child, err = m.o.Start(ctx, cmd)
	} else {
		p.Child, err = m.startLocal(ctx, cmd, p.cgroup)
	}
	if err != nil {
		return nil, fmt.Errorf("executor: start %s: %w", cmd.Path, err)
	}
	return p, nil
}

// inherit returns the value of a variable that executors inherit from the agent.
func (m *Manager) inherit(name string) (string, bool) {
	if u := m.o.User; u != nil && name == "HOME" {
		return u.Home, u.Home != ""
	}
	return os.LookupEnv(name)
}

// program returns the path of the job's program, and the arguments that precede the job's own. It sets l.release.
func (m *Manager) program(ctx context.Context, l *launch) ([]string, error) {
	o := &m.o
	job := l.assignment.Job
	own := func(more ...string) ([]string, error) {
		if o.Program == "" {
			return nil, fmt.Errorf("executor: job %s names no program, and this agent has no built-in one", job.Name)
		}
		return append([]string{o.Program}, more...), nil
	}
	if job.Artifact == "" {
		return own()
	}
	if o.Artifacts == nil {
		return nil, fmt.Errorf("executor: this agent has no program store, and job %s needs %.80q", job.Name, job.Artifact)
	}
	h, err := artifact.ParseHash(job.Artifact)
	if err != nil {
		return nil, err
	}
	var from []artifact.Source
	if o.Sources != nil {
		from = o.Sources(job)
	}
	path, release, err := o.Artifacts.Use(ctx, h, from...)
	if err != nil {
		return nil, err
	}
	l.release = release
	is, err := isDocument(path)
	if err != nil || !is {
		return []string{path}, err
	}
	return own(path)
}

// isDocument reports whether an artifact is a document that the weir binary runs, rather than an executable.
func isDocument(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, fmt.Errorf("executor: inspect the program: %w", err)
	}
	b := make([]byte, len(api.DocumentMagic))
	n, err := io.ReadFull(f, b)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil // too short to be a document
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return false, fmt.Errorf("executor: inspect the program: %w", err)
	}
	return string(b[:n]) == api.DocumentMagic, nil
}

// supervise starts the goroutines that write to the process, read from it, and wait for its exit.
func (x *alloc) supervise(p *process) {
	log := x.log.Load()
	stderr := &lastOutput{}
	stdout := &lastOutput{}
	x.m.wg.Go(func() {
		for b := range p.lines {
			_, err := p.Input.Write(b)
			x.sent <- err == nil // never blocks: only one line is in flight
		}
	})
	var readers sync.WaitGroup
	readers.Go(func() { x.capture(log, streamOut, p.secrets.Reader(p.Out), stdout.add) })
	readers.Go(func() { x.capture(log, streamErr, p.secrets.Reader(p.Err), stderr.add) })
	readers.Go(func() { x.readEvents(log, p.Events, p.secrets) })
	x.m.wg.Go(func() {
		how := p.Wait()
		until := time.Now().Add(drainTime)
		outputs := []Output{p.Out, p.Err, p.Events}
		for _, o := range outputs {
			_ = o.SetReadDeadline(until) // pipes have deadlines
		}
		readers.Wait()
		for _, o := range outputs {
			_ = o.Close() // opened read-only
		}
		x.exited <- exitOf(how, p.cgroup, stderr, stdout)
	})
}

// exitOf describes a process's exit.
func exitOf(how Ended, c *cgroup, stderr, stdout *lastOutput) exit {
	e := exit{code: how.Code, signal: how.Signal}
	if e.lines, e.head = stderr.lines(); len(e.lines) == 0 {
		e.lines, e.head = stdout.lines()
	}
	if how.Err != nil {
		e.head = "exit status unknown: " + how.Err.Error()
	}
	e.oom = how.Signal == signalName(syscall.SIGKILL) && c.outOfMemory()
	return e
}

// capture copies a stream to the log until EOF.
func (x *alloc) capture(log *outputLog, stream byte, r io.Reader, onLine func([]byte)) {
	s := lineSplitter{max: x.m.o.LogLine}
	buf := make([]byte, 32<<10)
	for {
		n, err := r.Read(buf)
		lines, open := s.split(buf[:n])
		for _, text := range lines {
			onLine(text)
		}
		log.write(stream, open, lines...)
		if err != nil { // EOF, or the drain time has passed
			break
		}
	}
	for _, text := range s.rest() {
		onLine(text)
		log.write(stream, false, text)
	}
}

// maxBad is the number of invalid events that are logged; further ones are only counted.
const maxBad = 5

// The rate limit for events. An executor that exceeds it is blocked.
const (
	eventBurst  = 200
	eventWindow = 100 * time.Millisecond
)

// readEvents reads events until EOF, and skips invalid ones.
func (x *alloc) readEvents(log *outputLog, r io.Reader, secrets *mask.Set) {
	in := bufio.NewReaderSize(r, 4<<10)
	bad := 0
	burst := 0
	since := time.Now()
	note := func(format string, args ...any) {
		bad++
		if bad <= maxBad {
			log.note(fmt.Sprintf(format, args...))
		}
	}
	for {
		b, size, err := readLine(in, x.m.o.MaxEvent)
		var e api.ExecutorEvent
		switch {
		case size > x.m.o.MaxEvent:
			note("wrote an event of %d bytes; the limit is %d", size, x.m.o.MaxEvent)
		case len(bytes.TrimSpace(b)) == 0:
		default:
			if jerr := json.Unmarshal(b, &e); jerr != nil {
				note("wrote an invalid event: %v: %.100q", jerr, secrets.String(string(b)))
			} else {
				maskEvent(secrets, &e)
				x.events <- e
			}
		}
		if err != nil {
			break
		}
		burst++
		if burst >= eventBurst {
			time.Sleep(time.Until(since.Add(eventWindow)))
			burst = 0
			since = time.Now()
		}
	}
	if bad > maxBad {
		log.note(fmt.Sprintf("wrote %d unreadable events in total", bad))
	}
}

// readLine reads a line of any size, and returns at most limit bytes of it. The caller owns the bytes.
func readLine(in *bufio.Reader, limit int) (line []byte, size int, err error) {
	for {
		part, err := in.ReadSlice('\n')
		size += len(part)
		if keep := limit - len(line); keep > 0 {
			line = append(line, part[:min(keep, len(part))]...)
		}
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, os.ErrClosed) {
			return line, size, fmt.Errorf("executor: read events: %w", err)
		}
		return line, size, err
	}
}
