//go:build unix

package kafka

import (
	"math"
	"syscall"
)

// maxDescriptors returns how many files the process may open. The Go runtime has raised that to the hard limit.
func maxDescriptors() int64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt32
	}
	return int64(min(limit.Cur, math.MaxInt32))
}
