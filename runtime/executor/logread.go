package executor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/weirflow/weir/api"
)

// ErrNoLog means that an allocation has no log. Test for it with errors.Is.
var ErrNoLog = errors.New("executor: no log")

// LogOptions select the part of a log to read.
type LogOptions struct {
	// Tail starts that many lines before the end; 0 starts at the beginning, and -1 at the end.
	Tail int
	// Stream selects the lines that Tail counts: stdout, stderr (with the agent's notes), or empty for all. The lines of
	// other streams in between are returned too.
	Stream string
	// Follow waits for more at the end, until the executor's log is closed.
	Follow bool
}

// maxTail bounds LogOptions.Tail.
const maxTail = 1_000_000

// Logs reads an executor's log, which may be from an earlier Manager. Each line has a UTC time, a stream marker and the
// text. The markers are O for standard output, E for standard error and A for the agent; lower case means that the line
// continues. In follow mode, Read blocks until there is more, ctx ends, or the reader is closed. A reader never blocks
// the executor.
func (m *Manager) Logs(ctx context.Context, id api.AllocID, o LogOptions) (io.ReadCloser, error) {
	if err := checkName("allocation", string(id)); err != nil {
		return nil, err
	}
	if o.Tail < -1 || o.Tail > maxTail {
		return nil, fmt.Errorf("executor: a tail of %d lines: it must be from -1 to %d", o.Tail, maxTail)
	}
	r := &logReader{ctx: ctx, dir: m.logDir(id), follow: o.Follow, done: make(chan struct{})}
	m.mu.Lock()
	if x := m.mu.allocs[id]; x != nil {
		r.live = x.log.Load()
	}
	m.mu.Unlock()
	marks, ok := marksOf[o.Stream]
	if !ok {
		return nil, fmt.Errorf("executor: the stream %q: it must be stdout or stderr", o.Stream)
	}
	if err := r.begin(o.Tail, marks); err != nil {
		return nil, err
	}
	return r, nil
}

// marksOf maps a stream's name to its markers. No markers means all lines.
var marksOf = map[string]string{"": "", "stdout": "Oo", "stderr": "EeAa"}

// markAt is the offset of the stream marker in a line.
const markAt = len(logTime) + 1

// ofStream reports whether the line at the start of b has one of the markers.
func ofStream(b []byte, marks string) bool {
	return marks == "" || len(b) > markAt && strings.IndexByte(marks, b[markAt]) >= 0 && bytes.IndexByte(b[:markAt], '\n') < 0
}

// logReader reads the files of a log one after another.
type logReader struct {
	ctx    context.Context
	dir    string
	live   *outputLog // nil if the log has no writer
	follow bool
	once   sync.Once
	done   chan struct{}

	mu struct { // Read and Close may be concurrent
		sync.Mutex
		f      *os.File
		seq    int
		off    int64
		note   []byte // returned before the file's content
		closed bool
	}
}

// extent returns the end of the log, and a channel that signals more data, or nil if none will follow. A size of -1
// means the whole file.
func (r *logReader) extent() (seq int, size int64, more <-chan struct{}, err error) {
	if r.live != nil {
		seq, size, changed, closed := r.live.snapshot()
		if closed || !r.follow {
			changed = nil
		}
		return seq, size, changed, nil
	}
	seqs, err := logFiles(r.dir)
	if errors.Is(err, os.ErrNotExist) || err == nil && len(seqs) == 0 {
		return 0, 0, nil, ErrNoLog
	}
	if err != nil {
		return 0, 0, nil, fmt.Errorf("executor: read a log: %w", err)
	}
	return seqs[len(seqs)-1], -1, nil, nil
}

// begin seeks to the start of the last tail lines that have one of the markers.
func (r *logReader) begin(tail int, marks string) error {
	last, size, _, err := r.extent()
	if err != nil {
		return err
	}
	seqs, err := logFiles(r.dir)
	if err != nil || len(seqs) == 0 {
		if errors.Is(err, os.ErrNotExist) {
			err = nil
		}
		return errors.Join(ErrNoLog, err)
	}
	r.mu.seq = seqs[0]
	switch {
	case tail == 0:
		return nil
	case tail < 0 && size < 0: // the log has no writer
		r.mu.seq = last + 1
		return nil
	case tail < 0:
		r.mu.seq = last
		r.mu.off = size
		return nil
	}
	for i := len(seqs) - 1; i >= 0; i-- {
		if seqs[i] > last {
			continue
		}
		end := int64(-1)
		if seqs[i] == last {
			end = size
		}
		off, lines, err := tailOf(filepath.Join(r.dir, logName(seqs[i])), end, tail, marks)
		if errors.Is(err, os.ErrNotExist) {
			return nil // rotated away in the meantime; start at the newer files
		}
		if err != nil {
			return fmt.Errorf("executor: read a log: %w", err)
		}
		r.mu.seq = seqs[i]
		r.mu.off = off
		tail -= lines
		if tail == 0 {
			return nil
		}
	}
	return nil
}

