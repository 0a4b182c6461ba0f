package database

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/local"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/retry"
)

// The checkpoint files of a view's job have local copies in copies/DATABASE/jobs/JOB/RUN. A run is one of the job or of a [jobMirror].
// It links what it needs from the earlier runs, and then removes those. A copy is found by its key, size and checksum, so it is never
// mistaken for a file of another storage.

const (
	jobsDirectory = "jobs"
	// bootFile has the id of the host's boot during which the copies were last used.
	bootFile = "boot"
)

func (c *localCopy) jobFilesDir(job string) string {
	return filepath.Join(c.keptDir(), jobsDirectory, job)
}

func (c *localCopy) newRunDir(job string) string {
	return filepath.Join(c.jobFilesDir(job), rand.Text()[:10])
}

func (c *localCopy) runDirs(job string) (dirs []string) {
	entries, _ := os.ReadDir(c.jobFilesDir(job)) // A new job has none.
	for _, e := range entries {
		dirs = append(dirs, filepath.Join(c.jobFilesDir(job), e.Name()))
	}
	return dirs
}

// removeEarlierRuns is called when a barrier has passed all tasks, which have therefore been restored.
func (f *follower) removeEarlierRuns() {
	for _, dir := range f.earlierRuns {
		f.d.running.Go(func() { _ = os.RemoveAll(dir) }) // The next run removes what is left.
	}
	f.earlierRuns = nil
}

// prepareWork empties the working directory, except for the copies. Those of checkpoint files are not synced, and are trusted while their
// modification time is unchanged. If the power may have failed, they get a new one, so that their checksums are verified.
func prepareWork(work string) error {
	copies := filepath.Join(work, copiesDirectory)
	if err := errors.Join(removeExcept(work, copiesDirectory), os.MkdirAll(copies, 0o700)); err != nil {
		return err
	}
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // Without it, every start counts as a boot.
	if last, err := os.ReadFile(filepath.Join(copies, bootFile)); err == nil && len(boot) > 0 && slices.Equal(last, boot) {
		return nil
	}
	files, err := fs.Glob(os.DirFS(copies), "*/"+jobsDirectory+"/*/*/*")
	for _, file := range files {
		err = errors.Join(err, os.Chtimes(filepath.Join(copies, file), time.Time{}, time.Now()))
	}
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(copies, bootFile), boot, 0o600)
}

// jobMirror keeps the files of the latest checkpoint of each view's job on a standby.
type jobMirror struct {
	*localCopy
	wake, progressed chan struct{}
	// jobs belongs to run.
	jobs map[string]*mirroredJob

	mu struct {
		sync.Mutex
		// upToDate has the jobs that have had no checkpoint since their files were last looked at.
		upToDate map[string]bool
		// requested and fetched are values of [primaryMessage.Checkpoints] on the connection with the given number.
		connection, requested, fetched uint64
	}
}

type mirroredJob struct {
	dir    string
	files  *local.Files
	passes flow.Epoch
	// linked indicates that the storage is on the same disk, so that a restore copies nothing anyway.
	linked bool
}

func newJobMirror(c *localCopy) *jobMirror {
	m := &jobMirror{localCopy: c, wake: make(chan struct{}, 1), progressed: make(chan struct{}, 1), jobs: map[string]*mirroredJob{}}
	m.mu.upToDate = map[string]bool{}
	return m
}

// reset begins a connection, before which checkpoints may have been missed.
func (m *jobMirror) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.mu.upToDate)
	m.mu.connection++
	m.mu.requested = 0
	m.mu.fetched = 0
}

func (m *jobMirror) request(checkpoints uint64, jobs []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.requested = max(m.mu.requested, checkpoints)
	for _, name := range jobs {
		delete(m.mu.upToDate, name)
	}
	signal(m.wake)
}

func (m *jobMirror) progress() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.fetched
}

func (m *jobMirror) run(ctx context.Context) {
	backoff := retry.Backoff{Min: 20 * time.Millisecond, Max: maxBackoff}
	for m.wait(ctx, m.wake) == nil && m.wait(ctx, m.loaded) == nil && ctx.Err() == nil {
		signal(m.progressed)
		err := m.fetchAll(ctx)
		if err == nil {
			backoff.Reset()
			signal(m.progressed)
			continue
		}
		if backoff.Failures() > 5 && ctx.Err() == nil {
			m.log.Warn("fetching the checkpoints of views; a takeover would take longer", "err", err)
		}
		_ = backoff.Wait(ctx) // The loop ends with ctx.
	}
}

// fetchAll requests the jobs again for which it fails.
func (m *jobMirror) fetchAll(ctx context.Context) error {
	m.mu.Lock()
	names := viewJobs(m.catalog())
	connection := m.mu.connection
	requested := m.mu.requested
	due := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return m.mu.upToDate[name] })
	clear(m.mu.upToDate)
	for _, name := range names {
		m.mu.upToDate[name] = true
	}
	maps.DeleteFunc(m.jobs, func(name string, _ *mirroredJob) bool { return !m.mu.upToDate[name] })
	m.mu.Unlock()
	err := removeExcept(m.jobFilesDir(""), names...)
	for _, name := range due {
		if failed := m.fetch(ctx, name); failed != nil {
			m.request(0, []string{name})
			err = failed
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err == nil && connection == m.mu.connection {
		m.mu.fetched = requested
	}
	return err
}

func (m *jobMirror) fetch(ctx context.Context, name string) (err error) {
	j := m.jobs[name]
	if j == nil {
		j = &mirroredJob{dir: m.newRunDir(name)}
		j.files = local.New(local.Options{Dir: filepath.Dir(j.dir), Name: filepath.Base(j.dir), Budget: math.MaxInt64, Log: m.log})
		m.jobs[name] = j
	} else if j.linked {
		return nil
	}
	job := store.OpenJob(m.server.storage, flow.JobID(m.jobPrefix()+name), store.JobOptions{Local: j.files, Log: m.log})
	defer func() { err = errors.Join(err, job.Close()) }()
	manifest, err := job.Load(ctx, 0)
	if errors.Is(err, store.ErrNotFound) { // Its first checkpoint will be announced.
		return nil
	} else if err != nil {
		return err
	}
	var files []checkpoint.File
	manifest.Files(func(f *checkpoint.File) { files = append(files, *f) })
	j.passes++
	j.files.Snapshot(j.passes, files)
	j.files.Committed(j.passes)
	temporary := filepath.Join(m.dir, "fetched")
	var missing error
	for _, file := range files {
		if j.files.Has(file) {
			continue
		}
		err := job.Files([]checkpoint.File{file}).Fetch(ctx, file.Name, temporary) // It leaves a copy in j.files.
		if errors.Is(err, store.ErrNotFound) {                                     // A later checkpoint has replaced it, and probably shares the others.
			missing = err
			continue
		}
		j.linked = m.server.root != "" && sameFile(temporary, filepath.Join(m.server.root, file.Blob))
		if err := errors.Join(err, os.RemoveAll(temporary)); err != nil || j.linked {
			return err
		}
	}
	if missing != nil {
		return missing
	}
	return removeExcept(filepath.Split(j.dir))
}

func sameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}
