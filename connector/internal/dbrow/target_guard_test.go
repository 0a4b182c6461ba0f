package dbrow

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// markedAt is a database without a row record whose commit marker has a checkpoint.
type markedAt flow.Epoch

func (markedAt) Record(context.Context, claim.Origin) (string, error)  { return "", nil }
func (markedAt) SetRecord(context.Context, claim.Origin, string) error { return nil }
func (markedAt) HasRows(context.Context) (bool, error)                 { return true, nil }

func (m markedAt) MarkedEpoch(context.Context, claim.Origin) (flow.Epoch, error) {
	return flow.Epoch(m), nil
}

// storedGuard pins the format of docs/format/connector.md.
const storedGuard = "\x82\xa6target\xabdb epochs t\xa7written\xcf\x00\x00\x00\x00\x00\x00\x00\x07"

func TestGuardState(t *testing.T) {
	g := NewTargetGuard(resync.Target{Table: "t"}, "db epochs", &operator.CommitterContext{})
	g.Committed([]operator.Committable{{Epoch: 7, Prepared: [][]byte{nil, {1}}}, {Epoch: 8, Prepared: [][]byte{nil}}})
	if got, err := g.Total(); err != nil || string(got) != storedGuard {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestGuardComparesMarker(t *testing.T) {
	for _, c := range []struct {
		table    string
		marked   markedAt
		mismatch bool
	}{{"t", 0, true}, {"t", 6, true}, {"t", 7, false}, {"t", 9, false}, {"t", 10, true}, {"other", 0, false}} {
		for _, cdc := range []bool{false, true} {
			var log strings.Builder
			job := &operator.CommitterContext{Snapshot: cdc, Log: slog.New(slog.NewTextHandler(&log, nil))}
			g := NewTargetGuard(resync.Target{Table: c.table}, "db epochs", job)
			if err := g.Resume([]byte(storedGuard)); err != nil {
				t.Fatal(err)
			}
			if err := g.Recover(t.Context(), c.marked, 9); (err != nil) != (c.mismatch && cdc) || (log.Len() > 0) != (c.mismatch && !cdc) {
				t.Errorf("%+v, CDC %t: got %v and the log %q", c, cdc, err, log.String())
			}
		}
	}
}
