//go:build integration

package lakemodel

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

var patience = flag.Duration("patience", time.Minute, "how long a job may take to reach the rows of the model")

// await polls a condition, and reports whether it became true.
func await(condition func() bool) bool { return poll(20*time.Millisecond, time.Second, condition) }

// poll is await with an interval that grows from first to longest.
func poll(first, longest time.Duration, condition func() bool) bool {
	deadline, tick := time.Now().Add(*patience), time.NewTicker(first)
	defer tick.Stop()
	for interval := first; !condition(); <-tick.C {
		if time.Now().After(deadline) {
			return false
		}
		interval = min(interval*3/2, longest)
		tick.Reset(interval)
	}
	return true
}

// job is a SQL job with a state directory, which a sequence of processes runs.
type job struct {
	t                 *testing.T
	name, binary, dir string
	sql               string
	// fresh makes the next process discard the job's state.
	fresh bool
	// reason is the latest operation since then after which the job may stop, or "".
	reason string

	process *exec.Cmd     // nil while the job is down
	exited  chan struct{} // closed when the process has ended
}

// files is the directory of the writer's input, or of the follower's output.
func (j *job) files() string { return filepath.Join(j.dir, "files") }

// reset makes the job start from scratch with a new script.
func (j *job) reset(sql string) {
	j.sql, j.fresh, j.reason = sql, true, ""
	must(j.t, os.RemoveAll(j.files()))
	must(j.t, os.MkdirAll(j.files(), 0o777))
}

// start starts a process, unless the job has one.
func (j *job) start(parallelism int) {
	if j.process != nil {
		return
	}
	out, err := os.Create(filepath.Join(j.dir, "output"))
	must(j.t, err)
	cmd := exec.Command(j.binary, "sql", "--state", filepath.Join(j.dir, "state"), "--checkpoint-interval", "100ms",
		"--parallelism", strconv.Itoa(parallelism), "--fresh="+strconv.FormatBool(j.fresh), "-e", j.sql)
	cmd.Stdout, cmd.Stderr = out, out
	must(j.t, cmd.Start())
	must(j.t, out.Close())
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // The test reads ProcessState.
		close(exited)
	}()
	j.process, j.exited, j.fresh = cmd, exited, false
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

// signal ends the job's process, if it has one.
func (j *job) signal(s os.Signal) {
	if j.process == nil {
		return
	}
	if j.ended() && j.reason == "" && !j.t.Failed() {
		j.t.Errorf("the %s has stopped without a reason", j.name)
	}
	_ = j.process.Process.Signal(s) // It may have ended.
	if !await(j.ended) {
		j.t.Fatalf("the %s has not ended after the signal %q", j.name, s)
	}
	j.process = nil
}

// output returns what the latest process has printed.
func (j *job) output() string {
	out, _ := os.ReadFile(filepath.Join(j.dir, "output")) // The job may not have run.
	return strings.TrimSpace(string(out))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
