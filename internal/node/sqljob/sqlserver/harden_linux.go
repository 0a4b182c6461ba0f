package sqlserver

import (
	"os"

	"golang.org/x/sys/unix"
)

// harden makes the kernel kill this process rather than its agent when memory runs out. If clients send passwords, it
// also prevents core dumps, and tracing by jobs of the same user. Sandboxes may refuse both.
func harden(passwords bool) {
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("500"), 0)
	if passwords {
		_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
	}
}
