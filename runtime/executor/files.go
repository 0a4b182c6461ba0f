package executor

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirflow/weir/api"
)

// keptFiles are the local checkpoint files of an ended executor, retained for its job's local recovery.
type keptFiles struct {
	job   string
	dir   string
	bytes int64
	free  chan struct{} // closed by freeLocked when the files may be deleted
}

func (m *Manager) filesRoot() string           { return filepath.Join(m.o.Dir, "files") }
func (m *Manager) filesDir(a api.Alloc) string { return filepath.Join(m.filesRoot(), a.Job) }

// filesBudget returns an executor's share of Options.FilesBudget. Running executors share half of it in proportion to
// their slots; the other half is for the files of ended executors.
func (m *Manager) filesBudget(a api.Alloc) int64 {
	half := m.o.FilesBudget / 2
	if m.o.Slots < 1 || a.Slots >= m.o.Slots {
		return half
	}
	return half / int64(m.o.Slots) * int64(max(1, a.Slots))
}

// configureFiles sets the directory and the budget of an executor's local checkpoint files.
func (m *Manager) configureFiles(c *api.ExecutorConfig) {
	if m.o.KeepFiles > 0 && m.o.FilesBudget > 0 {
		c.Files, c.FilesBudget = m.filesDir(c.Alloc), m.filesBudget(c.Alloc)
	}
}

// keep retains the files of an ended executor, and evicts the oldest retained files if they exceed the limits. It
// returns nil if the executor has left no files.
func (m *Manager) keep(a api.Alloc) *keptFiles {
	if checkName("job", a.Job) != nil || checkName("allocation", string(a.ID)) != nil {
		return nil // it was never started
	}
	k := &keptFiles{job: a.Job, dir: filepath.Join(m.filesDir(a), string(a.ID)), free: make(chan struct{})}
	if _, err := os.Stat(k.dir); err != nil {
		return nil
	}
	k.bytes = DiskUse(k.dir)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.kept = append(m.mu.kept, k)
	if m.mu.closed {
		m.freeLocked(func(*keptFiles) bool { return true })
		return k
	}
	var sum int64
	for i := len(m.mu.kept) - 1; i >= 0; i-- {
		sum += m.mu.kept[i].bytes
		if sum > m.o.FilesBudget/2 || len(m.mu.kept)-i > maxKept {
			old := m.mu.kept[:i+1]
			m.freeLocked(func(k *keptFiles) bool { return slices.Contains(old, k) })
			break
		}
	}
	return k
}

// maxKept bounds the number of ended executors whose files are retained.
const maxKept = 256

// freeLocked releases the selected files for deletion.
func (m *Manager) freeLocked(which func(*keptFiles) bool) {
	var left []*keptFiles
	for _, k := range m.mu.kept {
		if which(k) {
			close(k.free)
		} else {
			left = append(left, k)
		}
	}
	m.mu.kept = left
}

// discard deletes retained files when they are released, or after Options.KeepFiles.
func (m *Manager) discard(k *keptFiles) {
	timer := time.NewTimer(m.o.KeepFiles)
	select {
	case <-timer.C:
	case <-k.free:
	}
	timer.Stop()
	m.mu.Lock()
	m.mu.kept = slices.DeleteFunc(m.mu.kept, func(x *keptFiles) bool { return x == k })
	m.mu.Unlock()
	m.removeDir(k.dir)
}

// removeDir removes an executor's directory, and the job's directory if that is then empty.
func (m *Manager) removeDir(dir string) {
	if err := os.RemoveAll(dir); err != nil {
		m.o.Log.Warn("cannot remove an executor's directory until the next start", "dir", dir, "error", err)
	}
	m.dirs.Lock()
	_ = os.Remove(filepath.Dir(dir)) // fails if the job has other executors
	m.dirs.Unlock()
}

// makeDir creates the directory of a new executor.
func (m *Manager) makeDir(dir string) error {
	m.dirs.Lock()
	defer m.dirs.Unlock()
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("executor: make the directory of an executor: %w", err)
	}
	return nil
}

// DiskUse returns the total size of the files below dir. Hard links count in full, because their other owners are
// unknown.
func DiskUse(dir string) (sum int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if info, err := d.Info(); err == nil {
				sum += info.Size()
			}
		}
		return nil // unreadable files are not counted
	})
	return sum
}

// KeptJobs returns the jobs whose ended executors have left local checkpoint files.
func (m *Manager) KeptJobs() (jobs []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, k := range m.mu.kept {
		jobs = append(jobs, k.job)
	}
	slices.Sort(jobs)
	return slices.Compact(jobs)
}

// Forget releases the retained files of ended jobs.
func (m *Manager) Forget(jobs []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.freeLocked(func(k *keptFiles) bool { return slices.Contains(jobs, k.job) })
}
