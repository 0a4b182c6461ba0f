package run_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// twiceEnv makes the tests' program the job that the tests here run more than once.
const twiceEnv = "WEIR_TEST_TWICE"

// twice copies lines to files. It fails at the line "bad", and stands still at "stand".
func twice() {
	flag.CommandLine = flag.NewFlagSet("twice", flag.ContinueOnError)
	in, out, exists := flag.String("in", "", ""), flag.String("out", "", ""), flag.Int("exists", 0, "")
	run.Main("twice", func(p *sdk.Pipeline) error {
		lines := sdk.Map(sdk.Read(p, file.Text(*in)), func(s string) string {
			switch s {
			case "bad":
				panic("a bad line")
			case "stand":
				fmt.Println("standing")
				select {}
			}
			return s
		})
		by := func(s string) string { return s[:1] }
		sdk.Write(lines, file.TextSink(*out, file.IfExists(file.Existing(*exists))).PartitionBy(by), sdk.Name("copy"))
		return nil
	})
}

// job is a folder in which twice runs.
type job struct {
	t   *testing.T
	dir string
}

func (j job) command(text string, args ...string) *exec.Cmd {
	j.t.Helper()
	if err := os.WriteFile(filepath.Join(j.dir, "in"), []byte(text), 0o666); err != nil {
		j.t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		j.t.Fatal(err)
	}
	cmd := exec.Command(self, append([]string{"--parallelism", "2", "--in", "in", "--out", "out"}, args...)...)
	cmd.Dir, cmd.Env = j.dir, append(os.Environ(), twiceEnv+"=1")
	return cmd
}

// run runs the job, and returns what it has said.
func (j job) run(text string, args ...string) (said string, code int) {
	j.t.Helper()
	out, err := j.command(text, args...).CombinedOutput()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return string(out), exit.ExitCode()
	} else if err != nil {
		j.t.Fatal(err)
	}
	return string(out), 0
}

// results are the lines that readers see, and whatever is hidden.
func (j job) results() (lines, hidden []string) {
	j.t.Helper()
	err := filepath.WalkDir(filepath.Join(j.dir, "out"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if strings.HasPrefix(d.Name(), ".") {
			hidden = append(hidden, d.Name())
			return nil
		}
		data, err := os.ReadFile(path)
		lines = append(lines, strings.Fields(string(data))...)
		return err
	})
	if err != nil {
		j.t.Fatal(err)
	}
	slices.Sort(lines)
	return lines, hidden
}

func (j job) want(when string, want ...string) {
	j.t.Helper()
	if lines, hidden := j.results(); !slices.Equal(lines, want) || len(hidden) > 0 {
		j.t.Errorf("%s: the folder has %q, not %q, and hidden %q", when, lines, want, hidden)
	}
}

func (j job) says(said string, parts ...string) {
	j.t.Helper()
	for _, p := range parts {
		if !strings.Contains(said, p) {
			j.t.Errorf("%q is not in:\n%s", p, said)
		}
	}
}

// TestRunTwice: a second run into a folder adds to the first one's results, and says so; or it
// replaces them when it has come to its end, and not before; or it is refused.
func TestRunTwice(t *testing.T) {
	for _, mode := range []string{"streaming", "batch"} {
		t.Run(mode, func(t *testing.T) {
			j := job{t, t.TempDir()}
			said, code := j.run("a b", "--mode", mode)
			if code != 0 || strings.Contains(said, "earlier") {
				t.Errorf("%d: %s", code, said)
			}
			own := filepath.Join(j.dir, "out", "a", "part-of-mine.txt")
			if err := os.WriteFile(own, []byte("mine"), 0o666); err != nil {
				t.Fatal(err)
			}
			said, _ = j.run("a b", "--mode", mode)
			j.says(said, "weir: out copy: out had results of earlier runs, which remain alongside the new ones: 1 file of ", "file.IfExists")
			j.want("added", "a", "a", "b", "b", "mine")

			said, code = j.run("a b", "--mode", mode, "--exists", "2")
			j.says(said, "there are results of earlier runs in out", "1 file of ", "IfExists(Replace)")
			if code != run.ExitFailed {
				t.Errorf("exit code %d", code)
			}
			j.want("refused", "a", "a", "b", "b", "mine")

			_, code = j.run("c\nd\nbad", "--mode", mode, "--exists", "1", "--epoch", "1ms")
			if code != run.ExitFailed {
				t.Errorf("exit code %d", code)
			}
			j.want("after a failure", "a", "a", "b", "b", "mine")

			said, _ = j.run("c\nd", "--mode", mode, "--exists", "1", "--epoch", "1ms")
			j.says(said, "replaced 2 files of earlier runs in out")
			j.want("replaced", "c", "d", "mine")
			j.run("", "--mode", mode, "--exists", "1")
			j.want("replaced by nothing", "mine")
		})
	}
}

// TestFreshResults: a job that starts anew names what it has written before, and replaces it if told to.
func TestFreshResults(t *testing.T) {
	j := job{t, t.TempDir()}
	j.run("x") // another job's
	j.run("a", "--state", "state")
	said, _ := j.run("b", "--state", "state", "--fresh")
	j.says(said, "(this job, before it was restarted from scratch)", "--replace-results")
	j.want("fresh", "a", "b", "x")
	said, _ = j.run("c", "--state", "state", "--fresh", "--replace-results")
	j.says(said, "replaced 2 files", "had results of earlier runs")
	j.want("fresh, replaced", "c", "x")
	if said, code := j.run("c", "--state", "state", "--replace-results"); code != run.ExitUsage {
		t.Errorf("%d: %s", code, said)
	}
}

