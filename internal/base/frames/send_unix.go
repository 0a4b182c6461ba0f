//go:build unix

package frames

import (
	"io"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// rawOf is a connection of the operating system's; nil for others, as those of TLS.
func rawOf(c net.Conn) syscall.RawConn {
	if c, ok := c.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}

// tryWrite writes as much as there is room for.
func tryWrite(raw syscall.RawConn, data []byte) (n int, err error) {
	werr := raw.Write(func(fd uintptr) bool {
		for n < len(data) {
			m, e := syscall.Write(int(fd), data[n:])
			switch {
			case e == nil:
				n += m
			case e == syscall.EAGAIN:
				return true
			case e != syscall.EINTR:
				err = e
				return true
			}
		}
		return true
	})
	if err == nil {
		err = werr
	}
	return n, err
}

// ownFD is another number for a connection, which stays good until closeFD; -1 where there is none.
func ownFD(raw syscall.RawConn) (fd int) {
	if raw == nil {
		return -1
	}
	if err := raw.Control(func(of uintptr) {
		var err error
		if fd, err = unix.FcntlInt(of, unix.F_DUPFD_CLOEXEC, 0); err != nil {
			fd = -1
		}
	}); err != nil {
		return -1
	}
	return fd
}

func closeFD(fd int) { _ = syscall.Close(fd) }

// tryRead reads what there is: 0 bytes without an error is nothing.
func tryRead(fd int, into []byte) (int, error) {
	for {
		n, err := syscall.Read(fd, into)
		switch {
		case err == syscall.EINTR:
		case err == syscall.EAGAIN:
			return 0, nil
		case err != nil:
			return 0, err
		case n == 0:
			return 0, io.EOF
		default:
			return n, nil
		}
	}
}

func shutDown(raw syscall.RawConn) (err error) {
	cerr := raw.Control(func(fd uintptr) { err = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
	if err == nil {
		err = cerr
	}
	return err
}
