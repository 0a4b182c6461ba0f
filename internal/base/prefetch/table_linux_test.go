package prefetch

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unsafe"
)

// TestTable: tables of any size are empty.
func TestTable(t *testing.T) {
	for _, n := range []int{0, 1, hugePage/4 - 1, hugePage / 4, hugePage + 3} {
		if got := Table[*int](n); len(got) != n || slices.ContainsFunc(got, func(p *int) bool { return p != nil }) {
			t.Errorf("a table of %d has %d, or is not empty", n, len(got))
		}
	}
}

// TestLargePages: the kernel knows of a large table that it wants large pages.
func TestLargePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("this kernel has no large pages")
	}
	large := Table[*int](hugePage + 3)
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	middle, inside, flags := uintptr(unsafe.Pointer(&large[len(large)/2])), false, ""
	for line := range strings.Lines(string(maps)) {
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err == nil {
			inside = from <= middle && middle < to
		} else if inside && strings.HasPrefix(line, "VmFlags:") {
			flags = line
		}
	}
	runtime.KeepAlive(large)
	if !slices.Contains(strings.Fields(flags), "hg") {
		t.Errorf("the table's memory has %q", flags)
	}
}
