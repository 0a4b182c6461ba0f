package prefetch

import "syscall"

// adviseHuge is what Linux needs where transparent_hugepage/enabled is "madvise"; Go does not say it of its heap.
func adviseHuge(b []byte) {
	_ = syscall.Madvise(b, syscall.MADV_HUGEPAGE) // a kernel without such pages refuses
}
