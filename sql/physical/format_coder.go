package physical

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirflow/weir/sql/logical"
)

// coder converts between plans and the messages of the stored format.
//
// Each message is defined by one function that lists its fields, and that serves both directions. The names in these
// functions are the format: renaming a Go field does not change it. Separate structs with two conversions each would
// state every field three times, and a field that is written but not read would be lost silently.
type coder struct {
	decoding bool
	err      error    // the first error
	path     []string // of the current field, for errors

	indexes   map[*Operator]int // encoding: the positions of the operators so far
	operators []*Operator       // decoding: the operators so far
	inputs    []scope           // of the current operator
	scope     scope             // what column references currently refer to

	onFunction func(*logical.Function) // if set, is called for each user-defined function
	// numbering is set while the structure of a node is encoded for comparison. Names and positions are then omitted,
	// and columns and expressions are replaced by their value numbers.
	numbering *numbering
}

// form converts a value of one type. When encoding, it returns the stored form of *p: nil, a bool, an int64, a
// json.Number, a string, a []any or an object. When decoding, it sets *p from stored, which is nil for an absent field.
type form[T any] func(c *coder, p *T, stored any) any

// object is an encoded JSON object, whose members keep their order.
type object []member

type member struct {
	name  string
	value any
}

// message is an object that is being encoded or decoded.
type message struct {
	*coder
	written object
	unread  map[string]any
}

func (c *coder) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%s: %s", strings.Join(append([]string{"plan"}, c.path...), "."), fmt.Sprintf(format, args...))
	}
}

// require fails if a decoded value is out of range.
func (c *coder) require(ok bool, what string) {
	if c.decoding && !ok {
		c.fail("%s", what)
	}
}

// message converts an object whose fields are listed by a function. An unknown field is an error.
func (c *coder) message(stored any, fields func(*message)) any {
	m := &message{coder: c, written: object{}, unread: storedAs[map[string]any](c, stored, "an object")}
	if c.err == nil {
		fields(m)
	}
	if c.err == nil && len(m.unread) > 0 {
		c.fail("unknown field %.40q, which a newer release of Weir may have written", slices.Min(slices.Collect(maps.Keys(m.unread))))
	}
	return m.written
}

// messageOf returns the form of a message.
func messageOf[T any](fields func(*message, *T)) form[T] {
	return func(c *coder, p *T, stored any) any { return c.message(stored, func(m *message) { fields(m, p) }) }
}

// field converts one field of a message. A zero value is not written.
func field[T any](m *message, name string, p *T, f form[T]) {
	if m.err != nil {
		return
	}
	m.path = append(m.path, name)
	if v := f(m.coder, p, m.unread[name]); !m.decoding && !isZero(v) {
		m.written = append(m.written, member{name, v})
	}
	m.path = m.path[:len(m.path)-1]
	delete(m.unread, name)
}

// label is field for a value that does not affect the result, such as a name or a position in the statement.
func label[T any](m *message, name string, p *T, f form[T]) {
	if m.numbering == nil {
		field(m, name, p, f)
	}
}

func isZero(v any) bool {
	switch v := v.(type) {
	case []any:
		return len(v) == 0
	case object:
		return false
	}
	return v == nil || v == false || v == int64(0) || v == ""
}

// storedAs returns a stored value of a JSON type, or the zero value if it is absent.
func storedAs[T any](c *coder, stored any, what string) T {
	v, ok := stored.(T)
	if !ok && stored != nil {
		c.fail("not %s", what)
	}
	return v
}

func boolean(c *coder, p *bool, stored any) any {
	if c.decoding {
		*p = storedAs[bool](c, stored, "a boolean")
	}
	return *p
}

func integer[T int | int32 | ~int64](c *coder, p *T, stored any) any {
	if c.decoding && stored != nil {
		n, err := storedAs[json.Number](c, stored, "a number").Int64()
		c.require(err == nil && int64(T(n)) == n, "not an integer in range")
		*p = T(n)
	}
	return int64(*p)
}

// natural is the form of an integer that is not negative.
func natural[T int | int64](c *coder, p *T, stored any) any {
	v := integer(c, p, stored)
	c.require(*p >= 0, "negative")
	return v
}

