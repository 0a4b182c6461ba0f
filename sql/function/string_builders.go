package function

import (
	"encoding/binary"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/table"
)

// maxScratch is the size of the largest buffer that a kernel keeps for its next row.
const maxScratch = 1 << 20

// built makes a kernel of a function that appends a string to a buffer.
func built(e *Call, build func(b []byte, a []*table.Vector, i int) []byte) Kernel {
	var scratch []byte
	return func(a []*table.Vector, to *table.Vector, i int) error {
		b := build(scratch[:0], a, i)
		if cap(b) > maxScratch {
			to.Texts[i] = vector.String(b)
			return nil
		}
		scratch = b
		to.Texts[i] = e.Strings.Clone(vector.String(b))
		return nil
	}
}

// eachByte has 1 in each byte.
const eachByte = 0x0101010101010101

// wordAt returns the first eight bytes of s.
func wordAt(s string) uint64 {
	_ = s[7]
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
		uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
}

func isASCII(s string) bool {
	var all uint64
	if len(s) < 8 {
		for i := range len(s) {
			all |= uint64(s[i])
		}
		return all < utf8.RuneSelf
	}
	for all = wordAt(s[len(s)-8:]); len(s) > 8; s = s[8:] {
		all |= wordAt(s)
	}
	return all&(utf8.RuneSelf*eachByte) == 0
}

func runeCount(s string) int {
	if isASCII(s) {
		return len(s)
	}
	return utf8.RuneCountInString(s)
}

// changeCase implements lower and upper.
func changeCase(e *Call) Kernel {
	upper := e.Name == "upper"
	return built(e, func(b []byte, a []*table.Vector, i int) []byte { return appendInCase(b, a[0].Texts[i], upper) })
}

// appendInCase appends s in upper or lower case.
func appendInCase(b []byte, s string, upper bool) []byte {
	const letters, caseBit = 26, 'a' - 'A'
	first := uint64('A') // of the letters that change
	convert := unicode.ToLower
	if upper {
		first = 'a'
		convert = unicode.ToUpper
	}
	b = slices.Grow(b, len(s))
	for ; len(s) >= 8 && wordAt(s)&(0x80*eachByte) == 0; s = s[8:] {
		// The first sum sets the high bit of the bytes from the first letter on, and the second of those after the last.
		w := wordAt(s)
		changes := (w + (0x80-first)*eachByte) &^ (w + (0x80-first-letters)*eachByte)
		b = binary.LittleEndian.AppendUint64(b, w^(changes>>2&(caseBit*eachByte)))
	}
	for _, r := range s {
		if r < utf8.RuneSelf {
			b = append(b, byte(r)^byte(caseBit*Bit(uint64(r)-first < letters)))
		} else {
			b = utf8.AppendRune(b, convert(r))
		}
	}
	return b
}

// concat joins the arguments that are not NULL.
func concat(e *Call) Kernel {
	return func(all []*table.Vector, to *table.Vector, i int) error {
		size := 0
		for _, v := range all {
			if !v.Null(i) {
				size += len(v.Texts[i])
			}
		}
		b := e.Strings.Alloc(size)
		at := 0
		for _, v := range all {
			if !v.Null(i) {
				at += copy(b[at:], v.Texts[i])
			}
		}
		to.Texts[i] = vector.String(b)
		return nil
	}
}

// concatWithSeparator joins the arguments that are not NULL, with the first argument between them.
func concatWithSeparator(e *Call) Kernel {
	join := built(e, func(b []byte, all []*table.Vector, i int) []byte {
		separator := ""
		for _, v := range all[1:] {
			if !v.Null(i) {
				b = append(append(b, separator...), v.Texts[i]...)
				separator = all[0].Texts[i]
			}
		}
		return b
	})
	return func(all []*table.Vector, to *table.Vector, i int) error {
		if all[0].Null(i) {
			setNull(to, i)
			return nil
		}
		return join(all, to, i)
	}
}

func replace(e *Call) Kernel {
	return func(a []*table.Vector, to *table.Vector, i int) error {
		s, old, by := a[0].Texts[i], a[1].Texts[i], a[2].Texts[i]
		to.Texts[i] = s
		if old == "" {
			return nil
		}
		n := strings.Count(s, old)
		size := len(s) + n*(len(by)-len(old))
		if size > MaxString {
			return errTooLong
		} else if n == 0 {
			return nil
		}
		b := e.Strings.Alloc(size)[:0]
		for range n {
			before, after, _ := strings.Cut(s, old)
			b = append(append(b, before...), by...)
			s = after
		}
		to.Texts[i] = vector.String(append(b, s...))
		return nil
	}
}

// splitPart returns field n of s, counting from 1, or from -1 at the end. It returns "" if there is no such field.
func splitPart(s, by string, n int64) string {
	if by == "" {
		if n == 1 || n == -1 {
			return s
		}
		return ""
	}
	if n < 0 {
		n += int64(strings.Count(s, by)) + 2
	}
	for ; n > 0 && s != ""; n-- {
		field, rest, _ := strings.Cut(s, by)
		if n == 1 {
			return field
		}
		s = rest
	}
	return ""
}

// pad implements lpad and rpad, which pad or truncate a string to a length.
func pad(e *Call) Kernel {
	left := e.Name == "lpad"
	return func(a []*table.Vector, to *table.Vector, i int) error {
		s := a[0].Texts[i]
		n := max(a[1].Integers[i], 0)
		fill := " "
		if len(a) > 2 {
			fill = a[2].Texts[i]
		}
		missing := n - int64(runeCount(s))
		switch {
		case missing <= 0 || fill == "":
			to.Texts[i] = runeSlice(s, 0, n)
			return nil
		case n > MaxString/4:
			return errTooLong
		}
		size := int64(runeCount(fill))
		b := e.Strings.Alloc(len(s) + int(missing/size)*len(fill) + len(runeSlice(fill, 0, missing%size)))
		value, padding := b[:len(s)], b[len(s):]
		if left {
			padding, value = b[:len(padding)], b[len(padding):]
		}
		copy(value, s)
		for done := copy(padding, fill); done < len(padding); done *= 2 {
			copy(padding[done:], padding[:done])
		}
		to.Texts[i] = vector.String(b)
		return nil
	}
}
