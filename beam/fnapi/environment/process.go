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

// process is a worker that was started by a command. The docker client is one as well.
type process struct {
	cmd  *exec.Cmd
	kill func(timeout time.Duration) // what must be done besides, nil for nothing
	idle chan struct{}               // it has said goodbye
	done chan struct{}
	err  error // after done
	mu   struct {
		sync.Mutex
		reaped bool     // its id may be somebody else's
		left   []string // folders that it does not remove itself
	}
}

func (p *process) exited() <-chan struct{} { return p.done }
func (p *process) why() error              { return p.err }

// goodbye is what a harness of Go's SDK prints when all that it had to do is done. Then it sleeps until it is killed.
const goodbye = "Worker exited successfully!"

// stop waits for the process, which has no streams any more, and kills its group if it
// does not go.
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

// killLocked kills the group of the process, which may have no members.
func (p *process) killLocked() {
	p.mu.left = append(p.mu.left, programs(p.cmd.Process.Pid)...)
	_ = unix.Kill(-p.cmd.Process.Pid, unix.SIGKILL)
}

// arguments are those of a worker of this pool: Beam's boot programs take them, and the
// id without quotes. A container has directories of its own.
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

// container is the name of a worker's container.
func container(id string) string { return "weir-" + id }

// folder makes the folder of a worker, if it gets one.
func (p *Pool) folder() (string, error) {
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

// process starts a worker by its command. The calling goroutine keeps its thread until
// the process has ended.
func (p *Pool) process(_ context.Context, w *fnapi.Worker) (running, error) {
	dir, err := p.folder()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(p.choice.command[0], p.choice.arguments(w.ID(), p.c.Services.Endpoint().GetUrl(), dir)...)
	cmd.Env = os.Environ()
	if dir != "" {
		// What it leaves there goes with it, and of two workers each has its pipeline_options.json, which
		// Beam's boot programs put where they are.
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
	said := sync.OnceFunc(func() { close(r.idle) })
	out := &lines{each: func(line string) {
		if line == goodbye {
			defer said()
		}
		w.Tail().Add(line)
		if p.c.Log != nil {
			p.c.Log(fnapi.LogEntry{Time: time.Now(), Level: slog.LevelInfo, Worker: w.ID(), Message: line})
		}
	}}
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = attributes()
	// A child that has left the group may keep the output open.
	cmd.WaitDelay = time.Second
	if err := cmd.Start(); err != nil {
		_ = os.RemoveAll(dir)
		return nil, fmt.Errorf("start %s: %w", p.choice.command[0], err)
	}
	if p.choice.image != "" {
		r.kill = func(timeout time.Duration) {
			// The container is no child of the client.
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			_ = exec.CommandContext(ctx, p.choice.command[0], "kill", container(w.ID())).Run()
		}
	}
	go func() {
		defer close(r.done)
		err := r.wait()
		out.flush()
		for _, folder := range append(r.mu.left, dir) {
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

// maxLine bounds a line of output. The rest of a longer one is a line of its own.
const maxLine = 8 << 10

// lines cuts what is written into lines.
type lines struct {
	each func(string)
	mu   struct {
		sync.Mutex
		rest []byte
	}
}

// Write never fails.
func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(b)
	for len(b) > 0 {
		end := bytes.IndexByte(b, '\n')
		switch room := maxLine - len(l.mu.rest); {
		case end >= 0 && end <= room:
			l.lineLocked(b[:end])
			b = b[end+1:]
		case len(b) > room:
			l.lineLocked(b[:room])
			b = b[room:]
		default:
			l.mu.rest = append(l.mu.rest, b...)
			b = nil
		}
	}
	return n, nil
}

func (l *lines) lineLocked(end []byte) {
	line := string(append(l.mu.rest, end...))
	l.mu.rest = l.mu.rest[:0]
	if line != "" {
		l.each(line)
	}
}

// flush passes on a last line that was not ended.
func (l *lines) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lineLocked(nil)
}
