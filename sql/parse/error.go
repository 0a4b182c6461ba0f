package parse

import (
	"cmp"
	"fmt"

	"github.com/weirflow/weir/flow"
)

// Place is a position in SQL text. Lines and columns count from 1.
type Place struct{ Line, Column int }

// At returns the position, for the nodes that embed it.
func (p Place) At() Place { return p }

// In returns the byte offset of the position in its text.
func (p Place) In(text string) int {
	at := Place{1, 1}
	for i, r := range text {
		if at == p {
			return i
		}
		at.Column++
		if r == '\n' {
			at = Place{at.Line + 1, 1}
		}
	}
	return len(text)
}

// String returns, for example, "line 2, column 5".
func (p Place) String() string { return fmt.Sprintf("line %d, column %d", p.Line, p.Column) }

// Error is an error in SQL text.
type Error struct {
	Place
	Word   string // the offending token as written; empty at the end of the text
	Reason string
	Advice string // the remedy
	// SQLState is PostgreSQL's code for the error, or "" if the phase that fails decides it.
	SQLState string

	code   flow.Code
	remedy flow.Remedy // Advice as data, if it has an action
	// quoted are the errors that Reason quotes. They are not causes for errors.Is.
	quoted []flow.Explanation
}

// Errorf returns an error whose reason continues a sentence that begins with word, if word is not empty.
func Errorf(at Place, word, format string, args ...any) *Error {
	var quoted []flow.Explanation
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			quoted = append(quoted, flow.Explain(err))
		}
	}
	return &Error{Place: at, Word: word, Reason: fmt.Sprintf(format, args...), quoted: quoted}
}

// Instead adds a remedy to the error.
func (e *Error) Instead(format string, args ...any) *Error {
	return e.WithRemedy(e.code, flow.Remedy{Before: fmt.Sprintf(format, args...)})
}

// WithRemedy sets the code of the error, which may be empty, and a remedy that each interface words in its own terms.
func (e *Error) WithRemedy(code flow.Code, r flow.Remedy) *Error {
	e.code = code
	e.remedy = r
	e.Advice = r.String()
	return e
}

// WithState sets the SQLSTATE of the error.
func (e *Error) WithState(code string) *Error {
	e.SQLState = code
	return e
}

func (e *Error) Error() string { return e.Explain().String() }

// Explain returns the structure of the error, in which the position is context.
func (e *Error) Explain() flow.Explanation {
	message := e.Reason
	if e.Word != "" {
		message = fmt.Sprintf("%q %s", truncateToken(e.Word), e.Reason)
	}
	remedy := e.remedy
	if remedy.Action == "" {
		remedy.Before = e.Advice
	}
	x := flow.Quote(message, e.quoted...).WithContext(e.Place.String()+": ", "").Advise(remedy)
	x.Code = cmp.Or(e.code, x.Code)
	return x
}

// truncateToken truncates a token for a message.
func truncateToken(word string) string {
	const most = 40
	for i := range word {
		if i >= most {
			return word[:i] + "…"
		}
	}
	return word
}

// Nearest returns the name of which word is probably a misspelling, or "".
func Nearest(word string, names []string) string {
	for _, n := range names {
		if isNearMiss(lower(word), lower(n)) {
			return n
		}
	}
	return ""
}
