package function

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// numberFormat is a parsed to_char pattern for numbers.
type numberFormat struct {
	integerDigits, fractionDigits []byte // 9, 0 and commas, before and after the decimal point
	point, fillMode               bool
	sign                          string // S, MI, PL or SG; empty for a minus before the first digit
	trailingSign                  bool   // the sign follows the number
	text                          string // follows the number
}

func parseNumberFormat(pattern string) (*numberFormat, error) {
	f := &numberFormat{}
	for s := strings.ToUpper(pattern); s != ""; {
		switch {
		case strings.HasPrefix(s, "FM"):
			f.fillMode = true
			s = s[2:]
			continue
		case strings.HasPrefix(s, "MI"), strings.HasPrefix(s, "PL"), strings.HasPrefix(s, "SG"):
			f.sign = s[:2]
			f.trailingSign = len(f.integerDigits) > 0
			s = s[2:]
			continue
		case s[0] == 'S':
			f.sign = "S"
			f.trailingSign = len(f.integerDigits) > 0
		case s[0] == '.' || s[0] == 'D':
			if f.point {
				return nil, fmt.Errorf("has two decimal points")
			}
			f.point = true
		case s[0] == ',' || s[0] == 'G':
			f.integerDigits = append(f.integerDigits, ',')
		case s[0] == '9' || s[0] == '0':
			if f.point {
				f.fractionDigits = append(f.fractionDigits, s[0])
			} else {
				f.integerDigits = append(f.integerDigits, s[0])
			}
		case s[0] == ' ' || s[0] == '%':
			f.text += s[:1]
		default:
			return nil, fmt.Errorf("has %q, which is not supported for numbers: "+
				"use 9, 0, the decimal point, the comma, FM, S, MI, PL or SG", s[:1])
		}
		s = s[1:]
	}
	return f, nil
}

func (f *numberFormat) write(n table.Number) (string, error) {
	n, err := n.Round(int32(len(f.fractionDigits)))
	if err != nil {
		return "", err
	}
	negative := n.Sign() < 0
	whole, parts, _ := strings.Cut(strings.TrimPrefix(n.String(), "-"), ".")
	room := len(f.integerDigits) - strings.Count(string(f.integerDigits), ",")
	over := len(strings.TrimLeft(whole, "0")) > room
	if whole == "0" && (len(f.fractionDigits) > 0 || room == 0) {
		whole = ""
	}
	var out []byte // from right to left
	digits := whole
	zeros := slices.Index(f.integerDigits, '0')
	for i := len(f.integerDigits) - 1; i >= 0; i-- {
		switch c := f.integerDigits[i]; {
		case c == ',':
			if digits != "" || zeros >= 0 && zeros < i {
				out = append(out, ',')
			} else if !f.fillMode {
				out = append(out, ' ')
			}
		case over:
			out = append(out, '#')
		case digits != "":
			out = append(out, digits[len(digits)-1])
			digits = digits[:len(digits)-1]
		case zeros >= 0 && zeros <= i:
			out = append(out, '0')
		case !f.fillMode:
			out = append(out, ' ')
		}
	}
	slices.Reverse(out)
	s := string(out)
	if f.point {
		if over {
			parts = strings.Repeat("#", len(f.fractionDigits))
		} else if f.fillMode {
			least := slices.Index(f.fractionDigits, '0') // trailing zeros are kept up to the pattern's last 0
			for i, c := range f.fractionDigits {
				if c == '0' {
					least = i
				}
			}
			for len(parts) > least+1 && strings.HasSuffix(parts, "0") {
				parts = parts[:len(parts)-1]
			}
		}
		s += "." + parts
		if s == "." && room > 0 {
			s = "0."
		}
	}
	mark := ""
	switch {
	case f.sign == "S" || f.sign == "SG":
		mark = map[bool]string{true: "-", false: "+"}[negative]
	case f.sign == "PL":
		mark = map[bool]string{true: " ", false: "+"}[negative]
	case negative:
		mark = "-"
	case !f.fillMode:
		mark = " "
	}
	if f.trailingSign {
		if f.fillMode {
			mark = strings.TrimSpace(mark)
		}
		return s + mark + f.text, nil
	}
	if f.sign != "" && f.sign != "S" { // the sign has a fixed position
		return mark + s + f.text, nil
	}
	trimmed := strings.TrimLeft(s, " ")
	return s[:len(s)-len(trimmed)] + mark + trimmed + f.text, nil
}

// toNumber implements to_number. Where PostgreSQL would drop the digits that the format has no room for, it fails.
func toNumber(e *Call) (Kernel, error) {
	format := strings.ToUpper(e.Args[1].Value.Texts[0])
	plain := strings.NewReplacer("FM", "", "MI", "", "PL", "", "SG", "", "S", "", "L", "", "$", "", "%", "", " ", "", "G", "", ",", "",
		"D", ".", "0", "9").Replace(format)
	whole, fraction, _ := strings.Cut(plain, ".")
	if plain == "" || strings.Trim(whole+fraction, "9") != "" {
		return nil, parse.Errorf(e.Args[1].Place, format, "is not a supported format").Instead("use 9, 0, D or the point, G or the comma, L and S")
	}
	grouped := strings.ContainsAny(strings.ReplaceAll(format, "SG", ""), "G,")
	return func(a []*table.Vector, to *table.Vector, i int) (err error) {
		digits := strings.Map(func(r rune) rune {
			if r == ',' && grouped || r == '%' || r == '+' || unicode.IsSpace(r) || unicode.Is(unicode.Sc, r) {
				return -1
			}
			return r
		}, a[0].Texts[i])
		if unsigned, negative := strings.CutSuffix(digits, "-"); negative {
			digits = "-" + unsigned
		}
		before, after, _ := strings.Cut(strings.TrimPrefix(digits, "-"), ".")
		if to.Numbers[i], err = table.ParseNumber(digits); err != nil || len(before) > len(whole) || len(after) > len(fraction) {
			return fmt.Errorf("%.40q does not match the format %q", a[0].Texts[i], format)
		}
		return nil
	}, nil
}
