package pgwire

import (
	"context"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirflow/weir/database"
)

var (
	errShutdown = fatalf("57P01", "terminating connection because the server is shutting down")
	errCanceled = database.Errorf("57014", "canceling statement due to user request")
	errAborted  = database.Errorf("25P02", "current transaction is aborted, commands ignored until end of transaction block")
	// Drivers recognize this message, and prepare the statement again.
	errResultChanged = database.Errorf("0A000", "cached plan must not change result type").WithHint("prepare the statement again")
	// errClosed ends a connection without a message to the client.
	errClosed = errors.New("pgwire: the client has closed the connection")
)

func fatalf(code, format string, args ...any) *database.Error {
	e := database.Errorf(code, format, args...)
	e.Severity = "FATAL"
	return e
}

func malformed(message string) error {
	return database.Errorf("08P01", "invalid %s message", message)
}

// contextError adds the CONTEXT field to an error.
type contextError struct {
	error
	where string
}

func (e *contextError) Unwrap() error { return e.error }

// checkText rejects what is not valid in a string of PostgreSQL.
func checkText(s string) *database.Error {
	if utf8.ValidString(s) && strings.IndexByte(s, 0) < 0 {
		return nil
	}
	for {
		r, size := utf8.DecodeRuneInString(s)
		if r == 0 || r == utf8.RuneError && size == 1 {
			return database.Errorf("22021", `invalid byte sequence for encoding "UTF8": 0x%02x`, s[0])
		}
		s = s[size:]
	}
}

// cString makes s fit for a field that ends with a zero byte.
func cString(s string) string {
	return strings.ToValidUTF8(strings.ReplaceAll(s, "\x00", "\uFFFD"), "\uFFFD")
}

func errorResponse(err error) *pgproto3.ErrorResponse {
	var e *database.Error
	if !errors.As(err, &e) {
		e = database.Errorf("XX000", "%v", err)
	}
	r := &pgproto3.ErrorResponse{Severity: e.Severity, SeverityUnlocalized: e.Severity, Code: e.Code, Message: cString(e.Message),
		Detail: cString(e.Detail), Hint: cString(e.Hint), Position: int32(e.Position)}
	if c := (*contextError)(nil); errors.As(err, &c) {
		r.Where = cString(c.where)
	}
	if e == errResultChanged {
		r.Routine = "RevalidateCachedQuery" // JDBC and asyncpg look at this field.
	}
	return r
}

// reasonOf returns what a client is told when the context of its connection has ended.
func reasonOf(ctx context.Context) *database.Error {
	if e, ok := errors.AsType[*database.Error](context.Cause(ctx)); ok {
		return e
	}
	return errShutdown
}
