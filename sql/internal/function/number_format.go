package function

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirflow/weir/table"
)

// numberFormat is a parsed to_char pattern for numbers.
type numberFormat struct {
	whole, parts []byte // 9, 0 and commas, before and after the decimal point
	point, plain bool
	sign         string // S, MI, PL or SG; empty for a minus before the first digit
	behind       bool   // the sign follows the number
	text         string // follows the number
}

func parseNumberFormat(pattern string) (*numberFormat, error) {
	f := &numberFormat{}
	for s := strings.ToUpper(pattern); s != ""; {
		switch {
		case strings.HasPrefix(s, "FM"):
			f.plain, s = true, s[2:]
			continue
		case strings.HasPrefix(s, "MI"), strings.HasPrefix(s, "PL"), strings.HasPrefix(s, "SG"):
			f.sign, f.behind, s = s[:2], len(f.whole) > 0, s[2:]
			continue
		case s[0] == 'S':
			f.sign, f.behind = "S", len(f.whole) > 0
		case s[0] == '.' || s[0] == 'D':
			if f.point {
				return nil, fmt.Errorf("has two decimal points")
			}
			f.point = true
		case s[0] == ',' || s[0] == 'G':
			f.whole = append(f.whole, ',')
		case s[0] == '9' || s[0] == '0':
			if f.point {
				f.parts = append(f.parts, s[0])
			} else {
				f.whole = append(f.whole, s[0])
			}
		case s[0] == ' ' || s[0] == '%':
			f.text += s[:1]
		default:
			return nil, fmt.Errorf("has %q, which is not supported for numbers: use 9, 0, the decimal point, the comma, FM, S, MI, PL or SG", s[:1])
		}
		s = s[1:]
	}
	return f, nil
}

func (f *numberFormat) write(n table.Number) (string, error) {
	n, err := n.Round(int32(len(f.parts)))
	if err != nil {
		return "", err
	}
	negative := n.Sign() < 0
	whole, parts, _ := strings.Cut(strings.TrimPrefix(n.String(), "-"), ".")
	room := len(f.whole) - strings.Count(string(f.whole), ",")
	over := len(strings.TrimLeft(whole, "0")) > room
	if whole == "0" && (len(f.parts) > 0 || room == 0) {
		whole = ""
	}
	var out []byte // from right to left
	digits, zeros := whole, slices.Index(f.whole, '0')
	for i := len(f.whole) - 1; i >= 0; i-- {
		switch c := f.whole[i]; {
		case c == ',':
			if digits != "" || zeros >= 0 && zeros < i {
				out = append(out, ',')
			} else if !f.plain {
				out = append(out, ' ')
			}
		case over:
			out = append(out, '#')
		case digits != "":
			out = append(out, digits[len(digits)-1])
			digits = digits[:len(digits)-1]
		case zeros >= 0 && zeros <= i:
			out = append(out, '0')
		case !f.plain:
			out = append(out, ' ')
		}
	}
	slices.Reverse(out)
	s := string(out)
	if f.point {
		if over {
			parts = strings.Repeat("#", len(f.parts))
		} else if f.plain {
			least := slices.Index(f.parts, '0') // trailing zeros are kept up to the pattern's last 0
			for i, c := range f.parts {
				if c == '0' {
					least = i
				}
			}
			for len(parts) > least+1 && strings.HasSuffix(parts, "0") {
				parts = parts[:len(parts)-1]
			}
		}
		s += "." + parts
	}
	mark := ""
	switch {
	case f.sign == "S" || f.sign == "SG":
		mark = map[bool]string{true: "-", false: "+"}[negative]
	case f.sign == "PL":
		mark = map[bool]string{true: " ", false: "+"}[negative]
	case negative:
		mark = "-"
	case !f.plain:
		mark = " "
	}
	if f.behind {
		if f.plain {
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
