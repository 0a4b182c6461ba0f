//go:build integration

package cdcmodel

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/test/program"
)

// job is a SQL job with a state directory, which a sequence of processes runs.
type job struct {
	t        *testing.T
	sql, dir string
	own      bool          // the test binary runs it, and sql is the value of processVariable
	interval string        // between checkpoints
	process  *exec.Cmd     // nil while the job is down
	exited   chan struct{} // closed when the process has ended
}

// newJob returns a job that is down. Its process is killed when t ends.
func newJob(t *testing.T, sql string) *job {
	j := &job{t: t, sql: sql, dir: t.TempDir(), interval: "50ms"}
	t.Cleanup(func() { j.signal(os.Kill) })
	return j
}

// start starts a process, unless there is one.
func (j *job) start(parallelism int, flags ...string) {
	j.t.Helper()
	if j.process != nil {
		return
	}
	out, err := os.Create(filepath.Join(j.dir, "output"))
	if err != nil {
		j.t.Fatal(err)
	}
	defer func() { _ = out.Close() }()
	flags = append([]string{"--state", filepath.Join(j.dir, "state"), "--checkpoint-interval", j.interval, "--parallelism", strconv.Itoa(parallelism)}, flags...)
	var cmd *exec.Cmd
	if j.own {
		cmd = exec.Command(os.Args[0], flags...)
		cmd.Env = append(os.Environ(), processVariable+"="+j.sql)
	} else {
		cmd = exec.Command(program.Path(j.t, "cmd/weir"), append([]string{"sql", "-e", j.sql}, flags...)...)
	}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		j.t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // The caller reads ProcessState.
		close(exited)
	}()
	j.process, j.exited = cmd, exited
}

// ended reports whether the job has a process that has ended.
func (j *job) ended() bool {
	select {
	case <-j.exited:
		return j.process != nil
	default:
		return false
	}
}

// signal ends the job's process, if it has one, and returns its exit code: -1 if the signal killed it.
func (j *job) signal(s os.Signal) (code int) {
	j.t.Helper()
	if j.process == nil {
		return -1
	}
	_ = j.process.Process.Signal(s) // It may have ended.
	if !await(j.ended) {
		j.t.Fatalf("the job has not ended %v after the signal %q; its output:\n%s", patience, s, j.output())
	}
	code = j.process.ProcessState.ExitCode()
	j.process = nil
	return code
}

// output returns what the latest process has printed.
func (j *job) output() string {
	j.t.Helper()
	out, err := os.ReadFile(filepath.Join(j.dir, "output"))
	if err != nil {
		j.t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}
