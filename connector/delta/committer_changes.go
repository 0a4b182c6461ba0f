package delta

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// CommitAll implements operator.AtomicCommitter. The changes of all checkpoints become one version.
func (c *committer) CommitAll(ctx context.Context, checkpoints []operator.Committable) error {
	if slices.ContainsFunc(checkpoints, func(k operator.Committable) bool { return slices.ContainsFunc(k.Prepared, hasChanges) }) {
		ctx, err := c.enter(ctx)
		if err != nil {
			return err
		}
		return failed(c.commitChanges(ctx, checkpoints))
	}
	for _, k := range checkpoints {
		if err := c.commitAppends(ctx, k.Epoch, k.Prepared); err != nil {
			return err
		}
	}
	return nil
}

func (c *committer) commitChanges(ctx context.Context, checkpoints []operator.Committable) error {
	epoch := checkpoints[len(checkpoints)-1].Epoch
	p, err := decodePending(checkpoints)
	if err != nil {
		return err
	}
	if err := c.refresh(ctx); err != nil {
		return err
	}
	done := c.marker(c.state) >= epoch
	if !c.recovered && len(p.data) > 0 {
		if done, err = c.isCommitted(ctx, epoch, p.dataFiles()); err != nil {
			return err
		}
	}
	if !done || c.recovered {
		if err := c.applyChanges(ctx, epoch, p); err != nil {
			return err
		}
	}
	for _, f := range p.keys {
		c.log.discard(ctx, c.log.root+"/"+f.Name)
	}
	if c.recovered {
		c.compact(ctx)
	}
	return nil
}

// filesTxn, after the id of the commit marker, is the transaction identifier that has the checksum of the marked checkpoint's files.
const filesTxn = "/files"

// applyChanges publishes the files of a checkpoint, and commits them. A commit that conflicts is planned again, because positions are
// valid only for the files of the version before it.
func (c *committer) applyChanges(ctx context.Context, epoch flow.Epoch, p *pending) error {
	var files []dataFile
	var attempt *upsert
	published := false
	err := c.commit(ctx, func(s *state) (_ []action, err error) {
		if c.marker(s) >= epoch { // Another attempt has committed the checkpoint, or a copy of the job has.
			attempt = nil
			if c.marker(s) > epoch || s.txns[c.app+filesTxn].Version != p.checksum() {
				return nil, lake.Copies("delta", c.log.at, epoch)
			}
			return nil, nil
		}
		if attempt != nil {
			c.log.discard(ctx, attempt.written...)
		}
		if !c.w.keyed() {
			return nil, c.rejected("lacks the updates of checkpoint %d, which cannot be applied without a key; resume the job once with its %s",
				epoch, c.w.either("PRIMARY KEY", "ChangeSink"))
		}
		if err := c.checkTable(s); err != nil {
			return nil, err
		}
		if !published {
			if files, err = c.publish(ctx, p); err != nil {
				return nil, err
			}
			published = true
		}
		if attempt, err = c.newUpsert(s, p, files); err != nil {
			return nil, err
		}
		actions, err := attempt.plan(ctx, epoch)
		if err != nil {
			c.log.discard(ctx, attempt.written...)
		}
		return actions, err
	})
	if errors.Is(err, ErrConflict) && c.refresh(ctx) == nil && c.state.txns[c.app+filesTxn].Version == p.checksum() && c.marker(c.state) == epoch {
		return nil // Another attempt has committed the checkpoint, and has deleted the files that this one was reading.
	}
	if err == nil && attempt != nil {
		c.log.discard(ctx, attempt.unused...)
	}
	return err
}

// publish gives the files their final names, and describes the data files.
func (c *committer) publish(ctx context.Context, p *pending) ([]dataFile, error) {
	for _, k := range p.files {
		if err := c.files.Commit(ctx, k.Epoch, k.Prepared); err != nil {
			return nil, err
		}
	}
	return c.inspectAll(ctx, p.dataFiles())
}

// discard deletes files that no version references. One that remains is harmless, and VACUUM deletes it.
func (l *log) discard(ctx context.Context, paths ...string) {
	for _, path := range paths {
		_ = l.Remove(ctx, path)
	}
}

// startChanges begins an attempt of a changelog sink: it creates the table, and decides about stale rows. For reset, see startRun.
func (c *committer) startChanges(ctx context.Context, restored flow.Epoch, reset bool) error {
	if c.ctx.Anew && c.marker(c.state) > 0 && len(c.state.files) > 0 && !c.ctx.Snapshot && c.w.staleRows == resync.Auto && c.ctx.Tell != nil {
		c.ctx.Tell("the table " + c.log.at + " has rows that this job wrote before it was restarted from scratch, and they remain until " +
			"changes with the same keys replace them; to delete them, restart the job with --fresh and " +
			c.w.either("the table option 'stale-rows' = 'delete'", "the sink option delta.DeleteStaleRows()"))
	}
	return c.commit(ctx, func(s *state) ([]action, error) {
		records := &records{c: c, s: s}
		if err := cmp.Or(c.checkTable(s), c.track().Recover(ctx, records, restored)); err != nil {
			return nil, err
		}
		actions := records.actions()
		if reset && c.marker(s) != 0 {
			actions = append(actions, setTxn(c.app, 0))
		}
		switch {
		case s.Version == newest:
			return slices.Concat([]action{operationInfo(s, "CREATE TABLE")}, c.w.createTable(), actions), nil
		case actions == nil:
			return nil, nil
		}
		return append([]action{commitInfo(s, appends)}, actions...), nil
	})
}
