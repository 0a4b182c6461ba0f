package eval

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// rowOf is what computes a row of a call whose arguments are not NULL.
func rowOf(e *logical.Call) (rowFunc, error) {
	switch e.Name {
	case "=", "<>", "<", "<=", ">", ">=":
		compare, is := ComparatorOf(e.Args[0].Type()), meets[e.Name]
		return func(a []*table.Vector, to *table.Vector, i int) error {
			to.Bools[i] = is(compare(a[0], i, a[1], i))
			return nil
		}, nil
	case "+", "-", "*", "/", "%", "^":
		if k := e.Args[0].Type().Kind; k >= table.Int16 && k <= table.Decimal && e.DataType.Kind >= table.Int16 && e.DataType.Kind <= table.Decimal {
			return computes(e), nil
		}
		return computesTimes(e), nil
	case "cast":
		return casts(e.Args[0].Type(), e.DataType), nil
	case "&", "|", "#", "<<", ">>":
		return bitwise(e.Name, e.DataType.Kind), nil
	case "#>", "#>>":
		return deep(e.Name == "#>>"), nil
	case "contains":
		if e.Args[0].Type().Kind == table.JSON {
			return contains, nil
		}
	case "to_jsonb":
		return func(a []*table.Vector, to *table.Vector, i int) (err error) {
			to.Texts[i], err = toJSON(e.Args[0].Type(), a[0], i)
			return err
		}, nil
	case "timezone":
		return zoned(e.Args[1].Type().Kind), nil
	case "length":
		if e.Args[0].Type().Kind == table.Bytes {
			return rowFuncs["octet_length"], nil
		}
	case "to_hex":
		if e.Args[0].Type().Kind == table.Int32 {
			return text(func(a []*table.Vector, i int) string { return strconv.FormatUint(uint64(uint32(a[0].Integers[i])), 16) }), nil
		}
	case "to_char":
		return toChar(e)
	case "to_date", "to_timestamp":
		if len(e.Args) == 2 {
			return fromChar(e), nil
		}
	case "->", "->>":
		return member(e.Name == "->>", e.Args[1].Type().Kind == table.Text), nil
	case "like", "ilike":
		return like(e)
	case "similar":
		return similar(e)
	case "regexp_like", "regexp_count", "regexp_substr", "regexp_match", "regexp_split_to_array", "regexp_replace":
		return expressions(e)
	case "date_trunc", "extract", "date_part":
		return ofUnit(e), nil
	case "date_format":
		return formats(e)
	case "regexp_extract":
		return extracts(e)
	}
	if f := rowFuncs[e.Name]; f != nil {
		return f, nil
	}
	if f := ofArray(e); f != nil {
		return f, nil
	}
	if f := numbers(e.Name, e.DataType.Kind); f != nil {
		return f, nil
	}
	return nil, fmt.Errorf("%s: %q has a plan and no program", e.At(), e.Name)
}

