package sqlserver

import (
	"fmt"
	"io/fs"
	"net"
	"syscall"
	"testing"
)

// Another server would fare no better with a full shared storage, so only the local copy makes the agent unwritable.
func TestOnlyLocalDiskIsReported(t *testing.T) {
	full := func(path string) error {
		return fmt.Errorf("committing: %w", &fs.PathError{Op: "write", Path: path, Err: syscall.ENOSPC})
	}
	for err, want := range map[error]bool{
		full("/data/database/copy/kept/1.sst"): true,
		full("/data/database/copy2/log"):       false,
		full("/data/database/storage/log"):     false,
		full("/data/nfs/log"):                  false,
		syscall.ENOSPC:                         false,
	} {
		near, far := net.Pipe()
		c := &child{config: Config{Work: "/data/database/copy/kept"}}
		c.agent.channel = newChannel(near)
		go func() {
			defer near.Close()
			c.reportIfUnwritable(err)
		}()
		var q request
		agent := newChannel(far)
		if got := agent.receive(&q) == nil && q.Kind == askCannotWrite; got != want {
			t.Errorf("%v: reported: %t, want %t", err, got, want)
		}
		_ = far.Close()
	}
}
