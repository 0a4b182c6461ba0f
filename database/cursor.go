package database

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// maxCursors is the number of cursors that a connection may have open.
const maxCursors = 1000

// cursor is the result of DECLARE. One WITH HOLD keeps its snapshot after its transaction.
type cursor struct {
	result *Result
	hold   bool
	// rest is what the last FETCH has left of a chunk.
	rest *table.Chunk
}

func (c *Conn) declare(ctx context.Context, s *parse.Declare) (*Result, error) {
	switch {
	case c.cursors[s.Name] != nil:
		return nil, Errorf("42P03", "cursor %q already exists", s.Name)
	case len(c.cursors) >= maxCursors:
		return nil, Errorf("54000", "the connection has %d open cursors, which is the limit", maxCursors).WithHint("close some")
	}
	result, err := c.execute(ctx, s.For)
	if err != nil {
		return nil, err
	}
	result.Binary = s.Binary
	c.cursors[s.Name] = &cursor{result: result, hold: s.Hold}
	return &Result{Tag: "DECLARE CURSOR"}, nil
}

// Cursor returns the remaining rows of a cursor, or nil if there is none with the name. Closing them leaves the cursor open.
func (c *Conn) Cursor(name string) *Result {
	cursor := c.cursors[name]
	if cursor == nil {
		return nil
	}
	result := *cursor.result
	result.Rows = &clientRows{Rows: &fetchedRows{cursor: cursor, left: -1}, conn: c, cancel: func() {}}
	return &result
}

func (c *Conn) closeCursor(name string) error {
	cursor := c.cursors[name]
	if cursor == nil {
		return Errorf("34000", "cursor %q does not exist", name)
	}
	cursor.result.Rows.Close()
	cursor.result.Rows = &chunkRows{}
	cursor.rest = nil
	delete(c.cursors, name)
	return nil
}

// closeCursors closes the cursors of the transaction or, with all, of the session.
func (c *Conn) closeCursors(all bool) {
	for name, cursor := range c.cursors {
		if all || !cursor.hold {
			_ = c.closeCursor(name) // It exists.
		}
	}
}

func (c *Conn) fetch(ctx context.Context, s *parse.Fetch) (*Result, error) {
	cursor := c.cursors[s.Name]
	if cursor == nil {
		return nil, Errorf("34000", "cursor %q does not exist", s.Name).WithHint("a cursor ends with its transaction, unless it is declared WITH HOLD")
	}
	rows := &fetchedRows{cursor: cursor, left: s.Count, patient: true}
	for _, o := range s.Options {
		timeout, ok := parseDuration(o.Value)
		if o.Key != "timeout" || !ok {
			return nil, errorAt(o.Place, "22023", "the only option of FETCH is a timeout").Instead("write WITH (timeout = '1 s')")
		}
		rows.until = time.Now().Add(timeout)
	}
	if !s.Move {
		return &Result{Tag: "FETCH", Counted: true, Columns: cursor.result.Columns, Rows: rows, Binary: cursor.result.Binary}, nil
	}
	moved := 0
	err := drain(ctx, rows, func(c *table.Chunk) error { moved += c.Rows; return nil })
	return &Result{Tag: fmt.Sprint("MOVE ", moved)}, err
}

// fetchedRows are some rows of a cursor.
type fetchedRows struct {
	cursor *cursor
	// left is negative for all rows.
	left int64
	// patient makes a subscription wait only for its first row, and at most until a time unless that is zero.
	patient, received bool
	until             time.Time
}

var errNoRowsYet = errors.New("the subscription has no further rows yet")

func (r *fetchedRows) Next(ctx context.Context) (c *table.Chunk, err error) {
	if r.left == 0 {
		return nil, nil
	}
	c, r.cursor.rest = r.cursor.rest, nil
	if c == nil {
		if subscription, ok := r.cursor.result.Rows.(*subscription); ok && r.patient {
			if r.received {
				r.until = time.Now()
			}
			c, err = subscription.next(ctx, r.until)
		} else {
			c, err = r.cursor.result.Rows.Next(ctx)
		}
	}
	if errors.Is(err, errNoRowsYet) {
		r.left = 0
		err = nil
	}
	if c == nil || err != nil {
		return nil, err
	}
	r.received = true
	if r.left > 0 && int64(c.Rows) > r.left {
		c, r.cursor.rest = sliceOf(c, 0, int(r.left)), sliceOf(c, int(r.left), c.Rows)
	}
	if r.left > 0 {
		r.left -= int64(c.Rows)
	}
	return c, nil
}

func (*fetchedRows) Close() {}
