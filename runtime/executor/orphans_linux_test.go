package executor

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestOrphans takes the place of process 1 for what is started here: a process whose parent has ended does not stay when it is dead.
func TestOrphans(t *testing.T) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		t.Skip("the parent of orphans can't be chosen here:", err)
	}
	defer func() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0) }()
	// The process must outlive the shell, or the shell may reap it.
	out, err := exec.Command("sh", "-c", "sleep 600 >/dev/null 2>&1 & echo $!").Output()
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(out)))
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	for late := time.After(20 * time.Second); ; {
		if _, dead := zombieOf(os.Getpid(), pid); dead {
			break
		}
		select {
		case <-time.After(time.Millisecond):
		case <-late:
			t.Fatal("the orphan did not become a zombie child of this process")
		}
	}
	var o orphans
	if n := o.reap(); n != 0 {
		t.Errorf("%d were taken at the first look: they may be somebody's", n)
	}
	if n := o.reap(); n == 0 {
		t.Error("it was left")
	}
	if _, dead := zombieOf(os.Getpid(), pid); dead {
		t.Error("it is still there")
	}
}
