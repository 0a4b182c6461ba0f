package table

import (
	"errors"
	"fmt"
	"strings"
)

// Element is one element of an array.
type Element struct {
	Text string
	Null bool
}

// arraySpace is the white space of an array literal. Other spaces, such as U+00A0, are part of an unquoted element.
const arraySpace = " \t\r\n\v\f"

// ErrArray matches, with errors.Is, the error for a string that does not have the syntax of an array.
var ErrArray = errors.New("not a valid array")

// Elements parses an array in PostgreSQL's text format, such as {1,NULL,"a b"}. A [Vector] also stores arrays in this
// format.
func Elements(s string) ([]Element, error) {
	s = strings.TrimSpace(s)
	whole := s
	bad := func() error { return fmt.Errorf("%.40q is %w: use the form {1,2}", whole, ErrArray) }
	if len(s) < 2 || s[0] != '{' || s[len(s)-1] != '}' {
		return nil, bad()
	}
	s = s[1 : len(s)-1]
	if strings.Trim(s, arraySpace) == "" {
		return nil, nil
	}
	var all []Element
	for {
		s = strings.TrimLeft(s, " \t\r\n")
		var e Element
		if strings.HasPrefix(s, `"`) {
			var b strings.Builder
			i := 1
			for ; i < len(s) && s[i] != '"'; i++ {
				if s[i] == '\\' {
					i++
				}
				if i < len(s) {
					b.WriteByte(s[i])
				}
			}
			if i >= len(s) {
				return nil, bad()
			}
			e.Text, s = b.String(), strings.TrimLeft(s[i+1:], " \t\r\n")
			if s != "" && s[0] != ',' {
				return nil, bad()
			}
		} else {
			end := strings.IndexByte(s, ',')
			if end < 0 {
				end = len(s)
			}
			if e.Text = strings.Trim(s[:end], arraySpace); e.Text == "" || strings.ContainsAny(e.Text, `{}"\`) {
				return nil, bad()
			}
			if e.Null = strings.EqualFold(e.Text, "null"); e.Null {
				e.Text = ""
			}
			s = s[end:]
		}
		all = append(all, e)
		if s == "" {
			return all, nil
		}
		s = s[1:]
	}
}

// ArrayText formats elements as an array in PostgreSQL's text format.
func ArrayText(all []Element) string {
	var b strings.Builder
	b.WriteByte('{')
	for i, e := range all {
		if i > 0 {
			b.WriteByte(',')
		}
		switch {
		case e.Null:
			b.WriteString("NULL")
		case e.Text == "" || strings.ContainsAny(e.Text, "{}\",\\ \t\r\n\v\f") || strings.EqualFold(e.Text, "null"):
			b.WriteByte('"')
			for j := range len(e.Text) {
				if e.Text[j] == '"' || e.Text[j] == '\\' {
					b.WriteByte('\\')
				}
				b.WriteByte(e.Text[j])
			}
			b.WriteByte('"')
		default:
			b.WriteString(e.Text)
		}
	}
	b.WriteByte('}')
	return b.String()
}

// ElementText formats the value of row i as an array element.
func (v *Vector) ElementText(t Type, i int) string {
	if t.Kind == Bool {
		return map[bool]string{true: "t", false: "f"}[v.Bools[i]]
	}
	return v.Text(t, i)
}

// setArray reads an array, whose elements become what their type writes.
func (v *Vector) setArray(t Type, i int, s string) error {
	all, err := Elements(s)
	if err != nil {
		return err
	}
	one := NewVector(t.Element.Kind.Store(), 1)
	for j, e := range all {
		if e.Null {
			continue
		}
		if err := one.SetText(*t.Element, 0, e.Text); err != nil {
			return err
		}
		all[j].Text = one.ElementText(*t.Element, 0)
	}
	v.Texts[i] = ArrayText(all)
	return nil
}
