//go:build amd64 || arm64

package prefetch

import "unsafe"

// Lines asks for the cache lines of n addresses, the first of which is at at.
//
//go:noescape
func Lines(at *unsafe.Pointer, n int)