// numbers are functions of numbers, for each kind.
func numbers(name string, kind table.Kind) rowFunc {
	switch kind.Store() {
	case table.InIntegers:
		switch name {
		case "negative", "abs":
			return func(a []*table.Vector, to *table.Vector, i int) error {
				n := a[0].Integers[i]
				if name == "negative" || n < 0 {
					n = -n
				}
				if to.Integers[i] = n; !Fits(n, kind) || n == math.MinInt64 {
					return outOf(kind)
				}
				return nil
			}
		case "mod":
			return func(a []*table.Vector, to *table.Vector, i int) (err error) {
				to.Integers[i], _, err = IntegerOf("%", a[0].Integers[i], a[1].Integers[i])
				return err
			}
		}
	case table.InFloats:
		f := map[string]func(float64) float64{"negative": func(x float64) float64 { return -x }, "abs": math.Abs, "ceil": math.Ceil, "floor": math.Floor, "trunc": math.Trunc,
			"round": math.RoundToEven, "sqrt": math.Sqrt, "exp": math.Exp, "ln": math.Log, "sign": func(x float64) float64 {
				if x == 0 || x != x {
					return x
				}
				return math.Copysign(1, x)
			}}[name]
		if name == "power" {
			return func(a []*table.Vector, to *table.Vector, i int) (err error) {
				to.Floats[i], err = floatOf("^", a[0].Floats[i], a[1].Floats[i])
				return err
			}
		}
		if f == nil {
			return nil
		}
		return func(a []*table.Vector, to *table.Vector, i int) error {
			x := a[0].Floats[i]
			r := f(x)
			to.Floats[i] = r
			switch {
			case name == "ln" && x <= 0:
				return errors.New("there is a logarithm of numbers above zero only")
			case name == "sqrt" && x < 0:
				return errors.New("a negative number has no square root")
			case math.IsInf(r, 0) && !math.IsInf(x, 0):
				return outOf(kind)
			}
			return nil
		}
	case table.InNumbers:
		if name == "mod" {
			return func(a []*table.Vector, to *table.Vector, i int) (err error) {
				to.Numbers[i], err = a[0].Numbers[i].Remainder(a[1].Numbers[i])
				return err
			}
		}
		f := map[string]func(n table.Number, digits int32) (table.Number, error){
			"negative": func(n table.Number, _ int32) (table.Number, error) { return n.Negative(), nil },
			"abs": func(n table.Number, _ int32) (table.Number, error) {
				if n.Sign() < 0 {
					n = n.Negative()
				}
				return n, nil
			},
			"sign":  func(n table.Number, _ int32) (table.Number, error) { return table.NumberOf(int64(n.Sign())), nil },
			"ceil":  func(n table.Number, _ int32) (table.Number, error) { return n.Ceiling() },
			"floor": func(n table.Number, _ int32) (table.Number, error) { return n.Floor() },
			"round": table.Number.Round, "trunc": table.Number.Truncate,
		}[name]
		if f == nil {
			return nil
		}
		return func(a []*table.Vector, to *table.Vector, i int) (err error) {
			digits := int32(0)
			if len(a) > 1 {
				digits = int32(min(max(a[1].Integers[i], -100), 100))
			}
			to.Numbers[i], err = f(a[0].Numbers[i], digits)
			return err
		}
	case table.InIntervals:
		if name == "negative" {
			return func(a []*table.Vector, to *table.Vector, i int) error {
				s := a[0].Intervals[i]
				to.Intervals[i] = table.Span{Months: -s.Months, Days: -s.Days, Micros: -s.Micros}
				return nil
			}
		}
	}
	return nil
}

// text makes a rowFunc of a function that gives a text.
func text(f func(a []*table.Vector, i int) string) rowFunc {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		to.Texts[i] = f(a, i)
		return nil
	}
}

func count(f func(a []*table.Vector, i int) int) rowFunc {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		to.Integers[i] = int64(f(a, i))
		return nil
	}
}

// maxText is how long a text may become that a function makes longer.
const maxText = 256 << 20

