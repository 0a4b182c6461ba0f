package logical

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/table"
)

// A node's description is one word for its kind, followed by its arguments. EXPLAIN replaces the first word with the
// kind of the physical operator. No id is derived from a description.

// argument returns " name=[list]", or "" if the list is empty.
func argument(name, list string) string {
	if list == "" {
		return ""
	}
	return " " + name + "=[" + list + "]"
}

// ColumnNames formats some of the given columns as column references are formatted.
func ColumnNames(all []table.Column, columns []int) string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = fmt.Sprintf("%s#%d", DisplayName(all[c].Name), c)
	}
	return strings.Join(names, ", ")
}

func columnArgument(name string, input Node, columns ...int) string {
	return argument(name, ColumnNames(input.Columns(), columns))
}

func durationArgument(name string, microseconds int64) string {
	if d := time.Duration(microseconds) * time.Microsecond; d.Microseconds() == microseconds {
		return " " + name + "=" + d.String()
	}
	return fmt.Sprintf(" %s=%ds", name, microseconds/1e6) // A Duration ends at 292 years.
}

func orderArgument(input Node, keys []SortKey) string {
	columns := input.Columns()
	parts := make([]string, len(keys))
	for i, k := range keys {
		parts[i] = ColumnNames(columns, []int{k.Column})
		if k.Descending {
			parts[i] += " desc"
		}
		switch {
		case k.NullsFirst && !k.Descending:
			parts[i] += " nulls first"
		case !k.NullsFirst && k.Descending:
			parts[i] += " nulls last"
		}
	}
	return argument("order", strings.Join(parts, ", "))
}

// closesArgument lists the keys on which an operator closes. name formats a key.
func closesArgument(keys []WatermarkKey, name func(key int) string) string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = name(k.Key)
	}
	return argument("closes", strings.Join(names, ", "))
}

// flag returns " name" if set is true, and "" otherwise.
func flag(name string, set bool) string {
	if !set {
		return ""
	}
	return " " + name
}
