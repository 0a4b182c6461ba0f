package executor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/runtime/executor/spawn"
)

// ErrClosed is returned after Close.
var ErrClosed = errors.New("executor: closed")

// maxEnded bounds the ended allocations that are remembered until the leader acknowledges them.
const maxEnded = 1024

// Manager runs the executors of an agent.
type Manager struct {
	dirs    sync.Mutex // serializes creating a directory in a job's directory with removing the latter
	o       Options
	started time.Time
	lock    io.Closer
	spawner *spawn.Thread
	cgroups *cgroups // nil if cgroups are unavailable
	// noCgroupStart is set once starting a process directly in a cgroup has failed.
	noCgroupStart atomic.Bool
	wg            sync.WaitGroup

	mu struct {
		sync.Mutex
		allocs map[api.AllocID]*alloc
		ended  []api.AllocID          // the ended allocations in allocs, oldest first
		kept   []*keptFiles           // oldest first
		spares map[api.AllocID]*spare // by the allocations that they expect
		closed bool
	}
}

// New locks the directory, and removes the processes and files that a killed agent has left there. Statuses reports
// that agent's allocations as lost. New starts a goroutine, which Close ends.
func New(o Options) (*Manager, error) {
	if err := errors.Join(o.Validate(), o.makePathsAbsolute()); err != nil {
		return nil, err
	}
	o.EnsureDefaults()
	m := &Manager{o: o, started: time.Now()}
	m.mu.allocs = map[api.AllocID]*alloc{}
	m.mu.spares = map[api.AllocID]*spare{}
	if err := os.MkdirAll(o.Dir, 0o750); err != nil {
		return nil, fmt.Errorf("executor: make the directory: %w", err)
	}
	var err error
	if m.lock, err = vfs.Default.Lock(filepath.Join(o.Dir, "lock")); err != nil {
		return nil, fmt.Errorf("executor: %s is in use by another agent: %w", o.Dir, err)
	}
	if err := m.takeOver(); err != nil {
		return nil, errors.Join(err, m.lock.Close())
	}
	if err := m.findCgroups(); err != nil {
		o.Log.Info("executors' memory and CPU are limited only by the Go runtime", "reason", err)
	}
	m.spawner = spawn.NewThread()
	return m, nil
}

// findCgroups sets up cgroups if possible. Its error says which limits are unavailable.
func (m *Manager) findCgroups() (err error) {
	if m.o.Cgroup == "none" {
		return errors.New("cgroups are disabled")
	}
	root := m.o.Cgroup
	if root == "" {
		root = ownCgroup("/sys/fs/cgroup", "/proc/self/cgroup")
	}
	if err := checkCgroup2(root); err != nil {
		return err
	}
	if delegated(root) {
		if err := leaveRoot(root); err != nil {
			return err
		}
	}
	if m.cgroups, err = openCgroups(root, m.o.Dir, m.o.Memory); err != nil {
		return err
	}
	if !m.cgroups.memory || !m.cgroups.cpu {
		return fmt.Errorf("cgroup %s can limit memory: %v, CPU: %v; in a systemd service, enable both with Delegate=yes", root, m.cgroups.memory, m.cgroups.cpu)
	}
	return nil
}

// takeOver cleans up after the previous agent process.
func (m *Manager) takeOver() error {
	local := m.localRoot()
	jobs, err := os.ReadDir(local)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("executor: list leftover executors: %w", err)
	}
	for _, job := range jobs {
		allocs, err := os.ReadDir(filepath.Join(local, job.Name()))
		if err != nil {
			continue // not a directory; it is removed below
		}
		for _, a := range allocs {
			m.mu.allocs[api.AllocID(a.Name())] = lostAlloc(m, api.AllocID(a.Name()), "its agent was killed")
			m.mu.ended = append(m.mu.ended, api.AllocID(a.Name()))
		}
	}
	if n := killProcessesIn(local); n > 0 {
		m.o.Log.Warn("killed processes left by a previous agent process", "processes", n)
	}
	if err := errors.Join(os.RemoveAll(local), os.RemoveAll(m.filesRoot())); err != nil {
		return fmt.Errorf("executor: remove leftover executor files: %w", err)
	}
	if err := os.MkdirAll(local, 0o750); err != nil {
		return fmt.Errorf("executor: make the directory of executors: %w", err)
	}
	return trimLogs(m.logRoot(), m.o.LogBudget, func(string) bool { return false })
}

func (m *Manager) localRoot() string { return filepath.Join(m.o.Dir, "local") }
func (m *Manager) logRoot() string   { return filepath.Join(m.o.Dir, "logs") }

func (m *Manager) localDir(a api.Alloc) string {
	return filepath.Join(m.localRoot(), a.Job, string(a.ID))
}
func (m *Manager) logDir(id api.AllocID) string { return filepath.Join(m.logRoot(), string(id)) }

// now is the monotonic clock of the lifecycles.
func (m *Manager) now() time.Duration { return time.Since(m.started) }

