//go:build unix

package raft

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// lockDir fails if another server has the directory open. Without this lock, raft-wal would silently block until that
// server exits.
func lockDir(dir string) (unlock func() error, err error) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("raft: lock %s: %w", dir, err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("raft: %s is in use by another agent: stop that agent, or give this one its own directory: %w", dir, err)
	}
	return f.Close, nil
}
