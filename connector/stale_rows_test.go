package connector

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirflow/weir/operator"
)

// A keyed sink without transactions cannot delete the keys of an earlier run, and says so before it writes.
func TestKeyedSinkWarnsOfStaleKeys(t *testing.T) {
	s := Sink[string]{Kind: "cache", Idempotent: true, Key: func(row string) string { return row },
		Write: func(context.Context, *Batch[string]) error { return nil }}
	for want, ctx := range map[string]*operator.CommitterContext{
		"takes a new snapshot":    {Anew: true, Snapshot: true},
		"starts from a savepoint": {Savepoint: &operator.Savepoint{}},
		"":                        {Snapshot: true},
	} {
		var log strings.Builder
		ctx.Log = slog.New(slog.NewTextHandler(&log, nil))
		if _, err := s.Committer(ctx); err != nil || !strings.Contains(log.String(), want) || want == "" && log.Len() > 0 {
			t.Errorf("got %q, %v, want %q", log.String(), err, want)
		}
	}
}
