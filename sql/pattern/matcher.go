package pattern

import (
	"math"
	"slices"
)

// Evaluator connects a [Matcher] with the rows. The summary of a match without rows is "".
type Evaluator interface {
	// Extend maps the current row to a variable, and returns the new summary. ok is false if the condition is not true.
	Extend(summary string, variable int) (extended string, ok bool, err error)
	// Context returns the part of a summary on which conditions depend.
	Context(summary string) string
	// Emit receives a final match.
	Emit(summary string) error
}

// Partial is a partial match. Rows are numbered from 1.
type Partial struct {
	Start     int64 // its first row
	StartTime int64 // 0 unless the pattern has Within
	Resume    int64 // the row at which the search resumes after it, or 0 if that is not known yet
	// Term is the term to which it would map the next row, or the number of terms if it is complete. Count is the number
	// of rows that the term has, as far as its quantifier depends on that.
	Term, Count int
	Summary     string
}

// Matcher finds the matches in one partition. Its exported fields are its whole state, and may be replaced between calls.
type Matcher struct {
	Rows     int64
	Partials []Partial

	pattern   *Pattern
	evaluator Evaluator
	initial   []int // the terms at which a match can start, in order of preference
	next      []Partial
	seen      map[future]struct{} // of next
}

// future is equal for two partial matches if the preferred one succeeds whenever the other does, and then displaces it.
type future struct {
	start       int64
	term, count int
	context     string
}

// NewMatcher returns a matcher for a valid pattern.
func NewMatcher(p *Pattern, e Evaluator) *Matcher {
	m := &Matcher{pattern: p, evaluator: e, seen: map[future]struct{}{}}
	m.branch(Partial{}, "")
	for _, start := range m.next {
		m.initial = append(m.initial, start.Term)
	}
	return m
}

func (m *Matcher) complete(p *Partial) bool { return p.Term == len(m.pattern.Terms) }

// Step processes the evaluator's current row, whose time must not precede that of the previous one.
func (m *Matcher) Step(time int64) error {
	if m.pattern.Within == 0 {
		time = 0
	} else if err := m.Advance(time - 1); err != nil {
		return err
	}
	m.Rows++
	for _, term := range m.initial {
		m.Partials = append(m.Partials, Partial{Start: m.Rows, StartTime: time, Term: term})
	}
	m.next = m.next[:0]
	if len(m.seen) > 2*len(m.Partials)+64 { // Clearing a map costs as much as its greatest size.
		m.seen = map[future]struct{}{}
	}
	clear(m.seen)
	displaced := int64(0) // the remaining partial matches that start up to here have lost
	for _, p := range m.Partials {
		if p.Start <= displaced {
			continue
		}
		switch completed, err := m.extend(p); {
		case err != nil:
			return err
		case len(m.next) > MaxPartial:
			return ErrTooMany
		case completed && m.pattern.Skip == PastLastRow:
			displaced = m.Rows
		case completed:
			displaced = p.Start
		}
	}
	m.Partials, m.next = m.next, m.Partials
	return m.emitFinal()
}

// extend adds the successors of a partial match, and reports whether the current row completes it.
func (m *Matcher) extend(p Partial) (completed bool, err error) {
	if m.complete(&p) {
		m.next = append(m.next, p)
		return false, nil
	}
	t, ok := m.pattern.Terms[p.Term], false
	if p.Summary, ok, err = m.evaluator.Extend(p.Summary, t.Variable); !ok || err != nil {
		return false, err
	}
	if p.Count < max(t.Min, t.Max) {
		p.Count++
	}
	switch skip := m.pattern.Skip; {
	case skip == PastLastRow:
		p.Resume = m.Rows + 1
	case skip == ToNextRow:
		p.Resume = p.Start + 1
	case t.Variable == m.pattern.SkipTo && (skip == ToLast || p.Resume == 0):
		p.Resume = m.Rows
	}
	return m.branch(p, m.evaluator.Context(p.Summary)), nil
}

// branch adds the ways in which a partial match can go on, in order of preference, up to one that is complete. It
// reports whether there is one.
func (m *Matcher) branch(p Partial, context string) (completed bool) {
	if m.complete(&p) {
		m.next = append(m.next, p)
		return true
	}
	t, following := m.pattern.Terms[p.Term], p
	following.Term, following.Count = p.Term+1, 0
	if t.Reluctant && p.Count >= t.Min && m.branch(following, context) {
		return true
	}
	if p.Count != t.Max {
		m.addUnlessRedundant(p, context)
	}
	return !t.Reluctant && p.Count >= t.Min && m.branch(following, context)
}

// addUnlessRedundant maintains invariant 3. With PastLastRow a match displaces all that overlap it, whatever their start,
// so a pattern such as A+ B has two partial matches instead of two for each row.
func (m *Matcher) addUnlessRedundant(p Partial, context string) {
	f := future{p.Start, p.Term, p.Count, context}
	if m.pattern.Skip == PastLastRow {
		f.start = p.StartTime
	}
	if _, seen := m.seen[f]; !seen {
		m.seen[f], m.next = struct{}{}, append(m.next, p)
	}
}

// emitFinal emits the complete matches that no other can displace, and drops those that they skip.
func (m *Matcher) emitFinal() error {
	kept, resume := m.Partials[:0], int64(0)
	for _, p := range m.Partials {
		contested := len(kept) > 0 && (m.pattern.Skip != ToNextRow || kept[len(kept)-1].Start == p.Start)
		switch {
		case p.Start < resume:
		case contested || !m.complete(&p):
			kept = append(kept, p)
		case p.Resume <= p.Start:
			return ErrSkip
		default:
			if err := m.evaluator.Emit(p.Summary); err != nil {
				return err
			}
			resume = p.Resume
		}
	}
	m.Partials = kept
	return nil
}

// End is the time after all rows.
const End = math.MaxInt64

// deadline returns the latest time of a row that can extend a partial match.
func (m *Matcher) deadline(p *Partial) int64 {
	if within := m.pattern.Within; within > 0 && p.StartTime < End-within {
		return p.StartTime + within - 1
	}
	return End
}

// Advance declares that all rows up to a time have been processed.
func (m *Matcher) Advance(time int64) error {
	if next, ok := m.Deadline(); !ok || time < next {
		return nil
	}
	m.Partials = slices.DeleteFunc(m.Partials, func(p Partial) bool { return !m.complete(&p) && m.deadline(&p) <= time })
	return m.emitFinal()
}

// Deadline returns the earliest time for which Advance has an effect.
func (m *Matcher) Deadline() (time int64, ok bool) {
	if len(m.Partials) == 0 {
		return 0, false
	}
	return m.deadline(&m.Partials[0]), true
}
