package executor

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
)

// cgroups is where those of executors are made: root/weir/AGENT. Nothing runs in AGENT
// itself, since a cgroup that gives controllers to others may have no processes. Where
// nothing can be limited, they still tell which processes are to be ended. A nil cgroups
// makes none.
type cgroups struct {
	parent      string
	memory, cpu bool // are there to limit
}

// cgroup is that of one executor. All methods take a nil one.
type cgroup struct {
	path string
	dir  *os.File
}

// cgroupPeriod is that of cpu.max, in microseconds.
const cgroupPeriod = 100_000

// ownCgroup is the cgroup that a process is in, as its file in /proc says (cgroups(7)), below where they are mounted: who starts
// and limits the agent, such as systemd or Kubernetes, then does so with its executors too. It is the place of the mount where that
// doesn't show the cgroup, as in some containers.
func ownCgroup(mount, file string) string {
	b, err := os.ReadFile(file)
	if err != nil {
		return mount
	}
	for line := range strings.Lines(string(b)) {
		path, ok := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "0::") // that of version 2
		if !ok || strings.HasPrefix(path, "/..") {
			continue
		}
		own := filepath.Join(mount, path)
		if _, err := os.Stat(own); err != nil {
			return mount
		}
		if up := filepath.Dir(own); own != mount && !delegated(own) && delegated(up) {
			return up // it was moved by leaveRoot, or by systemd with DelegateSubgroup=
		}
		return own
	}
	return mount
}

// leaveRoot moves the processes of a cgroup, of which this one is, to one below it: one with processes of its own can't
// limit others (Linux, Documentation/admin-guide/cgroup-v2.rst: No Internal Process Constraint). Only who was given the cgroup may
// do so (systemd, docs/CGROUP_DELEGATION.md).
func leaveRoot(root string) error {
	agent := &cgroup{path: filepath.Join(root, "agent")}
	if err := os.MkdirAll(agent.path, 0o755); err != nil {
		return fmt.Errorf("executor: make a cgroup: %w", err)
	}
	b, err := os.ReadFile(filepath.Join(root, "cgroup.procs"))
	if err != nil {
		return fmt.Errorf("executor: list the processes in %s: %w", root, err)
	}
	for _, text := range strings.Fields(string(b)) {
		if pid, err := strconv.Atoi(text); err == nil {
			_ = agent.add(pid) // it may have ended; controllers are looked for anyway
		}
	}
	return nil
}

// openCgroups makes the parent below root, which must be of version 2, and removes what an earlier agent in the same directory has
// left in it. All together may use so many bytes of memory, 0 being no limit.
func openCgroups(root, dir string, memory int64) (*cgroups, error) {
	sum := sha256.Sum256([]byte(dir))
	weir := filepath.Join(root, "weir")
	c := &cgroups{parent: filepath.Join(weir, fmt.Sprintf("agent-%x", sum[:6]))}
	if err := os.MkdirAll(c.parent, 0o755); err != nil {
		return nil, fmt.Errorf("executor: make a cgroup: %w", err)
	}
	for _, up := range []string{root, weir, c.parent} {
		for _, controller := range []string{"memory", "cpu"} {
			// Where it cannot be had, the next level does not have it, which is looked at below.
			_ = os.WriteFile(filepath.Join(up, "cgroup.subtree_control"), []byte("+"+controller), 0o644)
		}
	}
	has, err := os.ReadFile(filepath.Join(c.parent, "cgroup.subtree_control"))
	if err != nil {
		return nil, fmt.Errorf("executor: list cgroup controllers: %w", err)
	}
	controllers := strings.Fields(string(has))
	c.memory = slices.Contains(controllers, "memory")
	c.cpu = slices.Contains(controllers, "cpu")
	most := "max"
	if memory > 0 {
		most = strconv.FormatInt(memory, 10)
	}
	if err := os.WriteFile(filepath.Join(c.parent, "memory.max"), []byte(most), 0o644); err != nil && c.memory {
		return nil, fmt.Errorf("executor: limit the memory of all executors: %w", err)
	}
	left, err := os.ReadDir(c.parent)
	if err != nil {
		return nil, fmt.Errorf("executor: list cgroups: %w", err)
	}
	for _, e := range left {
		if e.IsDir() {
			old := &cgroup{path: filepath.Join(c.parent, e.Name())}
			old.remove()
		}
	}
	return c, nil
}

// close removes the parent, and the one of all agents if it was the last.
func (c *cgroups) close() {
	if c != nil {
		_ = os.Remove(c.parent) // an empty one that stays does no harm
		_ = os.Remove(filepath.Dir(c.parent))
	}
}

// create makes the cgroup of an executor, with the limits of its job.
func (c *cgroups) create(a api.Assignment) (*cgroup, error) {
	if c == nil {
		return nil, nil
	}
	g := &cgroup{path: filepath.Join(c.parent, string(a.Alloc.ID))}
	if err := os.Mkdir(g.path, 0o755); err != nil {
		return nil, fmt.Errorf("executor: make a cgroup: %w", err)
	}
	var errs []error
	set := func(file, value string) {
		errs = append(errs, os.WriteFile(filepath.Join(g.path, file), []byte(value), 0o644))
	}
	if c.memory && a.Job.Memory > 0 {
		set("memory.max", strconv.FormatInt(a.Job.Memory, 10))
		set("memory.oom.group", "1") // an executor without its children, or they without it, is of no use
	}
	if c.cpu && a.Job.CPUs > 0 {
		set("cpu.max", fmt.Sprintf("%d %d", a.Job.CPUs*cgroupPeriod, cgroupPeriod))
	}
	var err error
	if g.dir, err = os.Open(g.path); err != nil {
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		g.remove()
		return nil, fmt.Errorf("executor: set the limits of a cgroup: %w", err)
	}
	return g, nil
}

// add moves a process here.
func (g *cgroup) add(pid int) error {
	return os.WriteFile(filepath.Join(g.path, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0o644)
}

// kill ends all processes in it.
func (g *cgroup) kill() {
	if g != nil {
		_ = os.WriteFile(filepath.Join(g.path, "cgroup.kill"), []byte("1"), 0o644) // kernels before 5.14 have none
	}
}

// outOfMemory reports whether the kernel has killed a process for want of memory.
func (g *cgroup) outOfMemory() bool {
	if g == nil {
		return false
	}
	b, err := os.ReadFile(filepath.Join(g.path, "memory.events"))
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(b)) {
		if n, ok := strings.CutPrefix(strings.TrimSpace(line), "oom_kill "); ok && n != "0" {
			return true
		}
	}
	return false
}

// remove ends what is in it and removes it. What was killed is in it for a moment more.
func (g *cgroup) remove() {
	if g == nil {
		return
	}
	g.kill()
	if g.dir != nil {
		_ = g.dir.Close() // it was opened for its descriptor only
	}
	for range 100 {
		if err := os.Remove(g.path); err == nil || errors.Is(err, os.ErrNotExist) {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}
