package environment

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// attributes make the process the leader of a new process group, and have the kernel kill it when the starting thread,
// and therefore the runner, exits.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// wait waits for the process to exit, and kills its group before reaping it, while its pid cannot have been reused.
func (p *process) wait() error {
	for {
		err := unix.Waitid(unix.P_PID, p.cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
		if !errors.Is(err, unix.EINTR) {
			break // cmd.Wait reports any other error
		}
	}
	p.mu.Lock()
	p.killLocked()
	p.mu.reaped = true
	p.mu.Unlock()
	return p.cmd.Wait()
}

// binaryDirs returns the directories into which Go's boot program has copied the worker binary for the processes of a
// group. The boot program creates them in /tmp regardless of TMPDIR, and never removes them.
func binaryDirs(group int) (folders []string) {
	all, _ := filepath.Glob("/proc/[0-9]*/exe")
	for _, exe := range all {
		program, err := os.Readlink(exe)
		if ok, _ := filepath.Match("/tmp/bin[0-9]*/worker", program); err != nil || !ok {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(exe)))
		if of, err := unix.Getpgid(pid); err == nil && of == group {
			folders = append(folders, filepath.Dir(program))
		}
	}
	return folders
}
