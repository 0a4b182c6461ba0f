package program

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestCache changes a library that only the built program imports, in a module with a copy of this package.
func TestCache(t *testing.T) {
	source, err := os.ReadFile("program.go")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	modified := time.Now().Add(-time.Hour) // Go does not cache a test that has read a new file.
	write := func(name, content string) {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(content), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module example\ngo 1.26\n")
	write("program/program.go", string(source))
	write("cmd/tool/main.go", `package main; import "example/sql/exec"; func main() { exec.Run() }`)
	write("sql/exec/run.go", "package exec; func Run() {}")
	write("system/tool_test.go", `package system; import ("testing"; "example/program"); func TestTool(t *testing.T) { program.Path(t, "cmd/tool") }`)
	test := func(want string) {
		t.Helper()
		if err := filepath.WalkDir(dir, func(name string, _ fs.DirEntry, _ error) error { return os.Chtimes(name, modified, modified) }); err != nil {
			t.Fatal(err)
		}
		cmd := Go(t.Context(), "test", "-vet=off", "./system")
		cmd.Dir = dir
		if output, _ := cmd.CombinedOutput(); !strings.Contains(string(output), want) {
			t.Fatalf("got %s\nwant %q", output, want)
		}
	}
	test("ok")
	test("ok") // The first run has added bin.
	test("(cached)")
	write("sql/exec/run.go", "this is not Go")
	test("program: build cmd/tool")
}
