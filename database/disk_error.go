package database

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
)

// IsDiskError reports whether an error comes from a full or broken disk below a directory. The path matters, because another server
// would fare no better with a shared directory.
func IsDiskError(err error, dir string) bool {
	if e, ok := errors.AsType[*fs.PathError](err); ok && strings.HasPrefix(e.Path, dir+string(filepath.Separator)) {
		switch code, _ := errors.AsType[syscall.Errno](e); code {
		case syscall.ENOSPC, syscall.EDQUOT, syscall.EFBIG, syscall.EROFS, syscall.EIO:
			return true
		}
	}
	return false
}

// CannotWrite reports whether the working directory keeps a database from storing its rows, or from committing.
func (s *Server) CannotWrite() bool {
	for _, c := range s.copies() {
		if stall := c.reader.withJobs().stall.Load(); stall != nil && IsDiskError(stall.err, s.o.Work) {
			return true
		}
	}
	return s.Role().DiskError != nil
}
