package sqlprint

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// Screen is like [Print] with the table format, but redraws a result with retractions in place. size returns the
// terminal's size.
func Screen(w io.Writer, size func() (width, height int)) host.Output {
	return &screen{tablePrinter: tablePrinter{printer: printer{w: bufio.NewWriter(w)}}, size: size}
}

// redraw is the minimum time between two frames.
const redraw = 100 * time.Millisecond

type screen struct {
	tablePrinter
	size func() (width, height int)
	mu   struct {
		sync.Mutex
		snapshot *Snapshot   // nil unless the result has retractions
		lines    int         // in the last frame
		next     *time.Timer // nil if the last frame is up to date
	}
}

// Changing implements [host.UpdatingOutput]. end draws the last frame.
func (s *screen) Changing(order []host.SortKey) (end func()) {
	s.mu.snapshot = NewSnapshot(order)
	return s.draw
}

func (s *screen) Rows(c *table.Chunk) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := &s.mu
	if m.snapshot == nil {
		return s.tablePrinter.Rows(c)
	}
	if err := m.snapshot.Apply(s.columns, c); err != nil {
		return err
	}
	if m.next == nil {
		m.next = time.AfterFunc(redraw, s.draw)
	}
	return nil
}

func (s *screen) End() error {
	if s.mu.snapshot == nil {
		return s.tablePrinter.End()
	}
	return nil
}

// draw replaces the last frame if rows have changed. It writes under the lock, so that a slow terminal backpressures the
// query.
func (s *screen) draw() {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := &s.mu
	if m.next == nil {
		return
	}
	m.next.Stop()
	m.next = nil
	width, height := s.size()
	var frame bytes.Buffer
	p := tablePrinter{printer: printer{w: bufio.NewWriter(&frame), columns: s.columns}}
	var all int
	p.buffered, all = m.snapshot.FirstMarked(max(height-4, 1)) // without the header, the footer and the cursor's line
	p.buffered, _ = Unmark(p.buffered)
	more := all - len(p.buffered)
	_ = p.End() // Writing to a buffer cannot fail.
	if more > 0 {
		fmt.Fprintf(&frame, "and %d more\n", more)
	}
	if m.lines > 0 {
		fmt.Fprintf(s.w, "\x1b[%dF\x1b[J", m.lines) // Move to the start of the frame, and erase from there.
	}
	m.lines = 0
	for line := range strings.Lines(frame.String()) {
		letters := []rune(strings.TrimSuffix(line, "\n"))
		fmt.Fprintln(s.w, string(letters[:min(len(letters), max(width-1, 1))]))
		m.lines++
	}
	_ = s.w.Flush() // If the terminal is closed, a signal ends the process.
}
