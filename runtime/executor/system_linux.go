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

// attributes make a process a group leader that dies with its agent. If into is set, it starts inside the cgroup.
func (c *cgroup) attributes(into bool) *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if into {
		a.UseCgroupFD = true
		a.CgroupFD = int(c.dir.Fd())
	}
	return a
}

// refusesCgroup reports whether err may be due to starting a process inside a cgroup. That requires Linux 5.7
// (clone(2), CLONE_INTO_CGROUP) and clone3, which the seccomp filters of containers reject with ENOSYS or EPERM (moby,
// profiles/seccomp/default.json).
func refusesCgroup(err error) bool {
	return errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.E2BIG)
}

// wait waits for the process to exit, and kills its group before reaping it, while its PID cannot have been reused.
func (l *localProcess) wait() (*os.ProcessState, error) {
	for {
		err := unix.Waitid(unix.P_PID, l.p.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			break // Wait below reports any other error
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	killGroup(l.p.Pid)
	l.mu.reaped = true
	return l.p.Wait()
}

// noCoreDumps disables core dumps, which could fill the disk and expose secrets. It fails harmlessly if the process has
// already exited.
func noCoreDumps(pid int) { _ = unix.Prlimit(pid, unix.RLIMIT_CORE, &unix.Rlimit{}, nil) }

// sweeps bounds the scans of killProcessesIn. One is not enough, because processes can fork until they are killed.
const sweeps = 100

// killProcessesIn kills the executors whose directory is dir or below it, and their descendants, and returns how many
// it found. It identifies them by their environment, so it also finds processes that have left their process group. A
// process whose environment is unreadable was not started by this agent.
func killProcessesIn(dir string) (found int) {
	mark := []byte(DirEnv + "=" + dir)
	seen := map[int]bool{}
	for range sweeps {
		left := false
		for _, pid := range processes() {
			if pid == os.Getpid() || !marked(pid, mark) {
				continue
			}
			p, err := os.FindProcess(pid) // the handle is safe against PID reuse, so check the mark again
			if err != nil {
				continue
			}
			if marked(pid, mark) {
				left = true
				seen[pid] = true
				_ = p.Kill() // it may have exited
			}
			_ = p.Release() // it is not our child
		}
		if !left {
			break
		}
		time.Sleep(5 * time.Millisecond) // let them exit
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

// marked reports whether a process's environment has the mark, possibly followed by a subdirectory. A process that has
// exited has no environment.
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

// delegated reports whether systemd has delegated a cgroup to its service with Delegate= (systemd, src/core/cgroup.c:
// cgroup_delegate_xattr_apply).
func delegated(dir string) bool {
	b := make([]byte, 8)
	for _, name := range []string{"user.delegate", "trusted.delegate"} {
		if n, err := unix.Getxattr(dir, name, b); err == nil && string(b[:n]) == "1" {
			return true
		}
	}
	return false
}

// checkCgroup2 returns an error unless root is on a cgroup v2 file system.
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
