// Package remote is the client of the SQL server for weir sql, the web UI and the agent's metrics. It speaks the
// PostgreSQL protocol, and passes results to the same outputs as a local session does.
package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgconn/ctxwatch"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/sql/session"
)

// Options configure a [Session].
type Options struct {
	// Dial returns a connection to the server that needs no further encryption.
	Dial               func(context.Context) (net.Conn, error)
	Database, Password string
	// MaxRow is the size of the largest row in bytes. Default: no limit.
	MaxRow int
	// Notice, if set, receives warnings and notices.
	Notice func(text string)
}

// Session is a connection to a database. It belongs to one goroutine at a time.
type Session struct{ conn *pgconn.PgConn }

// Error is an error that the server has reported.
type Error struct {
	// Code is the SQLSTATE.
	Code, Message string
	// Line and Column are the position in the script, from 1. They are 0 if the error has none.
	Line, Column int
}

func (e *Error) Error() string { return e.Message }

// cancelWithin is how long the server may take to cancel a statement before the connection is closed.
const cancelWithin = 5 * time.Second

// Connect opens a session.
func Connect(ctx context.Context, o Options) (*Session, error) {
	c, err := pgconn.ParseConfig("host=localhost port=5432 user=weir password=none sslmode=disable sslnegotiation=postgres")
	if err != nil {
		return nil, err
	}
	c.Database = o.Database
	c.Password = o.Password
	c.Fallbacks = nil
	c.ValidateConnect = nil
	c.RuntimeParams = map[string]string{}
	c.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	c.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := o.Dial(ctx)
		if err != nil {
			return nil, dialError{err}
		}
		return conn, nil
	}
	c.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		f := pgproto3.NewFrontend(r, w)
		f.SetMaxBodyLen(o.MaxRow)
		return f
	}
	c.BuildContextWatcherHandler = func(conn *pgconn.PgConn) ctxwatch.Handler {
		return &pgconn.CancelRequestContextWatcherHandler{Conn: conn, DeadlineDelay: cancelWithin}
	}
	if o.Notice != nil {
		c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { o.Notice(describe((*pgconn.PgError)(n))) }
	}
	conn, err := pgconn.ConnectConfig(ctx, c)
	if e, ok := errors.AsType[dialError](err); ok {
		return nil, e.error // without the address above, which was never dialled
	} else if err != nil {
		return nil, located(err, "", 0)
	}
	return &Session{conn}, nil
}

type dialError struct{ error }

// Close ends the session, and rolls back its transaction.
func (s *Session) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return s.conn.Close(ctx)
}

// Closed reports whether the connection has ended.
func (s *Session) Closed() bool { return s.conn.IsClosed() }

// InTransaction reports whether a transaction block is open.
func (s *Session) InTransaction() bool { return s.conn.TxStatus() != 'I' }

// clientCopy matches the statements whose data would bypass the output.
var clientCopy = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?is)^(?:\s|--[^\n]*\n|/\*(?:[^*]|\*+[^*/])*\*+/)*copy\b.*\b(?:from\s+stdin|to\s+stdout)\b`)
})

// Run runs the statements of a script one by one, as psql does, until one fails. It calls output for each statement
// that returns rows, and done with the command tag of each other statement.
func (s *Session) Run(ctx context.Context, script string, output func() session.Output, done func(tag string)) error {
	for start, end := 0, 0; start < len(script); start = end {
		end = start + statementLength(script[start:])
		if clientCopy().MatchString(script[start:end]) {
			return errors.New("COPY FROM STDIN and COPY TO STDOUT require a PostgreSQL client such as psql; here, use INSERT or SELECT")
		}
		results := s.conn.Exec(ctx, script[start:end])
		var err error
		for err == nil && results.NextResult() {
			err = s.read(results.ResultReader(), output, done)
		}
		if err != nil && !isServerError(err) {
			_ = s.conn.Conn().Close() // The output has failed, and the rest of the result may never end.
		}
		if closeErr := results.Close(); err == nil {
			err = closeErr
		}
		if err != nil {
			return located(err, script, start)
		}
	}
	return nil
}

// Rows returns the result of a query as text. NULL is the empty string.
func (s *Session) Rows(ctx context.Context, query string) (rows [][]string, err error) {
	results, err := s.conn.Exec(ctx, query).ReadAll()
	if err != nil {
		return nil, located(err, query, 0)
	}
	for _, result := range results {
		for _, values := range result.Rows {
			row := make([]string, len(values))
			for i, value := range values {
				row[i] = string(value)
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// Columns is a query for the columns of the users' relations: the relation's name as in a query, the column and its
// type. information_schema would omit materialized views.
const Columns = `SELECT CASE WHEN n.nspname = 'public' THEN '' ELSE quote_ident(n.nspname) || '.' END || quote_ident(c.relname) AS relation,
	a.attname AS "column", format_type(a.atttypid, a.atttypmod) AS "type"
FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid
WHERE n.nspname NOT IN ('pg_catalog', 'information_schema', 'weir_catalog') AND c.relkind <> 'i' AND a.attnum > 0
ORDER BY n.nspname, c.relname, a.attnum LIMIT 5000`

// statementLength returns the length of the first statement of a script, including its semicolon.
func statementLength(script string) int {
	for n, tries := 0, 0; ; tries++ {
		i := strings.IndexByte(script[n:], ';')
		if i < 0 {
			return len(script)
		}
		// Each test scans the statement, so one with very many semicolons in its strings is tested only at line ends.
		n += i + 1
		if (tries < 64 || strings.HasPrefix(script[n:], "\n")) && session.Complete(script[:n]) {
			return n
		}
	}
}

func isServerError(err error) bool {
	_, ok := errors.AsType[*pgconn.PgError](err)
	return ok
}

func describe(e *pgconn.PgError) string {
	text := e.Message
	for _, more := range []string{e.Detail, e.Hint} {
		if more != "" {
			text += "; " + more
		}
	}
	return text
}

// located converts the server's error for the statement at an offset of a script.
func located(err error, script string, offset int) error {
	if e, ok := errors.AsType[*pgproto3.ExceededMaxBodyLenErr](err); ok {
		return fmt.Errorf("a row of the result has %d bytes, and the limit here is %d; select less, or use a PostgreSQL client", e.ActualBodyLen, e.MaxExpectedBodyLen)
	}
	from, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return err
	}
	e := &Error{Code: from.Code, Message: describe(from)}
	if from.Position > 0 {
		for range from.Position - 1 {
			_, size := utf8.DecodeRuneInString(script[offset:])
			offset += size
		}
		before := script[:offset]
		e.Line, e.Column = 1+strings.Count(before, "\n"), 1+utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	}
	return e
}
