package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/checkpoint/store/local"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/fencedlog"
)

// JobOptions configures how a job's checkpoints are stored. The zero value is valid.
type JobOptions struct {
	// Retain is the number of latest checkpoints that are retained, not counting savepoints, which the user owns.
	// Default 3.
	Retain int
	// Uploads is the number of files that one task uploads concurrently. Default 4.
	Uploads int
	// Retry is the retry policy for temporary storage errors.
	Retry RetryPolicy
	// FS is the local file system, for the files that tasks link, fetch and spool. Default: that of the operating
	// system.
	FS vfs.FS
	// Spool is the directory for files that are being uploaded to remote storage. Default: the operating system's
	// temporary directory.
	Spool string
	// Local enables local recovery: it retains copies of files on this host, so that a restore here need not download
	// them. Default: no copies. It is not used if the storage is on the same disk.
	Local *local.Files
	Log   *slog.Logger
	// Pinnable makes the job look for the [Pin] of a backup before it deletes files.
	Pinnable bool
	// Version is the job version that is recorded in log entries. Default 0, which means none.
	Version uint64
	// Now returns the time that is recorded in log entries. Default time.Now.
	Now func() time.Time
}

// EnsureDefaults sets unset fields to their defaults.
func (o *JobOptions) EnsureDefaults() {
	if o.Retain < 1 {
		o.Retain = 3
	}
	if o.Uploads < 1 {
		o.Uploads = 4
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Retry.EnsureDefaults()
}

var (
	// ErrFenced is wrapped by errors of an attempt that has been replaced by another. The attempt must end, and none of
	// its further actions have any effect.
	ErrFenced = errors.New("store: another attempt of the job has begun")
	// ErrUnclaimed is wrapped by errors of a Job that must claim an attempt first, or must claim one again after a
	// commit with an unknown outcome.
	ErrUnclaimed = errors.New("store: the job has no attempt claimed")
)

// Job manages the checkpoints of one job.
type Job struct {
	st   Storage
	id   flow.JobID
	root string // key, with a slash at its end
	log  fencedlog.Log
	opts JobOptions

	// commits is held by Claim, Commit and what reads the log to change it: one at a time.
	commits sync.Mutex
	mu      struct {
		sync.Mutex
		claim   *claim
		trusted time.Time // see Files
		foreign map[string]Storage
		collect collector
	}
}

// claim is an attempt that this Job holds.
type claim struct {
	attempt flow.Attempt
	writer  uint64
	next    uint64 // number of the next entry
	epoch   flow.Epoch
	deltas  bool // see [Entry.Deltas]
	base    manifestBase
}

// OpenJob returns the Job with the given id in st. The caller remains responsible for closing st. OpenJob does no I/O.
func OpenJob(st Storage, id flow.JobID, o JobOptions) *Job {
	o.EnsureDefaults()
	st = Retry(st, o.Retry)
	return &Job{st: st, id: id, root: jobRoot(id), log: FencedLog(st, jobRoot(id)+"log/"), opts: o}
}

const jobsRoot = "jobs/"

func jobRoot(id flow.JobID) string { return jobsRoot + keyName(string(id)) + "/" }

// Jobs lists the jobs that have checkpoints in st.
func Jobs(ctx context.Context, st Storage) ([]flow.JobID, error) {
	var out []flow.JobID
	for info, err := range Retry(st, RetryPolicy{}).List(ctx, jobsRoot) {
		if err != nil {
			return nil, fmt.Errorf("store: list jobs: %w", err)
		}
		name, rest, _ := strings.Cut(strings.TrimPrefix(info.Key, jobsRoot), "/")
		if !strings.HasPrefix(rest, "log/") {
			continue
		}
		id, err := url.PathUnescape(name)
		if err != nil {
			continue // Nobody's job: a name of ours can be unescaped.
		}
		if j := flow.JobID(id); len(out) == 0 || out[len(out)-1] != j {
			out = append(out, j)
		}
	}
	slices.Sort(out) // Not every storage has an order.
	return slices.Compact(out), nil
}

// Committed records that a checkpoint was committed, by this process or another, so that local copies of files that
// only older checkpoints reference can be removed.
func (j *Job) Committed(e flow.Epoch) { j.opts.Local.Committed(e) }

// ID returns the job's id.
func (j *Job) ID() flow.JobID { return j.id }

// Close releases the resources that the Job has opened, but not its storage.
func (j *Job) Close() error {
	j.mu.Lock()
	foreign := j.mu.foreign
	j.mu.foreign = nil
	j.mu.Unlock()
	var errs []error
	for _, st := range foreign {
		errs = append(errs, st.Close())
	}
	return errors.Join(errs...)
}
