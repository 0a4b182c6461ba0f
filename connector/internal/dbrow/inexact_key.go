package dbrow

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// InexactKeyOption is the SQL table option that says what a sink does if its table can take two different keys for one.
const InexactKeyOption = "inexact-key"

// DatabaseSinkDefaults returns the value of [connector.Driver.DatabaseSinkDefaults] for a connector that has a [KeyCheck].
func DatabaseSinkDefaults() map[string]string { return map[string]string{InexactKeyOption: "fail"} }

// KeyColumn describes a key column of a sink's table.
type KeyColumn struct {
	Name string
	// Native is the column's type as the server names it, and Type is the nearest type of SQL, or the zero value if
	// no type treats values as the column does.
	Native string
	Type   table.Type
	// TimeDigits is the number of fractional digits of a second that a time column stores.
	TimeDigits int
	// ExactString is set if different strings can be equal in the column. It is a type in which they cannot.
	ExactString string
}

// KeyCheck detects a table whose key is inexact: it ignores case, accents or trailing spaces, rounds, or parses.
// The rows of keys that differ only in these respects would overwrite and delete each other.
// A nil KeyCheck accepts any table.
type KeyCheck struct {
	schema table.Schema
	fails  bool
	warned sync.Once
}

// NewKeyCheck returns the check that the options of a SQL table call for.
func NewKeyCheck(r *connector.OptionReader) *KeyCheck {
	policy := r.OneOf(InexactKeyOption, "fail", "warn", "accept")
	if policy == "accept" || len(r.Schema.Key) == 0 {
		return nil
	}
	return &KeyCheck{schema: r.Schema, fails: policy == "fail"}
}

// Fails reports whether an inexact key is an error. The check must then be repeated for each commit, because the table may be altered.
func (k *KeyCheck) Fails() bool { return k != nil && k.fails }

// Check returns an error, or logs a warning once, if one of the key columns of a table is inexact.
func (k *KeyCheck) Check(name string, key []KeyColumn, log *slog.Logger) error {
	if k == nil {
		return nil
	}
	var causes, changes []string
	for _, c := range key {
		if cause, exact := c.inexact(k.schema.Columns[k.schema.Find(c.Name)].Type); cause != "" {
			causes = append(causes, fmt.Sprintf("the key column %q has the type %s, which %s", c.Name, c.Native, cause))
			changes = append(changes, fmt.Sprintf("%q to %s", c.Name, exact))
		}
	}
	if causes == nil {
		return nil
	}
	text := fmt.Sprintf("the rows of different keys could overwrite and delete each other in table %s: %s. Change %s; or, if no two keys "+
		"differ only in that respect, set the option '%s' = 'accept'", name, strings.Join(causes, "; "), strings.Join(changes, ", and "), InexactKeyOption)
	if k.fails {
		return &flow.Failure{Domain: flow.DomainUser, Message: text}
	}
	k.warned.Do(func() { log.Warn(text) })
	return nil
}

// LongKeyError returns the error for a key that exceeds its varchar column. The servers reject most such values, but silently
// remove excess white space, which would make the key equal to another.
func LongKeyError(column string, characters, limit int) error {
	return fmt.Errorf("the value of the key column %q has %d characters, including trailing spaces, but the column allows %d", column, characters, limit)
}

// Floating-point types preserve this many decimal digits.
const (
	float32Digits = 6
	float64Digits = 15
)

// inexact says how the column takes different values of a type for one, and which type would not. cause is "" if it does not.
func (c KeyColumn) inexact(from table.Type) (cause, exact string) {
	times := []table.Kind{table.Timestamp, table.Instant, table.TimeOfDay, table.Interval}
	dated := func(k table.Kind) bool { return k == table.Timestamp || k == table.Instant }
	to := c.Type.Kind
	switch {
	case from.Kind == table.Array && to == table.Array:
		c.Type = *c.Type.Element
		return c.inexact(*from.Element)
	case from.Kind == table.JSON && to == table.JSON:
		return "ignores white space and the order of keys", "text"
	case c.ExactString != "" && slices.Contains([]table.Kind{table.Text, table.Bytes, table.JSON}, from.Kind):
		return "ignores case, accents or trailing spaces", c.ExactString
	case to == 0, from.Kind == table.Text && to != table.Text && to != table.Bytes,
		dated(from.Kind) && (to == table.TimeOfDay || to == table.Interval), from.Kind == table.Interval && to == table.TimeOfDay:
		return "can convert different values of the type " + from.String() + " to one", "the type of the job's column"
	case slices.Contains(times, from.Kind) && (to == table.Date || slices.Contains(times, to) && c.TimeDigits < 6):
		return "rounds times", "a type with a precision of 6 digits"
	case rounds(from, c.Type):
		return "rounds values of the type " + from.String(), "the type of the job's column"
	}
	return "", ""
}

// rounds reports whether a numeric type rounds some values of another.
func rounds(from, to table.Type) bool {
	digits, numeric := map[table.Kind]int{table.Int16: 5, table.Int32: 10, table.Int64: 19, table.Decimal: from.Digits,
		table.Float32: 0, table.Float64: 0}[from.Kind]
	unbounded := digits == 0 // It can have any scale.
	switch to.Kind {
	case table.Int16, table.Int32, table.Int64:
		return numeric && (unbounded || from.Scale > 0)
	case table.Decimal:
		return numeric && to.Digits > 0 && (unbounded || from.Scale > to.Scale)
	case table.Float32:
		return numeric && from.Kind != table.Float32 && (unbounded || digits > float32Digits)
	case table.Float64:
		return numeric && from.Kind != table.Float32 && from.Kind != table.Float64 && (unbounded || digits > float64Digits)
	}
	return false
}
