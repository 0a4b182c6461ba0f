package executor

import (
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/api"
)

// alloc drives one lifecycle: it performs the lifecycle's actions, and feeds it the resulting events. Its fields belong
// to the goroutine of run, unless a comment says otherwise.
type alloc struct {
	m      *Manager
	id     api.AllocID
	first  api.Assignment
	status atomic.Pointer[api.AllocStatus] // read by any goroutine
	log    atomic.Pointer[outputLog]       // nil until the log is created; read by any goroutine
	wake   chan struct{}                   // signals new mail
	gone   chan struct{}                   // closed when all its processes have exited

	mu struct {
		sync.Mutex
		mail   requests
		closed bool // no more mail is accepted
	}

	events      chan api.ExecutorEvent
	started     chan startResult
	sent        chan bool
	exited      chan exit
	cancelSpawn context.CancelFunc
	process     *process // nil until it has started
	release     func()   // unpins the program
}

// requests is an allocation's mailbox. Newer requests replace older ones, so its size is bounded.
type requests struct {
	assignment *api.Assignment
	stop       bool
	kill       string
	renew      bool          // renew the certificates
	asks       []api.Request // at most maxRequests
}

// startResult is the outcome of spawn.
type startResult struct {
	p   *process
	err error
}

func newAlloc(m *Manager, a api.Assignment) *alloc {
	x := &alloc{
		m: m, id: a.Alloc.ID, first: a,
		wake: make(chan struct{}, 1), gone: make(chan struct{}),
		events: make(chan api.ExecutorEvent), started: make(chan startResult, 1),
		sent: make(chan bool, 1), exited: make(chan exit, 1),
	}
	x.status.Store(&api.AllocStatus{Alloc: x.id, State: api.AllocPending})
	return x
}

// lostAlloc returns an allocation in the state lost, which never had a process under this Manager.
func lostAlloc(m *Manager, id api.AllocID, why string) *alloc {
	x := &alloc{m: m, id: id, gone: make(chan struct{})}
	x.mu.closed = true
	close(x.gone)
	x.status.Store(&api.AllocStatus{Alloc: id, State: api.AllocLost, Exit: why})
	return x
}

// post updates the mailbox from any goroutine. It returns false if the allocation has ended.
func (x *alloc) post(put func(*requests)) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.mu.closed {
		return false
	}
	put(&x.mu.mail)
	select {
	case x.wake <- struct{}{}:
	default:
	}
	return true
}

// deliverMail passes the pending requests to the lifecycle.
func (x *alloc) deliverMail(l *lifecycle) {
	x.mu.Lock()
	m := x.mu.mail
	x.mu.mail = requests{}
	x.mu.Unlock()
	now := x.m.now()
	if m.assignment != nil {
		l.assign(now, *m.assignment)
	}
	if m.stop {
		l.stop(now, "stopped by the scheduler")
	}
	if m.renew {
		l.renew(now)
	}
	for _, r := range m.asks {
		l.ask(now, r)
	}
	if m.kill != "" {
		l.kill(now, m.kill)
	}
}

// run drives the lifecycle to its end, and cleans up.
func (x *alloc) run() {
	l := newLifecycle(x.m.o.limits(), x.m.now(), x.first)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		x.perform(l.take())
		if l.phase == ended {
			break
		}
		var due <-chan time.Time
		if at, ok := l.next(); ok {
			timer.Reset(max(0, at-x.m.now()))
			due = timer.C
		}
		select {
		case <-x.wake:
			x.deliverMail(l)
		case e := <-x.events:
			l.event(x.m.now(), e)
		case s := <-x.started:
			if s.err != nil {
				l.spawnFailed(x.m.now(), s.err)
				break
			}
			x.process = s.p
			x.supervise(s.p) // started here, so that the exit cannot be seen before the start
			l.spawned(x.m.now(), s.p.PID)
		case ok := <-x.sent:
			l.sent(x.m.now(), ok)
		case e := <-x.exited:
			l.exited(x.m.now(), e)
		case <-due:
			l.tick(x.m.now())
		}
	}
	x.cleanUp(l)
}

