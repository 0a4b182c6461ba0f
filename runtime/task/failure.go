package task

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/shuffle"
	"github.com/weirflow/weir/state"
)

// guard runs f and turns a panic into a failure.
func (t *Task) guard(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = t.panicked(p, debug.Stack())
		}
	}()
	return f()
}

// panicked converts a panic to a failure. Calls nest down the chain, so it blames the last operator that was processing
// a record or timer.
func (t *Task) panicked(p any, stack []byte) *flow.Failure {
	f := &flow.Failure{Task: t.cfg.ID, Stack: string(stack)}
	f.Cause, _ = p.(error)
	n, doing := t.culprit()
	if n == nil {
		f.Domain = flow.DomainInternal
		f.Message = fmt.Sprintf("panic outside user code: %v", p)
		if t.current != nil {
			f.Operator = t.current.spec.ID
			f.Name = t.current.spec.Name
			f.Message = fmt.Sprintf("panic: %v", p)
		}
		return f
	}
	f.Operator = n.spec.ID
	f.Name = n.spec.Name
	f.Domain = flow.DomainUser
	f.Message = fmt.Sprintf("panic: %v", p)
	f = f.WithContext("", "; at "+doing)
	f.Record, f.Position = operator.InHand(doing), t.position(n, doing)
	// The cause may be transient. If it is not, the same record fails again, and is recognised by its description.
	f.Retryable = true
	if f.Position != "" {
		f.Message += "; source at " + f.Position
	}
	return f
}

// culprit returns the last operator of the chain that is processing a record or timer, or whose output exchange is
// running its key function. It also returns a description of that work.
func (t *Task) culprit() (*node, string) {
	for i := len(t.nodes) - 1; i >= 0; i-- {
		for _, w := range t.nodes[i].writers {
			if fr, ok := w.(operator.Failer); ok {
				if doing := describe(fr.Failing); doing != "" {
					return t.nodes[i], doing
				}
			}
		}
		if fr, ok := t.nodes[i].op.(operator.Failer); ok {
			if doing := describe(fr.Failing); doing != "" {
				return t.nodes[i], doing
			}
		}
	}
	return nil, ""
}

// describe calls a method of a failed operator, which may be in any state. A second panic must neither hide the first
// nor end the process.
func describe(f func() string) (s string) {
	defer func() {
		if p := recover(); p != nil {
			s = fmt.Sprintf("(position unavailable: %v)", p)
		}
	}()
	return f()
}

// position returns the source position of the record that n is processing. A nil n stands for the source itself.
func (t *Task) position(n *node, doing string) string {
	if w, ok := t.nodes[0].op.(operator.RecordPositioner); ok && n != nil {
		if at := describe(func() string { return w.WhereRecord(t.recordNumber(n, doing)) }); at != "" {
			return at
		}
	}
	if w, ok := t.nodes[0].op.(operator.Positioner); ok {
		return describe(w.Where)
	}
	return ""
}

// oneToOne are the kinds of operator that emit exactly one record for each input record.
var oneToOne = map[string]bool{"map": true, "update": true, "assign-time": true}

// recordNumber returns the ordinal of n's current record in the source's output, or 0 if an operator in between may
// have dropped or added records.
func (t *Task) recordNumber(n *node, doing string) int64 {
	head := t.nodes[0].spec.ID
	for at := n.spec.ID; at != head; {
		i := slices.IndexFunc(t.cfg.Chain.Links, func(l graph.Link) bool { return l.To == at })
		if i < 0 {
			return 0
		}
		l := t.cfg.Chain.Links[i]
		from := slices.IndexFunc(t.nodes, func(n *node) bool { return n.spec.ID == l.From })
		if l.Output != 0 || from < 0 || from > 0 && !oneToOne[t.nodes[from].spec.Kind] {
			return 0
		}
		at = l.From
	}
	return operator.Number(doing)
}

// failed converts an error that no particular operator returned to a failure.
func (t *Task) failed(err error) error { return t.failure(nil, err) }

// failure converts an error from a call to n to a failure. Errors propagate up the chain, so it blames the operator
// that is still processing a record or timer, and n only if there is none. A cancellation, or a failure of this task,
// is returned unchanged.
func (t *Task) failure(n *node, err error) error {
	if isCancellation(err) {
		return err
	}
	if f := (*flow.Failure)(nil); errors.As(err, &f) && f.Task == t.cfg.ID {
		return f // already converted
	}
	c, doing := t.culprit()
	if c != nil {
		n = c
	}
	f := t.asFailure(n, err)
	if f.Domain != flow.DomainUser {
		return f
	}
	g := *f
	f = &g
	if c != nil && !errors.Is(err, operator.ErrBadRecord) {
		f = f.WithContext("", "; at "+doing)
		f.Record = operator.InHand(doing)
	}
	if f.Position = t.position(c, doing); f.Position != "" {
		f.Message = f.Text() + "; source at " + f.Position
	}
	return f
}

func (t *Task) asFailure(n *node, err error) *flow.Failure {
	var f *flow.Failure
	if errors.As(err, &f) {
		if f.Task != (flow.TaskID{}) {
			return f
		}
		c := *flow.FailureOf(err) // preserves the text of the wrapping errors
		f = &c
	} else {
		f = &flow.Failure{Cause: err, Message: err.Error()}
		if errors.Is(err, operator.ErrBadRecord) || errors.Is(err, operator.ErrUser) || errors.Is(err, state.ErrIncompatible) {
			f.Domain = flow.DomainUser
		}
	}
	f.Task = t.cfg.ID
	if n != nil && f.Operator == "" {
		f.Operator = n.spec.ID
		f.Name = n.spec.Name
	}
	return f
}

// isCancellation reports whether err is the cancellation of this task or of a consumer, rather than a fault.
func isCancellation(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, shuffle.ErrClosed)
}
