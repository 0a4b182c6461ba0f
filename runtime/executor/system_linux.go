package executor

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// attributes make a process the leader of its own group that dies with its agent. With into it is in its
// cgroup from its first instruction on.
func (c *cgroup) attributes(into bool) *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if into {
		a.UseCgroupFD = true
		a.CgroupFD = int(c.dir.Fd())
	}
	return a
}

// refusesCgroup reports whether a process may not have started because it was to begin in a cgroup. That takes the call clone3, for
// which containers with a filter of system calls answer ENOSYS or EPERM (moby, profiles/seccomp/default.json), and Linux 5.7 (clone(2),
// CLONE_INTO_CGROUP).
func refusesCgroup(err error) bool {
	return errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.E2BIG)
}

// wait waits for the end of the process, and ends its group while the process id is still its
// own: nobody can have it before the process was waited for.
func (l *local) wait() (*os.ProcessState, error) {
	for {
		err := unix.Waitid(unix.P_PID, l.p.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			break // any other error comes again below
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	killGroup(l.p.Pid)
	l.mu.reaped = true
	return l.p.Wait()
}

// killGroup kills a process group, which may have no members.
func killGroup(pid int) { _ = unix.Kill(-pid, unix.SIGKILL) }

// noCoreDumps keeps a process that crashes from filling the disk with what it had in memory,
// secrets among it. If it has ended already, there is nothing to limit.
func noCoreDumps(pid int) { _ = unix.Prlimit(pid, unix.RLIMIT_CORE, &unix.Rlimit{}, nil) }

func signalName(s syscall.Signal) string {
	if n := unix.SignalName(s); n != "" {
		return n
	}
	return "signal " + strconv.Itoa(int(s))
}

// sweeps bounds how often endProcesses looks again: processes start others until they die.
const sweeps = 100

// endProcesses kills all processes that were started as executors in dir or below it,
// or by such ones, and returns how many it found. They are known by their environment,
// so that one that has left its process group is found too. Who may not be looked at
// is nobody's that this agent has started.
func endProcesses(dir string) (found int) {
	mark := []byte(DirEnv + "=" + dir)
	seen := map[int]bool{}
	for range sweeps {
		left := false
		for _, pid := range processes() {
			if pid == os.Getpid() || !marked(pid, mark) {
				continue
			}
			p, err := os.FindProcess(pid) // from here on the same process, or none
			if err != nil {
				continue
			}
			if marked(pid, mark) {
				left = true
				seen[pid] = true
				_ = p.Kill() // it may have ended meanwhile
			}
			_ = p.Release() // it is not our child
		}
		if !left {
			break
		}
		time.Sleep(5 * time.Millisecond) // until they are gone
	}
	return len(seen)
}

func processes() (pids []int) {
	d, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer d.Close()
	names, err := d.Readdirnames(-1)
	if err != nil {
		return nil
	}
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// marked reports whether a process has the mark in its environment, alone or with a path
// below it. One that has ended has no environment.
func marked(pid int, mark []byte) bool {
	env, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "environ"))
	if err != nil {
		return false
	}
	for v := range bytes.SplitSeq(env, []byte{0}) {
		if rest, ok := bytes.CutPrefix(v, mark); ok && (len(rest) == 0 || strings.HasPrefix(string(rest), "/")) {
			return true
		}
	}
	return false
}

// delegated reports whether systemd has left a cgroup to the service that runs in it, by Delegate= (systemd,
// src/core/cgroup.c: cgroup_delegate_xattr_apply).
func delegated(dir string) bool {
	b := make([]byte, 8)
	for _, name := range []string{"user.delegate", "trusted.delegate"} {
		if n, err := unix.Getxattr(dir, name, b); err == nil && string(b[:n]) == "1" {
			return true
		}
	}
	return false
}

// checkCgroup2 wants root to be of cgroup version 2.
func checkCgroup2(root string) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(root, &fs); err != nil {
		return fmt.Errorf("executor: stat %s: %w", root, err)
	}
	if fs.Type != unix.CGROUP2_SUPER_MAGIC {
		return fmt.Errorf("executor: %s is not cgroup version 2", root)
	}
	return nil
}
