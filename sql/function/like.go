package function

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// like implements LIKE and ILIKE, in whose patterns % matches any string and _ any character.
func like(e *Call) (Kernel, error) {
	pattern, same := e.Args[1], e.Args[1].Value != nil
	if same && pattern.Null() {
		return func([]*table.Vector, *table.Vector, int) error { return nil }, nil // every result is NULL
	}
	if len(e.Args) > 2 && e.Args[2].Null() {
		return func([]*table.Vector, *table.Vector, int) error { return nil }, nil // every result is NULL
	}
	escape, err := escapeOf(e, "LIKE")
	if err != nil {
		return nil, err
	}
	fold := e.Name == "ilike"
	last, known := "", [][]rune(nil)
	if same {
		var err error
		if last = pattern.Value.Texts[0]; last != "" {
			known, err = LikeParts(last, escape, fold)
		}
		if err != nil {
			return nil, parse.Errorf(e.At(), "", "%v", err)
		}
	}
	var lowered []byte
	subject := func(s string) string {
		if !fold {
			return s
		}
		lowered = appendInCase(lowered[:0], s, false)
		return vector.String(lowered)
	}
	if texts := literalParts(known); texts != nil {
		return func(a []*table.Vector, to *table.Vector, i int) error {
			to.Bools[i] = matchesLiterals(subject(a[0].Texts[i]), texts)
			return nil
		}, nil
	}
	return func(a []*table.Vector, to *table.Vector, i int) error {
		if p := a[1].Texts[i]; known == nil || p != last {
			var err error
			if known, err = LikeParts(p, escape, fold); err != nil {
				return err
			}
			last = strings.Clone(p)
		}
		to.Bools[i] = MatchesLike(subject(a[0].Texts[i]), known)
		return nil
	}, nil
}

// anyOne represents _ in a parsed pattern. It is not a valid character.
const anyOne = rune(-2)

// LikeParts splits a pattern at each %.
func LikeParts(pattern string, escape rune, fold bool) ([][]rune, error) {
	if fold {
		pattern = strings.ToLower(pattern)
	}
	all := [][]rune{nil}
	taken := false
	for _, r := range pattern {
		last := &all[len(all)-1]
		switch {
		case taken:
			*last = append(*last, r)
			taken = false
		case r == escape:
			taken = true
		case r == '%':
			all = append(all, nil)
		case r == '_':
			*last = append(*last, anyOne)
		default:
			*last = append(*last, r)
		}
	}
	if taken {
		return nil, fmt.Errorf("the pattern %q ends with its escape character", pattern)
	}
	return all, nil
}

// literalParts returns the parts of a pattern as strings, or nil unless the pattern has a % and no _.
func literalParts(parts [][]rune) (texts []string) {
	for _, p := range parts {
		if len(parts) == 1 || slices.Contains(p, anyOne) || slices.Contains(p, utf8.RuneError) {
			return nil
		}
		texts = append(texts, string(p))
	}
	return texts
}

// matchesLiterals is MatchesLike for the result of literalParts.
func matchesLiterals(s string, parts []string) bool {
	s, ok := strings.CutPrefix(s, parts[0])
	for _, p := range parts[1 : len(parts)-1] {
		if !ok {
			break
		}
		_, s, ok = strings.Cut(s, p)
	}
	return ok && strings.HasSuffix(s, parts[len(parts)-1])
}

// MatchesLike reports whether s matches a parsed pattern. It takes the earliest match of each part, which never needs
// backtracking.
func MatchesLike(s string, parts [][]rune) bool {
	n := matchPrefix(s, parts[0])
	if n < 0 {
		return false
	}
	s = s[n:]
	if len(parts) == 1 {
		return s == ""
	}
	for _, p := range parts[1 : len(parts)-1] {
		for {
			if len(p) > 0 && p[0] != anyOne && p[0] < utf8.RuneSelf {
				at := strings.IndexByte(s, byte(p[0]))
				if at < 0 {
					return false
				}
				s = s[at:]
			}
			if n = matchPrefix(s, p); n >= 0 {
				s = s[n:]
				break
			}
			if s == "" {
				return false
			}
			_, n = utf8.DecodeRuneInString(s)
			s = s[n:]
		}
	}
	last := parts[len(parts)-1]
	at := len(s)
	for range last {
		if at == 0 {
			return false
		}
		_, n := utf8.DecodeLastRuneInString(s[:at])
		at -= n
	}
	return matchPrefix(s[at:], last) >= 0
}

// matchPrefix returns the length in bytes of the prefix of s that part matches, or -1.
func matchPrefix(s string, part []rune) int {
	at := 0
	for _, want := range part {
		if at == len(s) {
			return -1
		}
		r, n := utf8.DecodeRuneInString(s[at:])
		if want != anyOne && r != want {
			return -1
		}
		at += n
	}
	return at
}

// regexpExtract implements Flink's REGEXP_EXTRACT, which returns a group of the first match, or NULL.
func regexpExtract(e *Call) (Kernel, error) {
	pattern := e.Args[1]
	re, err := regexp.Compile(pattern.Value.Texts[0])
	if err != nil {
		return nil, parse.Errorf(pattern.At(), "", "%v", err)
	}
	search := requiredLiteralOf(re)
	return func(a []*table.Vector, to *table.Vector, i int) error {
		group := int64(0)
		if len(a) > 2 {
			group = a[2].Integers[i]
		}
		if group < 0 || group > int64(re.NumSubexp()) {
			return fmt.Errorf("the pattern %q has no group %d", re, group)
		}
		if s, m := search.find(a[0].Texts[i]); m != nil && m[2*group] >= 0 {
			to.Texts[i] = s[m[2*group]:m[2*group+1]]
			return nil
		}
		to.SetNull(i, len(to.Texts))
		return nil
	}, nil
}

// escapeOf returns the escape character of a call of LIKE or SIMILAR TO, or -1 if there is none. The call's third
// argument, if it has one, must be a constant that is not NULL.
func escapeOf(e *Call, operator string) (rune, error) {
	if len(e.Args) <= 2 {
		return '\\', nil
	}
	s := e.Args[2].Value.Texts[0]
	switch escape, size := utf8.DecodeRuneInString(s); {
	case s == "":
		return -1, nil
	case size == len(s):
		return escape, nil
	}
	return 0, parse.Errorf(e.At(), s, "is not a valid escape for %s", operator).Instead("use a single character")
}