// tailOf returns the offset of the last n lines with one of the markers within a file's first end bytes (-1: the whole
// file), and how many such lines it found.
func tailOf(path string, end int64, n int, marks string) (off int64, lines int, err error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close()
	if end < 0 {
		info, err := f.Stat()
		if err != nil {
			return 0, 0, err
		}
		end = info.Size()
	}
	const piece, ahead = int64(64 << 10), int64(markAt + 1) // a line's marker may be in the following piece
	buf := make([]byte, piece+ahead)
	for at := end; at > 0; {
		upto := at
		at -= min(at, piece)
		p := buf[:min(upto+ahead, end)-at]
		if _, err := f.ReadAt(p, at); err != nil && err != io.EOF {
			return 0, 0, err
		}
		for i := int(upto - at); i > 0; {
			i = bytes.LastIndexByte(p[:i], '\n')
			if i < 0 {
				break
			}
			if at+int64(i)+1 == end || !ofStream(p[i+1:], marks) {
				continue // the end of the last line, or a line of another stream
			}
			lines++
			if lines == n {
				return at + int64(i) + 1, n, nil
			}
		}
		if at == 0 && ofStream(p, marks) {
			lines++ // the first line, which follows no newline
		}
	}
	return 0, lines, nil
}

// Read returns the available data, and blocks for more in follow mode.
func (r *logReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for {
		n, more, err := r.read(p)
		if n > 0 || err != nil {
			return n, err
		}
		select {
		case <-more:
		case <-r.ctx.Done():
			return 0, context.Cause(r.ctx)
		case <-r.done:
			return 0, os.ErrClosed
		}
	}
}

// read returns the available data, or a channel to wait on.
func (r *logReader) read(p []byte) (int, <-chan struct{}, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for {
		if r.mu.closed {
			return 0, nil, os.ErrClosed
		}
		if err := r.ctx.Err(); err != nil {
			return 0, nil, context.Cause(r.ctx)
		}
		if len(r.mu.note) > 0 {
			n := copy(p, r.mu.note)
			r.mu.note = r.mu.note[n:]
			return n, nil, nil
		}
		last, size, more, err := r.extent()
		if errors.Is(err, ErrNoLog) {
			return 0, nil, io.EOF // removed while it was read
		}
		if err != nil {
			return 0, nil, err
		}
		if r.mu.f == nil && r.mu.seq <= last {
			if err := r.openLocked(); err != nil {
				return 0, nil, err
			}
			continue
		}
		limit := int64(len(p))
		if r.mu.seq == last && size >= 0 {
			limit = min(limit, size-r.mu.off)
		}
		if limit > 0 && r.mu.f != nil {
			n, err := r.mu.f.ReadAt(p[:limit], r.mu.off)
			r.mu.off += int64(n)
			if n > 0 {
				return n, nil, nil
			}
			if err != nil && err != io.EOF {
				return 0, nil, fmt.Errorf("executor: read a log: %w", err)
			}
		}
		if r.mu.seq < last {
			r.nextLocked()
			continue
		}
		if more == nil {
			return 0, nil, io.EOF
		}
		return 0, more, nil
	}
}

func (r *logReader) nextLocked() {
	_ = r.mu.f.Close() // opened read-only
	r.mu.f = nil
	r.mu.off = 0
	r.mu.seq++
}

// openLocked opens the next file, or the oldest remaining one if that has been removed.
func (r *logReader) openLocked() error {
	f, err := os.Open(filepath.Join(r.dir, logName(r.mu.seq)))
	if errors.Is(err, os.ErrNotExist) {
		seqs, lerr := logFiles(r.dir)
		if lerr != nil || len(seqs) == 0 || seqs[len(seqs)-1] < r.mu.seq {
			return io.EOF
		}
		for _, s := range seqs {
			if s >= r.mu.seq {
				r.mu.note = fmt.Appendf(nil, "%s %c files %d to %d of this log were removed before they were read\n",
					"0000-00-00T00:00:00.000000Z", streamNote, r.mu.seq, s-1)
				if s == r.mu.seq {
					r.mu.note = nil // it was created in the meantime
				}
				r.mu.seq = s
				r.mu.off = 0
				return nil
			}
		}
	}
	if err != nil {
		return fmt.Errorf("executor: read a log: %w", err)
	}
	r.mu.f = f
	return nil
}

// Close interrupts a blocked Read.
func (r *logReader) Close() error {
	r.once.Do(func() { close(r.done) })
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.closed = true
	if r.mu.f == nil {
		return nil
	}
	err := r.mu.f.Close()
	r.mu.f = nil
	return err
}
