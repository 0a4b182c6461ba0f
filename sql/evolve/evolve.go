package evolve

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/physical"
)

// Options configure [Reconcile].
type Options struct {
	// Generation numbers the edit. It must be greater than that of all earlier edits of the job.
	Generation int
	// Prefix is part of each new state id. It tells apart the queries of one job.
	Prefix string
	// Fixed, if set, reports whether a source has advanced and cannot be read again, whatever the stored plan says. This
	// is the case for a stream of a Go program.
	Fixed func(source *physical.Operator) bool
	// Discards, if set, reports whether a sink stores no rows, so that it does not matter which rows it has received.
	Discards func(sink *physical.Operator) bool
	// Verifies, if set, reports whether a source fails when its positions belong to another server's data.
	Verifies func(source *physical.Operator) bool
	// Reloads is set if each sink copies a table of one shared source, and can replace its rows. No edit then loses anything: the
	// source keeps its position, and loads the tables of the operators that start empty. It has the identities of the sinks that ask for that.
	Reloads map[string]bool
}

// Result is the outcome of an edit.
type Result struct {
	// Plan computes what the new plan computes, and continues from the stored state where it can.
	Plan *physical.Plan
	// Effects is empty if all state is kept.
	Effects []Effect
	// Identical indicates that the new plan computes the same as the stored one, also in its stateless operators.
	Identical bool
	// Dropped lists the state ids of the stored plan that Plan does not use.
	Dropped []string
	// Copied maps the state ids of new sources to those of the stored sources at whose positions they start.
	Copied map[string]string
	// Reloaded has the identities of the sinks whose tables are loaded; see [Options.Reloads].
	Reloaded map[string]bool
}

// Losses returns the number of effects that are not harmless.
func (r *Result) Losses() (n int) {
	for _, e := range r.Effects {
		if e.Severity != Harmless {
			n++
		}
	}
	return n
}

// LosesLess reports whether r is lossless and other is not, or else whether r drops less state.
func (r *Result) LosesLess(other *Result) bool {
	return other.Losses() > 0 && (r.Losses() == 0 || len(r.Dropped) < len(other.Dropped))
}

// Effect is a consequence of an edit.
type Effect struct {
	Severity Severity
	// Text is a sentence whose subject is the affected operator or table.
	Text string
	// Moved indicates that a sink continues at another address.
	Moved bool
}

// Severity classifies an [Effect].
type Severity uint8

// The severities.
const (
	Harmless   Severity = iota // state is computed again, and nothing is lost
	Lossy                      // state is dropped, or input is skipped or repeated; the user must allow it
	Impossible                 // the result would be inconsistent
)

// Reconcile returns the plan with which a job continues if its stored plan is replaced by next. Both plans must have the
// identities of their sources and sinks. They are not modified.
func Reconcile(stored, next *physical.Plan, o Options) *Result {
	never := func(*physical.Operator) bool { return false }
	if o.Fixed == nil {
		o.Fixed = never
	}
	if o.Discards == nil {
		o.Discards = never
	}
	if o.Verifies == nil {
		o.Verifies = never
	}
	m, vertices := match(stored, next)
	m.closure(vertices, o.Reloads)
	result := &Result{Effects: m.effects(vertices, o), Copied: map[string]string{}}
	result.Identical = len(result.Effects) == 0 && !slices.ContainsFunc(vertices, func(v *vertex) bool {
		return v.resends() || isSink(v.op) && m.is.of(v.op).rows != m.was.of(v.stored).rows
	})
	if o.Reloads != nil {
		result.Effects = nil
		result.Reloaded = map[string]bool{}
		for _, v := range vertices {
			if isSink(v.op) {
				result.Reloaded[v.op.Identity] = v.edges()[0].from.restart
			}
		}
	}
	m.rewrite(vertices, o, result)
	return result
}

// Check returns a [*RejectedError] unless the effects are acceptable.
func Check(effects []Effect, allowDropped bool) error {
	if slices.ContainsFunc(effects, func(e Effect) bool { return e.Severity == Impossible || e.Severity == Lossy && !allowDropped }) {
		return &RejectedError{Effects: effects}
	}
	return nil
}

// RejectedError rejects an edit before the job or its state has changed.
type RejectedError struct{ Effects []Effect }

// Error lists the effects and the user's choices.
func (e *RejectedError) Error() string {
	var b strings.Builder
	b.WriteString("the edited SQL cannot continue from the job's state, and nothing was changed. With this edit:")
	possible := true
	for _, effect := range e.Effects {
		b.WriteString("\n  - " + effect.Text)
		possible = possible && effect.Severity != Impossible
	}
	b.WriteString("\nUndo the edit to keep the state")
	if possible {
		b.WriteString(", pass --allow-dropped-state to accept these effects")
	}
	b.WriteString(", or start with empty state and read all input again (--fresh, or another name with --job)")
	return b.String()
}
