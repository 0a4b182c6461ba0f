package flow

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"syscall"
)

// Explanation is the structure of an error: its code, and its text divided into parts. An interface selects the parts
// that its users can use, and words the remedies in its own terms.
//
// Invariant: the texts of the parts, joined, are the text of the error. The code and the remedies come from the errors
// that were wrapped, and never from what a text says.
//
// An Explanation is immutable. An error type supplies its own with the method Explain() Explanation.
type Explanation struct {
	Code  Code
	Parts []Part
}

// Part is a piece of the text of an error.
type Part struct {
	Kind PartKind
	// Text includes the punctuation that joins the part to the message.
	Text string
	// Remedy is set in a part of the kind PartRemedy.
	Remedy Remedy
}

// PartKind says what a [Part] is about. The values are the same in every release.
type PartKind uint8

const (
	// PartMessage says what has happened.
	PartMessage PartKind = iota
	// PartLocation names the task and the operator of a [Failure].
	PartLocation
	// PartContext names a step of the engine, or a record as the engine has it.
	PartContext
	// PartRemedy says what to do.
	PartRemedy
)

// Explain returns the structure of an error, which is found through any number of wrappers, such as those of
// fmt.Errorf with %w, errors.Join and [Failure]. The text that those wrappers add is part of the message.
func Explain(err error) Explanation {
	e := explain(err)
	if err != nil && e.Parts == nil {
		e.Parts = []Part{{Text: err.Error()}}
	}
	return e
}

// explain returns no parts for an error that is only a message.
func explain(err error) Explanation {
	var causes []Explanation
	switch err := err.(type) { //nolint:errorlint // this is the walk over the tree itself
	case interface{ Explain() Explanation }:
		return err.Explain()
	case interface{ Unwrap() error }:
		causes = append(causes, explain(err.Unwrap()))
	case interface{ Unwrap() []error }:
		for _, cause := range err.Unwrap() {
			causes = append(causes, explain(cause))
		}
	default:
		if errors.Is(err, syscall.ENOSPC) {
			return Explanation{Code: CodeDiskFull}
		}
	}
	var e Explanation
	for _, cause := range causes {
		e.Code = cmp.Or(e.Code, cause.Code)
	}
	if slices.ContainsFunc(causes, func(cause Explanation) bool { return cause.Parts != nil }) {
		e.Parts = Quote(err.Error(), causes...).Parts
	}
	return e
}

// Quote returns the structure of a message that quotes errors with the given explanations, in their order.
//
// A wrapper does not record where it has put the text of its cause, so Quote looks for that whole text. If the message
// has only an excerpt, or masks secrets, the message stays undivided, and only the code and the actions of the cause
// are kept: its prose may have what the message hides.
func Quote(message string, causes ...Explanation) Explanation {
	var e Explanation
	for _, cause := range slices.Backward(causes) {
		e.Code = cmp.Or(cause.Code, e.Code)
		if cause.Parts == nil {
			continue
		}
		at := strings.LastIndex(message, cause.String())
		if at < 0 {
			cause = cause.withoutLocation()
			at = strings.LastIndex(message, cause.String())
		}
		if at < 0 {
			e.Parts = append(cause.actions(), e.Parts...)
			continue
		}
		e.Parts = slices.Concat(cause.Parts, part(PartMessage, message[at+len(cause.String()):]), e.Parts)
		message = message[:at]
	}
	e.Parts = append(part(PartMessage, message), e.Parts...)
	return e
}

// part returns a list with one part, or an empty list if there is no text.
func part(kind PartKind, text string) []Part {
	if text == "" {
		return nil
	}
	return []Part{{Kind: kind, Text: text}}
}

// withoutLocation omits the location of the outermost failure.
func (e Explanation) withoutLocation() Explanation {
	if i := slices.IndexFunc(e.Parts, func(p Part) bool { return p.Kind == PartLocation }); i >= 0 {
		e.Parts = slices.Concat(e.Parts[:i], e.Parts[i+1:])
	}
	return e
}

// actions returns the remedies without any text.
func (e Explanation) actions() (parts []Part) {
	for _, r := range e.Remedies() {
		if r.Action != "" && r.Action != Restart && r.Action != SkipCheckpoint { // Those two mean nothing without their prose.
			parts = append(parts, Part{Kind: PartRemedy, Remedy: Remedy{Action: r.Action, Option: r.Option}})
		}
	}
	return parts
}

// String returns the text of the error.
func (e Explanation) String() string {
	var b strings.Builder
	for _, p := range e.Parts {
		b.WriteString(p.Text)
	}
	return b.String()
}

// Message returns what has happened, without location, context or remedies.
func (e Explanation) Message() string {
	var b strings.Builder
	for _, p := range e.Parts {
		if p.Kind == PartMessage {
			b.WriteString(p.Text)
		}
	}
	return b.String()
}

// Remedies returns the remedies in the order of the text.
func (e Explanation) Remedies() (remedies []Remedy) {
	for _, p := range e.Parts {
		if p.Kind == PartRemedy {
			remedies = append(remedies, p.Remedy)
		}
	}
	return remedies
}

// Advise appends remedies. It ignores those that are zero.
func (e Explanation) Advise(remedies ...Remedy) Explanation {
	e.Parts = slices.Clip(e.Parts)
	for _, r := range remedies {
		if r != (Remedy{}) {
			e.Parts = append(e.Parts, Part{Kind: PartRemedy, Text: "; " + r.String(), Remedy: r})
		}
	}
	return e
}

// WithContext adds context before and after the text. Both include their punctuation, and may be empty.
func (e Explanation) WithContext(before, after string) Explanation {
	e.Parts = slices.Concat(part(PartContext, before), e.Parts, part(PartContext, after))
	return e
}

// Wrap returns an error with this structure and text. errors.Is and errors.As see cause, which may be nil.
func (e Explanation) Wrap(cause error) error { return &explained{e, cause} }

type explained struct {
	explanation Explanation
	cause       error
}

func (e *explained) Error() string        { return e.explanation.String() }
func (e *explained) Explain() Explanation { return e.explanation }
func (e *explained) Unwrap() error        { return e.cause }

// During returns err with the text "step: " in front. The step is context, such as "committing checkpoint 7": it helps
// the author of a job, but not the client of a database. If err is nil, During returns nil.
func During(step string, err error) error {
	if err == nil {
		return nil
	}
	return Explain(err).WithContext(step+": ", "").Wrap(err)
}
