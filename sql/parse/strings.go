package parse

import "strings"

// ReplaceStrings returns valid SQL in which each string literal has the value that a function returns for it.
func ReplaceStrings(sql string, replace func(at Place, value string) string) string {
	var out strings.Builder
	done := 0
	for l := (lexer{text: sql, line: 1}); ; {
		t, err := l.next()
		if err != nil || t.kind == end {
			return out.String() + sql[done:]
		} else if t.kind != text {
			continue
		}
		if value := replace(t.Place, t.value); value != t.value {
			out.WriteString(sql[done:t.offset] + literal(value))
			done = l.at
		}
	}
}
