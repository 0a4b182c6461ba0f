// Package arraytext reads and writes arrays in PostgreSQL's text format, in memory that the caller reuses.
//
// [table.Elements] and [table.ArrayText] define the format. The former also reads all unusual spellings.
package arraytext

import (
	"strings"

	"github.com/weirflow/weir/table"
)

// special flags the bytes that an element must be quoted for.
var special = [256]bool{'{': true, '}': true, '"': true, ',': true, '\\': true,
	' ': true, '\t': true, '\r': true, '\n': true, '\v': true, '\f': true}

// plainPrefix returns the number of bytes before the first special one.
func plainPrefix(s string) int {
	n := 0
	for n < len(s) && !special[s[n]] {
		n++
	}
	return n
}

func isNull(s string) bool {
	return len(s) == len("null") && s[0]|0x20 == 'n' && strings.EqualFold(s, "null")
}

// maxReused is the greatest number of elements whose memory is kept for the next array.
const maxReused = 1 << 15

// Reuse returns an empty slice with the memory of elements, unless that is unusually large.
func Reuse[T any](elements []T) []T {
	if cap(elements) > maxReused {
		return nil
	}
	return elements[:0]
}

// Parse is like [table.Elements], but it overwrites memory. The elements may share the bytes of s.
func Parse(memory []table.Element, s string) ([]table.Element, error) {
	all := Reuse(memory)
	if s == "{}" {
		return all, nil
	}
	rest, more := strings.CutPrefix(s, "{")
	for more {
		var e table.Element
		if n := plainPrefix(rest); n > 0 {
			e.Text, rest = rest[:n], rest[n:]
			if isNull(e.Text) {
				e = table.Element{Null: true}
			}
		} else if strings.HasPrefix(rest, `"`) {
			e.Text, rest, _ = strings.Cut(rest[1:], `"`)
			if strings.Contains(e.Text, `\`) {
				break
			}
		} else {
			break
		}
		all = append(all, e)
		if rest == "}" {
			return all, nil
		}
		rest, more = strings.CutPrefix(rest, ",")
	}
	return table.Elements(s)
}

// Append appends what [table.ArrayText] returns.
func Append(b []byte, all []table.Element) []byte {
	b = append(b, '{')
	for i, e := range all {
		if i > 0 {
			b = append(b, ',')
		}
		if e.Null {
			b = append(b, "NULL"...)
		} else {
			b = AppendElement(b, e.Text)
		}
	}
	return append(b, '}')
}

// AppendElement appends an element that is not NULL.
func AppendElement(b []byte, s string) []byte {
	if s != "" && plainPrefix(s) == len(s) && !isNull(s) {
		return append(b, s...)
	}
	b = append(b, '"')
	for i := range len(s) {
		if s[i] == '"' || s[i] == '\\' {
			b = append(b, '\\')
		}
		b = append(b, s[i])
	}
	return append(b, '"')
}
