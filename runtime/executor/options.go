package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/runtime/artifact"
)

// Options configure a Manager.
type Options struct {
	// Dir holds the executors' directories and logs. The Manager must not share it.
	Dir string
	// Program is the path of the program for jobs that name no artifact: weir itself.
	Program string
	// Artifacts stores the programs of all other jobs. It may be nil.
	Artifacts *artifact.Store
	// Sources returns where to fetch a job's program from, if it is missing. It may be nil.
	Sources func(api.JobSpec) []artifact.Source
	// Secrets is a directory with a file for each secret. Empty: there are none.
	Secrets string
	// ProgramEnv holds NAME=value entries for the executors that run Program. Their names must begin with
	// api.ExecutorEnv, so that a job cannot set them.
	ProgramEnv []string
	// CommonEnv is like ProgramEnv, but for all executors.
	CommonEnv []string
	// JobEnv returns NAME=value entries for the executors of a job, which take precedence over its own. Default: none.
	JobEnv func(*api.JobSpec) []string
	// Env returns a new map of variables for an executor that is starting. Those of its job take precedence. Default: none.
	Env func() map[string]string
	// User is the account that executors run as, which requires this process to be root. Nil: this process's own.
	User *User
	// Start starts an executor. Nil: start a process on this machine.
	Start func(context.Context, Command) (*Child, error)
	// Configure adds the node, listen address and certificates to an executor's configuration. Renew calls it again for
	// new certificates. Nil: nothing is added.
	Configure func(*api.ExecutorConfig) error
	// Report is called with each new status of an allocation. It must not block.
	Report func(api.AllocStatus)
	// Answer is called with the result of each request. It must not block.
	Answer func(api.Answer)
	// Log is the Manager's own log. Default: nothing is logged.
	Log *slog.Logger

	// StartTimeout is how long an executor may take to become ready. Default: 30 s.
	StartTimeout time.Duration
	// SpareTimeout is how long a prestarted process waits for its allocation. Default: DefaultSpareTimeout.
	SpareTimeout time.Duration
	// StopGrace is the time from the end of an executor's input to SIGTERM. Default: 5 s.
	StopGrace time.Duration
	// TermGrace is the time from SIGTERM to SIGKILL. Default: 3 s.
	TermGrace time.Duration
	// ReportEvery is the minimum time between two reports of one allocation, unless its state changes. Default: 100 ms.
	ReportEvery time.Duration
	// KeepFiles is how long an executor's local checkpoint files are retained after its exit, for the local recovery of
	// its job. Default: 0, none are retained.
	KeepFiles time.Duration
	// FilesBudget bounds the total size of those files, in bytes. Default: 0, none are retained.
	FilesBudget int64
	// Memory limits all executors together, in bytes. An executor whose job sets no limit gets a share in proportion to
	// its slots. Default: 0, no limit.
	Memory int64
	// Slots is the agent's total number of slots, by which budgets are divided. Default: 0, each executor gets the whole
	// budget.
	Slots int
	// MaxExecutors bounds the concurrent executors. Default: 256.
	MaxExecutors int

	// LogFile is the size of one log file in bytes, and LogFiles the number of files per log. Defaults: 8 MiB, 4.
	LogFile  int64
	LogFiles int
	// LogLine is the length at which log lines are split, in bytes. Default: 16 KiB.
	LogLine int
	// LogBudget is the total size of all logs above which those of ended executors are deleted, in bytes. Default: 512
	// MiB.
	LogBudget int64
	// MaxEvent bounds the size of an event, in bytes. Default: api.MaxExecutorEvent.
	MaxEvent int

	// Cgroup is the parent of the executors' cgroups, if it is a writable cgroup v2. Default: this process's cgroup;
	// "none" disables cgroups.
	Cgroup string

	testing struct {
		now   func() time.Time // for log timestamps
		start func(path string, args []string, attr *os.ProcAttr) (*os.Process, error)
	}
}

// EnsureDefaults sets unset fields to their defaults.
func (o *Options) EnsureDefaults() {
	set := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	set(&o.StartTimeout, 30*time.Second)
	set(&o.SpareTimeout, DefaultSpareTimeout)
	set(&o.StopGrace, 5*time.Second)
	set(&o.TermGrace, 3*time.Second)
	set(&o.ReportEvery, 100*time.Millisecond)
	if o.MaxExecutors == 0 {
		o.MaxExecutors = 256
	}
	if o.LogFile == 0 {
		o.LogFile = 8 << 20
	}
	if o.LogFiles == 0 {
		o.LogFiles = 4
	}
	if o.LogLine == 0 {
		o.LogLine = 16 << 10
	}
	if o.LogBudget == 0 {
		o.LogBudget = 512 << 20
	}
	if o.MaxEvent == 0 {
		o.MaxEvent = api.MaxExecutorEvent
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Configure == nil {
		o.Configure = func(*api.ExecutorConfig) error { return nil }
	}
	if o.Report == nil {
		o.Report = func(api.AllocStatus) {}
	}
	if o.Answer == nil {
		o.Answer = func(api.Answer) {}
	}
	if o.testing.now == nil {
		o.testing.now = time.Now
	}
	if o.testing.start == nil {
		o.testing.start = os.StartProcess
	}
}

// Validate rejects invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Dir == "":
		return errors.New("executor: no directory given")
	case o.StartTimeout < 0 || o.SpareTimeout < 0 || o.StopGrace < 0 || o.TermGrace < 0 || o.ReportEvery < 0 || o.KeepFiles < 0:
		return errors.New("executor: a duration is negative")
	case o.MaxExecutors < 0 || o.LogFile < 0 || o.LogFiles < 0 || o.LogLine < 0 || o.LogBudget < 0 || o.MaxEvent < 0 || o.FilesBudget < 0 || o.Memory < 0 || o.Slots < 0:
		return errors.New("executor: a size or count is negative")
	}
	return nil
}

func (o *Options) limits() limits {
	return limits{start: o.StartTimeout, stop: o.StopGrace, term: o.TermGrace, report: o.ReportEvery}
}

func (o *Options) logOptions() logOptions {
	return logOptions{maxFile: o.LogFile, files: o.LogFiles, maxLine: o.LogLine}
}

// makePathsAbsolute resolves relative paths, because executors have other working directories.
func (o *Options) makePathsAbsolute() error {
	for _, p := range []*string{&o.Dir, &o.Program, &o.Secrets} {
		if *p == "" {
			continue
		}
		abs, err := filepath.Abs(*p)
		if err != nil {
			return fmt.Errorf("executor: find %s: %w", *p, err)
		}
		*p = abs
	}
	return nil
}
