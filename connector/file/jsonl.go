package file

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/flow/jsonvalue"
	"github.com/weirflow/weir/internal/base/timetext"
	"github.com/weirflow/weir/operator"
)

// JSONLines reads files with one JSON value per line (also called NDJSON) into T, by the rules of encoding/json. Fields
// of type time.Time also accept times as Python, pandas and databases write them, such as "2006-01-02 15:04:05", which
// is read as UTC. Blank lines are skipped. A line is a bad record if it is not a single JSON value that matches T, or
// if it is not UTF-8 (see [Encoding]). The log and the run summary report a field of T that occurs in no record of a
// file, unless the field is a pointer or is tagged omitempty. The strings of a record share one allocation: retaining
// one of them retains all strings of that record, but no other data of the file.
func JSONLines[T any](path string, opts ...JSONOption) operator.Source[T] {
	var set settings
	for _, o := range opts {
		o.json(&set)
	}
	set.orTag = " or is tagged omitempty"
	s := newSource[T]("json", path, set)
	s.plan = planBytes
	if err := jsonable(reflect.TypeFor[T](), reflect.TypeFor[T]().String(), map[reflect.Type]bool{}); s.err == nil {
		s.err = err
	}
	s.open = openJSON[T]
	return s
}

var (
	unmarshaler     = reflect.TypeFor[json.Unmarshaler]()
	textUnmarshaler = reflect.TypeFor[interface{ UnmarshalText([]byte) error }]()
)

// jsonable refuses types that no JSON value fits. path is the way to t.
func jsonable(t reflect.Type, path string, seen map[reflect.Type]bool) error {
	if seen[t] {
		return nil
	}
	seen[t] = true
	if p := reflect.PointerTo(t); p.Implements(unmarshaler) || p.Implements(textUnmarshaler) {
		return nil
	}
	switch t.Kind() {
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return fmt.Errorf("file: %s has type %s, which JSON does not support; exclude it with the tag `json:\"-\"`", path, t)
	case reflect.Interface:
		if t.NumMethod() > 0 {
			return fmt.Errorf("file: %s has the interface type %s, whose concrete type cannot be determined from JSON; use a concrete type", path, t)
		}
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return jsonable(t.Elem(), path, seen)
	case reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			if !f.IsExported() && !f.Anonymous || f.Tag.Get("json") == "-" {
				continue
			}
			if err := jsonable(f.Type, path+"."+f.Name, seen); err != nil {
				return err
			}
		}
	}
	return nil
}

type jsonCursor[T any] struct {
	*lines
	decoder  *jsonvalue.Decoder
	strict   bool
	nullable bool // null is a value of T
	fresh    bool // no value of the split was looked at yet
}

func openJSON[T any](in *input, d splitData, env *environment) (cursor[T], error) {
	l, err := openLines(in, d, env)
	if err != nil {
		return nil, err
	}
	l.reuse = true // no decoder keeps any of it
	t := reflect.TypeFor[T]()
	c := &jsonCursor[T]{lines: l, decoder: jsonvalue.New(t), strict: env.set.strict, fresh: !d.At.Started}
	c.decoder.Times(timetext.Parse)
	if c.strict {
		c.decoder.KnownOnly()
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice:
		c.nullable = true
	}
	if oneArray(l.begins) && objects(t) {
		return nil, errors.Join(refused(d.Path, "is a single JSON array, but JSON Lines requires one value per line: convert it, for example with jq -c '.[]'"), l.close())
	}
	return c, nil
}

func (c *jsonCursor[T]) read(into *operator.Records[T], max int) (bool, error) {
	for range max {
		line, more, done, err := c.next()
		if err != nil || !more {
			return done, err
		}
		if len(line) > 0 && (line[0] <= ' ' || line[len(line)-1] <= ' ') {
			line = bytes.Trim(line, " \t\r")
		}
		if len(line) == 0 {
			continue
		}
		n := len(into.Values)
		var zero T
		into.Values = append(into.Values, zero)
		if err := c.decode(line, &into.Values[n]); err != nil {
			into.Values[n] = zero
			into.Values = into.Values[:n]
			if c.fresh && c.spread() {
				return false, refused(c.d.Path, "has a JSON value that spans several lines, but JSON Lines requires one value per line: convert it, for example with jq -c .")
			}
			if err := c.env.bad(c.where(), line, err.Error()); err != nil {
				return false, err
			}
		}
		c.fresh = false
		c.begins = nil
	}
	return false, nil
}

func (c *jsonCursor[T]) wanted() []wanted {
	if c.strict {
		return nil // a misspelt field makes each record bad
	}
	return c.decoder.Fields()
}

var errNull = errors.New("it is null")

func (c *jsonCursor[T]) decode(line []byte, v *T) error {
	if !c.nullable && string(line) == "null" {
		return errNull
	}
	err := c.decoder.Decode(line, v)
	if !c.decoder.Text() || c.charset.decoder != nil {
		if reason := c.misread(line); reason != "" {
			return errors.New(reason)
		}
	}
	if t, ok := errors.AsType[*time.ParseError](err); ok {
		return fmt.Errorf("%s is not a time such as 2006-01-02T15:04:05Z or 2006-01-02 15:04:05", operator.Excerpt(t.Value, 40))
	}
	if s, ok := errors.AsType[*json.SyntaxError](err); ok && 0 < s.Offset && int(s.Offset) < len(line) {
		rest := strings.TrimPrefix(string(line[s.Offset-1:]), "-")
		if strings.HasPrefix(rest, "NaN") || strings.HasPrefix(rest, "Infinity") {
			return fmt.Errorf("%w: JSON does not allow NaN or Infinity, although Python writes them; write null instead", err)
		}
		return fmt.Errorf("%w, at %s", err, operator.Excerpt(rest, 20))
	}
	return err
}

// oneArray reports whether a file begins as an array of objects does.
func oneArray(head []byte) bool {
	head = bytes.TrimLeft(head, " \t\r\n")
	if len(head) == 0 || head[0] != '[' {
		return false
	}
	head = bytes.TrimLeft(head[1:], " \t\r\n")
	return len(head) > 0 && (head[0] == '{' || head[0] == ']')
}

// objects reports whether values of t are objects in JSON.
func objects(t reflect.Type) bool {
	if reflect.PointerTo(t).Implements(unmarshaler) {
		return false
	}
	if t.Kind() == reflect.Pointer {
		return objects(t.Elem())
	}
	return t.Kind() == reflect.Struct || t.Kind() == reflect.Map
}

// spread reports whether the value that begins in the last line goes on behind it, as in a file that was written for people. For a part
// of a file it is the file's first value.
func (c *jsonCursor[T]) spread() bool {
	text := bytes.TrimPrefix(c.readable(c.block[c.prev:min(c.full, c.prev+longHead)]), mark)
	more := !c.eof || c.full-c.prev > longHead
	if c.d.Start > 0 { // in the middle of such a value nothing can be told
		text = c.begins
		more = true
	}
	var v json.RawMessage
	err := json.NewDecoder(bytes.NewReader(text)).Decode(&v)
	if more && errors.Is(err, io.ErrUnexpectedEOF) {
		// what is there is the beginning of one
		v = bytes.TrimSpace(text)
		err = nil
	}
	return err == nil && bytes.ContainsAny(v, "\r\n")
}

// keys are those of the last value.
func (c *jsonCursor[T]) keys() []string {
	var v map[string]json.RawMessage
	if json.Unmarshal(c.readable(c.block[c.prev:c.at]), &v) != nil {
		return nil
	}
	return few(slices.Collect(maps.Keys(v)))
}
