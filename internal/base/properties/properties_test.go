package properties

import (
	"fmt"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	const file = "# in C:\\certs\\\nsecurity.protocol = SSL\n\n! comment\nb: x \\\n   y\nc C\\:\\\\\nd=1"
	const want = `map[b:x y c:C:\ d:1 security.protocol:SSL] <nil>`
	for text, want := range map[string]string{
		file: want, "\uFEFF" + strings.ReplaceAll(file, "\n", "\r\n"): want, strings.ReplaceAll(file, "\n", "\r"): want,
		"a\x00=\x00": "UTF-16", `"a=1"`: "not NAME=VALUE", "a=": "map[a:] <nil>",
		`a=\u00e9\uD83D\uDE00\#\!`: "map[a:é😀#!] <nil>", `a=C:\users\\u0041`: `map[a:C:\users\u0041] <nil>`,
	} {
		if got := fmt.Sprintln(Parse([]byte(text))); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
