package environment

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/weirflow/weir/beam/fnapi"
)

// process is a worker that was started by a command, which may be the docker client.
type process struct {
	cmd  *exec.Cmd
	kill func(timeout time.Duration) // an additional step to kill the worker, or nil
	idle chan struct{}               // closed when it has printed goExitMessage
	done chan struct{}
	err  error // set before done is closed
	mu   struct {
		sync.Mutex
		reaped       bool     // its pid may have been reused
		leftoverDirs []string // directories that the worker leaves behind
	}
}

func (p *process) exited() <-chan struct{} { return p.done }
func (p *process) exitErr() error          { return p.err }

// goExitMessage is what the Go SDK harness prints when it has finished. It then sleeps until it is killed.
const goExitMessage = "Worker exited successfully!"

// stop waits for the process, whose streams have ended, to exit, and kills its process group after the timeout.
func (p *process) stop(timeout time.Duration) {
	t := time.NewTimer(timeout)
	defer t.Stop()
	select {
	case <-p.done:
		return
	case <-p.idle:
	case <-t.C:
	}
	if p.kill != nil {
		p.kill(timeout)
	}
	p.mu.Lock()
	if !p.mu.reaped {
		p.killLocked()
	}
	p.mu.Unlock()
	<-p.done
}

// killLocked kills the process group, which may be empty.
func (p *process) killLocked() {
	p.mu.leftoverDirs = append(p.mu.leftoverDirs, binaryDirs(p.cmd.Process.Pid)...)
	_ = unix.Kill(-p.cmd.Process.Pid, unix.SIGKILL)
}

// arguments returns a worker's command-line arguments in the form that Beam's boot programs expect, with the id
// unquoted. A container has its own directories.
func (c *choice) arguments(id, provision, dir string) []string {
	own := []string{"--id=" + id, "--provision_endpoint=" + provision}
	if c.image == "" {
		if dir != "" {
			own = append(own, "--semi_persist_dir="+dir)
		}
		return append(slices.Clone(c.command[1:]), own...)
	}
	run := append([]string{"run", "--rm", "--network=host", "--name=" + container(id)}, c.mounts...)
	for _, k := range slices.Sorted(maps.Keys(c.env)) {
		run = append(run, "--env="+k+"="+c.env[k])
	}
	return append(append(run, c.image), own...)
}

// container returns the name of a worker's container.
func container(id string) string { return "weir-" + id }

// workerDir creates a worker's directory. It returns "" if the worker gets none.
func (p *Pool) workerDir() (string, error) {
	if p.c.Directory == "" || p.choice.image != "" {
		return "", nil
	}
	if err := os.MkdirAll(p.c.Directory, 0o700); err != nil {
		return "", fmt.Errorf("environment: worker directories: %w", err)
	}
	dir, err := os.MkdirTemp(p.c.Directory, "worker-*")
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return "", fmt.Errorf("environment: a worker's directory: %w", err)
	}
	return dir, nil
}

// process starts a worker by running its command. The calling goroutine must stay locked to its thread until the
// process has exited.
func (p *Pool) process(_ context.Context, w *fnapi.Worker) (workerHandle, error) {
	dir, err := p.workerDir()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(p.choice.command[0], p.choice.arguments(w.ID(), p.c.Services.Endpoint().GetUrl(), dir)...)
	cmd.Env = os.Environ()
	if dir != "" {
		// Files that the worker leaves are then removed with the directory, and each worker has its own
		// pipeline_options.json, which Beam's boot programs write to the working directory.
		if cmd.Path, err = filepath.Abs(cmd.Path); err != nil {
			return nil, fmt.Errorf("environment: locate %s: %w", p.choice.command[0], err)
		}
		cmd.Dir = dir
		cmd.Env = append(cmd.Env, "TMPDIR="+dir)
	}
	if p.choice.image == "" {
		for _, k := range slices.Sorted(maps.Keys(p.choice.env)) {
			cmd.Env = append(cmd.Env, k+"="+p.choice.env[k])
		}
	}
	r := &process{cmd: cmd, idle: make(chan struct{}), done: make(chan struct{})}
	markIdle := sync.OnceFunc(func() { close(r.idle) })
	out := &lineWriter{each: func(line string) {
		if line == goExitMessage {
			defer markIdle()
		}
		w.Tail().Add(line)
		if p.c.Log != nil {
			p.c.Log(fnapi.LogEntry{Time: time.Now(), Level: slog.LevelInfo, Worker: w.ID(), Message: line})
		}
	}}
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = attributes()
	// A child that has left the process group may keep the output pipe open.
	cmd.WaitDelay = time.Second
	if err := cmd.Start(); err != nil {
		_ = os.RemoveAll(dir)
		return nil, fmt.Errorf("start %s: %w", p.choice.command[0], err)
	}
	if p.choice.image != "" {
		r.kill = func(timeout time.Duration) {
			// The container is not a child of the docker client, so it must be killed separately.
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			_ = exec.CommandContext(ctx, p.choice.command[0], "kill", container(w.ID())).Run()
		}
	}
	go func() {
		defer close(r.done)
		err := r.wait()
		out.flush()
		for _, folder := range append(r.mu.leftoverDirs, dir) {
			_ = os.RemoveAll(folder)
		}
		if err != nil {
			r.err = fmt.Errorf("the worker's process, %s, has exited: %w", p.choice.command[0], err)
		} else {
			r.err = fmt.Errorf("the worker's process, %s, has exited with status 0", p.choice.command[0])
		}
	}()
	return r, nil
}

// maxLine limits the length of an output line. A longer line is split.
const maxLine = 8 << 10

// lineWriter splits its input into lines.
type lineWriter struct {
	each func(string)
	mu   struct {
		sync.Mutex
		rest []byte
	}
}

// Write never fails.
func (l *lineWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(b)
	for len(b) > 0 {
		end := bytes.IndexByte(b, '\n')
		switch space := maxLine - len(l.mu.rest); {
		case end >= 0 && end <= space:
			l.lineLocked(b[:end])
			b = b[end+1:]
		case len(b) > space:
			l.lineLocked(b[:space])
			b = b[space:]
		default:
			l.mu.rest = append(l.mu.rest, b...)
			b = nil
		}
	}
	return n, nil
}

func (l *lineWriter) lineLocked(end []byte) {
	line := string(append(l.mu.rest, end...))
	l.mu.rest = l.mu.rest[:0]
	if line != "" {
		l.each(line)
	}
}

// flush emits a final line that has no newline.
func (l *lineWriter) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lineLocked(nil)
}
