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

// cgroups is the parent of the executors' cgroups: root/weir/AGENT. No process runs in AGENT itself, because a cgroup
// that enables controllers for its children must have none. Even without controllers, cgroups identify the processes to
// kill. A nil cgroups creates no cgroups.
type cgroups struct {
	parent      string
	memory, cpu bool // whether the controller is available
}

// cgroup is the cgroup of one executor. It is nil if there are no cgroups.
type cgroup struct {
	path string
	dir  *os.File
}

// cgroupPeriod is the period of cpu.max, in microseconds.
const cgroupPeriod = 100_000

// ownCgroup returns the path of this process's cgroup below mount, according to its file in /proc (cgroups(7)).
// Executors are placed below it, so that the agent's supervisor, such as systemd or Kubernetes, stops and limits them
// too. It returns mount if the cgroup is not visible there, as in some containers.
func ownCgroup(mount, file string) string {
	b, err := os.ReadFile(file)
	if err != nil {
		return mount
	}
	for line := range strings.Lines(string(b)) {
		path, ok := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "0::") // the entry of cgroup v2
		if !ok || strings.HasPrefix(path, "/..") {
			continue
		}
		own := filepath.Join(mount, path)
		if _, err := os.Stat(own); err != nil {
			return mount
		}
		if up := filepath.Dir(own); own != mount && !delegated(own) && delegated(up) {
			return up // leaveRoot, or systemd with DelegateSubgroup=, has moved this process down
		}
		return own
	}
	return mount
}

// leaveRoot moves the processes of root, including this one, to a child cgroup, because a cgroup with processes cannot
// limit its children (Linux, Documentation/admin-guide/cgroup-v2.rst: No Internal Process Constraint). This is allowed
// only in a delegated cgroup (systemd, docs/CGROUP_DELEGATION.md).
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
			_ = agent.add(pid) // it may have exited; openCgroups checks the controllers anyway
		}
	}
	return nil
}

// openCgroups creates the parent below root, which must be a cgroup v2, and removes the cgroups of an earlier agent
// with the same directory. memory limits all executors together, in bytes; 0 means no limit.
func openCgroups(root, dir string, memory int64) (*cgroups, error) {
	sum := sha256.Sum256([]byte(dir))
	weir := filepath.Join(root, "weir")
	c := &cgroups{parent: filepath.Join(weir, fmt.Sprintf("agent-%x", sum[:6]))}
	if err := os.MkdirAll(c.parent, 0o755); err != nil {
		return nil, fmt.Errorf("executor: make a cgroup: %w", err)
	}
	for _, up := range []string{root, weir, c.parent} {
		for _, controller := range []string{"memory", "cpu"} {
			// A controller that is unavailable is missing at the next level too, which is checked below.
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
	limit := "max"
	if memory > 0 {
		limit = strconv.FormatInt(memory, 10)
	}
	if err := os.WriteFile(filepath.Join(c.parent, "memory.max"), []byte(limit), 0o644); err != nil && c.memory {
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

// close removes the parent, and the cgroup that all agents share if it is now empty.
func (c *cgroups) close() {
	if c != nil {
		_ = os.Remove(c.parent) // a leftover empty cgroup is harmless
		_ = os.Remove(filepath.Dir(c.parent))
	}
}

// create creates the cgroup of an executor, with the limits of its job.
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
		set("memory.oom.group", "1") // an executor and its children are useless without each other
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

// add moves a process into the cgroup.
func (g *cgroup) add(pid int) error {
	return os.WriteFile(filepath.Join(g.path, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0o644)
}

// kill kills all processes in the cgroup.
func (g *cgroup) kill() {
	if g != nil {
		_ = os.WriteFile(filepath.Join(g.path, "cgroup.kill"), []byte("1"), 0o644) // requires Linux 5.14
	}
}

// outOfMemory reports whether the OOM killer has killed a process in the cgroup.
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

// remove kills the cgroup's processes and removes it. It retries, because killed processes take a moment to exit.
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
