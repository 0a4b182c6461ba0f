package local

import (
	"cmp"
	"math"
	"path/filepath"
	"time"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/scheduler/job"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/state/lsm"
)

// Never is a checkpoint interval that no job reaches.
const Never = 100 * 365 * 24 * time.Hour

// Host is a [host.Host] for the current process.
type Host struct {
	Runner
	state *lsm.Env
}

// NewHost returns a host whose jobs share some bytes of memory for their keyed state.
func NewHost(stateMemory int64) (*Host, error) {
	env, err := lsm.NewEnv(lsm.EnvOptions{Memory: stateMemory})
	return &Host{state: env}, err
}

// NewJob implements [host.Host].
func (h *Host) NewJob(p *graph.Plan, o host.Options) (host.Job, error) {
	options := NodeOptions(o)
	options.Interval = cmp.Or(o.Interval, Never)
	options.Restart = job.NoRestart{}
	options.State.Shared = h.state
	options.State.Retain = 1
	if copies := o.State.Copies; copies != "" {
		options.State.Files.Dir, options.State.Files.Name = filepath.Split(copies)
		options.State.Files.Budget = math.MaxInt64 // Most of them are links to the files of the state.
	}
	return node.NewEmbedded(p, options)
}

// LimitRecovery bounds the time that a restored job takes to replay the changelog of its state. 0 restores the default.
func (h *Host) LimitRecovery(limit time.Duration) { h.state.LimitRecovery(limit) }

// Close releases the shared memory. All jobs must have ended.
func (h *Host) Close() error { return h.state.Close() }
