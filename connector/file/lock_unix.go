//go:build unix

package file

import (
	"io"
	"os"
	"syscall"

	"github.com/weirflow/weir/connector/confine"
)

// Lock makes a file if need be, and locks it until it is closed or the process ends. It is an
// error if another has it.
func (osFS) Lock(name string) (io.Closer, error) {
	if err := confine.Check(name); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o666)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}
