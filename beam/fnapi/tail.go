package fnapi

import (
	"strings"
	"sync"
)

// Tail retains the last lines of a worker's output. The zero value is empty. It is safe for concurrent use.
type Tail struct {
	activity chan struct{} // see Worker.Activity
	mu       struct {
		sync.Mutex
		lines []string
		bytes int
	}
}

// The limits of a Tail.
const (
	tailLines = 20
	tailBytes = 4 << 10
)

// Add adds a line. A multi-line string counts as one line.
func (t *Tail) Add(line string) {
	line = strings.TrimRight(line, "\r\n \t")
	if line == "" {
		return
	}
	if len(line) > tailBytes/2 {
		line = line[:tailBytes/2] + " …"
	}
	t.signalActivity()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.lines = append(t.mu.lines, line)
	t.mu.bytes += len(line)
	for len(t.mu.lines) > tailLines || t.mu.bytes > tailBytes {
		t.mu.bytes -= len(t.mu.lines[0])
		t.mu.lines = t.mu.lines[1:]
	}
}

func (t *Tail) signalActivity() {
	select {
	case t.activity <- struct{}{}:
	default:
	}
}

// String returns the lines, oldest first.
func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.mu.lines, "\n")
}
