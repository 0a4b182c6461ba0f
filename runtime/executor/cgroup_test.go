//go:build linux

package executor

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/weirflow/weir/api"
)

// TestCgroupFiles checks the files that are written, using an ordinary directory.
func TestCgroupFiles(t *testing.T) {
	root := t.TempDir()
	c, err := openCgroups(root, "/some/agent", 4<<30) // writes the files that a kernel has
	if err != nil {
		t.Fatal(err)
	}
	c.memory, c.cpu = true, true // as a kernel says
	g, err := c.create(api.Assignment{Alloc: api.Alloc{ID: "a1"}, Job: api.JobSpec{Memory: 1 << 30, CPUs: 3}})
	if err != nil {
		t.Fatal(err)
	}
	defer g.dir.Close()
	for file, want := range map[string]string{"memory.max": "1073741824", "memory.oom.group": "1", "cpu.max": "300000 100000"} {
		if b, err := os.ReadFile(filepath.Join(g.path, file)); err != nil || string(b) != want {
			t.Errorf("%s: %q, %v", file, b, err)
		}
	}
	if b, err := os.ReadFile(filepath.Join(c.parent, "memory.max")); err != nil || string(b) != "4294967296" {
		t.Errorf("all together: %q, %v", b, err)
	}
	for content, want := range map[string]bool{"low 1\noom_kill 0\n": false, "oom 2\noom_kill 3\n": true, "": false} {
		if err := os.WriteFile(filepath.Join(g.path, "memory.events"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := g.outOfMemory(); got != want {
			t.Errorf("%q: %v", content, got)
		}
	}
	var none *cgroups
	if g, err := none.create(api.Assignment{}); g != nil || err != nil {
		t.Fatal(g, err)
	}
}

// TestCgroup runs an executor in a real one, where there is version 2 and it may be written
// to: what has left its session is ended all the same, and nothing stays.
func TestCgroup(t *testing.T) {
	root := ""
	for _, r := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		if checkCgroup2(r) == nil {
			root = r
		}
	}
	if root == "" {
		t.Skip("there is no cgroup version 2 here")
	}
	probe := filepath.Join(root, "weir-probe-"+strconv.Itoa(os.Getpid()))
	if err := os.Mkdir(probe, 0o755); err != nil {
		t.Skip("cgroups may not be made here:", err)
	}
	if err := os.Remove(probe); err != nil {
		t.Fatal(err)
	}
	r := newRig(t, Options{Cgroup: root})
	r.apply(assignment("a1", "escape"))
	s := r.await("a1", func(s api.AllocStatus) bool { return s.State == api.AllocRunning && s.Job != nil })
	path := filepath.Join(r.cgroups.parent, "a1")
	b, err := os.ReadFile(filepath.Join(path, "cgroup.procs"))
	if err != nil {
		t.Fatal(err)
	}
	if want := strconv.Itoa(s.PID) + "\n" + s.Job.Reason + "\n"; string(b) != want {
		t.Fatalf("in the cgroup: %q, want %q", b, want)
	}
	if err := r.Kill(t.Context(), "test"); err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(s.Job.Reason)
	if err != nil {
		t.Fatal(err)
	}
	dies(t, pid)
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	for _, p := range []string{path, r.cgroups.parent} {
		if _, err := os.Stat(p); !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("%s is left: %v", p, err)
		}
	}
}

// TestOwnCgroup: executors stay below the cgroup of the agent's supervisor.
func TestOwnCgroup(t *testing.T) {
	mount, file := t.TempDir(), filepath.Join(t.TempDir(), "cgroup")
	service := filepath.Join(mount, "system.slice", "weir.service")
	if err := os.MkdirAll(filepath.Join(service, "agent"), 0o755); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"0::/system.slice/weir.service\n":                    service,
		"1:name=systemd:/x\n0::/system.slice/weir.service\n": service,
		"0::/\n":                                mount, // a container with a namespace of its own
		"0::/../../system.slice/other\n":        mount,
		"0::/system.slice/not-here\n":           mount,
		"4:memory:/docker/1\n":                  mount,
		"0::/system.slice/weir.service/agent\n": filepath.Join(service, "agent"),
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := ownCgroup(mount, file); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
	if got := ownCgroup(mount, filepath.Join(mount, "none")); got != mount {
		t.Errorf("without /proc: %s", got)
	}
	// A service that systemd has left to itself: see delegated.
	if err := os.WriteFile(file, []byte("0::/system.slice/weir.service/agent\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setxattr(service, "user.delegate", []byte("1"), 0); err != nil {
		t.Skip("no attributes here:", err)
	}
	if got := ownCgroup(mount, file); got != service {
		t.Errorf("of a service that has moved itself: %s", got)
	}
}

// TestNoClone3: where no process can begin in a cgroup, it is put there when it has begun.
func TestNoClone3(t *testing.T) {
	for _, refusal := range []error{unix.ENOSYS, unix.EPERM} {
		o, tries := Options{}, 0
		o.testing.start = func(path string, args []string, attr *os.ProcAttr) (*os.Process, error) {
			if attr.Sys.UseCgroupFD {
				tries++
				return nil, &os.PathError{Op: "fork/exec", Path: path, Err: refusal}
			}
			return os.StartProcess(path, args, attr)
		}
		r := newRig(t, o)
		g := &cgroup{path: t.TempDir()} // a directory that is none
		var err error
		if g.dir, err = os.Open(g.path); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			c, err := r.startLocal(t.Context(), Command{Path: "/bin/sh", Args: []string{"sh", "-c", "exit 3"}}, g)
			if err != nil {
				t.Fatal(err)
			}
			if b, err := os.ReadFile(filepath.Join(g.path, "cgroup.procs")); err != nil || string(b) != strconv.Itoa(c.PID) {
				t.Errorf("in the cgroup: %q, want %d: %v", b, c.PID, err)
			}
			if e := c.Wait(); e.Code != 3 {
				t.Errorf("%+v", e)
			}
			if err := errors.Join(c.Input.Close(), c.Out.Close(), c.Err.Close(), c.Events.Close()); err != nil {
				t.Error(err)
			}
		}
		if err := g.dir.Close(); err != nil || tries != 1 {
			t.Errorf("it was tried %d times, %v", tries, err)
		}
	}
}
