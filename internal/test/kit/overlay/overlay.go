// Package overlay plants bugs in a build without changing the source tree.
package overlay

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Write returns a file for the -overlay flag of go test. It replaces text in a source file, and appends more text.
// edits are pairs of old and new text, and the test fails if the file lacks an old one.
func Write(t *testing.T, source string, edits []string, more string) string {
	t.Helper()
	original, pathErr := filepath.Abs(source)
	text, err := os.ReadFile(source)
	if err := errors.Join(pathErr, err); err != nil {
		t.Fatal(err)
	}
	patched := string(text)
	for pair := range slices.Chunk(edits, 2) {
		if !strings.Contains(patched, pair[0]) {
			t.Fatalf("%s no longer contains %q; update the planted bug", source, pair[0])
		}
		patched = strings.ReplaceAll(patched, pair[0], pair[1])
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "planted.go")
	overlay := filepath.Join(dir, "overlay.json")
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {original: file}})
	if err := errors.Join(err, os.WriteFile(file, []byte(patched+more), 0o600), os.WriteFile(overlay, replace, 0o600)); err != nil {
		t.Fatal(err)
	}
	return overlay
}
