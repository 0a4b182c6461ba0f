package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/checkpoint/store/local"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/gate"
	"github.com/weirflow/weir/internal/engine/afterrestore"
	"github.com/weirflow/weir/internal/engine/weirstore"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/runtime/worker"
	"github.com/weirflow/weir/scheduler"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/lsm"
	"github.com/weirflow/weir/state/memory"
)

// Backend is where the state of running tasks is.
type Backend string

const (
	// LSM keeps it on disk, behind a cache.
	LSM Backend = "lsm"
	// Memory keeps it in memory.
	Memory Backend = "memory"
)

// State says what of a job outlives its process, and where.
type State struct {
	// Location is a directory or a URL; see checkpoint/store.Open. Default: nothing
	// outlives the process.
	Location string
	// From is the location of a savepoint, from which a job starts that has no
	// checkpoint of its own.
	From string
	// Fresh discards the job's checkpoints and starts it with empty state.
	Fresh bool
	// Replace has sinks remove what the job has written before it is started anew.
	Replace bool
	// Version is the job's on its cluster. What versions before Since have kept is given up, as by
	// Fresh, by the first attempt of one from there on. Default 0: there is none, and nothing is.
	Version, Since uint64
	// HasRun indicates that the job has used Location before, so that it must not start if it finds nothing there.
	HasRun bool
	// AllowDropped goes on without state of which the program has no operator.
	AllowDropped bool
	// Embedded marks a job that its owner names. It starts even if another process runs it, which is then fenced.
	Embedded bool
	// Gate, if set, lets the owner hold back the entries of the commit log during a backup.
	Gate *gate.Gate
	// ExportRows, if set, reports whether release 0.3.0 may have to restore the next checkpoint of a join or a Top-N.
	ExportRows func() bool
	// Retain is the number of checkpoints to retain. Default 3.
	Retain int
	// Backend is where the state of running tasks is. Default LSM where Location is
	// set, otherwise Memory.
	Backend Backend
	// Work is a directory for the working files, which is this process's alone. It is
	// removed with what is in it, at the start and at the end. Default: one that the
	// location and the job determine.
	Work string
	// Files is where files of checkpoints are kept on this host. Default: beside the working
	// files of a job that is in this process alone, otherwise nowhere.
	Files local.Options
	// Memory is how many bytes the backend may use for all tasks. Default 1 GiB. Memory
	// as a backend knows no bound.
	Memory int64
	// Shared, if set, is the memory that the LSM backend shares with other jobs, instead of Memory. The caller closes it.
	Shared *lsm.Env
}

func (s *State) durable() bool { return s.Location != "" }

func (s *State) ensureDefaults() {
	if s.Backend == "" {
		s.Backend = Memory
		if s.durable() {
			s.Backend = LSM
		}
	}
	if s.Retain == 0 {
		s.Retain = 3
	}
	if s.Memory == 0 {
		s.Memory = 1 << 30
	}
}

// Validate refuses what makes no sense.
func (s *State) Validate() error {
	switch {
	case s.Backend != "" && s.Backend != LSM && s.Backend != Memory:
		return fmt.Errorf("backend %q: it must be %s or %s", s.Backend, LSM, Memory)
	case s.Retain < 0:
		return errors.New("at least 1 checkpoint must be retained")
	case s.Memory < 0:
		return errors.New("the memory limit for state must be positive")
	case !s.durable() && (s.From != "" || s.Fresh):
		return errors.New("starting from a savepoint and a fresh start both require a state directory")
	}
	return nil
}

// durable is the opened state of one run.
type durable struct {
	opt Options
	id  flow.JobID // by which sinks know the job
	job *store.Job // nil where the job keeps nothing
	// restore is for the sinks.
	restore afterrestore.Notice
	// staging keeps files of sinks.
	staging func(flow.Attempt) operator.Staging
	backend backend
	work    string // directory of working files; "" until one is wanted
	opened  atomic.Int64
	told    sync.Map       // task by state.Descriptor: see telling
	closers []func() error // in the order of opening
	scratch struct {
		sync.Mutex
		job *store.Job
	}
}

// backend makes the stores of tasks.
type backend interface {
	open(dir string, maxParallelism int, groups flow.KeyGroupRange, tell func(state.Descriptor, string)) (state.Store, error)
	close() error
}

type inMemory struct {
	transient bool // the job keeps nothing
}

func (m inMemory) open(_ string, maxParallelism int, groups flow.KeyGroupRange, _ func(state.Descriptor, string)) (state.Store, error) {
	return memory.New(memory.Options{MaxParallelism: maxParallelism, KeyGroups: groups, Transient: m.transient}), nil
}
func (inMemory) close() error { return nil }

