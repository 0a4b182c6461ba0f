//go:build !unix

package raft

// lockDir does nothing on platforms without flock.
func lockDir(string) (unlock func() error, err error) { return func() error { return nil }, nil }
