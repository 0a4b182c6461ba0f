package function

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// requiredLiteral is a literal that every match of a regular expression contains, at a bounded distance from its start.
// Package regexp searches only for a literal prefix, and otherwise tries every position of the input.
type requiredLiteral struct {
	*matcher
	text   string // empty if there is no such literal
	before int    // the greatest distance, in bytes
}

func requiredLiteralOf(re *regexp.Regexp) requiredLiteral {
	n := requiredLiteral{matcher: &matcher{re: re}}
	tree, err := syntax.Parse(re.String(), syntax.Perl)
	if err != nil || tree.Op != syntax.OpConcat {
		return n
	}
	for _, part := range tree.Sub {
		if part.Op == syntax.OpLiteral && part.Flags&syntax.FoldCase == 0 && len(part.Rune) > 1 &&
			!strings.ContainsRune(string(part.Rune), utf8.RuneError) {
			n.text = string(part.Rune)
			break
		}
		most, bounded := maxMatchLength(part)
		if !bounded {
			break
		}
		n.before += most
	}
	return n
}

// maxMatchLength returns the greatest length in bytes of a match of re.
func maxMatchLength(re *syntax.Regexp) (n int, bounded bool) {
	switch re.Op {
	case syntax.OpStar, syntax.OpPlus, syntax.OpRepeat:
		return 0, false
	case syntax.OpLiteral:
		return utf8.UTFMax * len(re.Rune), true
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return utf8.UTFMax, true
	}
	for _, part := range re.Sub {
		most, ok := maxMatchLength(part)
		if !ok {
			return 0, false
		}
		n += most
	}
	return n, true
}

// find returns a suffix of s, and the result of FindStringSubmatchIndex for it.
func (n *requiredLiteral) find(s string) (rest string, match []int) {
	if n.text != "" {
		at := strings.Index(s, n.text)
		if at < 0 {
			return s, nil
		}
		// The suffix starts before any possible match, since ^ and \b would mistake its start for the start of s.
		from := max(at-n.before-1, 0)
		for from > 0 && !utf8.RuneStart(s[from]) {
			from--
		}
		s = s[from:]
	}
	return s, n.first(s)
}
