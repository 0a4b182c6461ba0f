package executor

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/weirflow/weir/internal/base/retry"
)

// orphansEvery is the interval between scans for zombies. The code that starts a process reaps it immediately, so a
// zombie that two scans have seen is an orphan.
const orphansEvery = 10 * time.Second

// WaitForOrphans reaps orphaned zombies until ctx ends. PID 1 of a container must do that: it inherits every process
// whose parent has exited (pid_namespaces(7)), such as the children of executors, and a zombie holds its PID forever.
func WaitForOrphans(ctx context.Context) {
	var o orphans
	for retry.Sleep(ctx, orphansEvery) == nil {
		o.reap()
	}
}

// orphans are the zombie children of the last scan, identified by PID and start time.
type orphans map[zombie]bool

type zombie struct {
	pid   int
	start string // in clock ticks since boot
}

// reap reaps the zombies that the previous scan has also seen, and returns their number.
func (o *orphans) reap() (n int) {
	dead := orphans{}
	for _, pid := range processes() {
		c, ok := zombieOf(os.Getpid(), pid)
		switch {
		case !ok:
		case (*o)[c]:
			if got, err := unix.Wait4(pid, nil, unix.WNOHANG, nil); err == nil && got == pid {
				n++
			}
		default:
			dead[c] = true
		}
	}
	*o = dead
	return n
}

// zombieOf reports whether a process is a zombie child of parent (proc_pid_stat(5)).
func zombieOf(parent, pid int) (c zombie, ok bool) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return c, false // it is gone
	}
	// The command name, in parentheses, may contain any character.
	f := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(f) < 20 || string(f[0]) != "Z" || string(f[1]) != strconv.Itoa(parent) {
		return c, false
	}
	return zombie{pid, string(f[19])}, true
}