// Apply reconciles the executors with the complete desired state: it starts new allocations, updates existing ones, and
// stops those that are not listed. It does not block; the results appear in the statuses. An ended allocation is not
// restarted. An unknown allocation that is to be stopped is reported as lost.
func (m *Manager) Apply(wanted []api.Assignment) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed {
		return ErrClosed
	}
	seen := make(map[api.AllocID]bool, len(wanted))
	live := len(m.mu.allocs) - len(m.mu.ended)
	for _, a := range wanted {
		id := a.Alloc.ID
		if seen[id] {
			continue
		}
		seen[id] = true
		switch x := m.mu.allocs[id]; {
		case x != nil:
			x.post(func(b *requests) { b.assignment = &a })
		case a.Alloc.Stop:
			m.lostLocked(id, "it does not run on this agent")
		case live >= m.o.MaxExecutors:
			m.lostLocked(id, fmt.Sprintf("this agent already has %d executors, which is its limit", live))
		default:
			live++
			m.startLocked(a)
		}
	}
	for id, x := range m.mu.allocs {
		if !seen[id] {
			x.post(func(b *requests) { b.stop = true })
		}
	}
	return nil
}

// withMemory gives an executor its share of the agent's memory, unless its job sets a limit.
func (m *Manager) withMemory(a api.Assignment) api.Assignment {
	if a.Job.Memory == 0 {
		a.Job.Memory = m.o.Memory / int64(max(m.o.Slots, a.Alloc.Slots, 1)) * int64(max(a.Alloc.Slots, 1))
	}
	return a
}

// startLocked starts an allocation's goroutine.
func (m *Manager) startLocked(a api.Assignment) {
	x := newAlloc(m, m.withMemory(a))
	m.mu.allocs[a.Alloc.ID] = x
	m.wg.Go(x.run)
}

// lostLocked records and reports an allocation that does not run on this agent.
func (m *Manager) lostLocked(id api.AllocID, why string) {
	x := lostAlloc(m, id, why)
	m.mu.allocs[id] = x
	m.endedLocked(id)
	status := *x.status.Load()
	m.wg.Go(func() { m.o.Report(status) }) // not under the lock
}

// endedLocked records that an allocation has ended, and forgets the oldest one beyond maxEnded.
func (m *Manager) endedLocked(id api.AllocID) {
	if m.mu.ended = append(m.mu.ended, id); len(m.mu.ended) > maxEnded {
		delete(m.mu.allocs, m.mu.ended[0])
		m.mu.ended = slices.Delete(m.mu.ended, 0, 1)
	}
}

// Renew gives all executors new certificates.
func (m *Manager) Renew() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, x := range m.mu.allocs {
		x.post(func(b *requests) { b.renew = true })
	}
}

// Ask sends a request to an executor. Options.Answer receives the answer. Requests may be repeated.
func (m *Manager) Ask(r api.Request) {
	m.mu.Lock()
	x := m.mu.allocs[r.Alloc]
	m.mu.Unlock()
	refuse := fmt.Sprintf("the executor %.80q does not run on this agent", r.Alloc)
	if x != nil && x.post(func(b *requests) {
		refuse = ""
		if slices.Contains(b.asks, r) {
			return
		}
		if len(b.asks) == maxRequests {
			refuse = fmt.Sprintf("%d requests are already waiting", maxRequests)
			return
		}
		b.asks = append(b.asks, r)
	}) && refuse == "" {
		return
	}
	m.o.Answer(api.Answer{ID: r.ID, Error: refuse})
}

// Statuses returns the statuses of all executors, sorted by allocation. It includes ended ones until Known is called.
func (m *Manager) Statuses() []api.AllocStatus {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]api.AllocStatus, 0, len(m.mu.allocs))
	for _, x := range m.mu.allocs {
		all = append(all, *x.status.Load())
	}
	slices.SortFunc(all, func(a, b api.AllocStatus) int { return strings.Compare(string(a.Alloc), string(b.Alloc)) })
	return all
}

// Known forgets the ended allocations that the leader has acknowledged.
func (m *Manager) Known(ids []api.AllocID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range ids {
		if i := slices.Index(m.mu.ended, id); i >= 0 {
			m.mu.ended = slices.Delete(m.mu.ended, i, i+1)
			delete(m.mu.allocs, id)
		}
	}
}

// Kill kills all executors without a grace period, as an agent must when it loses its lease. It returns when all
// processes have exited, or ctx ends. A later Apply can start new executors.
func (m *Manager) Kill(ctx context.Context, why string) error {
	m.mu.Lock()
	all := make([]*alloc, 0, len(m.mu.allocs))
	for _, x := range m.mu.allocs {
		x.post(func(b *requests) { b.kill = why })
		all = append(all, x)
	}
	m.mu.Unlock()
	for _, x := range all {
		select {
		case <-x.gone:
		case <-ctx.Done():
			return fmt.Errorf("executor: wait for %v to die: %w", x.id, context.Cause(ctx))
		}
	}
	return m.discardSpares(ctx, func(*spare) bool { return true })
}

// closeTimeout is how long Close waits for killed processes. The kernel cannot kill a process that is blocked on a
// failed disk.
const closeTimeout = 30 * time.Second

// Close kills all executors and waits for them; its error names one that did not exit. Logs remain. For a graceful
// shutdown, first apply an empty set and wait for the final statuses.
func (m *Manager) Close() error {
	m.mu.Lock()
	was := m.mu.closed
	m.mu.closed = true
	m.freeLocked(func(*keptFiles) bool { return true })
	m.mu.Unlock()
	if was {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := m.Kill(ctx, "the agent is shutting down"); err != nil {
		return fmt.Errorf("executor: close: %w", err)
	}
	m.wg.Wait()
	m.spawner.Close()
	m.cgroups.close()
	if err := m.lock.Close(); err != nil {
		return fmt.Errorf("executor: unlock the directory: %w", err)
	}
	return nil
}
