package remote

import (
	"context"
	"errors"

	"github.com/weirflow/weir/sql/session"
)

// Repeatable makes the session read-only, and returns a function that runs one query. The server rejects a text with
// several statements, so the text cannot make the session writable again and then write.
func (s *Session) Repeatable(ctx context.Context, query string) (run func(session.Output) error, _ error) {
	if _, err := s.Rows(ctx, "SET default_transaction_read_only = on"); err != nil {
		return nil, err
	}
	described, err := s.conn.Prepare(ctx, "", query, nil)
	if err != nil {
		return nil, located(err, query, 0)
	}
	if f := described.Fields; len(f) == 0 || clientCopy().MatchString(query) || len(f) >= 2 && f[0].Name == "checkpoint" && f[1].Name == "diff" {
		return nil, errors.New("only the result of a query such as SELECT can be kept up to date")
	}
	return func(out session.Output) error {
		result := s.conn.ExecParams(ctx, query, nil, nil, nil, nil)
		return located(s.read(result, func() session.Output { return out }, func(string) {}), query, 0)
	}, nil
}
