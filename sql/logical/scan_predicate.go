package logical

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirflow/weir/table"
)

// ScanPredicate is a conjunct of a filter that is pushed into a scan.
type ScanPredicate struct {
	// Expr refers to Columns, which are columns of the table. The scan need not return them.
	Expr    Expr
	Columns []table.Column
	// Support is the table's answer. Unless it is [table.Exact], a filter above the scan evaluates the conjunct too.
	Support table.Support
}

// NewScanPredicate returns the predicate for a boolean expression over the given columns of a table.
func NewScanPredicate(e Expr, columns []table.Column) (p ScanPredicate) {
	indexes := map[int]int{}
	for i, c := range ColumnsOf(e) {
		indexes[c] = i
		p.Columns = append(p.Columns, columns[c])
	}
	p.Expr = Remap(e, indexes)
	return p
}

// Describe returns the predicate as its table sees it, without the row filter.
func (p *ScanPredicate) Describe() (d table.Predicate) {
	d.Columns = (&table.Schema{Columns: p.Columns}).Names()
	if len(d.Columns) == 1 {
		d.Conditions, d.Equivalent = conditionsOf(p.Expr, false)
	}
	for i := range d.Conditions {
		d.Conditions[i].Column = d.Columns[0]
	}
	return d
}

// describePushdown returns the predicates and the limit of a scan as EXPLAIN prints them.
func (n *Scan) describePushdown() (text string) {
	for _, support := range []table.Support{table.Exact, table.Inexact} {
		var conjuncts []string
		for _, p := range n.Predicates {
			if p.Support == support {
				conjuncts = append(conjuncts, p.Expr.String())
			}
		}
		if conjuncts != nil {
			text += fmt.Sprintf(" %s=[%s]", map[table.Support]string{table.Exact: "filter", table.Inexact: "inexact_filter"}[support],
				strings.Join(conjuncts, " and "))
		}
	}
	if n.Limit > 0 {
		text += fmt.Sprintf(" limit=%d", n.Limit)
	}
	return text
}

var (
	relations = map[string]table.Relation{"=": table.IsEqual, "<>": table.IsNotEqual, "<": table.IsLess, "<=": table.IsAtMost,
		">": table.IsGreater, ">=": table.IsAtLeast}
	// commuted is the operator with its operands swapped, and negated is its complement for operands other than NULL.
	commuted = map[string]string{"=": "=", "<>": "<>", "<": ">", "<=": ">=", ">": "<", ">=": "<="}
	negated  = map[string]string{"=": "<>", "<>": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}
)

// conditionsOf returns conditions that hold whenever an expression over one column is true or, with not, false. It
// also reports whether the converse holds. It derives none from an expression that computes anything.
func conditionsOf(e Expr, not bool) (conditions []table.Condition, equivalent bool) {
	if c, ok := e.(*Column); ok && c.DataType.Kind == table.Bool {
		return []table.Condition{table.Equal("", !not)}, true
	}
	call, ok := e.(*Call)
	if !ok || call.UDF != nil {
		return nil, false
	}
	switch name := call.Name; {
	case name == "not":
		return conditionsOf(call.Args[0], !not)
	case name == "is null" && uncast(call.Args[0]) != nil:
		if not {
			return []table.Condition{table.NotNull("")}, true
		}
		return []table.Condition{table.Null("")}, true
	case name == "is not distinct from" && !not:
		return comparisonOf("=", call.Args[0], call.Args[1])
	case relations[name] != 0 && not:
		return comparisonOf(negated[name], call.Args[0], call.Args[1])
	case relations[name] != 0:
		return comparisonOf(name, call.Args[0], call.Args[1])
	case name == "in" || name == "or":
		return membershipOf(call, not)
	case name == "like" && !not && len(call.Args) == 2:
		return prefixOf(call.Args[0], call.Args[1]), false
	}
	return nil, false
}

func comparisonOf(operator string, x, y Expr) ([]table.Condition, bool) {
	if IsConst(x) {
		operator, x, y = commuted[operator], y, x
	}
	value := operandOf(x, y)
	if _, float := value.(float64); value == nil || float && operator[0] == '>' {
		return nil, false // NaN is greater than all numbers in SQL, but not in a condition.
	}
	return []table.Condition{{Relation: relations[operator], Values: []any{value}}}, true
}

