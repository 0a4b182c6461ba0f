package mysql

import (
	"context"
	"errors"
	"log/slog"

	"github.com/weirflow/weir/connector/internal/dbrow"
)

// lookupSession implements [dbrow.Session].
type lookupSession struct{ *copying }

func (s *source) lookupSession(ctx context.Context, log *slog.Logger) (dbrow.Session, error) {
	if s.err != nil {
		return nil, s.err
	}
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	if s, err = s.resolve(ctx, c, log); err == nil {
		err = c.do(ctx, "SET SESSION autocommit = 1") // Otherwise all queries would see one snapshot.
	}
	if err != nil {
		return nil, errors.Join(s.failure("inspecting the table", err), c.Close())
	}
	return lookupSession{&copying{source: s, feed: newFeed(c)}}, nil
}

func (l lookupSession) Query(ctx context.Context, where *dbrow.Pushdown) error {
	l.pushdown = where
	l.at = lane{Parts: []part{{}}}
	return l.next(ctx)
}

func (l lookupSession) Next(ctx context.Context, to dbrow.To) (bool, error) { return l.Read(ctx, to) }
