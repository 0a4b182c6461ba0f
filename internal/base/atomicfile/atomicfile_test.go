package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func expect(t *testing.T, name, want string) {
	t.Helper()
	got, readErr := os.ReadFile(name)
	files, listErr := os.ReadDir(filepath.Dir(name))
	if err := errors.Join(readErr, listErr); err != nil || string(got) != want || len(files) != 1 {
		t.Fatalf("got %q in a directory with %v, %v; want only %q", got, files, err, want)
	}
}

func TestWriteFileOverwritesLeftover(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name+".new", []byte("left by a crash"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"first", "2nd"} {
		if err := WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		expect(t, name, text)
	}
}

func TestFailedWriteKeepsOldContents(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	write := func(text string, result error) error {
		return Write(name, 0o600, func(w io.Writer) error {
			_, err := io.WriteString(w, text)
			return errors.Join(err, result)
		})
	}
	if err := write("old", nil); err != nil {
		t.Fatal(err)
	}
	if err := write("new", io.ErrShortWrite); !errors.Is(err, io.ErrShortWrite) {
		t.Fatal(err)
	}
	expect(t, name, "old")
}
