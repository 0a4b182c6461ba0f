package function

import (
	"regexp"
	"unicode/utf8"
)

// matcher finds the same matches as package regexp, and reuses the memory of its results.
//
// Package regexp interprets an instruction for each character, and allocates for each match. Most patterns in queries
// repeat only single characters, so the matcher scans each repetition in one loop, and backtracks. Because that can take
// exponential time, it has a budget in proportion to the input. Package regexp takes over when the budget is spent, for
// invalid UTF-8, and for all other patterns. In BenchmarkMatcher, it takes 5 to 12 times as long as the matcher.
type matcher struct {
	re      *regexp.Regexp
	longest bool // as set on re

	uses     int
	start    matchStep // nil unless the pattern has been compiled, and is supported
	anchored bool
	begins   [256]bool // the bytes with which a match may begin

	input        string
	budget       int // negative if the result is void
	anyMatch     bool
	groups, best []int
	positions    []int
	found        [][]int
}

const (
	// compileAfter is the number of inputs after which a pattern is compiled. A pattern from a column may have only one.
	compileAfter = 8
	// maxMatcherPattern bounds the depth of the recursion, and maxMatcherInput the memory of the results.
	maxMatcherPattern = 1 << 10
	maxMatcherInput   = 1 << 14
	stepsPerByte      = 16
)

// prepare reports whether the matcher may try an input.
func (m *matcher) prepare(s string, anyMatch bool) bool {
	if m.uses < compileAfter {
		m.uses++
		if m.uses == compileAfter {
			m.compile()
		}
	}
	if m.start == nil || len(s) > maxMatcherInput {
		return false
	}
	m.input = s
	m.budget = stepsPerByte * (len(s) + stepsPerByte)
	m.anyMatch = anyMatch
	return true
}

// matches is like [regexp.Regexp.MatchString].
func (m *matcher) matches(s string) bool {
	if m.prepare(s, true) {
		if match := m.search(0); m.budget >= 0 {
			return match != nil
		}
	}
	return m.re.MatchString(s)
}

// first is like [regexp.Regexp.FindStringSubmatchIndex].
func (m *matcher) first(s string) []int {
	if m.prepare(s, false) {
		if match := m.search(0); m.budget >= 0 {
			return match
		}
	}
	return m.re.FindStringSubmatchIndex(s)
}

// all is like [regexp.Regexp.FindAllStringSubmatchIndex].
func (m *matcher) all(s string, most int) [][]int {
	if !m.prepare(s, false) {
		return m.re.FindAllStringSubmatchIndex(s, most)
	}
	m.found = m.found[:0]
	m.positions = m.positions[:0]
	previousEnd := -1
	for at := 0; at <= len(s) && len(m.found) != most; {
		match := m.search(at)
		if m.budget < 0 {
			return m.re.FindAllStringSubmatchIndex(s, most)
		} else if match == nil {
			break
		}
		if match[1] != previousEnd { // An empty match directly after another does not count.
			m.positions = append(m.positions, match...)
			m.found = append(m.found, m.positions[len(m.positions)-len(match):])
		}
		previousEnd = match[1]
		at = max(match[1], m.after(at))
	}
	return m.found
}

// after returns the position of the next character.
func (m *matcher) after(at int) int {
	_, size := utf8.DecodeRuneInString(m.input[at:])
	return at + max(size, 1)
}

// search returns the leftmost match from a position on, or nil.
func (m *matcher) search(at int) []int {
	for i := range m.groups {
		m.groups[i] = -1
	}
	m.best[1] = -1
	for s := m.input; at <= len(s) && m.budget >= 0 && (at == 0 || !m.anchored); at = m.after(at) {
		for !m.anchored && at < len(s) && !m.begins[s[at]] {
			at++
		}
		m.groups[0] = at
		m.start(at)
		if m.best[1] >= 0 {
			return m.best
		}
	}
	return nil
}

// accept is the last step of a pattern. Of several longest matches, it keeps the first.
func (m *matcher) accept(at int) bool {
	if at > m.best[1] {
		copy(m.best, m.groups)
		m.best[1] = at
	}
	return !m.longest || m.anyMatch || at == len(m.input)
}

// spend reports whether the budget is exhausted after some more steps.
func (m *matcher) spend(steps int) bool {
	m.budget -= steps
	return m.budget < 0
}
