package main

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// escapeLog replaces control characters, bidirectional controls and invalid UTF-8 in a log line with Go escapes, so that
// a job cannot send commands to the user's terminal. Unlike display.Line it keeps tabs and indentation.
func escapeLog(line string) string {
	var b strings.Builder
	for line != "" {
		r, n := utf8.DecodeRuneInString(line)
		text := line[:n]
		if r == utf8.RuneError && n == 1 || r != '\t' && !unicode.IsGraphic(r) {
			quoted := strconv.Quote(text)
			text = quoted[1 : len(quoted)-1]
		}
		b.WriteString(text)
		line = line[n:]
	}
	return b.String()
}
