//go:build !linux

package sqlserver

func harden(bool) {}
