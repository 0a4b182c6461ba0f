package upgrade

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/test/kit/released"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// left is a job that was ended in the middle.
type left struct {
	name string
	args []string // of the program that has left it
	mode run.Mode
	// again are arguments of the release's program when it goes on; nil where it can't.
	again []string
	// goOn are ways to go on, each from what was left.
	goOn map[string]run.Options
}

// stored are jobs that the release has left in the middle: each has an archive in testdata.
var stored = []left{
	{
		// Killed while files are staged for an epoch that is committed, with records under way.
		"lsm", []string{"-state=state", "-backend=lsm", "-align-timeout=1ms", "-slow=700ms", "-batch-size=16", "-most=125", "-fuse-epoch=3"}, run.ModeStreaming,
		[]string{"-state=state"}, map[string]run.Options{"as it was": {Parallelism: 2}, "wider": {Parallelism: 3}},
	},
	{
		"memory", []string{"-state=state", "-backend=memory", "-slow=300ms", "-batch-size=16", "-most=125", "-fuse-epoch=3"}, run.ModeStreaming,
		[]string{"-state=state", "-backend=memory"}, map[string]run.Options{"as it was": {Parallelism: 2, Durable: run.Durable{Backend: run.BackendMemory}}},
	},
	{
		// A folder that was watched is read to its end. The release itself reads such a folder
		// from its beginning again.
		"watched", []string{"-state=state", "-watch", "-most=125", "-fuse-epoch=3"}, run.ModeStreaming,
		nil, map[string]run.Options{"to its end": {Parallelism: 2}},
	},
	{
		"savepoint", []string{"-state=state", "-on-stop=savepoint", "-savepoint=savepoint", "-most=125", "-fuse-epoch=3", "-gently"}, run.ModeStreaming,
		[]string{"-state=elsewhere", "-from=savepoint"}, map[string]run.Options{
			"on disk":   {Parallelism: 1, Durable: run.Durable{From: "savepoint"}},
			"in memory": {Parallelism: 2, Durable: run.Durable{From: "savepoint", Backend: run.BackendMemory}},
		},
	},
	{
		"batch", []string{"-state=state", "-mode=batch"}, run.ModeBatch,
		[]string{"-state=state", "-mode=batch"}, map[string]run.Options{"as it was": {Parallelism: 2}},
	},
}

// storedEvents is how many each source has in them.
const storedEvents = 500

// TestStored resumes the jobs of each release, and expects the results of an uninterrupted run.
func TestStored(t *testing.T) {
	if released.Update() {
		writeStored(t)
		return
	}
	undisturbed := uninterrupted(t, storedEvents, run.ModeStreaming, run.ModeBatch)
	eachRelease(t, func(t *testing.T, r release) { resumeStored(t, r, undisturbed) })
}

// uninterrupted returns the results of the job in each mode.
func uninterrupted(t *testing.T, events int64, modes ...run.Mode) map[run.Mode]Results {
	results := map[run.Mode]Results{}
	for _, mode := range modes {
		dir := t.TempDir()
		if err := Input(Config{Dir: dir, Events: events}); err != nil {
			t.Fatal(err)
		}
		results[mode] = carryOut(t, dir, events, run.Options{Parallelism: 2, Mode: mode})
	}
	return results
}

func resumeStored(t *testing.T, r release, undisturbed map[run.Mode]Results) {
	for mode, results := range undisturbed {
		want, err := os.ReadFile(r.file(string(mode) + ".txt"))
		if err != nil {
			t.Fatal(err)
		}
		if got := results.String(); got != string(want) {
			t.Errorf("without any disturbance the job gives other results than with the release:\n%s\nwith it:\n%s", got, want)
		}
	}
	for _, s := range stored {
		for how, o := range s.goOn {
			t.Run(s.name+"/"+how, func(t *testing.T) {
				dir := t.TempDir()
				if err := Unpack(r.file(s.name+".tar.zst"), dir); err != nil {
					t.Fatal(err)
				}
				o.State, o.Mode = "state", s.mode
				if d := carryOut(t, dir, storedEvents, o).Differences(undisturbed[s.mode]); d != "" {
					t.Error(d)
				}
			})
		}
	}
}

// carryOut runs the job in dir to its end. Checkpoints know files by their paths, so dir is where
// the process is meanwhile.
func carryOut(t *testing.T, dir string, events int64, o run.Options) Results {
	t.Helper()
	back, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	defer t.Chdir(back)
	p := sdk.New("upgrade")
	if err := Build(p, Config{Dir: ".", Events: events}); err != nil {
		t.Fatal(err)
	}
	o.Restart.Never = o.State != ""
	if err := run.Run(t.Context(), p, o); err != nil {
		t.Fatal(err)
	}
	r, err := Read(".")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// writeStored makes the archives.
func writeStored(t *testing.T) {
	job := program.Path(t, "internal/test/system/upgrade/job")
	for _, mode := range []run.Mode{run.ModeStreaming, run.ModeBatch} {
		dir := t.TempDir()
		err := Input(Config{Dir: dir, Events: storedEvents})
		if err == nil {
			err = start(t, job, dir, "-mode="+string(mode))
		}
		r := Results{}
		if err == nil {
			r, err = Read(dir)
		}
		if err == nil {
			err = os.WriteFile(recording(t).file(string(mode)+".txt"), []byte(r.String()), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range stored {
		dir := t.TempDir()
		s.leave(t, job, dir)
		folders := []string{"input", "results", "state/jobs"}
		if strings.Contains(strings.Join(s.args, " "), "-savepoint") {
			folders = []string{"input", "results", "savepoint"}
		}
		if err := Pack(recording(t).file(s.name+".tar.zst"), dir, folders...); err != nil {
			t.Fatal(err)
		}
	}
}

// leave has a program begin the job in dir, and end in the middle.
func (l *left) leave(t *testing.T, program, dir string) {
	t.Helper()
	if err := Input(Config{Dir: dir, Events: storedEvents}); err != nil {
		t.Fatal(err)
	}
	err := start(t, program, dir, append([]string{"-epoch=100ms", "-fuse=500"}, l.args...)...)
	if _, ended := errors.AsType[*exec.ExitError](err); !ended {
		t.Fatalf("%s: the job was to be ended in the middle: %v", l.name, err)
	}
	// If nothing were published yet, a job that begins anew would be right as well.
	if r, err := Read(dir); err != nil || len(r) == 0 && l.mode == run.ModeStreaming {
		t.Fatalf("%s: nothing was published: %v", l.name, err)
	}
}

// start runs a program of the job in dir.
func start(t *testing.T, program, dir string, args ...string) error {
	cmd := exec.CommandContext(t.Context(), program, append([]string{"-quiet", "-parallelism=2", fmt.Sprint("-events=", storedEvents)}, args...)...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	return cmd.Run()
}
