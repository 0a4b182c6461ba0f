package pgwire

import (
	"math"
	"strconv"

	"github.com/weirflow/weir/database"
	"github.com/weirflow/weir/database/internal/pgcatalog"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/table"
)

var errBinaryFormat = database.Errorf("22P03", "incorrect binary data format")

// The range of dates and timestamps, in days since 1970: from the year 1 to the end of the year 294,246.
const firstDay, endDay = -719_162, 106_751_982

func uint16At(s string) uint16 { return uint16(s[0])<<8 | uint16(s[1]) }
func uint32At(s string) uint32 { return uint32(uint16At(s))<<16 | uint32(uint16At(s[2:])) }
func uint64At(s string) uint64 { return uint64(uint32At(s))<<32 | uint64(uint32At(s[4:])) }

// argument converts the value of a parameter, which is nil for NULL. oid must be that of a known type.
func argument(value []byte, oid uint32, inBinary bool, times func() function.TimeInput) (a database.Argument, err error) {
	if value == nil {
		return database.Argument{Null: true}, nil
	}
	s := string(value)
	wire, array := pgcatalog.Lookup(oid)
	t := wire.Kind.Of()
	if !inBinary {
		if err := checkText(s); err != nil {
			return a, err
		} else if t.Kind != table.Date && t.Kind != table.TimeOfDay && t.Kind != table.Timestamp && t.Kind != table.Instant {
			return database.Argument{Text: s}, nil
		}
	}
	if array {
		t = table.ArrayOf(t)
	}
	v := table.NewVector(t.Kind.Store(), 1)
	if inBinary {
		err = setBinary(&v, &t, wire, 0, s)
	} else {
		err = setText(&v, &t, 0, s, new(times()))
	}
	if err != nil {
		return a, err
	}
	return database.Argument{Text: v.Text(t, 0)}, nil
}

// setText sets row i from PostgreSQL's text format.
func setText(v *table.Vector, t *table.Type, i int, s string, times *function.TimeInput) error {
	switch t.Kind {
	case table.Int16, table.Int32, table.Int64:
		if n, err := strconv.ParseInt(s, 10, 16<<(t.Kind-table.Int16)); err == nil {
			v.Integers[i] = n
			return nil
		}
	case table.Date, table.TimeOfDay, table.Timestamp, table.Instant, table.Array:
		if t.Kind != table.Array || function.HasTimes(*t) {
			return inputError(times.Set(v, t, i, s), t)
		}
	}
	return inputError(v.SetText(*t, i, s), t)
}

// inputError gives an error of [table.Vector.SetText] its SQLSTATE.
func inputError(err error, t *table.Type) error {
	if err == nil {
		return nil
	}
	e := database.Errorf(function.InputState(*t, err), "%v", err)
	if t.Kind == table.Date || t.Kind == table.Timestamp || t.Kind == table.Instant {
		e.Hint = "write dates as in 2026-12-31, and timestamps as in 2026-12-31 23:59:00"
	}
	return e
}

