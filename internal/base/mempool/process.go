package mempool

import (
	"os"
	"strconv"
	"strings"
	"sync"
)

// Process returns the pool of this process. Its limit is half of [Machine] until the owner of the process sets another.
func Process() *Pool { return process() }

var process = sync.OnceValue(func() *Pool { return New(Machine() / 2) })

// unknownMachine is assumed where the operating system does not report its memory in /proc or /sys.
const unknownMachine = 2 << 30

// Machine returns the memory of the machine in bytes, or the limit of the process's control group if that is lower.
func Machine() int64 {
	var size int64
	meminfo, _ := os.ReadFile("/proc/meminfo") // A missing file is treated as empty.
	for line := range strings.Lines(string(meminfo)) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == "MemTotal:" {
			kb, _ := strconv.ParseInt(f[1], 10, 64)
			size = kb << 10
		}
	}
	for _, path := range []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"} { // cgroup v2, v1
		text, _ := os.ReadFile(path)
		if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && limit > 0 && (size == 0 || limit < size) {
			size = limit
		}
	}
	if size == 0 {
		return unknownMachine
	}
	return size
}