var rowFuncs = map[string]rowFunc{
	"not": func(a []*table.Vector, to *table.Vector, i int) error {
		to.Bools[i] = !a[0].Bools[i]
		return nil
	},
	"||":     text(func(a []*table.Vector, i int) string { return a[0].Texts[i] + a[1].Texts[i] }),
	"lower":  text(func(a []*table.Vector, i int) string { return strings.ToLower(a[0].Texts[i]) }),
	"upper":  text(func(a []*table.Vector, i int) string { return strings.ToUpper(a[0].Texts[i]) }),
	"length": count(func(a []*table.Vector, i int) int { return utf8.RuneCountInString(a[0].Texts[i]) }),
	"count_char": count(func(a []*table.Vector, i int) int {
		if a[1].Texts[i] == "" {
			return 0
		}
		return strings.Count(a[0].Texts[i], a[1].Texts[i])
	}),
	"octet_length": count(func(a []*table.Vector, i int) int { return len(a[0].Texts[i]) }),
	"strpos": count(func(a []*table.Vector, i int) int {
		at := strings.Index(a[0].Texts[i], a[1].Texts[i])
		if at < 0 {
			return 0
		}
		return utf8.RuneCountInString(a[0].Texts[i][:at]) + 1
	}),
	"starts_with": func(a []*table.Vector, to *table.Vector, i int) error {
		to.Bools[i] = strings.HasPrefix(a[0].Texts[i], a[1].Texts[i])
		return nil
	},
	"reverse": text(func(a []*table.Vector, i int) string {
		r := []rune(a[0].Texts[i])
		for x, y := 0, len(r)-1; x < y; x, y = x+1, y-1 {
			r[x], r[y] = r[y], r[x]
		}
		return string(r)
	}),
	"replace": func(a []*table.Vector, to *table.Vector, i int) error {
		s, old, by := a[0].Texts[i], a[1].Texts[i], a[2].Texts[i]
		if old == "" {
			to.Texts[i] = s
			return nil
		}
		if n := strings.Count(s, old); len(s)+n*(len(by)-len(old)) > maxText {
			return errors.New("the text becomes too long")
		}
		to.Texts[i] = strings.ReplaceAll(s, old, by)
		return nil
	},
	"repeat": func(a []*table.Vector, to *table.Vector, i int) error {
		s, n := a[0].Texts[i], max(a[1].Integers[i], 0)
		if int64(len(s))*n > maxText {
			return errors.New("the text becomes too long")
		}
		to.Texts[i] = strings.Repeat(s, int(n))
		return nil
	},
	"left": text(func(a []*table.Vector, i int) string {
		s, n := a[0].Texts[i], a[1].Integers[i]
		if n < 0 {
			n = max(0, n+int64(utf8.RuneCountInString(s)))
		}
		return part(s, 0, n)
	}),
	"right": text(func(a []*table.Vector, i int) string {
		s, n := a[0].Texts[i], a[1].Integers[i]
		length := int64(utf8.RuneCountInString(s))
		if n < 0 {
			n = max(0, n+length)
		}
		return part(s, max(0, length-n), length)
	}),
	"substring": func(a []*table.Vector, to *table.Vector, i int) error {
		from := a[1].Integers[i] - 1
		end := int64(math.MaxInt64)
		if len(a) > 2 {
			if a[2].Integers[i] < 0 {
				return errors.New("substring has no negative length")
			}
			end = from + a[2].Integers[i]
		}
		to.Texts[i] = part(a[0].Texts[i], max(from, 0), max(end, 0))
		return nil
	},
	"split_part": func(a []*table.Vector, to *table.Vector, i int) error {
		s, by, n := a[0].Texts[i], a[1].Texts[i], a[2].Integers[i]
		if n == 0 {
			return errors.New("the parts of split_part are counted from 1, or from -1 backwards")
		}
		parts := []string{s}
		if by != "" {
			parts = strings.Split(s, by)
		}
		if n < 0 {
			n += int64(len(parts)) + 1
		}
		to.Texts[i] = ""
		if n >= 1 && n <= int64(len(parts)) {
			to.Texts[i] = parts[n-1]
		}
		return nil
	},
	// Flink's: from 0 on, and NULL where there is no such part.
	"split_index": func(a []*table.Vector, to *table.Vector, i int) error {
		s, by, n := a[0].Texts[i], a[1].Texts[i], a[2].Integers[i]
		for ; n > 0 && by != ""; n-- {
			_, rest, found := strings.Cut(s, by)
			if s = rest; !found {
				to.SetNull(i, len(to.Texts))
				return nil
			}
		}
		if n < 0 || by == "" {
			to.SetNull(i, len(to.Texts))
			return nil
		}
		to.Texts[i], _, _ = strings.Cut(s, by)
		return nil
	},
	"btrim": text(func(a []*table.Vector, i int) string { return strings.Trim(a[0].Texts[i], blanks(a, i)) }),
	"ltrim": text(func(a []*table.Vector, i int) string { return strings.TrimLeft(a[0].Texts[i], blanks(a, i)) }),
	"rtrim": text(func(a []*table.Vector, i int) string { return strings.TrimRight(a[0].Texts[i], blanks(a, i)) }),
	"to_timestamp": func(a []*table.Vector, to *table.Vector, i int) error {
		micros := math.RoundToEven(a[0].Floats[i] * 1e6)
		if to.Integers[i] = int64(micros); !(math.Abs(micros) < 9e18) {
			return outOf(table.Instant)
		}
		return nil
	},
}

func blanks(a []*table.Vector, i int) string {
	if len(a) > 1 {
		return a[1].Texts[i]
	}
	return " "
}

// part are the characters [from, to) of a text.
func part(s string, from, to int64) string {
	if from >= to {
		return ""
	}
	begin, n := len(s), int64(0)
	for at := range s {
		if n == from {
			begin = at
		}
		if n == to {
			return s[begin:at]
		}
		n++
	}
	return s[begin:]
}
