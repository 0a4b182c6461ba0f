package eval

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/bits"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/table"
)

var errLong = errors.New("the text becomes too long")

func init() {
	for name, f := range map[string]rowFunc{
		"initcap":    text(func(a []*table.Vector, i int) string { return initials(a[0].Texts[i]) }),
		"bit_length": count(func(a []*table.Vector, i int) int { return 8 * len(a[0].Texts[i]) }),
		"ascii":      count(func(a []*table.Vector, i int) int { return firstRune(a[0].Texts[i]) }),
		"md5": text(func(a []*table.Vector, i int) string {
			sum := md5.Sum([]byte(a[0].Texts[i]))
			return hex.EncodeToString(sum[:])
		}),
		"sha256": text(func(a []*table.Vector, i int) string {
			sum := sha256.Sum256([]byte(a[0].Texts[i]))
			return string(sum[:])
		}),
		"quote_literal": text(func(a []*table.Vector, i int) string { return quoted(a[0].Texts[i]) }),
		"quote_ident":   text(func(a []*table.Vector, i int) string { return named(a[0].Texts[i]) }),
		"to_hex":        text(func(a []*table.Vector, i int) string { return fmt.Sprintf("%x", uint64(a[0].Integers[i])) }),
		"chr": func(a []*table.Vector, to *table.Vector, i int) error {
			n := a[0].Integers[i]
			if n <= 0 || n > utf8.MaxRune || !utf8.ValidRune(rune(n)) {
				return fmt.Errorf("there is no character %d", n)
			}
			to.Texts[i] = string(rune(n))
			return nil
		},
		"translate": text(func(a []*table.Vector, i int) string {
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
		}),
		"overlay": func(a []*table.Vector, to *table.Vector, i int) error {
			s, by, from := a[0].Texts[i], a[1].Texts[i], a[2].Integers[i]
			length := int64(utf8.RuneCountInString(by))
			if len(a) > 3 {
				length = a[3].Integers[i]
			}
			if from < 1 {
				return errors.New("overlay counts characters from 1 on")
			}
			to.Texts[i] = part(s, 0, from-1) + by + part(s, max(from-1+length, 0), math.MaxInt64)
			return nil
		},
		"lpad": pad(true), "rpad": pad(false),
		"encode": func(a []*table.Vector, to *table.Vector, i int) error {
			switch b := []byte(a[0].Texts[i]); strings.ToLower(a[1].Texts[i]) {
			case "hex":
				to.Texts[i] = hex.EncodeToString(b)
			case "base64":
				s := base64.StdEncoding.EncodeToString(b)
				for len(s) > 76 { // as PostgreSQL breaks its lines
					to.Texts[i], s = to.Texts[i]+s[:76]+"\n", s[76:]
				}
				to.Texts[i] += s
			case "escape":
				var out strings.Builder
				for _, c := range b {
					switch {
					case c == '\\':
						out.WriteString(`\\`)
					case c == 0 || c >= 0x80:
						fmt.Fprintf(&out, `\%03o`, c)
					default:
						out.WriteByte(c)
					}
				}
				to.Texts[i] = out.String()
			default:
				return errForm(a[1].Texts[i])
			}
			return nil
		},
		"decode": func(a []*table.Vector, to *table.Vector, i int) (err error) {
			var b []byte
			switch s := a[0].Texts[i]; strings.ToLower(a[1].Texts[i]) {
			case "hex":
				b, err = hex.DecodeString(s)
			case "base64":
				b, err = base64.StdEncoding.DecodeString(strings.Join(strings.Fields(s), ""))
			case "escape":
				b, err = unescaped(s)
			default:
				err = errForm(a[1].Texts[i])
			}
			to.Texts[i] = string(b)
			return err
		},
		"convert_from": func(a []*table.Vector, to *table.Vector, i int) error {
			if to.Texts[i] = a[0].Texts[i]; !utf8.ValidString(to.Texts[i]) {
				return errors.New("the bytes are no text in UTF-8")
			}
			return charset(a[1].Texts[i])
		},
		"convert_to": func(a []*table.Vector, to *table.Vector, i int) error {
			to.Texts[i] = a[0].Texts[i]
			return charset(a[1].Texts[i])
		},
	} {
		rowFuncs[name] = f
	}
	sum := func(table32 *crc32.Table) rowFunc {
		return func(a []*table.Vector, to *table.Vector, i int) error {
			to.Integers[i] = int64(crc32.Checksum([]byte(a[0].Texts[i]), table32))
			return nil
		}
	}
	rowFuncs["crc32"], rowFuncs["crc32c"] = sum(crc32.IEEETable), sum(crc32.MakeTable(crc32.Castagnoli))
	rowFuncs["bit_count"] = count(func(a []*table.Vector, i int) int {
		n := 0
		for _, b := range []byte(a[0].Texts[i]) {
			n += bits.OnesCount8(b)
		}
		return n
	})
	for _, name := range []string{"get_byte", "set_byte", "get_bit", "set_bit"} {
		rowFuncs[name] = bytesAt(strings.HasSuffix(name, "bit"), strings.HasPrefix(name, "set"))
	}
	special["concat_ws"], special["format"] = concatWith, format
}

// bytesAt reads or sets a byte, or a bit, of which the lowest of each byte comes first.
func bytesAt(bit, sets bool) rowFunc {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		b, at := []byte(a[0].Texts[i]), a[1].Integers[i]
		size, shift, mask := int64(len(b)), 0, byte(0xff)
		if bit {
			size, shift, mask = size*8, int(at&7), 1
		}
		if at < 0 || at >= size {
			return fmt.Errorf("there is no place %d: the bytes have 0 to %d", at, size-1)
		}
		if bit {
			at /= 8
		}
		if !sets {
			to.Integers[i] = int64(b[at] >> shift & mask)
			return nil
		}
		n := a[2].Integers[i]
		if bit && n != 0 && n != 1 {
			return fmt.Errorf("a bit is 0 or 1, and not %d", n)
		}
		b[at] = b[at]&^(mask<<shift) | byte(n)&mask<<shift
		to.Texts[i] = string(b)
		return nil
	}
}

