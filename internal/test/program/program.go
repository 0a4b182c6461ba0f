// Package program builds the module's programs for tests, and runs the go command for them.
//
// Go caches a test's result by the packages that the test links and the files that it opens. A program that a child
// process compiles is neither, so the test would pass from the cache after the program has changed. Every function
// here therefore lists the module's directories, which adds the size and time of each file to the cache key.
//
// Invariants:
//
//  1. Tests run the go command only through this package, and not before m.Run, when Go does not yet record the
//     files that a test opens. internal/lint checks both.
//  2. A program is linked once for all test processes of a checkout, into bin/test.
//
// All functions may be called from any goroutine.
package program

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// start is the working directory before any test has changed it.
var start, startErr = os.Getwd()

// root returns the directory of the module, after it has listed the directories below it.
var root = sync.OnceValues(func() (string, error) {
	if startErr != nil {
		return "", startErr
	}
	dir := start
	for !exists(filepath.Join(dir, "go.mod")) {
		if dir == filepath.Dir(dir) {
			return "", fmt.Errorf("program: %s is not in a Go module", start)
		}
		dir = filepath.Dir(dir)
	}
	return dir, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist): // Another test has removed its output.
			return nil
		case err == nil && d.IsDir() && name != "." && (name == "bin" || d.Name() == "node_modules" || d.Name()[0] == '.'):
			return fs.SkipDir
		}
		return err
	})
})

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// Track makes the calling test run again when any file of the module changes. A test calls it if a shell or a script
// runs the go command.
func Track() {
	if _, err := root(); err != nil {
		panic(fmt.Sprintf("program: the test's sources cannot be listed: %v", err))
	}
}

// Go returns the go command with the given arguments.
func Go(ctx context.Context, args ...string) *exec.Cmd {
	Track()
	return exec.CommandContext(ctx, "go", args...)
}

// Path returns the path of a program, such as "cmd/weir", that exists until the test ends.
func Path(t testing.TB, pkg string) string {
	t.Helper()
	path, err := Build(t.Context(), t.TempDir(), pkg)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Build places a program, such as "cmd/weir", in dir and returns its path. The caller must not modify the file.
// GOFLAGS applies to the build. WEIR_BINARY names a file to use instead of cmd/weir.
func Build(ctx context.Context, dir, pkg string) (string, error) {
	from := os.Getenv("WEIR_BINARY")
	if pkg != "cmd/weir" || from == "" {
		var err error
		if from, err = link(ctx, pkg); err != nil {
			return "", err
		}
	} else if !filepath.IsAbs(from) || !exists(from) {
		return "", fmt.Errorf("program: WEIR_BINARY must be the absolute path of a file, not %q", from)
	}
	to := filepath.Join(dir, filepath.Base(pkg))
	if err := os.Remove(to); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if os.Link(from, to) == nil { // A hard link keeps this version if another run replaces the program.
		return to, nil
	}
	return to, os.Symlink(from, to)
}

// linked has the programs that this process has brought up to date.
var linked struct {
	sync.Mutex
	paths map[string]string
}

// link brings a program in bin/test up to date. The go command does not link a program again that is current.
func link(ctx context.Context, pkg string) (string, error) {
	linked.Lock()
	defer linked.Unlock()
	if path := linked.paths[pkg]; path != "" {
		return path, nil
	}
	module, err := root()
	if err != nil {
		return "", err
	}
	flags := crc32.ChecksumIEEE([]byte(os.Getenv("GOFLAGS")))
	path := filepath.Join(module, "bin", "test", fmt.Sprintf("%s-%08x", strings.ReplaceAll(pkg, "/", "-"), flags))
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return "", err
	}
	lock, err := os.OpenFile(path+".lock", os.O_CREATE|os.O_RDONLY, 0o666)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("program: lock %s: %w", lock.Name(), err)
	}
	cmd := Go(ctx, "build", "-o", path, "./"+pkg)
	cmd.Dir = module
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if output, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("program: build %s: %w\n%s", pkg, err, output)
	}
	if linked.paths == nil {
		linked.paths = map[string]string{}
	}
	linked.paths[pkg] = path
	return path, nil
}
