package pattern

import (
	"errors"
	"fmt"
	"slices"
)

// The limits of a pattern and of its evaluation.
const (
	MaxTerms       = 100
	MaxRepetitions = 1_000_000 // in a quantifier
	MaxPartial     = 10_000    // partial matches of one partition
)

// Pattern is a sequence of quantified variables, with the rules for choosing among its matches.
type Pattern struct {
	Terms []Term
	// Within, unless 0, is an exclusive bound on the time between the first and the last row of a match.
	Within int64
	Skip   Skip
	// SkipTo is the variable of ToFirst and ToLast.
	SkipTo int
}

// Term is a variable with its quantifier.
type Term struct {
	Variable int
	Quantifier
}

// Quantifier bounds the consecutive rows of a term.
type Quantifier struct {
	Min, Max int
	// Reluctant prefers fewer rows.
	Reluctant bool
}

// Unbounded is the Max of a quantifier without an upper bound.
const Unbounded = -1

// Skip says at which row the search resumes after a match.
type Skip uint8

// The strategies of AFTER MATCH SKIP.
const (
	PastLastRow Skip = iota
	ToNextRow
	ToFirst
	ToLast
)

// String returns the quantifier in SQL.
func (q Quantifier) String() string {
	s := fmt.Sprintf("{%d,%d}", q.Min, q.Max)
	switch {
	case q == Quantifier{Min: 1, Max: 1}:
		return ""
	case q.Min == 0 && q.Max == 1:
		s = "?"
	case q.Max != Unbounded:
	case q.Min == 0:
		s = "*"
	case q.Min == 1:
		s = "+"
	default:
		s = fmt.Sprintf("{%d,}", q.Min)
	}
	if q.Reluctant {
		s += "?"
	}
	return s
}

// Validate returns an error, which includes the remedy, if a pattern cannot be matched.
func (p *Pattern) Validate() error {
	invalid := func(t Term) bool {
		return t.Min < 0 || max(t.Min, t.Max) > MaxRepetitions || t.Max != Unbounded && t.Max < max(t.Min, 1)
	}
	switch {
	case len(p.Terms) > MaxTerms:
		return fmt.Errorf("the pattern has more than %d terms; write repetitions with a quantifier", MaxTerms)
	case slices.ContainsFunc(p.Terms, invalid):
		return fmt.Errorf("the pattern has an invalid quantifier; write {n,m} with n <= m, and m from 1 to %d", MaxRepetitions)
	case !slices.ContainsFunc(p.Terms, func(t Term) bool { return t.Min > 0 }):
		return errors.New("the pattern allows an empty match; require at least one row, for example with + instead of *")
	}
	if first := p.Terms[0]; p.Skip == ToFirst && first.Variable == p.SkipTo && first.Min > 0 {
		return ErrSkip
	}
	return nil
}

// MaxDelay returns for how long after its last row a match can remain undecided, if Within bounds that, and otherwise 0.
func (p *Pattern) MaxDelay() int64 {
	if slices.ContainsFunc(p.Terms, func(t Term) bool { return t.Min != t.Max }) {
		return p.Within
	}
	return 0
}

// The errors of a [Matcher], besides those of its [Evaluator]. Test for them with [errors.Is].
var (
	ErrSkip = errors.New("AFTER MATCH SKIP TO refers to the first row of a match, or to a variable without rows; " +
		"skip to a later variable that is not optional, or write SKIP TO NEXT ROW")
	ErrTooMany = fmt.Errorf("a partition has more than %d partial matches; "+
		"add or shorten WITHIN, bound the quantifiers, or make the conditions in DEFINE stricter", MaxPartial)
)