// part says how a process takes part in a job.
type part uint8

const (
	whole       part = iota // alone
	coordinates             // with the scheduler, beside others
	executes                // without
)

// openState opens what the job has, and makes room for what it will have.
func openState(ctx context.Context, opt Options, as part) (d *durable, err error) {
	if err := opt.State.Validate(); err != nil {
		return nil, err
	}
	d = &durable{opt: opt, id: opt.Job, backend: inMemory{transient: !opt.State.durable()}}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.close())
			d = nil
		}
	}()
	if opt.State.durable() {
		if err := d.openJob(ctx, as); err != nil && opt.State.Embedded {
			// The owner uses the same storage, so any error of it may pass, such as one about expired credentials.
			return d, &flow.Failure{Domain: flow.DomainExternal, Retryable: true, Message: err.Error(), Cause: err}
		} else if err != nil {
			return d, err
		}
	} else if as != whole {
		d.staging = func(flow.Attempt) operator.Staging { return noStaging{} }
	} else {
		d.staging = func(at flow.Attempt) operator.Staging { return &scratch{d: d, at: at} }
	}
	return d, d.openBackend()
}

// openJob opens the job's storage, and takes the job for this process if it runs the
// scheduler. What keeps two coordinators apart is the claim that the scheduler makes: one
// that is cut off from its cluster may hold a lock for as long as it likes.
func (d *durable) openJob(ctx context.Context, as part) error {
	o := d.opt.State
	st, err := store.Open(ctx, o.Location)
	if err != nil {
		return err
	}
	d.closers = append(d.closers, st.Close)
	files, err := d.keepsFiles(as)
	if err != nil {
		return err
	}
	// Since exceeds Version if the storage holds checkpoints of a deleted job with the same name.
	d.job = store.OpenJob(st, d.opt.Job, store.JobOptions{Retain: o.Retain, Local: files, Log: d.opt.Log, Version: max(o.Version, o.Since),
		Pinnable: !weirstore.Is(o.Location)})
	d.closers = append(d.closers, d.job.Close)
	d.staging = worker.Staged(d.job)
	if as == executes {
		return nil
	}
	if as == whole && !o.Embedded {
		lock, err := d.job.Lock()
		if err != nil {
			return err
		}
		d.closers = append(d.closers, lock.Close)
	}
	if err := d.checkVisible(ctx); err != nil {
		return err
	}
	if o.Since > 0 {
		begun, err := d.job.Begun(ctx, o.Since)
		if err != nil {
			return err
		}
		d.opt.State.Fresh = !begun
	}
	d.opt.State.Replace = d.opt.State.Replace && d.opt.State.Fresh
	word, err := d.job.Identity(ctx)
	if err != nil {
		return err
	}
	d.id = d.opt.Job + "-" + flow.JobID(word)
	return d.noteRestore(ctx)
}

// checkVisible returns an error if a job that has run finds no commit log. It must precede the first write to the storage.
func (d *durable) checkVisible(ctx context.Context) error {
	if !d.opt.State.HasRun {
		return nil
	}
	if visible, err := d.job.Begun(ctx, 0); visible || err != nil {
		return err
	}
	return fmt.Errorf("the job has run before, but this host finds none of its checkpoints at %s, so it would repeat its output; "+
		"make that location the same storage on all hosts, or submit the job with --fresh to start it with empty state", d.opt.State.Location)
}

// savepoint reads the one from which the job starts.
func (d *durable) savepoint(ctx context.Context) (*checkpoint.Manifest, error) {
	m, st, err := store.LoadSavepoint(ctx, d.opt.State.From)
	switch {
	case err == nil:
		return m, st.Close()
	case errors.Is(err, store.ErrNotFound):
		return nil, &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("there is no savepoint at %s", d.opt.State.From), Cause: err}
	case errors.Is(err, store.ErrTemporary) || ctx.Err() != nil:
		return nil, err
	}
	return nil, &flow.Failure{Domain: flow.DomainUser, Message: err.Error(), Cause: err} // broken, or of a storage that is not there
}

// keepsFiles makes what keeps files of checkpoints on this host; nil where nothing does. In a
// process alone tasks outlive attempts there and nothing else, so it is among its working
// files; where these are in the state location links are free.
func (d *durable) keepsFiles(as part) (*local.Files, error) {
	o := d.opt.State.Files
	o.Log = d.opt.Log
	if _, isDir := localDir(d.opt.State.Location); as == whole && o.Dir == "" && !isDir {
		dir, err := d.workDir()
		if err != nil {
			return nil, err
		}
		o.Dir, o.Name = dir, "files"
	}
	if o.Dir == "" {
		return nil, nil
	}
	return local.New(o), nil
}

