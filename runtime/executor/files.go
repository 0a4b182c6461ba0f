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

// keptFiles are the files of checkpoints that an executor has left, for others of its job.
type keptFiles struct {
	job   string
	dir   string
	bytes int64
	free  chan struct{} // closed, once, when nobody wants them any more: see freeLocked
}

func (m *Manager) filesRoot() string           { return filepath.Join(m.o.Dir, "files") }
func (m *Manager) filesDir(a api.Alloc) string { return filepath.Join(m.filesRoot(), a.Job) }

// filesBudget is the part of the budget that is an executor's. All that live have half of it,
// by their slots; the other half is for files of those that have ended.
func (m *Manager) filesBudget(a api.Alloc) int64 {
	half := m.o.FilesBudget / 2
	if m.o.Slots < 1 || a.Slots >= m.o.Slots {
		return half
	}
	return half / int64(m.o.Slots) * int64(max(1, a.Slots))
}

// configureFiles says where an executor keeps files of checkpoints.
func (m *Manager) configureFiles(c *api.ExecutorConfig) {
	if m.o.KeepFiles > 0 && m.o.FilesBudget > 0 {
		c.Files, c.FilesBudget = m.filesDir(c.Alloc), m.filesBudget(c.Alloc)
	}
}

// keep holds the files of an executor that has ended, in the place of the oldest of others
// if they are too many; nil where it has left none.
func (m *Manager) keep(a api.Alloc) *keptFiles {
	if checkName("job", a.Job) != nil || checkName("allocation", string(a.ID)) != nil {
		return nil // it was never started
	}
	k := &keptFiles{job: a.Job, dir: filepath.Join(m.filesDir(a), string(a.ID)), free: make(chan struct{})}
	if _, err := os.Stat(k.dir); err != nil {
		return nil
	}
	k.bytes = sizeOf(k.dir)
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

// maxKept bounds of how many ended executors files are kept, however small.
const maxKept = 256

// freeLocked lets go of files.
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

// discard removes files when nobody has wanted them for a while.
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

// removeDir removes a directory of an executor's, and its job's if it was the last there.
func (m *Manager) removeDir(dir string) {
	if err := os.RemoveAll(dir); err != nil {
		m.o.Log.Warn("cannot remove an executor's directory until the next start", "dir", dir, "error", err)
	}
	m.dirs.Lock()
	_ = os.Remove(filepath.Dir(dir)) // others are there, most often
	m.dirs.Unlock()
}

// makeDir makes the directory of a new executor.
func (m *Manager) makeDir(dir string) error {
	m.dirs.Lock()
	defer m.dirs.Unlock()
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("executor: make the directory of an executor: %w", err)
	}
	return nil
}

// sizeOf sums what is in a directory, links like any other file: nobody knows who else has
// them.
func sizeOf(dir string) (sum int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if info, err := d.Info(); err == nil {
				sum += info.Size()
			}
		}
		return nil // what cannot be read is not counted
	})
	return sum
}

// KeptJobs are those of which ended executors have left files of checkpoints here.
func (m *Manager) KeptJobs() (jobs []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, k := range m.mu.kept {
		jobs = append(jobs, k.job)
	}
	slices.Sort(jobs)
	return slices.Compact(jobs)
}

// Forget lets go of the files of jobs that are over.
func (m *Manager) Forget(jobs []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.freeLocked(func(k *keptFiles) bool { return slices.Contains(jobs, k.job) })
}