// index returns the form of an integer from 0 to limit-1. It is written even if it is 0.
func index(limit int) form[int] {
	return func(c *coder, p *int, stored any) any {
		natural(c, p, stored)
		c.require(*p < limit, "index out of range")
		return json.Number(strconv.Itoa(*p))
	}
}

// text is the form of a string. One that is not valid UTF-8 is written in base64.
func text[T ~string](c *coder, p *T, stored any) any {
	if _, binary := stored.(map[string]any); !binary && (c.decoding || utf8.ValidString(string(*p))) {
		if c.decoding {
			*p = T(storedAs[string](c, stored, "a string"))
		}
		return string(*p)
	}
	return c.message(stored, func(m *message) {
		encoded := base64.StdEncoding.EncodeToString([]byte(*p))
		field(m, "base64", &encoded, text)
		if c.decoding {
			b, err := base64.StdEncoding.DecodeString(encoded)
			c.require(err == nil, "not base64")
			*p = T(b)
		}
	})
}

// oneOf returns the form of a string that has one of some values.
func oneOf[T ~string](values ...T) form[T] {
	return func(c *coder, p *T, stored any) any {
		v := text(c, p, stored)
		if !slices.Contains(values, *p) {
			c.fail("unknown value %.40q", string(*p))
		}
		return v
	}
}

// enum returns the form of a constant that is stored as its name.
func enum[T ~uint8](names ...string) form[T] {
	return func(c *coder, p *T, stored any) any {
		name := ""
		if int(*p) < len(names) && !c.decoding {
			name = names[*p]
		}
		v := oneOf(names...)(c, &name, stored)
		if c.decoding && c.err == nil {
			*p = T(slices.Index(names, name))
		}
		return v
	}
}

// listOf returns the form of a slice.
func listOf[T any](element form[T]) form[[]T] {
	return func(c *coder, p *[]T, stored any) any {
		values := storedAs[[]any](c, stored, "a list")
		if !c.decoding {
			values = make([]any, len(*p))
		} else {
			*p = nil
			if len(values) > 0 {
				*p = make([]T, len(values))
			}
		}
		for i := 0; i < len(values) && c.err == nil; i++ {
			c.path = append(c.path, strconv.Itoa(i))
			c.require(values[i] != nil, "null in a list")
			values[i] = element(c, &(*p)[i], values[i])
			c.path = c.path[:len(c.path)-1]
		}
		return values
	}
}

// pairOf returns the form of two values, one for each input of a join. It is not written if both are zero.
func pairOf[T any](element form[T]) form[[2]T] {
	return func(c *coder, p *[2]T, stored any) any {
		both := p[:]
		v := listOf(element)(c, &both, stored).([]any)
		if c.decoding {
			c.require(len(both) == 0 || len(both) == 2, "not a pair")
			copy(p[:], both)
		} else if isZero(v[0]) && isZero(v[1]) {
			return nil
		}
		return v
	}
}

// optional returns the form of a pointer, which is nil if the field is absent.
func optional[T any](element form[T]) form[*T] {
	return func(c *coder, p **T, stored any) any {
		if c.decoding && stored != nil {
			*p = new(T)
		}
		if *p == nil {
			return nil
		}
		return element(c, *p, stored)
	}
}

// appendJSON appends an encoded value as compact JSON.
func appendJSON(b []byte, v any) []byte {
	switch v := v.(type) {
	case bool:
		return strconv.AppendBool(b, v)
	case int64:
		return strconv.AppendInt(b, v, 10)
	case json.Number:
		return append(b, v...)
	case string:
		quoted, _ := json.Marshal(v) // A string cannot fail.
		return append(b, quoted...)
	case []any:
		b = append(b, '[')
		for i, e := range v {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendJSON(b, e)
		}
		return append(b, ']')
	case object:
		b = append(b, '{')
		for i, m := range v {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendJSON(append(append(append(b, '"'), m.name...), `":`...), m.value)
		}
		return append(b, '}')
	}
	return append(b, "null"...)
}
