package dbrow

import (
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirflow/weir/table"
)

// Pushdown holds the predicates and the limit that a source sends to the server. A nil Pushdown has neither.
type Pushdown struct {
	request table.ScanRequest
	read    table.Schema // the columns of the shape
	// addsNulls is true if the source reads some values as NULL that are not NULL on the server.
	addsNulls bool
	// unsent, unless nil, is called for each condition that the server cannot evaluate.
	unsent func(table.Condition)
}

// Filters reports whether there are predicates.
func (p *Pushdown) Filters() bool { return p != nil && len(p.request.Predicates) > 0 }

// Translator translates a condition on a field of the shape, whose declared type is t, into SQL that holds for all rows
// that satisfy the condition. It returns "" if there is no such SQL, and exact if the SQL holds for no other rows.
type Translator func(field int, t table.Type, c table.Condition) (sql string, exact bool)

// maxOperands keeps a statement well below the 65,535 parameters that servers accept.
const maxOperands = 10_000

// Clauses returns the WHERE and LIMIT clauses of a query, each with a leading space, or "" if there are none. The WHERE
// clause begins with split, the condition that selects a part of the table, unless that is "".
func (p *Pushdown) Clauses(split string, translate Translator) string {
	var conditions []string
	if split != "" {
		conditions = append(conditions, split)
	}
	if p == nil {
		p = &Pushdown{}
	}
	limited, operands := p.request.Limit > 0, 0
	for _, predicate := range p.request.Predicates {
		limited = limited && predicate.Equivalent
		for _, c := range predicate.Conditions {
			sql, exact := "", false
			sound := !p.addsNulls || c.Relation != table.IsNull
			if field := p.read.Find(c.Column); field >= 0 && sound && c.Validate() == nil && operands+len(c.Values) <= maxOperands {
				sql, exact = translate(field, p.read.Columns[field].Type, c)
			}
			limited = limited && exact && sql != ""
			if sql != "" {
				conditions = append(conditions, sql)
				operands += len(c.Values)
			} else if p.unsent != nil {
				p.unsent(c)
			}
		}
	}
	clauses := ""
	if len(conditions) > 0 {
		clauses = " WHERE " + strings.Join(conditions, " AND ")
	}
	if limited {
		clauses += " LIMIT " + strconv.FormatInt(p.request.Limit, 10)
	}
	return clauses
}

var operators = map[table.Relation]string{table.IsEqual: " = ", table.IsNotEqual: " <> ", table.IsLess: " < ", table.IsAtMost: " <= ",
	table.IsGreater: " > ", table.IsAtLeast: " >= "}

// Comparison returns a condition in standard SQL. placeholder is called for each operand, in order, with its index.
func Comparison(column string, c table.Condition, placeholder func(operand int) string) string {
	operands := make([]string, len(c.Values))
	for i := range operands {
		operands[i] = placeholder(i)
	}
	switch c.Relation {
	case table.IsNull:
		return column + " IS NULL"
	case table.IsNotNull:
		return column + " IS NOT NULL"
	case table.IsBetween:
		return column + " BETWEEN " + operands[0] + " AND " + operands[1]
	case table.IsOneOf:
		if len(operands) == 0 {
			return "FALSE"
		}
		return column + " IN (" + strings.Join(operands, ", ") + ")"
	}
	return column + operators[c.Relation] + operands[0]
}

// IsEquality reports whether a condition is = or IN, which every collation satisfies for identical strings.
func IsEquality(c table.Condition) bool {
	return c.Relation == table.IsEqual || c.Relation == table.IsOneOf
}

// IsASCII reports whether all operands are ASCII strings, which a server can convert to the encoding of any column.
func IsASCII(c table.Condition) bool {
	for _, v := range c.Values {
		if s, ok := v.(string); !ok || strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf }) {
			return false
		}
	}
	return true
}

// Timestamp formats an operand in UTC. It returns false for a year that not every server accepts.
func Timestamp(t time.Time) (string, bool) {
	t = t.UTC()
	return t.Format("2006-01-02 15:04:05.000000"), t.Year() >= 1000 && t.Year() <= 9999 && t.Nanosecond()%1000 == 0
}
