package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/weirflow/weir/api"
	testprogram "github.com/weirflow/weir/internal/test/program"
)

func TestMain(m *testing.M) {
	if os.Getenv(api.ExecutorEnv) != "" {
		main() // an agent of a test has started its own program, for a job that needs no other
	}
	testscript.Main(tidy{m}, map[string]func(){"weir": main})
}

// built is the user's cache of all scripts: what they run is linked once.
var built = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "weir-scripts-") })

// tidy removes it behind the tests.
type tidy struct{ testscript.TestingM }

func (t tidy) Run() int {
	code := t.TestingM.Run()
	if dir, err := built(); err == nil {
		_ = os.RemoveAll(dir)
	}
	return code
}

// TestScripts runs testdata/script. What the scripts run is built from
// testdata/jobs, which is $JOBS there, with the build cache of this test run: no
// network is needed. UPDATE_SCRIPTS=1 rewrites what they compare with.
func TestScripts(t *testing.T) {
	runScripts(t, "testdata/script", scriptCmds{"interrupt": interrupt, "apart": apart}, nil)
}

// scriptCmds are those of scripts.
type scriptCmds = map[string]func(ts *testscript.TestScript, neg bool, args []string)

// runScripts runs the scripts of a directory, with commands of their own beside exits and until.
func runScripts(t *testing.T, dir string, own scriptCmds, setup func(*testscript.Env) error) {
	env := goEnv(t)
	jobs, err := filepath.Abs("testdata/jobs")
	if err != nil {
		t.Fatal(err)
	}
	cache, err := built()
	if err != nil {
		t.Fatal(err)
	}
	all := scriptCmds{"exits": exits, "until": until}
	maps.Copy(all, own)
	testscript.Run(t, testscript.Params{
		Dir:           dir,
		UpdateScripts: os.Getenv("UPDATE_SCRIPTS") != "",
		Setup: func(e *testscript.Env) error {
			e.Vars = append(e.Vars, env...)
			e.Setenv("JOBS", jobs)
			e.Setenv("XDG_CACHE_HOME", cache)
			e.Setenv("WEIR_CONFIG", filepath.Join(e.WorkDir, "contexts.yaml"))
			if setup != nil {
				return setup(e)
			}
			return nil
		},
		Cmds: all,
	})
}

// until runs a command until its output matches: until PATTERN COMMAND ...
func until(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: until PATTERN COMMAND ...")
	}
	want, err := regexp.Compile(args[0])
	ts.Check(err)
	late := time.After(time.Minute)
	for {
		err := ts.Exec(args[1], args[2:]...)
		if out := ts.ReadFile("stdout"); err == nil && want.MatchString(out) {
			return
		}
		select {
		case <-late:
			ts.Fatalf("%s never matched %s:\n%s%s", args[1:], args[0], ts.ReadFile("stdout"), ts.ReadFile("stderr"))
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// goEnv is what the go command needs in an environment where it finds no home.
func goEnv(t *testing.T) []string {
	out, err := testprogram.Go(t.Context(), "env", "-json", "GOCACHE", "GOMODCACHE", "GOFLAGS", "CGO_ENABLED").Output()
	if err != nil {
		t.Skipf("the scripts build programs, and there is no go command: %v", err)
	}
	var vars map[string]string
	if err := json.Unmarshal(out, &vars); err != nil {
		t.Fatal(err)
	}
	env := []string{"GOPROXY=off", "GOTOOLCHAIN=local"}
	for k, v := range vars {
		env = append(env, k+"="+v)
	}
	return env
}

// exits runs a program and wants an exit code: exits CODE PROGRAM ARGS...
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE PROGRAM ARGS...")
	}
	wantCode(ts, args[0], ts.Exec(args[1], args[2:]...))
}

// interrupt runs a program, sends it SIGINT when it has printed its first line,
// and wants an exit code: interrupt CODE PROGRAM ARGS... What it printed is in
// the files out and err.
func interrupt(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: interrupt CODE PROGRAM ARGS...")
	}
	cmd := exec.Command(args[1], args[2:]...)
	cmd.Dir = ts.MkAbs(".")
	cmd.Env = os.Environ()
	for _, k := range []string{"XDG_CACHE_HOME", "GOCACHE", "GOMODCACHE", "GOFLAGS", "CGO_ENABLED", "GOPROXY", "GOTOOLCHAIN"} {
		cmd.Env = append(cmd.Env, k+"="+ts.Getenv(k))
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	ts.Check(err)
	ts.Check(cmd.Start())
	r := bufio.NewReader(stdout)
	first, err := r.ReadString('\n')
	if err != nil {
		ts.Logf("no first line: %v", err)
	}
	ts.Check(cmd.Process.Signal(os.Interrupt))
	rest, err := io.ReadAll(r)
	ts.Check(err)
	err = cmd.Wait()
	ts.Check(os.WriteFile(ts.MkAbs("out"), append([]byte(first), rest...), 0o666))
	ts.Check(os.WriteFile(ts.MkAbs("err"), stderr.Bytes(), 0o666))
	ts.Logf("%s%s", first, stderr.Bytes())
	wantCode(ts, args[0], err)
}

// apart wants two files that have lines, and none in common: apart FILE FILE.
func apart(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: apart FILE FILE")
	}
	seen := map[string]bool{}
	for line := range strings.Lines(ts.ReadFile(args[0])) {
		seen[line] = true
	}
	again := strings.Split(strings.TrimSuffix(ts.ReadFile(args[1]), "\n"), "\n")
	if len(seen) == 0 || again[0] == "" {
		ts.Fatalf("%s has %d lines, %s begins with %q", args[0], len(seen), args[1], again[0])
	}
	for _, line := range again {
		if seen[line+"\n"] {
			ts.Fatalf("%q is in %s too", line, args[0])
		}
	}
}

func wantCode(ts *testscript.TestScript, want string, err error) {
	code := 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code = exit.ExitCode()
	} else if err != nil {
		ts.Fatalf("%v", err)
	}
	if strconv.Itoa(code) != want {
		ts.Fatalf("exit code %d, want %s", code, want)
	}
}
