package postgres

import (
	"context"
	"log/slog"

	"github.com/weirflow/weir/connector/internal/dbrow"
)

// lookupSession implements [dbrow.Session].
type lookupSession struct {
	rows copying
	conn *feed
}

func (s *source) lookupSession(ctx context.Context, _ *slog.Logger) (dbrow.Session, error) {
	if s.err != nil {
		return nil, s.err
	}
	s, err := new(shared).look(ctx, s)
	if err != nil {
		return nil, err
	}
	l := &lookupSession{rows: copying{source: s, table: s.tables[0], at: piece{Of: quoted(s.tables[0].name)}, done: func(*feed) {}}}
	if l.conn, err = s.dial(ctx, ""); err != nil {
		return nil, err
	}
	return l, nil
}

func (l *lookupSession) Query(ctx context.Context, where *dbrow.Pushdown) error {
	c := &l.rows
	c.feed = l.conn
	c.at.Read = 0
	_, err := l.conn.do(ctx, "BEGIN READ ONLY; "+c.textSettings("LOCAL")) // A pooler may not keep the settings of a session.
	if err == nil {
		err = c.selectRows(ctx, where)
	}
	return l.failure(err)
}

func (l *lookupSession) Next(ctx context.Context, to dbrow.To) (bool, error) {
	done, err := l.rows.Read(ctx, to)
	if !done {
		return false, err
	}
	_, err = l.conn.do(ctx, "COMMIT")
	return true, l.failure(err)
}

func (l *lookupSession) failure(err error) error {
	if err == nil {
		return nil
	}
	return l.rows.failure("reading "+l.rows.at.Of, err)
}

func (l *lookupSession) Close() error { return l.conn.close() }
