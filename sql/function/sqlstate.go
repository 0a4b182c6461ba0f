package function

import (
	"errors"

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
	case errors.Is(err, errRange), errors.Is(err, table.ErrDigits), errors.Is(err, table.ErrRange):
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
	switch {
	case SQLState(err) != "":
		return SQLState(err)
	case t.Element != nil && !errors.Is(err, table.ErrArray):
		return InputState(*t.Element, err)
	case t.Kind >= table.Date && t.Kind <= table.Interval:
		return parse.InvalidDatetimeFormat
	}
	return parse.InvalidTextRepresentation
}
