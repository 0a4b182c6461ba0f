package function

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// matchStep matches the rest of a pattern at a position. It reports whether the search is over.
type matchStep func(at int) bool

func (m *matcher) compile() {
	if len(m.re.String()) > maxMatcherPattern {
		return
	}
	tree, _ := syntax.Parse(m.re.String(), syntax.Perl) // It has been compiled.
	m.groups = make([]int, 2*m.re.NumSubexp()+2)
	m.best = make([]int, len(m.groups))
	m.start = m.stepOf(tree, m.accept)
	m.anchored = tree.Op == syntax.OpConcat && tree.Sub[0].Op == syntax.OpBeginText
	m.addBeginnings(tree)
	empty := acceptsEmpty(tree, anyContext)
	for b := range m.begins {
		m.begins[b] = m.begins[b] || empty || b >= utf8.RuneSelf
	}
}

// addBeginnings adds the ASCII characters with which a match of re may begin.
func (m *matcher) addBeginnings(re *syntax.Regexp) {
	class := classOf(re)
	if re.Op == syntax.OpLiteral {
		class = classOfRune(re.Rune[0], re.Flags)
	}
	for b := 0; class != nil && b < utf8.RuneSelf; b++ {
		m.begins[b] = m.begins[b] || class.ascii[b]
	}
	for _, part := range re.Sub {
		m.addBeginnings(part)
		if re.Op == syntax.OpConcat && !acceptsEmpty(part, anyContext) {
			break
		}
	}
}

// stepOf returns the step that matches re and continues with next. It returns nil if either is not supported.
func (m *matcher) stepOf(re *syntax.Regexp, next matchStep) matchStep {
	if next == nil {
		return nil
	}
	switch re.Op {
	case syntax.OpEmptyMatch:
		return next
	case syntax.OpLiteral:
		return m.literal(re, next)
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return m.greedy(classOf(re), 1, 1, next)
	case syntax.OpCapture:
		return m.mark(2*re.Cap, m.stepOf(re.Sub[0], m.mark(2*re.Cap+1, next)))
	case syntax.OpConcat:
		for _, part := range slices.Backward(re.Sub) {
			next = m.stepOf(part, next)
		}
		return next
	case syntax.OpAlternate:
		step := m.stepOf(re.Sub[0], next)
		for _, part := range re.Sub[1:] {
			step = m.either(step, m.stepOf(part, next))
		}
		return step
	case syntax.OpQuest:
		if re.Flags&syntax.NonGreedy != 0 {
			return m.either(next, m.stepOf(re.Sub[0], next))
		}
		return m.either(m.stepOf(re.Sub[0], next), next)
	case syntax.OpStar:
		return m.repetition(re, 0, -1, next)
	case syntax.OpPlus:
		return m.repetition(re, 1, -1, next)
	case syntax.OpRepeat:
		return m.repetition(re, re.Min, re.Max, next)
	}
	return m.assertion(assertions[re.Op], next)
}

func (m *matcher) assertion(want syntax.EmptyOp, next matchStep) matchStep {
	byteAt := func(at int) rune { // Assertions distinguish only ASCII characters.
		if at < 0 || at == len(m.input) {
			return -1
		}
		return rune(m.input[at])
	}
	return func(at int) bool { return syntax.EmptyOpContext(byteAt(at-1), byteAt(at))&want != 0 && next(at) }
}

func (m *matcher) literal(re *syntax.Regexp, next matchStep) matchStep {
	text := string(re.Rune)
	if re.Flags&syntax.FoldCase == 0 && !strings.ContainsRune(text, utf8.RuneError) {
		return func(at int) bool {
			rest := m.input[at:]
			return rest != "" && rest[0] == text[0] && strings.HasPrefix(rest, text) && next(at+len(text))
		}
	}
	for _, r := range slices.Backward(re.Rune) {
		next = m.greedy(classOfRune(r, re.Flags), 1, 1, next)
	}
	return next
}

// mark records the start or the end of a group.
func (m *matcher) mark(slot int, next matchStep) matchStep {
	if next == nil || slot >= len(m.groups) {
		return nil
	}
	return func(at int) bool {
		m.groups[slot] = at
		over := next(at)
		m.groups[slot] = -1
		return over
	}
}

func (m *matcher) either(first, second matchStep) matchStep {
	if first == nil || second == nil {
		return nil
	}
	return func(at int) bool { return m.spend(1) || first(at) || second(at) }
}

// repetition supports only single characters. most is negative if there is no limit.
func (m *matcher) repetition(re *syntax.Regexp, least, most int, next matchStep) matchStep {
	class := classOf(re.Sub[0])
	if most < 0 {
		most = maxMatcherInput
	}
	switch {
	case class == nil:
		return nil
	case re.Flags&syntax.NonGreedy == 0:
		return m.greedy(class, least, most, next)
	}
	return func(at int) bool {
		for count, found := 0, 1; count <= most && found == 1; count++ {
			if m.spend(1) || count >= least && next(at) {
				return true
			}
			at, found = m.scan(class, at, 1)
		}
		return false
	}
}

func (m *matcher) greedy(class *characterClass, least, most int, next matchStep) matchStep {
	return func(at int) bool {
		end, count := m.scan(class, at, most)
		if m.spend(count + 1) {
			return true
		}
		for ; count >= least; count-- {
			if next(end) {
				return true
			}
			end--
			for end > at && !utf8.RuneStart(m.input[end]) {
				end--
			}
		}
		return false
	}
}

// scan skips up to most characters of a class, and returns the position after them and their number.
func (m *matcher) scan(class *characterClass, at, most int) (end, count int) {
	for s := m.input; ; count++ {
		run := s[at:min(len(s), at+most-count)]
		n := 0
		for n < len(run) && class.ascii[run[n]] {
			n++
		}
		at += n
		count += n
		if n == len(run) || s[at] < utf8.RuneSelf {
			return at, count
		}
		r, size := utf8.DecodeRuneInString(s[at:])
		if size == 1 {
			m.budget = -1
		}
		if !class.has(r) {
			return at, count
		}
		at += size
	}
}

// characterClass is a set of characters.
type characterClass struct {
	ascii  [256]bool // false for the bytes of other characters
	ranges []rune    // the first and the last character of each range, in order
}

func newCharacterClass(ranges ...rune) *characterClass {
	c := &characterClass{ranges: ranges}
	for r := range rune(utf8.RuneSelf) {
		c.ascii[r] = c.has(r)
	}
	return c
}

func (c *characterClass) has(r rune) bool {
	i, found := slices.BinarySearch(c.ranges, r)
	return found || i%2 == 1
}

// classOf returns the class of an expression that matches one character, or nil.
func classOf(re *syntax.Regexp) *characterClass {
	switch {
	case re.Op == syntax.OpCharClass:
		return newCharacterClass(re.Rune...)
	case re.Op == syntax.OpAnyChar:
		return newCharacterClass(0, unicode.MaxRune)
	case re.Op == syntax.OpAnyCharNotNL:
		return newCharacterClass(0, '\n'-1, '\n'+1, unicode.MaxRune)
	case re.Op == syntax.OpLiteral && len(re.Rune) == 1:
		return classOfRune(re.Rune[0], re.Flags)
	}
	return nil
}

func classOfRune(r rune, flags syntax.Flags) *characterClass {
	ranges := []rune{r, r}
	for other := unicode.SimpleFold(r); flags&syntax.FoldCase != 0 && other != r; other = unicode.SimpleFold(other) {
		ranges = append(ranges, other, other)
	}
	slices.Sort(ranges)
	return newCharacterClass(ranges...)
}
