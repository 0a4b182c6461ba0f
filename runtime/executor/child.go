package executor

import (
	"context"
	"errors"
	"io"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/retry"
)

// Command describes how to start an executor.
type Command struct {
	Alloc api.Alloc
	Path  string
	Args  []string // the program's name first
	Env   []string
	Dir   string // the working directory
}

// Child is a running executor process.
type Child struct {
	PID int
	// Input is its standard input. Closing it interrupts a blocked write.
	Input io.WriteCloser
	// Out, Err and Events are its output streams. They are read until EOF, or until shortly after its exit.
	Out, Err, Events Output
	// Term asks it to exit, and Kill kills it. They do not block, and may be called after the exit.
	Term, Kill func()
	// Wait returns the exit status when the child and its process group are gone. It is called once.
	Wait func() Ended
}

// Output is an output stream of a child, such as a pipe.
type Output interface {
	io.ReadCloser
	SetReadDeadline(time.Time) error
}

// Ended is a child's exit status.
type Ended struct {
	Code   int
	Signal string // the signal that killed it, or empty
	Err    error  // set if the exit status is unknown
}

// localProcess is a child that is a process on this machine.
type localProcess struct {
	p  *os.Process
	mu struct {
		sync.Mutex
		reaped bool // the PID may have been reused
	}
}

// startLocal starts a process in the cgroup.
func (m *Manager) startLocal(ctx context.Context, c Command, in *cgroup) (_ *Child, err error) {
	var child, ours [4]*os.File // stdin, stdout, stderr, events
	defer func() {
		for i := range child {
			if child[i] != nil {
				_ = child[i].Close() // the child has its own copy
			}
			if err != nil && ours[i] != nil {
				_ = ours[i].Close() // the child did not start
			}
		}
	}()
	for i := range child {
		r, w, err := os.Pipe()
		if err != nil {
			return nil, err
		}
		child[i], ours[i] = w, r
		if i == 0 {
			child[i], ours[i] = r, w
		}
	}
	l := &localProcess{}
	into := in != nil && !m.noCgroupStart.Load()
	attr := &os.ProcAttr{Dir: c.Dir, Env: c.Env, Files: child[:], Sys: in.attributes(into)}
	// A program that was just written can fail with ETXTBSY: a concurrent fork in this process holds the file open until
	// it calls exec.
	for try := 0; ; try++ {
		attr.Sys.Credential = m.o.User.Credential()
		m.spawner.Do(func() { l.p, err = m.o.testing.start(c.Path, c.Args, attr) })
		if into && refusesCgroup(err) { // move the process into the cgroup after its start instead
			into = false
			attr.Sys = in.attributes(false)
			continue
		}
		if !errors.Is(err, syscall.ETXTBSY) || try == 50 {
			break
		}
		if err := retry.Sleep(ctx, 2*time.Millisecond); err != nil {
			return nil, err
		}
	}
	if err != nil {
		return nil, err
	}
	if in != nil && !into {
		m.noCgroupStart.Store(true)
		if err := in.add(l.p.Pid); err != nil {
			m.o.Log.Warn("an executor runs without cgroup limits", "alloc", c.Alloc.ID, "error", err)
		}
	}
	noCoreDumps(l.p.Pid)
	return &Child{PID: l.p.Pid, Input: ours[0], Out: ours[1], Err: ours[2], Events: ours[3], Term: l.term, Kill: l.kill, Wait: l.exitStatus}, nil
}

// term signals only the process, so that it can shut down its own children gracefully.
func (l *localProcess) term() { _ = l.p.Signal(syscall.SIGTERM) } // it may have exited

// kill kills the process and its group.
func (l *localProcess) kill() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.mu.reaped {
		killGroup(l.p.Pid)
		_ = l.p.Kill() // it may have exited
	}
}

func (l *localProcess) exitStatus() Ended {
	state, err := l.wait()
	if err != nil {
		return Ended{Code: -1, Err: err}
	}
	e := Ended{Code: state.ExitCode()}
	if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
		e.Code, e.Signal = 128+int(ws.Signal()), signalName(ws.Signal())
	}
	return e
}

// killGroup kills a process group, which may have no members.
func killGroup(pid int) { _ = unix.Kill(-pid, unix.SIGKILL) }

func signalName(s syscall.Signal) string {
	if n := unix.SignalName(s); n != "" {
		return n
	}
	return "signal " + strconv.Itoa(int(s))
}
