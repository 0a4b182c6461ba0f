package executor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
)

// newSpareRig returns a rig, and a channel with the PID of each process that it starts.
func newSpareRig(t *testing.T, timeout time.Duration) (*rig, chan int) {
	pids := make(chan int, 8)
	o := Options{Slots: 2, SpareTimeout: timeout}
	o.testing.start = func(path string, args []string, attr *os.ProcAttr) (*os.Process, error) {
		p, err := os.StartProcess(path, args, attr)
		if err == nil {
			pids <- p.Pid
		}
		return p, err
	}
	return newRig(t, o), pids
}

func (r *rig) awaitNoSpare(id api.AllocID) {
	r.Manager.mu.Lock()
	s := r.Manager.mu.spares[id]
	r.Manager.mu.Unlock()
	if s != nil {
		<-s.done
	}
}

func TestSpareIsAdopted(t *testing.T) {
	r, pids := newSpareRig(t, time.Hour)
	a := assignment("a1", "good")
	r.Prestart("s", []api.Assignment{a, a})
	if err := r.Withdraw(t.Context(), "another"); err != nil || len(r.Statuses()) > 0 {
		t.Fatalf("%v, with the statuses %v", err, r.Statuses())
	}
	pid := <-pids
	r.apply(a)
	if got := r.state("a1", api.AllocRunning).PID; got != pid {
		t.Fatalf("the executor is process %d, want the spare %d", got, pid)
	}
	r.Prestart("late", []api.Assignment{a})
	if err := r.Withdraw(t.Context(), "s"); err != nil {
		t.Fatal(err)
	}
	r.apply()
	r.state("a1", api.AllocEnded)
	if log := r.logOf("a1"); !strings.Contains(log, "config for a1") || len(pids) > 0 {
		t.Errorf("%d more processes were started, and the log is:\n%s", len(pids), log)
	}
}

func TestDifferentSpareIsReplaced(t *testing.T) {
	for name, change := range map[string]func(*api.JobSpec){
		"arguments":   func(j *api.JobSpec) { j.Args = []string{"other"} },
		"environment": func(j *api.JobSpec) { j.Env["OTHER"] = "1" },
		"memory":      func(j *api.JobSpec) { j.Memory = 1 << 30 },
	} {
		t.Run(name, func(t *testing.T) {
			r, pids := newSpareRig(t, time.Hour)
			r.Prestart("s", []api.Assignment{assignment("a1", "good")})
			a := assignment("a1", "good")
			change(&a.Job)
			r.apply(a)
			dies(t, <-pids)
			if got := r.state("a1", api.AllocRunning).PID; got != <-pids {
				t.Errorf("the executor %d is not the second process", got)
			}
			if _, err := os.Stat(filepath.Join(r.localDir(a.Alloc), "tmp")); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestUnusedSpareLeavesNothing(t *testing.T) {
	wait := func(*rig) error { return nil }
	for _, c := range []struct {
		name, mode string
		timeout    time.Duration
		end        func(*rig) error
	}{
		{"withdrawn", "orphan", time.Hour, func(r *rig) error { return r.Withdraw(t.Context(), "s") }},
		{"lease lost", "orphan", time.Hour, func(r *rig) error { return r.Kill(t.Context(), "test") }},
		{"closed", "orphan", time.Hour, (*rig).Close},
		{"expired", "orphan", time.Millisecond, wait},
		{"exited", "exit", time.Hour, wait},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, pids := newSpareRig(t, c.timeout)
			r.Prestart("s", []api.Assignment{assignment("a1", c.mode), assignment("a2", c.mode), assignment("a3", c.mode)})
			started := []int{<-pids, <-pids}
			if err := c.end(r); err != nil {
				t.Fatal(err)
			}
			for _, pid := range started {
				dies(t, pid)
			}
			r.awaitNoSpare("a1")
			r.awaitNoSpare("a2")
			if left, err := os.ReadDir(r.localRoot()); err != nil || len(left) > 0 || len(pids) > 0 {
				t.Errorf("%v: the directories %v are left, and %d spares exceeded the slots", err, left, len(pids))
			}
		})
	}
}
