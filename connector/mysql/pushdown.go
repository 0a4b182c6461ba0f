package mysql

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	gomysql "github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/table"
)

// parameter is an operand of a prepared statement.
type parameter struct {
	placeholder string // in the statement's text
	typ         byte
	value       []byte // in the binary protocol
}

// selection collects the parameters of a query with pushed-down conditions.
type selection struct {
	table      *sourceTable
	parameters []parameter
}

// translate implements [dbrow.Translator].
func (s *selection) translate(field int, declared table.Type, c table.Condition) (sql string, exact bool) {
	column := &s.table.columns[field]
	if !comparesAs(declared, column) {
		return "", false
	}
	operands := make([]parameter, len(c.Values))
	for i, v := range c.Values {
		var ok bool
		if operands[i], ok = parameterOf(v); !ok {
			return "", false
		}
	}
	bind := func(i int) string {
		s.parameters = append(s.parameters, operands[i])
		return operands[i].placeholder
	}
	name := quoted(s.table.Fields[field].Column)
	if column.form != text {
		return dbrow.Comparison(name, c, bind), true
	}
	if dbrow.IsEquality(c) && dbrow.IsASCII(c) { // An index serves only the column's own collation.
		sql = dbrow.Comparison(name, c, func(i int) string {
			s.parameters = append(s.parameters, stringParameter("?", c.Values[i].(string)))
			return "?"
		}) + " AND "
	}
	// Collations ignore case, accents or trailing spaces. SQL compares the bytes that the server sends.
	return sql + dbrow.Comparison("CAST(CONVERT("+name+" USING utf8mb4) AS BINARY)", c, bind), true
}

// comparesAs reports whether the server compares a column's values as SQL does after reading them with the declared
// type.
func comparesAs(declared table.Type, c *column) bool {
	integer := (c.form == signed || c.form == unsigned) && c.kind != gomysql.MYSQL_TYPE_YEAR // For a YEAR, 5 means 2005.
	switch declared.Kind {
	case table.Bool, table.Int16, table.Int32, table.Int64:
		return integer
	case table.Float64:
		return c.form == double && c.decimals >= notFixed // DOUBLE(M,D) is compared with a tolerance.
	case table.Decimal:
		return integer || c.form == decimal && (declared.Digits == 0 || c.decimals <= declared.Scale)
	case table.Text:
		return c.form == text
	case table.Bytes:
		return c.form == octets && c.kind != gomysql.MYSQL_TYPE_GEOMETRY && c.kind != gomysql.MYSQL_TYPE_VECTOR
	case table.Date:
		return c.form == day
	case table.Timestamp, table.Instant:
		return c.form == moment // The session's time zone is UTC.
	}
	return false
}

const (
	// notFixed is the number of decimals that the server reports for a floating-point column without a fixed scale.
	notFixed = 31
	// maxScale and maxDigits are the limits of the type DECIMAL.
	maxScale, maxDigits = 30, 65
)

// parameterOf returns an operand as a parameter, and whether the server can represent it.
func parameterOf(v any) (parameter, bool) {
	number := func(typ byte, bits uint64) parameter {
		return parameter{"?", typ, binary.LittleEndian.AppendUint64(nil, bits)}
	}
	switch v := v.(type) {
	case bool:
		if v {
			return number(gomysql.MYSQL_TYPE_LONGLONG, 1), true
		}
		return number(gomysql.MYSQL_TYPE_LONGLONG, 0), true
	case int64:
		return number(gomysql.MYSQL_TYPE_LONGLONG, uint64(v)), true
	case float64:
		return number(gomysql.MYSQL_TYPE_DOUBLE, math.Float64bits(v)), !math.IsNaN(v) && !math.IsInf(v, 0)
	case table.Number:
		return stringParameter(fmt.Sprintf("CAST(? AS DECIMAL(%d,%d))", maxDigits, v.Scale), v.String()), 0 <= v.Scale && v.Scale <= maxScale
	case time.Time:
		text, ok := dbrow.Timestamp(v)
		return stringParameter("CAST(? AS DATETIME(6))", text), ok
	case string:
		return stringParameter("UNHEX(?)", fmt.Sprintf("%x", v)), true // The bytes need not be valid in any character set.
	}
	return parameter{}, false
}

func stringParameter(placeholder, s string) parameter {
	return parameter{placeholder, gomysql.MYSQL_TYPE_VAR_STRING, gomysql.PutLengthEncodedString([]byte(s))}
}

// appendParameters appends the parameter block of COM_STMT_EXECUTE.
func appendParameters(b []byte, parameters []parameter) []byte {
	if len(parameters) == 0 {
		return b
	}
	b = append(b, make([]byte, (len(parameters)+7)/8)...) // No parameter is NULL.
	b = append(b, 1)                                      // The types follow.
	for _, p := range parameters {
		b = append(b, p.typ, 0)
	}
	for _, p := range parameters {
		b = append(b, p.value...)
	}
	return b
}
