//go:build integration

package streams

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/weirflow/weir/internal/test/localcluster"
)

// startReplicated starts three brokers, and waits until they have replicated their files.
func startReplicated(t *testing.T) *agent {
	a := startCluster(t, localcluster.Options{Servers: 3, Streams: map[string]any{"storage": "replicated"}})
	a.must(a.AwaitBrokers(a.ctx))
	a.awaitReplicas()
	return a
}

func (a *agent) bootstrap() string { return strings.Join(a.brokers(), ",") }

// withoutLeader kills the leader with SIGKILL, and starts it again after f has returned.
func (a *agent) withoutLeader(f func()) {
	a.t.Helper()
	leader := a.awaitReplicas()
	a.t.Log("killing", leader.Name)
	a.must(leader.Kill())
	f()
	a.must(leader.Start(a.ctx))
}

// jvm returns a Java command whose class path has Kafka's client, and the jars of some other installed directories.
func (a *agent) jvm(dirs []string, args ...string) *exec.Cmd {
	path := a.installed("lib/*")
	for _, dir := range dirs {
		path += string(filepath.ListSeparator) + a.installed(dir+"/*")
	}
	return exec.CommandContext(a.ctx, "java", append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx384m",
		"-Djava.io.tmpdir=" + a.t.TempDir(), "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dorg.slf4j.simpleLogger.showDateTime=true",
		"-Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.NetworkClient=error", "-cp", path}, args...)...)
}

func (a *agent) python(args ...string) *exec.Cmd {
	return exec.CommandContext(a.ctx, a.installed("venv/bin/python"), append([]string{"-u"}, args...)...)
}

// logErrors sends the standard error of a command to a file, whose end is shown if the test fails. It returns the path.
func (a *agent) logErrors(cmd *exec.Cmd) string {
	file, err := os.Create(filepath.Join(a.t.TempDir(), "stderr"))
	a.must(err)
	cmd.Stderr = file
	a.t.Cleanup(func() {
		if text, err := os.ReadFile(file.Name()); err == nil && a.t.Failed() {
			a.t.Logf("%s has logged:\n%s", filepath.Base(cmd.Path), text[max(len(text)-12_000, 0):])
		}
		a.must(file.Close())
	})
	return file.Name()
}

// background starts a program that must run until it is killed. If it exits, the test fails at its next wait.
func (a *agent) background(cmd *exec.Cmd) (log string, kill func()) {
	log = a.logErrors(cmd)
	a.must(cmd.Start())
	var running sync.WaitGroup
	running.Go(func() {
		if err := cmd.Wait(); cmd.ProcessState.Exited() {
			a.t.Errorf("%s has exited: %v", filepath.Base(cmd.Path), err)
			a.cancel()
		}
	})
	kill = func() {
		_ = cmd.Process.Kill() // It fails if the process has ended.
		running.Wait()
	}
	a.t.Cleanup(kill)
	return log, kill
}

// scenario runs a program that checks its own results, and must print "passed" at the end. When it prints "fail over", the
// leader is killed and started again, and the program gets a line on its standard input.
func (a *agent) scenario(cmd *exec.Cmd) {
	a.t.Helper()
	a.logErrors(cmd)
	in, err := cmd.StdinPipe()
	a.must(err)
	out, err := cmd.StdoutPipe()
	a.must(err)
	a.must(cmd.Start())
	var last string
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if last = lines.Text(); last != "fail over" {
			a.t.Log(last)
			continue
		}
		a.withoutLeader(func() {})
		a.cli("stream", "list") // It succeeds when a broker leads again.
		fmt.Fprintln(in)
	}
	if err := cmd.Wait(); err != nil || last != "passed" {
		a.t.Fatalf("the program has ended after %q: %v (%v)", last, err, context.Cause(a.ctx))
	}
}
