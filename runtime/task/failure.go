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

// panicked makes the failure of a panic. The operator to blame is the last one
// of the chain that had a record or timer in hand: calls go down the chain.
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
	f.Message = fmt.Sprintf("panic: %v; at %s", p, doing)
	f.Record, f.Position = operator.InHand(doing), t.position(n, doing)
	// The function may have met something that passes. If it has not, the same record
	// will fail again, and will be known by its text.
	f.Retryable = true
	if f.Position != "" {
		f.Message += "; source at " + f.Position
	}
	return f
}

// culprit is the last operator of the chain with something in hand, or with an
// exchange behind it whose key function is at work.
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

// describe calls f, which is of an operator that has failed and may be in any
// state: a panic here must not hide the first one, nor end the process.
func describe(f func() string) (s string) {
	defer func() {
		if p := recover(); p != nil {
			s = fmt.Sprintf("(position unavailable: %v)", p)
		}
	}()
	return f()
}

// position is where the task's source has read what n was doing something with; nil is the source itself, which reads.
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

// oneToOne are the operators that send one record for each that they get.
var oneToOne = map[string]bool{"map": true, "update": true, "assign-time": true}

// recordNumber is the number of the record in hand of n among those that the source has sent, 0 where operators
// between them may have left out or added some.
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

// failed makes the failure of an error that nobody in particular returned.
func (t *Task) failed(err error) error { return t.failure(nil, err) }

// failure makes the failure of an error that a call to n returned. An error comes
// up through the chain from where it arose: that is the operator that still has a
// record or timer in hand, and n only where there is none. What is a failure
// already, or the task's own end, stays what it is.
func (t *Task) failure(n *node, err error) error {
	if isEnd(err) {
		return err
	}
	if f := (*flow.Failure)(nil); errors.As(err, &f) && f.Task == t.cfg.ID {
		return f // made here already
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
		f.Message = f.Text() + "; at " + doing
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
		c := *flow.FailureOf(err) // what others have said around it stays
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

// isEnd reports whether err is a task's cancellation, its own or that of the one
// it sends to, rather than a fault.
func isEnd(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, shuffle.ErrClosed)
}
