package executor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
)

// DefaultSpareTimeout is the default of Options.SpareTimeout. A submission that takes longer gains little from a spare.
const DefaultSpareTimeout = 5 * time.Second

// spare is a process that was started for an expected allocation, in that allocation's directory and cgroup.
type spare struct {
	submission string
	cancel     context.CancelFunc
	claims     chan *launch  // receives what the allocation would start
	done       chan struct{} // closed when the process has been adopted, or is gone with its files
	adopted    *process      // set before done is closed
}

// Prestart starts the processes of allocations that a submission is expected to create, so that their start overlaps its
// validation. It does not block. It is only a hint: it ignores errors, which the allocation will report, and starts at
// most one spare for each slot of the agent.
func (m *Manager) Prestart(submission string, expected []api.Assignment) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, a := range expected {
		id := a.Alloc.ID
		if m.mu.closed || len(m.mu.spares) >= max(m.o.Slots, 1) {
			return
		}
		if m.mu.allocs[id] != nil || m.mu.spares[id] != nil || checkNames(a.Alloc) != nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), m.o.StartTimeout+m.o.SpareTimeout)
		s := &spare{submission: submission, cancel: cancel, claims: make(chan *launch), done: make(chan struct{})}
		m.mu.spares[id] = s
		m.wg.Go(func() {
			defer cancel()
			if err := m.runSpare(ctx, s, m.withMemory(a)); err != nil {
				m.o.Log.Debug("cannot prestart an executor", "alloc", id, "error", err)
			}
			m.mu.Lock()
			delete(m.mu.spares, id)
			m.mu.Unlock()
			close(s.done)
		})
	}
}

// runSpare starts a spare's process, and owns it until it is adopted or gone.
func (m *Manager) runSpare(ctx context.Context, s *spare, a api.Assignment) error {
	l, err := m.prepare(ctx, a)
	if err != nil {
		return err
	}
	defer l.release()
	defer func() {
		if s.adopted == nil {
			m.removeEmptyFiles(a.Alloc)
		}
	}()
	var env []string
	if l.args[0] != m.o.Program { // weir itself has no user code to delay.
		env = []string{api.PrestartEnv + "=1"}
	}
	p, err := m.start(ctx, l, env...)
	if err != nil {
		return err
	}
	exited := m.watch(p)
	select {
	case wanted := <-s.claims:
		if l.equal(wanted) {
			s.adopted = p
			return nil
		}
	case <-exited:
	case <-ctx.Done():
	case <-time.After(m.o.SpareTimeout):
	}
	p.kill()
	p.closeInput()
	<-exited
	for _, o := range []Output{p.Out, p.Err, p.Events} {
		_ = o.Close() // opened read-only
	}
	killProcessesIn(p.dir)
	p.cgroup.remove()
	m.removeDir(p.dir)
	return nil
}

// watch reaps a process in the background, and returns a channel that is closed then. p.Wait still returns the exit status.
func (m *Manager) watch(p *process) <-chan struct{} {
	wait := p.Wait
	exited := make(chan struct{})
	var how Ended
	m.wg.Go(func() {
		how = wait()
		close(exited)
	})
	p.Wait = func() Ended {
		<-exited
		return how
	}
	return exited
}

// removeEmptyFiles removes the directories for local checkpoint files that handOver has made.
func (m *Manager) removeEmptyFiles(a api.Alloc) {
	m.dirs.Lock()
	defer m.dirs.Unlock()
	if os.Remove(filepath.Join(m.filesDir(a), string(a.ID))) == nil {
		_ = os.Remove(m.filesDir(a)) // fails if the job has other executors
	}
}

// equal reports whether both would start the same process. The environment includes its directory and its secrets.
func (l *launch) equal(other *launch) bool {
	a, b := &l.assignment.Job, &other.assignment.Job
	return slices.Equal(l.args, other.args) && slices.Equal(l.env, other.env) && a.Memory == b.Memory && a.CPUs == b.CPUs
}

// adopt returns the process that was prestarted for an allocation. If it returns neither a process nor an error, no spare
// occupies the allocation's directory.
func (m *Manager) adopt(ctx context.Context, l *launch) (*process, error) {
	m.mu.Lock()
	s := m.mu.spares[l.assignment.Alloc.ID]
	m.mu.Unlock()
	if s == nil {
		return nil, nil
	}
	select {
	case s.claims <- l:
	case <-s.done:
	case <-ctx.Done():
		s.cancel()
		return nil, context.Cause(ctx)
	}
	<-s.done
	if s.adopted != nil {
		s.adopted.secrets = l.secrets
	}
	return s.adopted, nil
}

// Withdraw kills the spares of a submission. It returns when they are gone, or ctx ends.
func (m *Manager) Withdraw(ctx context.Context, submission string) error {
	return m.discardSpares(ctx, func(s *spare) bool { return s.submission == submission })
}

func (m *Manager) discardSpares(ctx context.Context, selected func(*spare) bool) error {
	var all []*spare
	m.mu.Lock()
	for _, s := range m.mu.spares {
		if selected(s) {
			s.cancel()
			all = append(all, s)
		}
	}
	m.mu.Unlock()
	for _, s := range all {
		select {
		case <-s.done:
		case <-ctx.Done():
			return fmt.Errorf("executor: wait for a prestarted process to die: %w", context.Cause(ctx))
		}
	}
	return nil
}
