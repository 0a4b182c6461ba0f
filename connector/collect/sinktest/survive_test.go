package sinktest

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// mistaken is a sink with a mark and one mistake.
type mistaken struct {
	*table
	mistake string
}

func (m mistaken) Info() operator.SinkInfo {
	return operator.SinkInfo{Kind: "table", Guarantee: graph.ExactlyOnce}
}

func (m mistaken) Writer(*operator.WriterContext) (operator.Writer[string], error) {
	return &mistakenWriter{of: m}, nil
}

func (m mistaken) Committer(ctx *operator.CommitterContext) (operator.Committer, error) {
	if m.mistake == "forgets to set the mark back" {
		return mistakenCommitter{obvious{m.table}, m}, nil
	}
	return mistakenRecoverer{mistakenCommitter{obvious{m.table}, m}}, nil
}

type mistakenWriter struct {
	tableWriter
	of mistaken
}

func (w *mistakenWriter) Write(b *flow.Batch[string]) error {
	if w.of.mistake == "shows rows before the commit" {
		w.of.rows = append(w.of.rows, b.Values...)
		return nil
	}
	return w.tableWriter.Write(b)
}

func (w *mistakenWriter) Prepare(b flow.Barrier) ([]byte, error) {
	if len(w.rows) == 0 {
		return nil, nil
	}
	return w.tableWriter.Prepare(b)
}

type mistakenCommitter struct {
	obvious
	of mistaken
}

func (c mistakenCommitter) Commit(ctx context.Context, e flow.Epoch, prepared [][]byte) error {
	switch c.of.mistake {
	case "writes again what it has written":
		c.t.mark = 0
	case "writes the first subtask's only":
		prepared = prepared[:1]
	case "sets the mark before the rows":
		if e <= c.t.mark {
			return nil
		}
		c.t.mark = e
		if err := ctx.Err(); err != nil {
			return err
		}
		c.t.mark = e - 1
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.obvious.Commit(ctx, e, prepared)
}

type mistakenRecoverer struct{ mistakenCommitter }

func (c mistakenRecoverer) Recover(_ context.Context, restored flow.Epoch) error {
	c.t.mark = restored
	return nil
}

// fatal is a test that notes its failure.
type fatal struct {
	testing.TB
	said string
}

func (f *fatal) Fatalf(format string, args ...any) {
	f.said = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// TestSurvive: the usual mistakes are found, and a sink without one passes.
func TestSurvive(t *testing.T) {
	for mistake, want := range map[string]string{
		"":                                 "",
		"forgets to set the mark back":     "is not in the target",
		"shows rows before the commit":     "must become visible only after Commit",
		"writes again what it has written": "2 times, want 1",
		"writes the first subtask's only":  "is not in the target",
		"sets the mark before the rows":    "during the commit",
	} {
		f, d := &fatal{TB: t}, &table{}
		done := make(chan struct{})
		go func() {
			defer close(done)
			Survive(f, mistaken{d, mistake}, 40, func(n int) string { return fmt.Sprint("row ", n) }, func(row string) (n int) {
				for at := d.rows; ; n++ {
					i := slices.Index(at, row)
					if i < 0 {
						return n
					}
					at = at[i+1:]
				}
			})
		}()
		<-done
		if (f.said == "") != (want == "") || !strings.Contains(f.said, want) {
			t.Errorf("%q: %s", mistake, f.said)
		}
	}
}