// quoted is a text as SQL has it.
func quoted(s string) string {
	s = strings.ReplaceAll(s, "'", "''")
	if strings.Contains(s, `\`) { // which is an escape for some
		return "E'" + strings.ReplaceAll(s, `\`, `\\`) + "'"
	}
	return "'" + s + "'"
}

// named is a name as SQL has it: in quotes where it would be read as something else.
func named(s string) string {
	if s != "" && strings.IndexFunc(s, func(r rune) bool { return r != '_' && (r < 'a' || r > 'z') && (r < '0' || r > '9') }) < 0 && s[0] > '9' && !parse.Reserved(s) {
		return s
	}
	return `"` + strings.ReplaceAll(s, `"`, `""`) + `"`
}

func errForm(name string) error {
	return fmt.Errorf("%q is no form that is known: there are hex, base64 and escape", name)
}

func charset(name string) error {
	if n := strings.ToLower(strings.ReplaceAll(name, "-", "")); n != "utf8" {
		return fmt.Errorf("%q is no encoding that is supported: write 'UTF8'", name)
	}
	return nil
}

// unescaped reads bytes of which some are written as \ooo.
func unescaped(s string) (out []byte, err error) {
	for i := 0; i < len(s); i++ {
		n := 0
		switch {
		case s[i] != '\\':
			out = append(out, s[i])
			continue
		case strings.HasPrefix(s[i+1:], `\`):
			out, i = append(out, '\\'), i+1
			continue
		case i+3 < len(s):
			for _, c := range []byte(s[i+1 : i+4]) {
				n = n*8 + int(c-'0')
				if c < '0' || c > '7' {
					n = 1 << 20
				}
			}
		default:
			n = 256
		}
		if n > 255 {
			return nil, fmt.Errorf("%.40q has a backslash without three octal digits", s)
		}
		out, i = append(out, byte(n)), i+3
	}
	return out, nil
}

func firstRune(s string) int {
	if s == "" {
		return 0
	}
	r, _ := utf8.DecodeRuneInString(s)
	return int(r)
}

// initials has the first letter of each word in upper case, and the others in lower.
func initials(s string) string {
	within := false
	return strings.Map(func(r rune) rune {
		first := !within
		if within = unicode.IsLetter(r) || unicode.IsDigit(r); first {
			return unicode.ToUpper(r)
		}
		return unicode.ToLower(r)
	}, s)
}

// pad fills a text up to a length, or cuts it off.
func pad(left bool) rowFunc {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		s, n, fill := a[0].Texts[i], max(a[1].Integers[i], 0), " "
		if len(a) > 2 {
			fill = a[2].Texts[i]
		}
		missing := n - int64(utf8.RuneCountInString(s))
		switch {
		case missing <= 0 || fill == "":
			to.Texts[i] = part(s, 0, n)
			return nil
		case n > maxText/4:
			return errLong
		}
		size := int64(utf8.RuneCountInString(fill))
		more := part(strings.Repeat(fill, int(missing/size)+1), 0, missing)
		if to.Texts[i] = s + more; left {
			to.Texts[i] = more + s
		}
		return nil
	}
}

// concatWith puts the first argument between the others, of which it leaves out those that are NULL.
func concatWith(e *logical.Call, sent bool) (Program, error) {
	return several(e, sent, func(all []*table.Vector, to *table.Vector, i, n int) error {
		if all[0].Null(i) {
			to.SetNull(i, n)
			return nil
		}
		var parts []string
		for _, v := range all[1:] {
			if !v.Null(i) {
				parts = append(parts, v.Texts[i])
			}
		}
		to.Texts[i] = strings.Join(parts, all[0].Texts[i])
		return nil
	})
}

// format puts values in the places of %s, %I (a name) and %L (a text in quotes).
func format(e *logical.Call, sent bool) (Program, error) {
	return several(e, sent, func(all []*table.Vector, to *table.Vector, i, n int) error {
		if all[0].Null(i) {
			to.SetNull(i, n)
			return nil
		}
		s, next := all[0].Texts[i], 1
		var b strings.Builder
		for len(s) > 0 {
			before, after, found := strings.Cut(s, "%")
			if b.WriteString(before); !found {
				break
			}
			if s = after; s == "" {
				return errors.New("the pattern of format ends in %: write %% for the character")
			}
			at, digits := 0, 0
			for digits < len(s) && s[digits] >= '0' && s[digits] <= '9' && digits < 6 {
				at = at*10 + int(s[digits]-'0')
				digits++
			}
			if digits > 0 && digits < len(s) && s[digits] == '$' {
				s, next = s[digits+1:], at
			}
			if s == "" {
				return errors.New("the pattern of format ends in %: write %% for the character")
			}
			c := s[0]
			if s = s[1:]; c == '%' {
				b.WriteByte('%')
				continue
			}
			if !strings.ContainsRune("sIL", rune(c)) {
				return fmt.Errorf("format does not know %%%c: there are %%s, %%I, %%L and %%%%", c)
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
				return errors.New("a name in format cannot be NULL")
			case null:
			case c == 's':
				b.WriteString(v.Texts[i])
			case c == 'I':
				b.WriteString(named(v.Texts[i]))
			default:
				b.WriteString(quoted(v.Texts[i]))
			}
		}
		to.Texts[i] = b.String()
		return nil
	})
}
