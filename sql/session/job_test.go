package session

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/collect"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// interruptedSink ends its job instead of committing rows.
type interruptedSink struct {
	operator.Sink[connector.Message]
	cancel func()
}

func (s interruptedSink) Committer(*operator.CommitterContext) (operator.Committer, error) {
	return s, nil
}
func (interruptedSink) Close() error { return nil }

func (s interruptedSink) Commit(context.Context, flow.Epoch, [][]byte) error {
	s.cancel()
	return context.Canceled
}

// A job can be interrupted after its final checkpoint, but before its sinks have committed. The next run must commit the
// rows, although it processes no input.
func TestFinishedJobCommitsItsOutput(t *testing.T) {
	written, state := collect.New[connector.Message](), t.TempDir()
	start := func(ctx context.Context, sink operator.Sink[connector.Message]) error {
		driver := connector.Driver{Name: "collect", Write: func(*connector.Definition) (operator.Sink[connector.Message], error) {
			return sink, nil
		}}
		s := &Session{Options: Options{State: state, Parallelism: 1, CheckpointInterval: time.Hour, Drivers: []connector.Driver{driver}}}
		_, err := runScript(ctx, t, "CREATE TABLE out (n int) WITH (connector = 'collect'); INSERT INTO out VALUES (1), (2)", s)
		return err
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := start(ctx, interruptedSink{written, cancel}); !errors.Is(err, context.Canceled) || len(written.Results()) != 0 {
		t.Fatalf("the first run wrote %d rows: %v", len(written.Results()), err)
	}
	if err := start(t.Context(), written); err == nil || !strings.Contains(err.Error(), "already finished") {
		t.Errorf("the second run: %v", err)
	}
	if n := len(written.Results()); n != 2 {
		t.Errorf("%d rows were committed, want 2", n)
	}
}
