//go:build unix

package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/bench"
)

// The functions in this file return 0 where there is no /proc.

// field returns the number after a name in one of the files of a process.
func field(pid int, file, name string) int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file)) // The process may have ended.
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == name {
			n, _ := strconv.ParseInt(words[1], 10, 64)
			return n
		}
	}
	return 0
}

func parentOf(pid int) int { return int(field(pid, "status", "PPid:")) }

// sumOver adds up a value of a process and of its children.
func sumOver(parent int, of func(pid int) int64) (sum int64) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && (pid == parent || parentOf(pid) == parent) {
			sum += of(pid)
		}
	}
	return sum
}

func cpuOf(parent int) time.Duration {
	return time.Duration(sumOver(parent, func(pid int) int64 { return int64(bench.CPUOf(pid)) }))
}

// megabytesOf returns the sum of a field whose unit is 1,024 bytes.
func megabytesOf(parent int, file, name string) float64 {
	return float64(sumOver(parent, func(pid int) int64 { return field(pid, file, name) })) * 1024 / 1e6
}

func bytesWrittenBy(parent int) int64 {
	return sumOver(parent, func(pid int) int64 { return field(pid, "io", "write_bytes:") })
}
