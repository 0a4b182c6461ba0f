package function

import (
	"strings"

	"github.com/weirflow/weir/table"
)

// Signature is one overload of a function.
type Signature struct {
	// Args are the types of the arguments. A type without a kind accepts any argument.
	Args []table.Type
	// Optional is how many of the last arguments may be omitted.
	Optional int
	Result   table.Type
}

var kinds = map[string]table.Kind{
	"any": 0, "boolean": table.Bool, "smallint": table.Int16, "integer": table.Int32, "bigint": table.Int64, "real": table.Float32,
	"double": table.Float64, "numeric": table.Decimal, "text": table.Text, "bytea": table.Bytes, "date": table.Date,
	"time": table.TimeOfDay, "timestamp": table.Timestamp, "timestamptz": table.Instant, "interval": table.Interval, "jsonb": table.JSON,
}

// TypeNamed returns the type that a word of a signature names.
func TypeNamed(name string) table.Type {
	if element, ok := strings.CutSuffix(name, "[]"); ok {
		return table.ArrayOf(TypeNamed(element))
	}
	if name == "map" {
		return table.MapOf(table.Text.Of(), table.Text.Of())
	}
	kind, ok := kinds[name]
	if !ok {
		panic("function: a signature has the unknown type " + name)
	}
	return kind.Of()
}

// Words splits one signature into the names of its argument types and of its result type.
func Words(signature string) (args []string, optional int, result string) {
	left, result, _ := strings.Cut(signature, "→")
	return strings.Fields(strings.ReplaceAll(left, "?", "")), strings.Count(left, "?"), strings.TrimSpace(result)
}

func parseSignatures(text string) (all []Signature) {
	for one := range strings.SplitSeq(text, ";") {
		args, optional, result := Words(one)
		s := Signature{Optional: optional, Result: TypeNamed(result)}
		for _, a := range args {
			s.Args = append(s.Args, TypeNamed(a))
		}
		all = append(all, s)
	}
	return all
}

// String returns the argument list, with optional arguments in brackets.
func (s Signature) String() string {
	var b strings.Builder
	b.WriteString("(")
	for i, t := range s.Args {
		if i >= len(s.Args)-s.Optional {
			b.WriteString("[")
		}
		if i > 0 {
			b.WriteString(", ")
		}
		if t.Kind == 0 {
			b.WriteString("any")
		} else {
			b.WriteString(t.String())
		}
	}
	return b.String() + strings.Repeat("]", s.Optional) + ")"
}
