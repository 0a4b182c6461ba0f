package feeds

import (
	"context"
	"database/sql"
	"errors"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
)

// Sink inserts events into the table events exactly once. The table marks holds the commit markers:
//
//	CREATE TABLE marks (name varchar(300) PRIMARY KEY, mark varchar(100) NOT NULL)
func Sink(db *sql.DB) operator.Sink[Event] {
	return connector.Sink[Event]{Kind: "sql", Begin: func(ctx context.Context) (connector.Transaction[Event], error) {
		tx, err := db.BeginTx(ctx, nil)
		return transaction{tx}, err
	}}
}

// transaction writes the events of one checkpoint together with its commit marker.
type transaction struct{ *sql.Tx }

func (t transaction) Mark(ctx context.Context, name string) (mark string, err error) {
	err = t.QueryRowContext(ctx, "SELECT mark FROM marks WHERE name = $1 FOR UPDATE", name).Scan(&mark)
	if errors.Is(err, sql.ErrNoRows) {
		err = nil
	}
	return mark, err
}

func (t transaction) SetMark(ctx context.Context, name, mark string) error {
	if _, err := t.ExecContext(ctx, "DELETE FROM marks WHERE name = $1", name); err != nil {
		return err
	}
	_, err := t.ExecContext(ctx, "INSERT INTO marks (name, mark) VALUES ($1, $2)", name, mark)
	return err
}

func (t transaction) Write(ctx context.Context, rows *connector.Batch[Event]) error {
	for _, e := range rows.Values {
		if _, err := t.ExecContext(ctx, "INSERT INTO events (id, text, time) VALUES ($1, $2, $3)", e.ID, e.Text, e.Time); err != nil {
			return err
		}
	}
	return nil
}

func (t transaction) Commit(context.Context) error { return t.Tx.Commit() }
