package function

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

var stringFunctions = []Function{
	{Name: "lower", Signatures: "text → text", New: infallible(changeCase)},
	{Name: "upper", Signatures: "text → text", New: infallible(changeCase)},
	{Name: "initcap", Signatures: "text → text", Kernel: text(func(a []*table.Vector, i int) string { return initcap(a[0].Texts[i]) })},
	{Name: "length", Aliases: "char_length character_length", Signatures: "text → integer; bytea → integer", New: length},
	{Name: "octet_length", Signatures: "text → integer; bytea → integer", Kernel: octetLength},
	{Name: "bit_length", Signatures: "text → integer", Kernel: count(func(a []*table.Vector, i int) int { return 8 * len(a[0].Texts[i]) })},
	{Name: "reverse", Signatures: "text → text", Kernel: text(func(a []*table.Vector, i int) string {
		r := []rune(a[0].Texts[i])
		for x, y := 0, len(r)-1; x < y; x, y = x+1, y-1 {
			r[x], r[y] = r[y], r[x]
		}
		return string(r)
	})},
	{Name: "substring", Aliases: "substr", Signatures: "text integer ?integer → text",
		Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
			from := a[1].Integers[i] - 1
			end := int64(math.MaxInt64)
			if len(a) > 2 {
				if a[2].Integers[i] < 0 {
					return errors.New("the length of a substring must not be negative")
				}
				end = from + a[2].Integers[i]
			}
			to.Texts[i] = runeSlice(a[0].Texts[i], max(from, 0), max(end, 0))
			return nil
		}},
	{Name: "left", Signatures: "text integer → text", Kernel: text(func(a []*table.Vector, i int) string {
		s, n := a[0].Texts[i], a[1].Integers[i]
		if n < 0 {
			n = max(0, n+int64(runeCount(s)))
		}
		return runeSlice(s, 0, n)
	})},
	{Name: "right", Signatures: "text integer → text", Kernel: text(func(a []*table.Vector, i int) string {
		s, n := a[0].Texts[i], a[1].Integers[i]
		length := int64(runeCount(s))
		if n < 0 {
			n = max(0, n+length)
		}
		return runeSlice(s, max(0, length-n), length)
	})},
	{Name: "repeat", Signatures: "text integer → text", Expands: true, Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		s, n := a[0].Texts[i], max(a[1].Integers[i], 0)
		if int64(len(s))*n > MaxString {
			return errors.New("the result would be longer than 256 MiB")
		}
		to.Texts[i] = strings.Repeat(s, int(n))
		return nil
	}},
	{Name: "replace", Signatures: "text text text → text", Expands: true, New: infallible(replace)},
	{Name: "translate", Signatures: "text text text → text", Kernel: text(func(a []*table.Vector, i int) string {
		from, to := []rune(a[1].Texts[i]), []rune(a[2].Texts[i])
		return strings.Map(func(r rune) rune {
			for j, f := range from {
				switch {
				case r != f:
				case j < len(to):
					return to[j]
				default:
					return -1
				}
			}
			return r
		}, a[0].Texts[i])
	})},
	{Name: "overlay", Signatures: "text text integer ?integer → text", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		s := a[0].Texts[i]
		by := a[1].Texts[i]
		from := a[2].Integers[i]
		length := int64(runeCount(by))
		if len(a) > 3 {
			length = a[3].Integers[i]
		}
		if from < 1 {
			return errors.New("the start position of overlay must be at least 1")
		}
		to.Texts[i] = runeSlice(s, 0, from-1) + by + runeSlice(s, max(from-1+length, 0), math.MaxInt64)
		return nil
	}},
	{Name: "strpos", Signatures: "text text → integer", Kernel: count(func(a []*table.Vector, i int) int {
		at := strings.Index(a[0].Texts[i], a[1].Texts[i])
		if at < 0 {
			return 0
		}
		return runeCount(a[0].Texts[i][:at]) + 1
	})},
	{Name: "starts_with", Signatures: "text text → boolean", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		to.Bools[i] = strings.HasPrefix(a[0].Texts[i], a[1].Texts[i])
		return nil
	}},
	{Name: "split_part", Signatures: "text text integer → text", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		s := a[0].Texts[i]
		by := a[1].Texts[i]
		n := a[2].Integers[i]
		if n == 0 {
			return errors.New("the field number of split_part must not be 0: count from 1, or from -1 at the end")
		}
		to.Texts[i] = splitPart(s, by, n)
		return nil
	}},
	{Name: "split_index", Signatures: "text text integer → text", Result: Nullable,
		Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
			s := a[0].Texts[i]
			by := a[1].Texts[i]
			n := a[2].Integers[i]
			for ; n > 0 && by != ""; n-- {
				_, rest, found := strings.Cut(s, by)
				s = rest
				if !found {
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
		}},
	{Name: "count_char", Signatures: "text text → bigint", Kernel: count(func(a []*table.Vector, i int) int {
		if a[1].Texts[i] == "" {
			return 0
		}
		return strings.Count(a[0].Texts[i], a[1].Texts[i])
	})},
	{Name: "btrim", Aliases: "trim", Signatures: "text ?text → text",
		Kernel: text(func(a []*table.Vector, i int) string { return strings.Trim(a[0].Texts[i], trimCharacters(a, i)) })},
	{Name: "ltrim", Signatures: "text ?text → text",
		Kernel: text(func(a []*table.Vector, i int) string { return strings.TrimLeft(a[0].Texts[i], trimCharacters(a, i)) })},
	{Name: "rtrim", Signatures: "text ?text → text",
		Kernel: text(func(a []*table.Vector, i int) string { return strings.TrimRight(a[0].Texts[i], trimCharacters(a, i)) })},
	{Name: "lpad", Signatures: "text integer ?text → text", Expands: true, New: infallible(pad)},
	{Name: "rpad", Signatures: "text integer ?text → text", Expands: true, New: infallible(pad)},
	{Name: "ascii", Signatures: "text → integer", Kernel: count(func(a []*table.Vector, i int) int { return firstRune(a[0].Texts[i]) })},
	{Name: "chr", Signatures: "integer → text", Kernel: func(a []*table.Vector, to *table.Vector, i int) error {
		n := a[0].Integers[i]
		if n <= 0 || n > utf8.MaxRune || !utf8.ValidRune(rune(n)) {
			return fmt.Errorf("%d is not the code point of a character", n)
		}
		to.Texts[i] = string(rune(n))
		return nil
	}},
	{Name: "quote_ident", Signatures: "text → text",
		Kernel: text(func(a []*table.Vector, i int) string { return quoteIdentifier(a[0].Texts[i]) })},
	{Name: "quote_literal", Signatures: "text → text",
		Kernel: text(func(a []*table.Vector, i int) string { return quoteLiteral(a[0].Texts[i]) })},
	{Name: "concat", Typing: Variadic, CalledOnNull: true, Result: NotNull, New: infallible(concat)},
	{Name: "concat_ws", Typing: Variadic, CalledOnNull: true, New: infallible(concatWithSeparator)},
	{Name: "format", Typing: Variadic, CalledOnNull: true, Kernel: format},
}

