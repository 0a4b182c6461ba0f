package kafka

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
)

// shape is the layout of a request, without its meaning. Requests are checked against it before kmsg decodes them,
// because kmsg is written for clients and trusts its input: it iterates over as many tagged fields as five bytes claim,
// up to four billion, and allocates a struct for each array element that a length claims.
//
// A shape is written as fields, separated by spaces:
//
//	4        a value of that many bytes
//	s, b     a string, and a byte sequence
//	[ … ]    an array of structs, each of which ends with tagged fields in flexible versions
//	{ … }    an array of plain values
//
// A suffix on a field or an opening bracket, such as @3 or @2-4, gives the versions that have it.
type shape []field

type field struct {
	kind           string
	size, min, max int
	element        shape
}

const (
	// maxElements lets a request name every partition, each in a topic of its own.
	maxElements = 3 * streamlog.MaxPartitions
	// elementSize estimates the memory of an array element, in a decoded request and in its response.
	elementSize = 128
)

// parseShape consumes words up to the next unmatched closing bracket. TestShapes compares every shape with kmsg.
func parseShape(words []string) (s shape, rest []string) {
	for len(words) > 0 {
		kind, versions, _ := strings.Cut(words[0], "@")
		words = words[1:]
		if kind == "]" || kind == "}" {
			break
		}
		f := field{kind: kind, max: math.MaxInt16}
		f.size, _ = strconv.Atoi(kind)
		_, _ = fmt.Sscanf(versions, "%d-%d", &f.min, &f.max) // both are optional
		if kind == "[" || kind == "{" {
			f.element, words = parseShape(words)
		}
		s = append(s, f)
	}
	return s, words
}

// check takes what follows the client id. It returns the request's body, and the number of array elements and tagged
// fields in it.
func (s shape) check(data []byte, req kmsg.Request) (body []byte, elements int, err error) {
	w := walker{Reader: kbin.Reader{Src: data}, version: int(req.GetVersion()), flexible: req.IsFlexible()}
	w.tags()
	body = w.Src
	w.fields(s)
	// In a fetch, kmsg decodes tag 1 as a struct with tagged fields of its own. Only brokers send it.
	replicaState := w.tags() && req.Key() == kmsg.Fetch.Int16()
	switch {
	case w.elements > maxElements:
		return nil, 0, fmt.Errorf("the request has more than %d elements", maxElements)
	case !w.Ok() || replicaState:
		return nil, 0, errors.New("the request is malformed")
	}
	return body, w.elements, nil
}

type walker struct {
	kbin.Reader
	version, elements int
	flexible          bool
}

// next counts an element, and reports whether to continue.
func (w *walker) next() bool {
	w.elements++
	return w.Ok() && w.elements <= maxElements
}

// length reads the length of a value; that of null is 0.
func (w *walker) length(kind string) int {
	switch {
	case w.flexible:
		return max(int(w.Uvarint())-1, 0)
	case kind == "s":
		return max(int(w.Int16()), 0)
	}
	return max(int(w.Int32()), 0)
}

func (w *walker) fields(s shape) {
	for i := range s {
		switch f := &s[i]; {
		case w.version < f.min || w.version > f.max:
		case f.size > 0:
			w.Span(f.size)
		case f.element == nil:
			n := w.length(f.kind)
			if f.kind == "s" && n > math.MaxInt16 {
				n = -1 // no response in an older version could contain it; this fails the reader
			}
			w.Span(n)
		default:
			for n := w.length(f.kind); n > 0 && w.next(); n-- {
				w.fields(f.element)
				if f.kind == "[" {
					w.tags()
				}
			}
		}
	}
}

// tags skips the tagged fields, and reports whether tag 1 is among them.
func (w *walker) tags() (hasFirst bool) {
	if !w.flexible {
		return false
	}
	for n := w.Uvarint(); n > 0 && w.next(); n-- {
		hasFirst = w.Uvarint() == 1 || hasFirst
		w.Span(int(w.Uvarint()))
	}
	return hasFirst
}
