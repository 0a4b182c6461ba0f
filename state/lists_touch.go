package state

import (
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/layout"
	"github.com/weirflow/weir/internal/base/prefetch"
)

// Ahead prefetches the lists for the given hashes; grows indicates that they will be appended to. It affects only
// performance, for state that is larger than the CPU caches.
func (l *Lists[K, V]) Ahead(hashes []flow.Hash, grows bool) { l.l.ahead(hashes, grows) }

// ahead has slots fetched, then lists. The key of a slot is not compared: to fetch a list in vain
// costs less than to look at the key.
func (l *lists) ahead(hashes []flow.Hash, grows bool) {
	t := &l.t
	if t.bytes < prefetchFrom {
		return
	}
	for len(hashes) > 0 {
		some := hashes[:min(len(hashes), AtOnce)]
		hashes = hashes[len(some):]
		t.ahead(some, nil)
		var at, whole [AtOnce]unsafe.Pointer
		n := 0
		for _, h := range some {
			s := t.dir[uint64(h)>>1>>(t.shift&63)]
			i, found := s.candidate(uint64(h))
			v := (*layout.Slice)(t.valueOf(s.at(i)))
			if !found || v.Len == 0 {
				continue
			}
			size := uintptr(v.Len) * uintptr(l.size)
			switch {
			case !grows:
				at[n%AtOnce] = v.Data
			case v.Len < v.Cap:
				at[n%AtOnce] = unsafe.Add(v.Data, size)
			default: // it moves
				prefetch.Lines(&whole[0], linesOf(v.Data, min(size, 64*uintptr(len(whole))), &whole))
				continue
			}
			n++
		}
		prefetch.Lines(&at[0], n)
	}
}

// linesOf puts the addresses of the cache lines of size bytes from p on to at, and returns their number.
func linesOf(p unsafe.Pointer, size uintptr, at *[AtOnce]unsafe.Pointer) (n int) {
	for o := uintptr(0); o < size && n < len(at); o += 64 {
		at[n] = unsafe.Add(p, o)
		n++
	}
	return n
}