// TestRunAfterKill: what a killed run has left unfinished is removed by the next one, and only then.
func TestRunAfterKill(t *testing.T) {
	j := job{t, t.TempDir()}
	killed := j.command("a\nb\nc\nstand", "--epoch", "1h", "--parallelism", "1", "--batch-size", "1")
	stdout, err := killed.StdoutPipe()
	if err == nil {
		err = killed.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stdout.Read(make([]byte, 100)); err != nil {
		t.Fatal(err)
	}
	left := func() int {
		_, hidden := j.results()
		return len(slices.DeleteFunc(hidden, func(s string) bool { return !strings.HasSuffix(s, ".inprogress") }))
	}
	j.run("d")
	if n := left(); n != 3 {
		t.Errorf("%d files of a job that runs are there", n)
	}
	if err := killed.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	var said bytes.Buffer
	_, _ = said.ReadFrom(stdout)
	_ = killed.Wait() // it was killed
	j.run("e")
	j.want("after the next run", "d", "e")
}

// TestKeepOpen: files that stay open over epochs have each result once, though the job is stopped and goes on, and are few.
func TestKeepOpen(t *testing.T) {
	j := job{t, t.TempDir()}
	var want []string
	for i := range 5000 {
		want = append(want, fmt.Sprint(1000+i))
	}
	in := filepath.Join(j.dir, "in")
	if err := os.WriteFile(in, []byte(strings.Join(want, "\n")), 0o666); err != nil {
		t.Fatal(err)
	}
	runs, epochs := 0, 0
	for done := false; !done; runs++ {
		stop, seen := make(chan struct{}), 0
		p := sdk.New("open")
		lines := sdk.Map(sdk.Read(p, file.Text(in)), func(s string) string {
			seen++
			switch {
			case runs == 3:
			case seen == 250:
				close(stop)
			case seen > 250:
				<-time.After(5 * time.Millisecond) // it lasts until it is stopped
			case seen%10 == 0:
				<-time.After(time.Millisecond) // and some epochs
			}
			return s
		})
		sdk.Write(lines, file.TextSink(filepath.Join(j.dir, "out"), file.KeepOpen(time.Hour)))
		err := run.Run(t.Context(), p, run.Options{Parallelism: 1, Epoch: time.Millisecond, BatchSize: 10, Stop: stop, OnEpoch: func(run.EpochStats) { epochs++ },
			Durable: run.Durable{State: filepath.Join(j.dir, "state")}})
		if done = err == nil; !done && !errors.Is(err, run.ErrStopped) {
			t.Fatal(err)
		}
	}
	j.want("at the end", want...)
	files, err := filepath.Glob(filepath.Join(j.dir, "out", "part-*"))
	if err != nil || len(files) != runs || runs != 4 || epochs <= runs {
		t.Errorf("%d files of %d runs and %d epochs, %v", len(files), runs, epochs, err)
	}
}

// TestFollow: a job that follows a log has each line once, over a rotation while it runs, and one while it does not.
func TestFollow(t *testing.T) {
	j := job{t, t.TempDir()}
	log := filepath.Join(j.dir, "app.log")
	write := func(text string) {
		f, err := os.OpenFile(log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o666)
		if err == nil {
			_, err = f.WriteString(text)
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			t.Error(err)
		}
	}
	rotate := func(to string) {
		if err := os.Rename(log, log+to); err != nil {
			t.Error(err)
		}
	}
	// follow runs until the results are there, and does the next step then.
	follow := func(want []string, steps ...func()) {
		t.Helper()
		stop := make(chan struct{})
		p := sdk.New("follow")
		sdk.Write(sdk.Read(p, file.Text(log, file.Follow(time.Millisecond))), file.TextSink(filepath.Join(j.dir, "out")))
		seen := func(run.EpochStats) {
			if len(steps) == 0 {
				return
			}
			if lines, _ := j.results(); slices.Equal(lines, want[:min(len(lines), len(want))]) && len(lines) == len(want)-len(steps)+1 {
				steps[0]()
				if steps = steps[1:]; len(steps) == 0 {
					close(stop)
				}
			}
		}
		err := run.Run(t.Context(), p, run.Options{Parallelism: 2, Epoch: 10 * time.Millisecond, Stop: stop, OnEpoch: seen, Durable: run.Durable{State: filepath.Join(j.dir, "state")}})
		if !errors.Is(err, run.ErrStopped) {
			t.Fatal(err)
		}
	}
	write("a\nb")
	follow([]string{"a", "bb", "c"}, func() { write("b\n") }, func() { rotate(".1"); write("c\n") }, func() {})
	write("d\n")
	rotate(".2")
	write("e\n")
	rotate(".3")
	write("f\n")
	follow([]string{"a", "bb", "c", "d", "e", "f"}, func() {})
	if lines, _ := j.results(); strings.Join(lines, " ") != "a bb c d e f" {
		t.Errorf("got %q", lines)
	}
}
