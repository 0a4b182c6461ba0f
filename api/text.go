package api

import "unicode/utf8"

// Shorten returns s cut to at most n bytes, at character boundaries. It keeps the first quarter and the end, because an
// error begins with its location, and a program's output ends with the cause.
func Shorten(s string, n int) string {
	const gap = " ... "
	if len(s) <= n {
		return s
	}
	head, tail := n/4, len(s)-(n-n/4-len(gap))
	if n < 8*len(gap) {
		head, tail = n, len(s)
	}
	for head > 0 && !utf8.RuneStart(s[head]) {
		head--
	}
	for tail < len(s) && !utf8.RuneStart(s[tail]) {
		tail++
	}
	if tail == len(s) {
		return s[:head]
	}
	return s[:head] + gap + s[tail:]
}
