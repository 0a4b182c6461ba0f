//go:build !unix

package frames

import (
	"errors"
	"net"
	"syscall"
)

func rawOf(net.Conn) syscall.RawConn { return nil }

func tryWrite(syscall.RawConn, []byte) (int, error) { return 0, errors.ErrUnsupported }

func ownFD(syscall.RawConn) int { return -1 }

func closeFD(int) {}

func tryRead(int, []byte) (int, error) { return 0, errors.ErrUnsupported }

func shutDown(syscall.RawConn) error { return errors.ErrUnsupported }
