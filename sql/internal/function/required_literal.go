package function

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// needle is a text that each match of a regular expression has, not far behind its beginning. Package regexp looks for one only that stands at the very beginning, and
// else tries each place of a text.
type needle struct {
	*regexp.Regexp
	text   string // "" where there is none
	before int    // how many bytes a match has before it at most
}

func needleOf(re *regexp.Regexp) needle {
	n := needle{Regexp: re}
	tree, err := syntax.Parse(re.String(), syntax.Perl)
	if err != nil || tree.Op != syntax.OpConcat {
		return n
	}
	for _, part := range tree.Sub {
		if part.Op == syntax.OpLiteral && part.Flags&syntax.FoldCase == 0 && len(part.Rune) > 1 && !strings.ContainsRune(string(part.Rune), utf8.RuneError) {
			n.text = string(part.Rune)
			break
		}
		most, bounded := longest(part)
		if !bounded {
			break
		}
		n.before += most
	}
	return n
}

// longest is how many bytes a part of an expression matches at most.
func longest(re *syntax.Regexp) (n int, bounded bool) {
	switch re.Op {
	case syntax.OpStar, syntax.OpPlus, syntax.OpRepeat:
		return 0, false
	case syntax.OpLiteral:
		return utf8.UTFMax * len(re.Rune), true
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return utf8.UTFMax, true
	}
	for _, part := range re.Sub {
		most, ok := longest(part)
		if !ok {
			return 0, false
		}
		n += most
	}
	return n, true
}

// find is FindStringSubmatchIndex of rest, which is the end of s.
func (n *needle) find(s string) (rest string, match []int) {
	if n.text != "" {
		at := strings.Index(s, n.text)
		if at < 0 {
			return s, nil
		}
		// No match begins where the rest does, which ^ and \b would take for the beginning of the text.
		from := max(at-n.before-1, 0)
		for from > 0 && !utf8.RuneStart(s[from]) {
			from--
		}
		s = s[from:]
	}
	return s, n.FindStringSubmatchIndex(s)
}
