package node

import (
	"context"

	"github.com/weirflow/weir/flow"
)

// noteRestore prepares the notice for the sinks of a job that has been restored from a backup.
func (d *durable) noteRestore(ctx context.Context) error {
	restored, err := d.job.IsRestored(ctx)
	d.restore.Pending.Store(restored)
	d.restore.Resume = flow.Remedy{Before: "run weir backup resume " + string(d.opt.Job)}
	if d.opt.State.Embedded {
		d.restore.Resume = flow.Remedy{Action: flow.SetOption, Option: "'after-restore' = 'resume'"}
	}
	return err
}

// append adds an entry to the commit log, once the job's owner allows it. settles indicates that the entry ends the checks after a restore,
// because all sinks have started or the state is discarded.
func (k jobStorage) append(ctx context.Context, settles bool, write func() error) error {
	if k.gate != nil {
		if err := k.gate.Enter(ctx); err != nil {
			return err
		}
		defer k.gate.Leave()
	}
	if settles && k.restore.Pending.Load() {
		if err := k.j.UnmarkRestored(ctx); err != nil {
			return err
		}
		k.restore.Pending.Store(false)
	}
	return write()
}
