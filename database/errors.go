package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"unicode/utf8"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/connector/confine"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/storage"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// The SQLSTATE of an error in SQL text that has none of its own depends on the phase.
const (
	syntaxError = "42601"
	bindError   = "42000"
	dataError   = "22000"
)

// errorAt returns an error at a position in the statement.
func errorAt(at parse.Place, code, format string, args ...any) *parse.Error {
	return parse.Errorf(at, "", format, args...).WithState(code)
}

// clientError converts an error for a client. text is the statement, and phase the SQLSTATE of an error in it that has none.
func clientError(err error, text, phase string) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	e := Errorf(stateOf(err, "XX000"), "")
	origin := flow.Explain(err)
	at, inText := errors.AsType[*parse.Error](err)
	if inText {
		origin = at.Explain()
	}
	e.Message = origin.Message()
	e.Hint = wording{}.hint(origin.Remedies())
	e.origin = &origin
	if inText {
		e.Code = cmp.Or(at.SQLState, stateOf(err, phase))
		if at.Line > 0 && text != "" {
			e.Position = utf8.RuneCountInString(text[:at.In(text)]) + 1
		}
	} else if f, ok := errors.AsType[*flow.Failure](err); ok && e.Code == "XX000" && f.Domain != flow.DomainInternal {
		e.Code = map[bool]string{true: dataError, false: "58000"}[f.Domain == flow.DomainUser]
	} else if e.Code == "57014" {
		e.Message = "canceling statement due to user request"
	}
	return e
}

// jobError converts the failure of a job. Positions in a stored query mean nothing to a client.
func jobError(err error) *Error { return clientError(err, "", dataError) }

// stored returns the error as the catalog keeps it.
func (e *Error) stored() *metadata.Failure {
	return &metadata.Failure{SQLState: e.Code, Message: e.Message, Hint: e.Hint}
}

// storedError is the inverse of [Error.stored]. It adds a prefix to the message.
func storedError(prefix string, f *metadata.Failure) *Error {
	return Errorf(f.SQLState, "%s%s", prefix, f.Message).WithHint("%s", f.Hint)
}

// stateOf returns the SQLSTATE of the errors that are not about SQL.
func stateOf(err error, otherwise string) string {
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return "57014"
	case errors.Is(err, table.ErrDigits):
		return parse.NumericValueOutOfRange
	case errors.As(err, new(*storage.DamageError)):
		return "XX001"
	case errors.Is(err, confine.ErrDenied):
		return "42501"
	case errors.Is(err, operator.ErrBadRecord) && otherwise == "XX000":
		return dataError
	}
	return cmp.Or(sqlStates[flow.CodeOf(err)], otherwise)
}

// isTemporary reports whether a restart of a job may repair an error.
func isTemporary(err error) bool {
	f, ok := errors.AsType[*flow.Failure](err)
	code := flow.CodeOf(err)
	return ok && f.Retryable && code != flow.CodeOutOfMemory || code == flow.CodeDiskFull || errors.Is(err, store.ErrTemporary) ||
		errors.Is(err, store.ErrFenced) // A server that has been replaced may have started the job before it found out.
}

// recoverAs turns a panic into an error, so that one statement or view does not end the server.
func recoverAs(err *error) {
	if cause := recover(); cause != nil {
		*err = &Error{Severity: "ERROR", Code: "XX000", Message: fmt.Sprint("internal error: ", cause), Detail: string(debug.Stack()),
			Hint: "report this as a bug"}
	}
}

// describeViolation converts a [*zset.Violation] in the rows of a version. It returns other errors as they are.
func describeViolation(err error, o *metadata.Object, v *metadata.Version) error {
	violation, ok := errors.AsType[*zset.Violation](err)
	if !ok {
		return err
	}
	l, columns := layoutOf(o, v), v.Key
	if !v.Unique {
		columns = zset.All(len(v.Columns))
	}
	decoder := zset.NewDecoder(l.Types, columns)
	decoder.Add(violation.Row, false)
	row := decoder.Take()
	names := make([]string, len(columns))
	values := make([]string, len(columns))
	for i, c := range columns {
		names[i], values[i] = parse.QuoteName(v.Columns[c].Name), "null"
		if !row.Columns[i].Null(0) {
			values[i] = fmt.Sprintf("%.100s", row.Columns[i].Text(l.Types[c], 0))
		}
	}
	key := fmt.Sprintf("(%s)=(%s)", strings.Join(names, ", "), strings.Join(values, ", "))
	switch {
	case violation.Missing:
		e := Errorf(dataError, "%s has received the deletion or update of a row that it does not have: %s", o.Name, key)
		if o.HasConnector() && canRefresh(o) {
			return e.WithHint("a change that was not captured, such as a skipped cascade, has changed the row; run REFRESH SOURCE %s", parse.QuoteName(o.Name))
		}
		return e.WithHint("read the changelog from its beginning, or declare a primary key")
	case o.Kind != metadata.Table:
		return Errorf("23505", "%s has received two rows with the key %s", o.Name, key)
	}
	e := Errorf("23505", "duplicate key value violates unique constraint %q", o.Name+"_pkey")
	e.Detail = fmt.Sprintf("Key %s already exists.", key)
	return e
}
