package executor

import (
	"fmt"
	"strings"
	"sync"
)

// An executor's final status includes the first lines of a panic and the last lines of its standard error, or of its
// standard output if it wrote no errors.
const (
	headLines   = 12
	lastLines   = 20
	lastLineMax = 500 // bytes per line
)

// lastOutput retains those lines in bounded memory.
type lastOutput struct {
	mu struct {
		sync.Mutex
		n      int // lines so far
		ring   [lastLines]string
		head   []string
		headAt int // the line number of head[0]
	}
}

// add records a line.
func (w *lastOutput) add(line []byte) {
	text := string(line[:min(len(line), lastLineMax)])
	if len(line) > lastLineMax {
		text += " ..."
	}
	text = strings.ToValidUTF8(strings.TrimSuffix(text, "\r"), "?")
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case strings.HasPrefix(text, "panic: ") || strings.HasPrefix(text, "fatal error: "):
		w.mu.head = []string{text}
		w.mu.headAt = w.mu.n
	case len(w.mu.head) > 0 && len(w.mu.head) < headLines:
		w.mu.head = append(w.mu.head, text)
	}
	w.mu.ring[w.mu.n%lastLines] = text
	w.mu.n++
}

// lines returns the retained lines, and the most informative one: the start of a panic, or else the last line.
func (w *lastOutput) lines() (lines []string, head string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := max(0, w.mu.n-lastLines) // the oldest line in the ring
	if len(w.mu.head) > 0 {
		head = w.mu.head[0]
		end := min(w.mu.headAt+len(w.mu.head), first)
		if end > w.mu.headAt {
			lines = append(lines, w.mu.head[:end-w.mu.headAt]...)
		}
		if gap := first - max(end, w.mu.headAt); gap > 0 && w.mu.headAt < first {
			lines = append(lines, fmt.Sprintf("... %d lines ...", gap))
		}
	}
	for i := first; i < w.mu.n; i++ {
		lines = append(lines, w.mu.ring[i%lastLines])
	}
	if head == "" && len(lines) > 0 {
		head = lines[len(lines)-1]
	}
	return lines, head
}
