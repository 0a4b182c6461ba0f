package function

import (
	"errors"
	"strings"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

var errRegexp = errors.New("is not a valid regular expression")

// SQLState returns PostgreSQL's code for the error of a function, an operator or an aggregate, or "" if it has no specific one.
func SQLState(err error) string {
	switch known, ok := errors.AsType[*parse.Error](err); {
	case ok:
		return known.SQLState
	case errors.Is(err, table.ErrZero):
		return parse.DivisionByZero
	case errors.Is(err, errRange), errors.Is(err, table.ErrDigits), strings.Contains(err.Error(), "and does not fit into numeric"):
		return parse.NumericValueOutOfRange
	case errors.Is(err, ErrTime):
		return parse.DatetimeFieldOverflow
	case errors.Is(err, errRegexp):
		return parse.InvalidRegularExpression
	case errors.Is(err, errTooLong):
		return parse.ProgramLimitExceeded
	}
	return ""
}

// InputState returns PostgreSQL's code for an error of [table.Vector.SetText].
func InputState(t table.Type, err error) string {
	switch message := err.Error(); { // The quoted input precedes the reason.
	case SQLState(err) != "":
		return SQLState(err)
	case t.Element != nil && !strings.HasSuffix(message, "}"):
		return InputState(*t.Element, err)
	case t.Kind >= table.Date && t.Kind <= table.Interval:
		return parse.InvalidDatetimeFormat
	case !strings.HasPrefix(message, `"`) && t.Kind >= table.Int16 && t.Kind <= table.Decimal:
		return parse.NumericValueOutOfRange
	}
	return parse.InvalidTextRepresentation
}
