package parse

import "strings"

// Masked returns statements as others may see them. It hides the strings of the statements that can have options or define a secret,
// the strings that follow a sensitive name, OPTIONS hints, and comments with a sensitive word. Other strings and comments pass through
// clean. If the text is truncated, its last token is omitted.
func Masked(statements string, truncated bool, sensitive func(string) bool, clean func(string) string) string {
	var out strings.Builder
	var previous [2]token
	for l, defines := (lexer{text: statements, line: 1}), false; ; {
		from := l.at
		t, err := l.next()
		if err != nil || truncated && l.at >= len(statements) {
			return out.String() + "…"
		}
		if gap := statements[from:t.offset]; t.options != nil || sensitive(gap) {
			out.WriteString(" /* *** */ ")
		} else {
			out.WriteString(clean(gap))
		}
		switch raw := statements[t.offset:l.at]; {
		case t.kind == end:
			return out.String()
		case t.kind == text && (defines || sensitive(previous[0].value) || sensitive(previous[1].value)):
			out.WriteString("'***'")
		case t.kind == text && clean(t.value) != t.value:
			out.WriteString(literal(clean(t.value)))
		case t.kind == quoted:
			out.WriteString(clean(raw))
		default:
			out.WriteString(raw)
		}
		defines = !t.is(";") && (defines || t.is("create") || t.is("alter") || t.is("copy"))
		previous = [2]token{previous[1], t}
	}
}
