package function

import (
	"regexp/syntax"
	"slices"
	"unicode/utf8"
)

// withEmptyMatches completes the matches of the last pattern in s, if wanted. Go omits an empty match that directly follows
// another match, and PostgreSQL does not. The added matches have no groups.
func (p *Patterns) withEmptyMatches(s string, found [][]int, wanted bool) (all [][]int) {
	if !wanted || !p.matchesEmpty(anyContext) {
		return found
	}
	for i, m := range found {
		all = append(all, m)
		end := m[1]
		if m[0] == end || i+1 < len(found) && found[i+1][0] == end {
			continue
		}
		before, _ := utf8.DecodeLastRuneInString(s[:end])
		after := rune(-1)
		if end < len(s) {
			after, _ = utf8.DecodeRuneInString(s[end:])
		}
		if p.matchesEmpty(syntax.EmptyOpContext(before, after)) {
			all = append(all, []int{end, end})
		}
	}
	return all
}

// anyContext satisfies all assertions.
const anyContext = ^syntax.EmptyOp(0)

func mayMatchEmpty(pattern string) bool {
	var p Patterns
	_, err := p.Compile(pattern, "")
	return err == nil && p.matchesEmpty(anyContext)
}

// matchesEmpty reports whether the last pattern matches the empty string at a position that satisfies some assertions.
func (p *Patterns) matchesEmpty(context syntax.EmptyOp) bool {
	if p.tree == nil {
		p.tree, _ = syntax.Parse(p.re.String(), syntax.Perl) // It has been compiled.
	}
	return acceptsEmpty(p.tree, context)
}

var assertions = map[syntax.Op]syntax.EmptyOp{
	syntax.OpBeginLine: syntax.EmptyBeginLine, syntax.OpEndLine: syntax.EmptyEndLine,
	syntax.OpBeginText: syntax.EmptyBeginText, syntax.OpEndText: syntax.EmptyEndText,
	syntax.OpWordBoundary: syntax.EmptyWordBoundary, syntax.OpNoWordBoundary: syntax.EmptyNoWordBoundary,
}

func acceptsEmpty(re *syntax.Regexp, context syntax.EmptyOp) bool {
	switch re.Op {
	case syntax.OpEmptyMatch, syntax.OpStar, syntax.OpQuest:
		return true
	case syntax.OpRepeat:
		return re.Min == 0 || acceptsEmpty(re.Sub[0], context)
	case syntax.OpCapture, syntax.OpPlus, syntax.OpAlternate:
		return slices.ContainsFunc(re.Sub, func(part *syntax.Regexp) bool { return acceptsEmpty(part, context) })
	case syntax.OpConcat:
		return !slices.ContainsFunc(re.Sub, func(part *syntax.Regexp) bool { return !acceptsEmpty(part, context) })
	default:
		return assertions[re.Op]&context != 0
	}
}
