package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadProperties(t *testing.T) {
	const file = "# in C:\\certs\\\nsecurity.protocol = SSL\n\n! comment\nb: x \\\n   y\nc C\\:\\\\\nd=1"
	const want = `map[b:x y c:C:\ d:1 security.protocol:SSL] <nil>`
	for text, want := range map[string]string{
		file: want, "\uFEFF" + strings.ReplaceAll(file, "\n", "\r\n"): want, strings.ReplaceAll(file, "\n", "\r"): want,
		"a\x00=\x00": "UTF-16", `"a=1"`: "not NAME=VALUE",
	} {
		path := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintln(readProperties(path)); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