// cleanUp releases the allocation's processes, program, log and directories.
func (x *alloc) cleanUp(l *lifecycle) {
	x.mu.Lock()
	x.mu.closed = true
	x.mu.Unlock()
	x.deliverMail(l) // answers the remaining requests
	x.perform(l.take())
	x.cancelSpawn()
	if x.release != nil {
		x.release()
	}
	if log := x.log.Load(); log != nil {
		if err := log.close(); err != nil {
			x.m.o.Log.Warn("cannot close a log", "alloc", x.id, "error", err)
		}
	}
	dir := ""
	if x.process != nil {
		x.process.closeInput()
		dir = x.process.dir
		if n := killProcessesIn(dir); n > 0 {
			x.m.o.Log.Warn("killed processes left by an executor", "alloc", x.id, "processes", n)
		}
		x.process.cgroup.remove()
	}
	x.m.mu.Lock()
	x.m.endedLocked(x.id)
	x.m.mu.Unlock()
	if dir != "" {
		x.m.removeDir(dir)
	}
	k := x.m.keep(x.first.Alloc)
	close(x.gone)
	if err := trimLogs(x.m.logRoot(), x.m.o.LogBudget, x.m.logInUse); err != nil {
		x.m.o.Log.Warn("cannot remove old logs", "error", err)
	}
	if k != nil {
		x.m.discard(k)
	}
}

// logInUse reports whether a log is still being written.
func (m *Manager) logInUse(name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	x := m.mu.allocs[api.AllocID(name)]
	return x != nil && !x.status.Load().State.Ended()
}

// perform executes the lifecycle's actions.
func (x *alloc) perform(todo []action) {
	for _, a := range todo {
		switch a.verb {
		case doSpawn:
			var ctx context.Context
			ctx, x.cancelSpawn = context.WithCancel(context.Background())
			x.m.wg.Go(func() {
				p, err := x.spawn(ctx)
				x.started <- startResult{p, err}
			})
		case doCancelSpawn:
			x.cancelSpawn()
		case doConfig:
			c := a.config
			c.Dir = x.process.dir
			x.m.configureFiles(&c)
			err := x.m.o.Configure(&c)
			x.sendLine(c, err)
		case doCommand:
			x.sendLine(a.command, nil)
		case doCertificates:
			x.sendCertificates()
		case doClose:
			x.process.closeInput()
		case doTerm:
			x.process.Term()
		case doKill:
			x.process.kill()
		case doReport:
			x.status.Store(&a.status)
			x.m.o.Report(a.status)
		case doAnswer:
			x.m.o.Answer(a.answer)
		case doNote:
			if log := x.log.Load(); log != nil {
				log.note(a.note)
			}
			x.m.o.Log.Debug("executor "+a.note, "alloc", x.id, "job", x.first.Alloc.Job)
		}
	}
}

// sendCertificates sends new certificates. If they cannot be issued, the executor keeps its current ones.
func (x *alloc) sendCertificates() {
	c := api.ExecutorConfig{Alloc: x.first.Alloc, Job: x.first.Job}
	if err := x.m.o.Configure(&c); err != nil {
		x.m.o.Log.Error("cannot renew an executor's certificates", "alloc", x.id, "error", err)
		x.sent <- true // never blocks: only one line is in flight
		return
	}
	x.sendLine(api.ExecutorCommand{Trust: &c.ExecutorTrust}, nil)
}

// sendLine sends v as a line of JSON. After an error, it closes the executor's input, which stops the executor.
func (x *alloc) sendLine(v any, err error) {
	var b []byte
	if err == nil {
		b, err = json.Marshal(v)
	}
	if err != nil {
		x.m.o.Log.Error("cannot send a message to an executor", "alloc", x.id, "error", err)
		if log := x.log.Load(); log != nil {
			log.note("cannot send the executor its configuration: " + err.Error())
		}
		x.process.closeInput()
		x.sent <- false
		return
	}
	x.process.lines <- append(b, '\n') // never blocks: the lifecycle waits for sent before the next line
}
