// Package mask replaces secret values in error messages and logs.
//
// A [Set] recognises each value as it is and in the encodings that messages commonly apply: Go and JSON string
// escapes (also applied twice, as when a log line quotes an error) and URL escapes. It also recognises the password
// of a value that is a URL, the longer lines of a multi-line value, and a value that was truncated with an ellipsis.
//
// Masking prevents accidental disclosure. A program that holds a secret can always print it in another encoding.
//
// A Set is immutable and may be used from any goroutine. A nil Set masks nothing.
package mask

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Replacement is what appears in place of a secret value.
const Replacement = "***"

const (
	// minValue is the length from which a value is masked wherever it occurs. A shorter one, such as "5", is masked
	// only between double quotes: masking every occurrence would garble the log and so reveal the value.
	minValue = 4
	// minLine is the length from which a single line of a multi-line value is masked. Shorter lines are syntax.
	minLine = 8
)

// ellipses are the marks that follow a truncated text.
var ellipses = [][]byte{[]byte("…"), []byte("..."), []byte(" ...")}

// Set is a set of secret values.
type Set struct {
	// byFirst holds the patterns by their first byte, longest first.
	byFirst [256][][]byte
}

// New returns a Set of the values, or nil if all of them are empty.
func New(values ...string) *Set {
	var all []string
	for _, v := range values {
		for _, part := range parts(v) {
			all = append(all, encodings(part)...)
		}
	}
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	s := &Set{}
	for _, p := range slices.Compact(all) {
		s.byFirst[p[0]] = append(s.byFirst[p[0]], []byte(p))
	}
	return s
}

// parts returns a value and those parts of it that a message may show separately.
func parts(value string) (all []string) {
	all = append(all, value, strings.TrimSpace(value))
	if u, err := url.Parse(value); err == nil && u.User != nil {
		password, _ := u.User.Password()
		all = append(all, password)
	}
	for line := range strings.Lines(value) {
		if line = strings.TrimSpace(line); len(line) >= minLine {
			all = append(all, line)
		}
	}
	return slices.DeleteFunc(all, func(part string) bool { return part == "" })
}

// encodings returns the forms in which a text may appear in a message.
func encodings(text string) []string {
	inner := func(quoted string) string { return quoted[1 : len(quoted)-1] }
	quoted := strconv.Quote(text)
	if len(text) < minValue {
		return []string{quoted, inner(strconv.Quote(quoted))}
	}
	inJSON, _ := json.Marshal(text) // every string can be encoded
	return []string{text, inner(quoted), inner(strconv.Quote(inner(quoted))), inner(string(inJSON)),
		url.QueryEscape(text), url.PathEscape(text), url.User(text).String()}
}

// String returns text with every secret value replaced.
func (s *Set) String(text string) string {
	if s == nil {
		return text
	}
	out, _ := s.replace(nil, []byte(text), true)
	return string(out)
}

// replace appends the masked input to out. Unless the input is complete, it stops where a secret value may begin
// that the input ends within, and returns the rest.
func (s *Set) replace(out, in []byte, complete bool) (masked, rest []byte) {
	copied := 0
	for at := 0; at < len(in); {
		if s.byFirst[in[at]] == nil {
			at++
			continue
		}
		switch n, undecided := s.match(in[at:]); {
		case undecided && !complete:
			return append(out, in[copied:at]...), in[at:]
		case n == 0:
			at++
		default:
			out = append(append(out, in[copied:at]...), Replacement...)
			at += n
			copied = at
		}
	}
	return append(out, in[copied:]...), nil
}

// match returns the length of the longest secret value at the start of in, and reports whether more input could
// make it longer.
func (s *Set) match(in []byte) (length int, undecided bool) {
	for _, p := range s.byFirst[in[0]] {
		n := 0
		for n < len(p) && n < len(in) && p[n] == in[n] {
			n++
		}
		if n == len(p) {
			return max(length, n), undecided
		}
		undecided = undecided || n == len(in)
		for _, mark := range ellipses {
			if n >= minValue && bytes.HasPrefix(in[n:], mark) {
				length = max(length, n)
			}
		}
	}
	return length, undecided
}

// Error returns an error with the masked message of err. errors.Is and errors.As still reach err, so callers must
// not print what they find that way.
func (s *Set) Error(err error) error {
	if s == nil || err == nil {
		return err
	}
	if text := s.String(err.Error()); text != err.Error() {
		return &maskedError{text, err}
	}
	return err
}

type maskedError struct {
	text  string
	cause error
}

func (e *maskedError) Error() string { return e.text }
func (e *maskedError) Unwrap() error { return e.cause }

// Reader returns a reader of the masked content of r. It also finds values that are split between two reads of r.
func (s *Set) Reader(r io.Reader) io.Reader {
	if s == nil {
		return r
	}
	return &reader{set: s, from: r}
}

type reader struct {
	set   *Set
	from  io.Reader
	held  []byte // may be the beginning of a secret value, and so is shorter than the longest pattern
	buf   []byte // the storage of ready
	ready []byte
	err   error
}

func (r *reader) Read(p []byte) (int, error) {
	for len(r.ready) == 0 && len(p) > 0 {
		if r.err != nil {
			return 0, r.err
		}
		var n int
		n, r.err = r.from.Read(p)
		r.held = append(r.held, p[:n]...)
		var rest []byte
		r.buf, rest = r.set.replace(r.buf[:0], r.held, r.err != nil)
		r.ready, r.held = r.buf, append(r.held[:0], rest...)
	}
	n := copy(p, r.ready)
	r.ready = r.ready[n:]
	return n, nil
}