// workDir makes the empty directory of working files, once.
func (d *durable) workDir() (string, error) {
	if d.work != "" {
		return d.work, nil
	}
	local, isDir := localDir(d.opt.State.Location)
	if d.opt.State.Work == "" && !isDir {
		dir, err := os.MkdirTemp("", "weir-work-")
		if err != nil {
			return "", fmt.Errorf("creating a directory for working files: %w", err)
		}
		d.work = dir
	} else {
		d.work = d.opt.State.Work
		if d.work == "" {
			d.work = filepath.Join(local, "local", url.PathEscape(string(d.opt.Job)))
		}
		// What is there is of a process that was killed: the lock says that it is gone, or
		// nobody else ever had the directory.
		if err := os.RemoveAll(d.work); err != nil {
			return "", fmt.Errorf("removing the working files of an earlier run: %w", err)
		}
		if err := os.MkdirAll(d.work, 0o777); err != nil {
			return "", fmt.Errorf("creating a directory for working files: %w", err)
		}
	}
	d.closers = append(d.closers, func() error { return os.RemoveAll(d.work) })
	return d.work, nil
}

// localDir is the directory that a location names, if it names one.
func localDir(location string) (string, bool) {
	if rest, ok := strings.CutPrefix(location, "file://"); ok {
		u, err := url.Parse(location)
		if err != nil {
			return rest, rest != ""
		}
		return u.Path, true
	}
	return location, location != "" && !strings.Contains(location, "://")
}

// stores makes the empty stores of a graph's tasks. Each has a directory that no other has had:
// files of an attempt that ended may be in use for a moment.
func (d *durable) stores(g *graph.Graph) func(flow.TaskID, int, flow.KeyGroupRange) (state.Store, error) {
	return func(id flow.TaskID, maxParallelism int, groups flow.KeyGroupRange) (state.Store, error) {
		// The number makes it the task's own, the rest is for people: an id may be longer than a file's name.
		chain := url.PathEscape(string(id.Chain))
		dir := filepath.Join(d.work, fmt.Sprintf("%d-%s-%d", d.opened.Add(1), chain[:min(len(chain), 100)], id.Subtask))
		return d.backend.open(dir, maxParallelism, groups, d.telling(g, id))
	}
}

func (d *durable) close() error {
	errs := []error{d.backend.close()}
	for i := len(d.closers) - 1; i >= 0; i-- {
		errs = append(errs, d.closers[i]())
	}
	d.closers = nil
	return errors.Join(errs...)
}

// closeOr closes, and logs what goes wrong with that.
func (d *durable) closeOr(log *slog.Logger) {
	if err := d.close(); err != nil {
		log.Warn("closing the job's state", "err", err)
	}
}

// jobStorage is a job's storage as the scheduler sees it.
type jobStorage struct {
	j       *store.Job
	gate    *gate.Gate
	restore *afterrestore.Notice
}

func (k jobStorage) Claim(ctx context.Context, at flow.Attempt, fresh bool) (c scheduler.Claimed, err error) {
	err = k.append(ctx, fresh, func() (err error) {
		if fresh {
			c.Attempt, err = k.j.ClaimFresh(ctx, at)
		} else {
			c.Attempt, c.Manifest, err = k.j.Claim(ctx, at)
		}
		return err
	})
	c.Newest = k.j.LastEpoch()
	return c, err
}

// Commit writes the manifest under the name that the job has in its storage; sinks
// know it by another.
func (k jobStorage) Commit(ctx context.Context, m *checkpoint.Manifest) error {
	own := *m
	own.Job = string(k.j.ID())
	return k.append(ctx, true, func() error { return k.j.Commit(ctx, &own) })
}

func (k jobStorage) CheckClaim(ctx context.Context) error { return k.j.CheckClaim(ctx) }

func (k jobStorage) Savepoint(ctx context.Context, dest string, m *checkpoint.Manifest) (err error) {
	if local, ok := localDir(dest); ok {
		if dest, err = filepath.Abs(local); err != nil {
			return err
		}
	}
	st, err := store.Open(ctx, dest)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	own := *m
	own.Job = string(k.j.ID())
	return k.j.Savepoint(ctx, st, "", &own)
}

func (k jobStorage) Collect(ctx context.Context) error {
	_, err := k.j.Collect(ctx)
	return err
}

// release is the engine's version, as the program was built with it.
var release = sync.OnceValue(func() string {
	const module = "github.com/weirflow/weir"
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path == module {
			return m.Version
		}
	}
	return "unknown"
})
