//go:build !linux

package prefetch

func adviseHuge([]byte) {}
