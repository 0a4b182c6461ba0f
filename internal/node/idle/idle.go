// Package idle makes a process that waits small.
//
// A program that starts touches nearly all of itself once: it registers messages and codecs,
// links types, reads tables, parses what it is told. The system keeps those pages of the file
// in the process's resident memory until it needs them for something else, though an agent
// that waits for jobs runs in a tenth of them. [Forget] says once, some seconds after the start,
// that none of them is needed. [Trim] returns the garbage of a burst of work.
//
// Invariants:
//  1. Only pages go that the file still holds as they are: mappings of this program's own file that
//     cannot be written and of which no page was ever copied. What a linker relocated or a
//     debugger changed stays.
//  2. Nothing is read from disk for it: a page that is needed again is nearly always in the page
//     cache still, and costs a minor fault of some hundred nanoseconds, for sixteen pages at once.
//  3. It is safe while any goroutine runs: to the program such a mapping never changes.
//
// Elsewhere than on Linux only the heap's free pages are returned.
package idle

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

// Forget waits until after has passed, and gives back what only the start needed. It ends early
// with ctx. The error says what stayed; nothing else depends on it.
func Forget(ctx context.Context, after time.Duration) error {
	if retry.Sleep(ctx, after) != nil {
		return nil
	}
	debug.FreeOSMemory()
	return drop()
}

// mapping is a range of addresses, from included to excluded.
type mapping struct{ from, to uintptr }

// clean reads what /proc/PID/smaps says, and returns the mappings of the file at path that
// nobody can write and of which no page is the process's own.
func clean(r io.Reader, path string) (all []mapping, err error) {
	var m mapping
	candidate := false
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		key, rest, _ := strings.Cut(lines.Text(), " ")
		switch {
		case !strings.HasSuffix(key, ":"):
			if m, candidate, err = header(key, rest, path); err != nil {
				return nil, err
			}
		case candidate && key == "Anonymous:":
			if strings.TrimSpace(rest) == "0 kB" {
				all = append(all, m)
			}
			candidate = false
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("idle: mappings of this process: %w", err)
	}
	return all, nil
}

// header reads the first line about a mapping: its range, and then permissions, offset, device,
// inode and file. It tells whether the mapping is of the file at path, and may be dropped.
func header(addresses, rest, path string) (m mapping, ok bool, err error) {
	from, to, _ := strings.Cut(addresses, "-")
	for i, s := range []string{from, to} {
		n, err := strconv.ParseUint(s, 16, strconv.IntSize)
		if err != nil {
			return m, false, fmt.Errorf("idle: a mapping at %q: %w", addresses, err)
		}
		*[]*uintptr{&m.from, &m.to}[i] = uintptr(n)
	}
	permissions, rest, _ := strings.Cut(rest, " ")
	// The file is the fifth word, and may have blanks in it.
	for range 3 {
		_, rest, _ = strings.Cut(strings.TrimLeft(rest, " "), " ")
	}
	file := strings.TrimLeft(rest, " ")
	return m, file == path && m.from < m.to && (permissions == "r--p" || permissions == "r-xp"), nil
}
