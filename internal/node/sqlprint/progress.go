package sqlprint

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
)

// Bar is a progress bar on the last line of a terminal. It is safe for concurrent use.
type Bar struct {
	// To is the terminal.
	To io.Writer

	mu      sync.Mutex
	shown   bool
	midLine bool // other output has not ended its line
}

// Set draws the bar for a share from 0 to 1. The share 1 removes it.
func (b *Bar) Set(share float64) {
	const width = 40
	b.mu.Lock()
	defer b.mu.Unlock()
	b.eraseLocked()
	if share < 1 && !b.midLine {
		fmt.Fprintf(b.To, "[%-*s] %2d%% read", width, strings.Repeat("=", int(share*width)), int(100*share))
		b.shown = true
	}
}

func (b *Bar) eraseLocked() {
	if b.shown {
		fmt.Fprint(b.To, "\r\x1b[K")
	}
	b.shown = false
}

// Above returns a writer to the same terminal, which removes the bar before it writes.
func (b *Bar) Above(w io.Writer) io.Writer { return aboveBar{b, w} }

type aboveBar struct {
	bar *Bar
	w   io.Writer
}

func (a aboveBar) Write(p []byte) (int, error) {
	a.bar.mu.Lock()
	defer a.bar.mu.Unlock()
	a.bar.eraseLocked()
	a.bar.midLine = !bytes.HasSuffix(p, []byte("\n"))
	return a.w.Write(p)
}
