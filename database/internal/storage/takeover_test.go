package storage

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/test/kit/takeover"
)

// historyStore has a key for each value of its history.
type historyStore struct{ s *Store }

func openHistory(t *testing.T, st store.Storage) (takeover.Writer, []string, error) {
	o := options(t, st)
	o.Prefix = firstPrefix
	s, err := Open(t.Context(), o)
	if err != nil {
		return nil, nil, err
	}
	t.Cleanup(func() { must(t, s.Close()) })
	it, err := s.db.NewIter(nil)
	must(t, err)
	var history []string
	for it.SeekGE([]byte("value")); it.Valid() && it.Key()[0] == 'v'; it.Next() {
		history = append(history, string(it.Value()))
	}
	return historyStore{s}, history, it.Close()
}

func (h historyStore) Commit(ctx context.Context, history []string) error {
	b := h.s.Begin(ctx)
	b.Set(fmt.Appendf(nil, "value %04d", len(history)), []byte(history[len(history)-1]))
	if len(history)%2 == 1 { // The batch has two entries.
		b.Set([]byte("padding"), make([]byte, h.s.o.PartBytes))
	}
	return b.Commit()
}

func (h historyStore) Truncate(ctx context.Context) error { return h.s.takeBase(ctx) }

func (h historyStore) Confirm(ctx context.Context) error { return h.s.CheckClaim(ctx) }

func TestTakeover(t *testing.T) {
	takeover.Run(t, takeover.Subject{Open: openHistory, Fenced: ErrFenced, Requests: 1, Slow: true})
}

func TestMoves(t *testing.T) {
	takeover.RunMoves(t, takeover.Subject{Open: openHistory, Slow: true}, ServerData{})
}

// The successor truncates the entry of the tail, which lies between the predecessor's last applied entry and the claim.
func TestWriterOfTailNoticesSuccessor(t *testing.T) {
	old, root := withTail(t)
	s, _ := reopen(t, root)
	must(t, s.takeBase(t.Context()))
	if err := old.CheckClaim(t.Context()); !errors.Is(err, ErrFenced) {
		t.Errorf("got %v", err)
	}
}
