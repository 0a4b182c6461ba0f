package parse

import (
	"fmt"
	"strings"
)

// Place is where something stands in a text.
type Place struct{ Line, Column int }

// At is the place, for what embeds it.
func (p Place) At() Place { return p }

// In is the byte at which the place is in its text.
func (p Place) In(text string) int {
	at := Place{1, 1}
	for i, r := range text {
		if at == p {
			return i
		}
		if at.Column++; r == '\n' {
			at = Place{at.Line + 1, 1}
		}
	}
	return len(text)
}

// String is "line 2, column 5".
func (p Place) String() string { return fmt.Sprintf("line %d, column %d", p.Line, p.Column) }

// Error is a mistake in a text.
type Error struct {
	Place
	Word   string // that is wrong, as it stands in the text; "" at its end
	Reason string
	Advice string // what to write in its place
}

// Errorf is an error with a word of the text and the reason.
func Errorf(at Place, word, format string, args ...any) *Error {
	return &Error{Place: at, Word: word, Reason: fmt.Sprintf(format, args...)}
}

// Instead adds what to write in the place of the word.
func (e *Error) Instead(format string, args ...any) *Error {
	e.Advice = fmt.Sprintf(format, args...)
	return e
}

func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: ", e.Place)
	if e.Word != "" {
		fmt.Fprintf(&b, "%q ", short(e.Word))
	}
	b.WriteString(e.Reason)
	if e.Advice != "" {
		b.WriteString("; " + e.Advice)
	}
	return b.String()
}

// short is a word that fits into a message.
func short(word string) string {
	const most = 40
	for i := range word {
		if i >= most {
			return word[:i] + "…"
		}
	}
	return word
}

// Nearest is the name that a word was probably meant to be, or "".
func Nearest(word string, names []string) string {
	for _, n := range names {
		if like(lower(word), lower(n)) {
			return n
		}
	}
	return ""
}
