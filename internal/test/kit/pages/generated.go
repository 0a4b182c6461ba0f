package pages

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// GeneratedPart is [Generated] for what stands between begin and end in a page that people write.
func GeneratedPart(t testing.TB, file, begin, end, want string) {
	t.Helper()
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, ok := strings.Cut(string(page), begin)
	_, tail, also := strings.Cut(rest, end)
	if !ok || !also {
		t.Fatalf("%s has no place between %q and %q", file, begin, end)
	}
	Generated(t, file, head+begin+want+end+tail)
}

// Generated wants a page to be what a test has made of the code. With WEIR_UPDATE in the
// environment it writes the page.
func Generated(t testing.TB, file, want string) {
	t.Helper()
	got, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	if string(got) == want {
		return
	}
	if os.Getenv("WEIR_UPDATE") == "" {
		t.Fatalf("%s is not what there is; WEIR_UPDATE=1 go test -run '^%s$' in this folder writes it", filepath.Base(file), t.Name())
	}
	if err := os.WriteFile(file, []byte(want), 0o644); err != nil { //nolint:gosec // a page that everybody may read
		t.Fatal(err)
	}
}
