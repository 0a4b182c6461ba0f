// Package console provides a sink that prints one line per record, for watching a running job and for pipes.
//
// A line is the string that the format function returns for a record, followed by a newline.
//
// Invariants:
//
//  1. Lines of different subtasks are never mixed: a subtask's buffer holds whole lines, and is written in one call
//     under the sink's lock.
//  2. The buffer is flushed when the task is idle, and at the latest at the next checkpoint. After a failure lines are
//     printed again: the guarantee is at-least-once.
//
// Each writer is used by its task's goroutine; all writers share the sink's output.
package console

import (
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// flushSize is the number of buffered bytes at which a subtask writes them.
const flushSize = 32 << 10

// Print returns a sink that writes the lines that format produces to out. A nil out means standard output, and a nil
// format prints the value as fmt.Print does.
func Print[T any](out io.Writer, format func(T) string) operator.Sink[T] {
	s := &sink[T]{format: format}
	s.mu.out = out
	s.name = "output"
	if out == nil {
		s.mu.out = os.Stdout
		s.name = "standard output"
	}
	if f, ok := s.mu.out.(*os.File); ok && out != nil {
		s.name = f.Name()
	}
	return s
}

type sink[T any] struct {
	format func(T) string
	name   string
	mu     struct {
		sync.Mutex
		out io.Writer
	}
}

func (*sink[T]) Info() operator.SinkInfo {
	return operator.SinkInfo{Kind: "console", Guarantee: graph.AtLeastOnce}
}

func (s *sink[T]) Writer(*operator.WriterContext) (operator.Writer[T], error) {
	return &writer[T]{sink: s}, nil
}

func (*sink[T]) Committer(*operator.CommitterContext) (operator.Committer, error) { return nil, nil }

// print writes whole lines. The lock is held while writing: it is there to keep
// the lines of one buffer together.
func (s *sink[T]) print(lines []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := s.mu.out.Write(lines); err != nil {
		return fmt.Errorf("console: printing to %s: %w", s.name, &flow.Failure{Domain: flow.DomainExternal, Cause: err})
	}
	return nil
}

type writer[T any] struct {
	sink  *sink[T]
	lines []byte
}

func (w *writer[T]) Write(b *flow.Batch[T]) error {
	for i := range b.Values {
		if w.sink.format != nil {
			w.lines = append(w.lines, w.sink.format(b.Values[i])...)
		} else {
			w.lines = fmt.Append(w.lines, b.Values[i])
		}
		w.lines = append(w.lines, '\n')
		if len(w.lines) >= flushSize {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *writer[T]) flush() error {
	if len(w.lines) == 0 {
		return nil
	}
	err := w.sink.print(w.lines)
	w.lines = w.lines[:0]
	if cap(w.lines) > 4*flushSize {
		w.lines = nil // one huge line must not be paid for to the end
	}
	return err
}

func (w *writer[T]) Idle() error                          { return w.flush() }
func (w *writer[T]) Prepare(flow.Barrier) ([]byte, error) { return nil, w.flush() }
func (*writer[T]) Tick(flow.Time) error                   { return nil }

// Close prints what is left: after a failure it is what tells people how far the
// job came.
func (w *writer[T]) Close() error { return w.flush() }
