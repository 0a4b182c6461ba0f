package parse

import (
	"fmt"
	"strings"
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
}

// Errorf returns an error whose reason continues a sentence that begins with word, if word is not empty.
func Errorf(at Place, word, format string, args ...any) *Error {
	return &Error{Place: at, Word: word, Reason: fmt.Sprintf(format, args...)}
}

// Instead adds a remedy to the error.
func (e *Error) Instead(format string, args ...any) *Error {
	e.Advice = fmt.Sprintf(format, args...)
	return e
}

// WithState sets the SQLSTATE of the error.
func (e *Error) WithState(code string) *Error {
	e.SQLState = code
	return e
}

func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: ", e.Place)
	if e.Word != "" {
		fmt.Fprintf(&b, "%q ", truncateToken(e.Word))
	}
	b.WriteString(e.Reason)
	if e.Advice != "" {
		b.WriteString("; " + e.Advice)
	}
	return b.String()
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