// membershipOf handles IN, and equalities that are combined with OR.
func membershipOf(e *Call, not bool) (conditions []table.Condition, equivalent bool) {
	var values []any
	if !appendMembers(&values, e) {
		return nil, false
	}
	if !not {
		return []table.Condition{{Relation: table.IsOneOf, Values: values}}, true
	}
	for _, v := range values {
		conditions = append(conditions, table.NotEqual("", v))
	}
	return conditions, true
}

func appendMembers(values *[]any, e Expr) bool {
	call, ok := e.(*Call)
	switch {
	case !ok || call.UDF != nil:
		return false
	case call.Name == "or":
		return appendMembers(values, call.Args[0]) && appendMembers(values, call.Args[1])
	case call.Name != "in" && call.Name != "=":
		return false
	}
	for _, member := range call.Args[1:] {
		v := operandOf(call.Args[0], member)
		if v == nil {
			return false
		}
		*values = append(*values, v)
	}
	return true
}

// prefixOf returns the range of the strings that begin with the literal prefix of a LIKE pattern.
func prefixOf(x, pattern Expr) []table.Condition {
	prefix, _ := operandOf(x, pattern).(string)
	if i := strings.IndexAny(prefix, `%_\`); i >= 0 {
		prefix = prefix[:i]
	}
	// LIKE reads invalid UTF-8 as U+FFFD, which therefore matches other bytes too.
	if prefix == "" || strings.ContainsRune(prefix, utf8.RuneError) {
		return nil
	}
	conditions := []table.Condition{table.AtLeast("", prefix)}
	if last, size := utf8.DecodeLastRuneInString(prefix); utf8.ValidRune(last + 1) {
		conditions = append(conditions, table.Less("", prefix[:len(prefix)-size]+string(last+1)))
	}
	return conditions
}

// uncast returns the column whose values an expression has, apart from their type, or nil.
func uncast(e Expr) *Column {
	switch e := e.(type) {
	case *Column:
		return e
	case *Call:
		if e.Name == "cast" && e.UDF == nil && preservesValues(e.Args[0].Type(), e.DataType) {
			return uncast(e.Args[0])
		}
	}
	return nil
}

// preservesValues reports whether a cast either fails or returns an equal value, without rounding.
func preservesValues(from, to table.Type) bool {
	integer := func(k table.Kind) bool { return k == table.Int16 || k == table.Int32 || k == table.Int64 }
	timestamp := to.Kind == table.Timestamp || to.Kind == table.Instant // The time zone of a session is UTC.
	switch from.Kind {
	case table.Int16, table.Int32, table.Int64:
		return integer(to.Kind) || to.Kind == table.Decimal || to.Kind == table.Float64 && from.Kind != table.Int64
	case table.Float32:
		return to.Kind == table.Float64
	case table.Decimal:
		return to.Kind == table.Decimal && (to.Digits == 0 || from.Digits > 0 && from.Scale <= to.Scale)
	case table.Date, table.Timestamp, table.Instant:
		return timestamp
	}
	return from.Equal(to)
}

// operandOf returns a constant as a value of the column with which it is compared. It returns nil if x is not a column,
// or if the constant is NULL, NaN or not a value of the column's type.
func operandOf(x, constant Expr) any {
	column := uncast(x)
	c, ok := constant.(*Const)
	if column == nil || !ok || c.DataType.Kind.Store() != x.Type().Kind.Store() {
		return nil
	}
	integer := column.DataType.Kind.Store() == table.InIntegers
	switch v := c.Value.Value(c.DataType, 0).(type) {
	case float64:
		switch {
		case math.IsNaN(v) || integer && (v != math.Trunc(v) || math.Abs(v) > 1<<53):
			return nil
		case integer:
			return int64(v)
		}
		return v
	case table.Number:
		if !integer {
			return v
		}
		if n, ok := v.Integer(); ok && table.NumberOf(n).Compare(v) == 0 {
			return n
		}
		return nil
	case time.Time:
		if column.DataType.Kind == table.Date && !v.Equal(v.Truncate(24*time.Hour)) {
			return nil
		}
		return v
	default:
		return v
	}
}
