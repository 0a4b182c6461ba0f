package flow

import (
	"errors"
	"fmt"
	"strings"
)

// Domain classifies a [Failure] by its origin, which determines who can fix it.
type Domain uint8

const (
	// DomainInternal is a fault in the engine itself. It is the zero value, so unclassified errors are attributed to
	// the engine.
	DomainInternal Domain = iota
	// DomainUser is a fault in the program or its input, such as a user function that panicked or returned an error, or
	// a record that cannot be read.
	DomainUser
	// DomainExternal is a fault in something that the job depends on, such as a broker, a disk or an unreachable peer.
	DomainExternal
)

// String returns "internal", "user" or "external".
func (d Domain) String() string {
	switch d {
	case DomainInternal:
		return "internal"
	case DomainUser:
		return "user"
	case DomainExternal:
		return "external"
	}
	return fmt.Sprintf("domain(%d)", uint8(d))
}

// Failure describes why a task failed. It implements error, and errors.Is and errors.As see its Cause.
//
// A failure is created once, where it happened, and is immutable afterwards, because it is passed between goroutines.
type Failure struct {
	Task     TaskID     // zero for a failure of the whole job
	Operator OperatorID // empty if the failure is not attributed to one operator
	Name     string     // the operator's display name; may be empty
	Domain   Domain
	// Retryable indicates that a retry on the same input may succeed.
	Retryable bool
	// Message describes what happened and, if known, where and what to do. If it is empty, the text of Cause is used.
	Message string
	// Record describes the record or timer that was being processed, or is "" if there was none. It is identical when
	// the same record fails again in another attempt.
	Record string
	// Position is the read position of the task's source, or "" if the task has none.
	Position string
	// Stack is the goroutine's stack trace if a function panicked.
	Stack string
	// Cause is the underlying error in the process where the failure happened. It is nil once the failure has been sent
	// to another process.
	Cause error
	// Explanation is the structure of Message, if Cause does not supply it. It is sent to other processes. Read it with
	// [Explain].
	Explanation *Explanation
}

// Error returns one line with the task, the operator and the message. It does not include the stack trace.
func (f *Failure) Error() string { return f.location() + f.Text() }

func (f *Failure) location() string {
	var b strings.Builder
	if f.Task != (TaskID{}) {
		fmt.Fprintf(&b, "task %s: ", f.Task)
	}
	switch {
	case f.Name != "" && f.Operator != "" && f.Name != string(f.Operator):
		fmt.Fprintf(&b, "operator %q (%s): ", f.Name, f.Operator)
	case f.Name != "":
		fmt.Fprintf(&b, "operator %q: ", f.Name)
	case f.Operator != "":
		fmt.Fprintf(&b, "operator %q: ", string(f.Operator))
	}
	return b.String()
}

// Text returns the message without the task and operator, or the text of the cause if there is no message.
func (f *Failure) Text() string {
	switch {
	case f.Message != "":
		return f.Message
	case f.Cause != nil:
		return f.Cause.Error()
	}
	return f.Domain.String() + " failure"
}

// Unwrap returns the cause.
func (f *Failure) Unwrap() error { return f.Cause }

// Explain returns the structure of the text of Error.
func (f *Failure) Explain() Explanation {
	e := f.ExplainText()
	e.Parts = append(part(PartLocation, f.location()), e.Parts...)
	return e
}

// ExplainText returns the structure of [Failure.Text].
func (f *Failure) ExplainText() Explanation {
	if f.Explanation != nil {
		return Quote(f.Text(), *f.Explanation)
	}
	return Quote(f.Text(), explain(f.Cause))
}

// WithContext returns a copy of the failure whose message has context around it, as in [Explanation.WithContext].
func (f *Failure) WithContext(before, after string) *Failure {
	g := *f
	g.Explanation = new(f.ExplainText().WithContext(before, after))
	g.Message = g.Explanation.String()
	return &g
}

// FailureOf converts any error to a Failure. If the error wraps a Failure, the result has that failure's location,
// domain, retryability and stack, with the text of the whole error. Any other error becomes an internal failure; since
// it is unknown whether a retry can help, it is retried as often as the job's restart policy allows. The result has
// the code and the remedies of the error. FailureOf(nil) returns nil.
func FailureOf(err error) *Failure {
	if err == nil {
		return nil
	}
	if f, ok := err.(*Failure); ok { //nolint:errorlint // a wrapped one is handled below
		return f
	}
	if f, ok := errors.AsType[*Failure](err); ok {
		e := Explain(err)
		if f.location() != "" { // Error puts the location in front, so the message need not have it.
			e = e.withoutLocation()
		}
		g := *f
		g.Message = e.String()
		g.Explanation = &e
		g.Cause = err
		return &g
	}
	return &Failure{Message: err.Error(), Cause: err, Retryable: true}
}