var octetLength = count(func(a []*table.Vector, i int) int { return len(a[0].Texts[i]) })

func length(e *Call) (Kernel, error) {
	if e.Args[0].Type().Kind == table.Bytes {
		return octetLength, nil
	}
	return count(func(a []*table.Vector, i int) int { return runeCount(a[0].Texts[i]) }), nil
}

// format substitutes arguments for %s, %I (an identifier) and %L (a quoted literal).
func format(all []*table.Vector, to *table.Vector, i int) error {
	if all[0].Null(i) {
		setNull(to, i)
		return nil
	}
	s, next := all[0].Texts[i], 1
	var b strings.Builder
	for len(s) > 0 {
		before, after, found := strings.Cut(s, "%")
		b.WriteString(before)
		if !found {
			break
		}
		if s = after; s == "" {
			return errors.New("the format string ends with %: write %% for a percent sign")
		}
		at, digits := 0, 0
		for digits < len(s) && s[digits] >= '0' && s[digits] <= '9' && digits < 6 {
			at = at*10 + int(s[digits]-'0')
			digits++
		}
		if digits > 0 && digits < len(s) && s[digits] == '$' {
			s = s[digits+1:]
			next = at
		}
		if s == "" {
			return errors.New("the format string ends with %: write %% for a percent sign")
		}
		c := s[0]
		s = s[1:]
		if c == '%' {
			b.WriteByte('%')
			continue
		}
		if !strings.ContainsRune("sIL", rune(c)) {
			return fmt.Errorf("%%%c is not a format specifier: use %%s, %%I, %%L or %%%%", c)
		}
		if next < 1 || next >= len(all) {
			return fmt.Errorf("format has no argument %d", next)
		}
		v := all[next]
		next++
		switch null := v.Null(i); {
		case c == 'L' && null:
			b.WriteString("NULL")
		case c == 'I' && null:
			return errors.New("format cannot write NULL as an identifier")
		case null:
		case c == 's':
			b.WriteString(v.Texts[i])
		case c == 'I':
			b.WriteString(quoteIdentifier(v.Texts[i]))
		default:
			b.WriteString(quoteLiteral(v.Texts[i]))
		}
	}
	to.Texts[i] = b.String()
	return nil
}
func trimCharacters(a []*table.Vector, i int) string {
	if len(a) > 1 {
		return a[1].Texts[i]
	}
	return " "
}

// runeSlice returns the characters [from, to) of s.
func runeSlice(s string, from, to int64) string {
	if from >= to {
		return ""
	}
	if head := s[:min(to, int64(len(s)))]; isASCII(head) {
		return head[min(from, int64(len(head))):]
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

// MaxString is the greatest length in bytes of a string that a function expands.
const MaxString = 256 << 20

var errTooLong = errors.New("the result would be longer than 256 MiB")

// quoteLiteral returns s as a string literal.
func quoteLiteral(s string) string {
	s = strings.ReplaceAll(s, "'", "''")
	if strings.Contains(s, `\`) { // some servers treat a backslash as an escape
		return "E'" + strings.ReplaceAll(s, `\`, `\\`) + "'"
	}
	return "'" + s + "'"
}

// quoteIdentifier returns s as an identifier, in quotes if it needs them.
func quoteIdentifier(s string) string {
	if s != "" && strings.IndexFunc(s, func(r rune) bool { return r != '_' && (r < 'a' || r > 'z') && (r < '0' || r > '9') }) < 0 &&
		s[0] > '9' && !parse.Reserved(s) {
		return s
	}
	return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
}

func firstRune(s string) int {
	if s == "" {
		return 0
	}
	r, _ := utf8.DecodeRuneInString(s)
	return int(r)
}

// initcap converts the first letter of each word to upper case, and the others to lower case.
func initcap(s string) string {
	within := false
	return strings.Map(func(r rune) rune {
		first := !within
		within = unicode.IsLetter(r) || unicode.IsDigit(r)
		if first {
			return unicode.ToUpper(r)
		}
		return unicode.ToLower(r)
	}, s)
}