// setBinary sets row i from the binary format of wire, which for an array is the type of the elements.
func setBinary(v *table.Vector, t *table.Type, wire *pgcatalog.Type, i int, s string) error {
	if t.Kind == table.Array {
		return setBinaryArray(v, t.Element, wire, i, s)
	} else if wire.Length > 0 && t.Kind != table.Text && len(s) != int(wire.Length) {
		e := *errBinaryFormat
		e.Detail = "A value of type " + wire.SQLName + " has " + strconv.Itoa(int(wire.Length)) + " bytes, not " + strconv.Itoa(len(s)) + "."
		return &e
	}
	switch t.Kind {
	case table.Bool:
		v.Bools[i] = s[0] != 0
	case table.Int16:
		v.Integers[i] = int64(int16(uint16At(s)))
	case table.Int32:
		v.Integers[i] = int64(int32(uint32At(s)))
	case table.Int64:
		if len(s) == 4 { // an OID
			v.Integers[i] = int64(uint32At(s))
		} else {
			v.Integers[i] = int64(uint64At(s))
		}
	case table.Float32:
		v.Floats[i] = float64(math.Float32frombits(uint32At(s)))
	case table.Float64:
		v.Floats[i] = math.Float64frombits(uint64At(s))
	case table.Decimal:
		text, err := numericText(s)
		if err != nil {
			return err
		}
		return inputError(v.SetText(*t, i, text), t)
	case table.Bytes, table.UUID:
		v.Texts[i] = s
	case table.Text, table.JSON:
		if wire.OID == pgcatalog.JSONBOID {
			if s == "" || s[0] != jsonbVersion {
				return database.Errorf("22P03", "unsupported jsonb version number")
			}
			s = s[1:]
		}
		if err := checkText(s); err != nil {
			return err
		}
		return inputError(v.SetText(*t, i, s), t)
	case table.Date:
		days := int64(int32(uint32At(s))) + epochDays
		v.Integers[i] = days
		if days < firstDay || days >= endDay {
			return timeOutOfRange(t)
		}
	case table.Timestamp, table.Instant:
		micros := int64(uint64At(s))
		v.Integers[i] = micros + epochMicros
		if micros < firstDay*microsPerDay-epochMicros || micros >= endDay*microsPerDay-epochMicros {
			return timeOutOfRange(t)
		}
	case table.TimeOfDay:
		v.Integers[i] = int64(uint64At(s))
		if uint64At(s) > microsPerDay {
			return database.Errorf("22008", "time out of range")
		}
	case table.Interval:
		micros := int64(uint64At(s))
		if micros > 1<<62 || micros < -1<<62 {
			return database.Errorf("22008", "interval out of range")
		}
		v.Intervals[i] = table.Span{Micros: micros, Days: int32(uint32At(s[8:])), Months: int32(uint32At(s[12:]))}
	default:
		return unsupportedType(t)
	}
	return nil
}

func timeOutOfRange(t *table.Type) error {
	return database.Errorf("22008", "%s out of range", t).WithHint("years must be between 1 and 294246; infinity is not supported")
}

func setBinaryArray(v *table.Vector, t *table.Type, wire *pgcatalog.Type, i int, s string) error {
	const header, dimension = 12, 8
	if len(s) < header {
		return errBinaryFormat
	}
	dimensions, oid := uint32At(s), uint32At(s[8:])
	sent, array := pgcatalog.Lookup(oid)
	n := uint32(0)
	switch s = s[header:]; {
	case sent == nil || array || sent.Kind != wire.Kind:
		return database.Errorf("42804", "binary data has array element type %d instead of expected %d (%s)", oid, wire.OID, wire.SQLName)
	case dimensions > 1:
		return database.Errorf("0A000", "multidimensional arrays are not supported").WithHint("send nested arrays as jsonb")
	case dimensions == 1 && len(s) < dimension:
		return errBinaryFormat
	case dimensions == 1:
		// JDBC has sent 0 as the lower bound, and means the first element.
		if bound := uint32At(s[4:]); bound > 1 {
			return database.Errorf("0A000", "the lower bound of an array must be 1, not %d", int32(bound))
		}
		n = uint32At(s)
		s = s[dimension:]
	}
	if int64(n) > int64(len(s)/4) {
		return errBinaryFormat
	}
	all := make([]table.Element, n)
	one := table.NewVector(t.Kind.Store(), 1)
	for j := range all {
		if len(s) < 4 {
			return errBinaryFormat
		}
		size := uint32At(s)
		s = s[4:]
		if size == nullLength {
			all[j].Null = true
			continue
		} else if int64(size) > int64(len(s)) {
			return errBinaryFormat
		} else if err := setBinary(&one, t, sent, 0, s[:size]); err != nil {
			return err
		}
		all[j].Text, s = one.ElementText(*t, 0), s[size:]
	}
	if s != "" {
		return errBinaryFormat
	}
	v.Texts[i] = table.ArrayText(all)
	return nil
}
