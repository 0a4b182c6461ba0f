//go:build unix

package run

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/weirflow/weir/api"
)

// A prestarted executor waits here until its agent sends the configuration. By now the process is loaded and the engine's
// packages are initialised. The user's main function must not run yet: it might take a port or a lock that the process
// under validation needs, and the submission might still be rejected.
func init() {
	if os.Getenv(api.PrestartEnv) == "" {
		return
	}
	_ = os.Unsetenv(api.PrestartEnv) // The program's own children must not wait. It cannot fail on Unix.
	for {
		_, err := unix.Poll([]unix.PollFd{{Fd: int32(unix.Stdin), Events: unix.POLLIN}}, -1)
		if !errors.Is(err, unix.EINTR) {
			return
		}
	}
}
