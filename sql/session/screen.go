package session

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// Screen is [Print] of tables for a terminal: a result whose rows change is shown as it is now, in the place where it was. size tells how large the terminal is.
func Screen(w io.Writer, size func() (width, height int)) Output {
	return &screen{tablePrinter: tablePrinter{printer: printer{w: bufio.NewWriter(w)}}, size: size}
}

// redraw is the time between two pictures.
const redraw = 100 * time.Millisecond

type screen struct {
	tablePrinter
	size func() (width, height int)
	mu   struct {
		sync.Mutex
		now   *current    // nil unless rows change
		lines int         // of the last picture
		next  *time.Timer // nil where that is up to date
	}
}

// Changing ends with the last picture.
func (s *screen) Changing(order []logical.SortKey) (end func()) {
	s.mu.now = newCurrent(order)
	return s.draw
}

func (s *screen) Rows(c *table.Chunk) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := &s.mu
	if m.now == nil {
		return s.tablePrinter.Rows(c)
	}
	if err := m.now.add(s.columns, c); err != nil {
		return err
	}
	if m.next == nil {
		m.next = time.AfterFunc(redraw, s.draw)
	}
	return nil
}

func (s *screen) End() error {
	if s.mu.now == nil {
		return s.tablePrinter.End()
	}
	return nil
}

// draw replaces the last picture, if rows have changed since. It writes under the lock, so that a slow terminal holds up the query.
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
	var picture bytes.Buffer
	p := tablePrinter{printer: printer{w: bufio.NewWriter(&picture), columns: s.columns}}
	var all int
	p.held, all = m.now.first(max(height-4, 1)) // beside the header, the last line and the cursor's
	more := all - len(p.held)
	_ = p.End() // to memory
	if more > 0 {
		fmt.Fprintf(&picture, "and %d more\n", more)
	}
	if m.lines > 0 {
		fmt.Fprintf(s.w, "\x1b[%dF\x1b[J", m.lines) // to the beginning of the picture, and nothing below
	}
	m.lines = 0
	for line := range strings.Lines(picture.String()) {
		letters := []rune(strings.TrimSuffix(line, "\n"))
		fmt.Fprintln(s.w, string(letters[:min(len(letters), max(width-1, 1))]))
		m.lines++
	}
	_ = s.w.Flush() // A terminal that is gone ends the process.
}
