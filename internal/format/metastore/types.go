package metastore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/table"
)

// kinds has Hive's primitive types, without their parameters.
var kinds = map[string]table.Kind{"boolean": table.Bool, "tinyint": table.Int16, "smallint": table.Int16, "int": table.Int32,
	"integer": table.Int32, "bigint": table.Int64, "float": table.Float32, "double": table.Float64, "double precision": table.Float64,
	"string": table.Text, "varchar": table.Text, "char": table.Text, "binary": table.Bytes, "date": table.Date,
	"timestamp": table.Timestamp, "timestamp with local time zone": table.Instant}

// typeNames are types that Hive 2 knows too.
var typeNames = map[table.Kind]string{table.Bool: "boolean", table.Int16: "smallint", table.Int32: "int", table.Int64: "bigint",
	table.Float32: "float", table.Float64: "double", table.Bytes: "binary", table.Date: "date", table.Timestamp: "timestamp",
	table.Instant: "timestamp"}

// ParseType returns the SQL type of a Hive type such as map<string,decimal(9,2)>. It has no kind if there is none, as for
// uniontype.
func ParseType(text string) table.Type { return parseType(text, 0) }

func parseType(text string, depth int) table.Type {
	text = strings.TrimSpace(text)
	at := strings.IndexAny(text+"(", "<(")
	name := strings.ToLower(strings.TrimSpace(text[:at]))
	arguments := splitArguments(text[at:])
	switch {
	case depth > maxDepth:
		return table.Type{}
	case name == "decimal":
		t := table.Type{Kind: table.Decimal, Digits: 10}
		_, _ = fmt.Sscan(strings.Join(arguments, " "), &t.Digits, &t.Scale) // Both are optional.
		if t.Digits < 1 || t.Digits > table.MaxDigits || t.Scale < 0 || t.Scale > t.Digits {
			return table.Type{}
		}
		return t
	case name != "array" && name != "map" && name != "struct":
		return kinds[name].Of()
	}
	parts := make([]table.Column, len(arguments))
	for i, a := range arguments {
		if name == "struct" {
			parts[i].Name, a, _ = strings.Cut(a, ":")
		}
		parts[i] = table.Column{Name: strings.Trim(parts[i].Name, " `"), Type: parseType(a, depth+1), Optional: true}
	}
	switch {
	case len(parts) == 0 || slices.ContainsFunc(parts, func(c table.Column) bool { return c.Type.Kind == 0 }):
	case name == "struct":
		return table.RowOf(parts...)
	case name == "array" && len(parts) == 1:
		return table.ListOf(parts[0].Type)
	case name == "map" && len(parts) == 2 && parts[0].Type.Kind < table.Array:
		return table.MapOf(parts[0].Type, parts[1].Type)
	}
	return table.Type{}
}

// splitArguments returns the items of a list in brackets, or nil if the brackets do not match.
func splitArguments(text string) (all []string) {
	depth, from := 0, 1
	for i, c := range text {
		switch c {
		case '<', '(':
			depth++
		case '>', ')':
			depth--
			if depth == 0 && i == len(text)-1 {
				return append(all, text[from:i])
			}
		case ',':
			if depth == 1 {
				all = append(all, text[from:i])
				from = i + 1
			}
		}
	}
	return nil
}

// TypeName returns the Hive type of a SQL type, which is string if Hive has no counterpart.
func TypeName(t table.Type) string {
	switch {
	case t.Kind == table.Decimal && t.Digits > 0:
		return fmt.Sprintf("decimal(%d,%d)", t.Digits, t.Scale)
	case t.Kind == table.Array:
		return "array<" + TypeName(t.Item()) + ">"
	case t.IsMap():
		return "map<" + TypeName(*t.Shape.Key) + "," + TypeName(*t.Shape.Value) + ">"
	case t.IsRow():
		fields := make([]string, len(t.Shape.Fields))
		for i, f := range t.Shape.Fields {
			fields[i] = strings.ToLower(f.Name) + ":" + TypeName(f.Type)
		}
		return "struct<" + strings.Join(fields, ",") + ">"
	case typeNames[t.Kind] != "":
		return typeNames[t.Kind]
	}
	return "string"
}
