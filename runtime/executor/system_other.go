//go:build unix && !linux

package executor

import (
	"context"
	"errors"
	"os"
	"syscall"
)

// attributes make a process a group leader. It detects the exit of its agent by the end of its input.
func (c *cgroup) attributes(bool) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// refusesCgroup applies only to Linux.
func refusesCgroup(error) bool { return false }

// wait waits for the process to exit, and kills its group.
func (l *localProcess) wait() (*os.ProcessState, error) {
	state, err := l.p.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.reaped = true
	killGroup(l.p.Pid)
	return state, err
}

func noCoreDumps(int) {}

// killProcessesIn does nothing, because this system does not expose the environment of processes. Descendants that
// stayed in the executor's process group were killed with it.
func killProcessesIn(string) int { return 0 }

func checkCgroup2(string) error { return errors.New("executor: cgroups require Linux") }

func delegated(string) bool { return false }

// WaitForOrphans does nothing: an agent is PID 1 only in Linux containers.
func WaitForOrphans(context.Context) {}
