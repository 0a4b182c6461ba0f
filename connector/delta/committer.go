package delta

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// rewrite returns the remedy for a sink that cannot continue. SQL jobs lack --replace-results.
func (w *writing) rewrite() flow.Remedy {
	return flow.StartFresh.Remedy().Suffix(" to write its rows again, %s", w.either(
		"after deleting those that the table still has with another engine", "with --replace-results if the table still has some of them"))
}

// appID returns the application id of a sink's commit marker.
func appID(job flow.JobID, op flow.OperatorID) string {
	return "weir/" + string(job) + "/" + string(op)
}

// committer gives the files of a checkpoint their final names, and then adds them to the log together with the commit
// marker, a transaction identifier whose version is the checkpoint's number.
type committer struct {
	ctx   *operator.CommitterContext
	w     *writing
	files operator.Committer
	app   string // the application id of the commit marker

	// table is nil without a catalog, and until enter has resolved the name and replaced files by the result of filesAt.
	table   *registration
	filesAt func(location string) (operator.Committer, error)

	log   *log
	state *state   // nil before the table is loaded, and after an error
	seen  progress // the latest valid state, from which the next one must descend

	recovered bool   // the commit of the restored checkpoint is not repeated any more
	obstacle  string // the last reason for omitting Delta checkpoints that was logged

	// tracker and summaries are for a sink that receives changes.
	tracker   *resync.Tracker
	summaries summaries
}

var (
	_ operator.Recoverer       = (*committer)(nil)
	_ operator.AtomicCommitter = (*committer)(nil)
	_ operator.Resyncer        = (*committer)(nil)
	_ operator.Totaler         = (*committer)(nil)
	_ operator.Ender           = (*committer)(nil)
	_ operator.Clearer         = (*committer)(nil)
	_ operator.Auditor         = (*committer)(nil)
)

// marker returns the latest checkpoint that the table contains according to the commit marker, or 0.
func (c *committer) marker(s *state) flow.Epoch { return flow.Epoch(s.txns[c.app].Version) }

func setTxn(app string, v int64) action {
	return action{Txn: &txn{AppID: app, Version: v, LastUpdated: new(time.Now().UnixMilli())}}
}

// The modes of [commitInfo].
const (
	appends    = "Append"
	overwrites = "Overwrite"
)

// commitInfo returns the first action of a commit that follows a state and writes rows.
func commitInfo(s *state, mode string) action {
	return describeCommit(s, "WRITE", map[string]string{"mode": mode})
}

// operationInfo is commitInfo for other operations, which have the names that Spark gives them.
func operationInfo(s *state, operation string) action {
	return describeCommit(s, operation, map[string]string{})
}

func describeCommit(s *state, operation string, parameters map[string]string) action {
	now := time.Now().UnixMilli()
	info := map[string]any{"timestamp": now, "operation": operation, "operationParameters": parameters,
		"isBlindAppend": parameters["mode"] == appends, "engineInfo": "weir", "txnId": fmt.Sprintf("%016x", rand.Uint64())}
	if s.hasCommitTimestamps() {
		info["inCommitTimestamp"] = max(now, s.timestamp+1)
	}
	b, _ := json.Marshal(info) // Strings, numbers and booleans cannot fail.
	return action{CommitInfo: b}
}

// Commit implements operator.Committer.
func (c *committer) Commit(ctx context.Context, epoch flow.Epoch, prepared [][]byte) error {
	return c.CommitAll(ctx, []operator.Committable{{Epoch: epoch, Prepared: prepared}})
}

// commitAppends commits a checkpoint of a sink that appends.
func (c *committer) commitAppends(ctx context.Context, epoch flow.Epoch, prepared [][]byte) error {
	written, err := file.WrittenIn(prepared)
	if err != nil || len(written) == 0 {
		return err
	}
	if ctx, err = c.enter(ctx); err != nil {
		return err
	}
	if err := c.refresh(ctx); err != nil {
		return failed(err)
	}
	if !c.recovered {
		if done, err := c.isCommitted(ctx, epoch, written); done || err != nil {
			return failed(err)
		}
	}
	if c.marker(c.state) < epoch {
		if err := c.checkTable(c.state); err != nil {
			return failed(err)
		}
	}
	if err := c.files.Commit(ctx, epoch, prepared); err != nil {
		return err
	}
	files, err := c.inspectAll(ctx, written)
	if err != nil {
		return failed(err)
	}
	return failed(c.commit(ctx, func(s *state) ([]action, error) { return c.appendFiles(s, epoch, files) }))
}

// appendFiles returns the commit of a checkpoint's files, or nil if the table has them.
func (c *committer) appendFiles(s *state, epoch flow.Epoch, files []dataFile) ([]action, error) {
	if c.marker(s) >= epoch { // Another attempt has committed the checkpoint, or a copy of the job has.
		for _, f := range files {
			if !s.hasOrHad(f.Path) {
				return nil, lake.Copies("delta", c.log.at, epoch)
			}
		}
		return nil, nil
	}
	if err := c.checkTable(s); err != nil {
		return nil, err
	}
	if err := c.checkFiles(s, files); err != nil {
		return nil, err
	}
	actions, err := c.replace(s)
	if err != nil {
		return nil, err
	}
	if actions == nil {
		actions = []action{commitInfo(s, appends)}
	}
	if s.Version == newest {
		actions = append(actions, c.w.createTable()...)
	}
	actions = append(actions, setTxn(c.app, int64(epoch)))
	for i := range files {
		actions = append(actions, action{Add: &files[i].add})
	}
	return actions, nil
}

// isCommitted reports whether an earlier attempt has committed a restored checkpoint. Other engines drop the commit
// marker after delta.setTransactionRetentionDuration; the files or their tombstones then show it.
func (c *committer) isCommitted(ctx context.Context, epoch flow.Epoch, files []file.Written) (bool, error) {
	s := c.state
	if _, ok := s.txns[c.app]; ok {
		return c.marker(s) >= epoch, nil
	}
	for _, f := range files {
		if s.hasOrHad(logPath(f)) {
			return true, nil
		}
	}
	stat, err := c.log.Stat(ctx, c.log.root+"/"+files[0].Name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("delta: checking whether checkpoint %d is committed to %s: %w", epoch, c.log.at, err)
	case time.Since(stat.Modified) > max(s.metaData.txnRetention(), s.metaData.tombstoneRetention()):
		return false, flow.CodeTargetDiverged.Wrap(changed(c.log.at, "the job's commit marker may have expired "+
			"(delta.setTransactionRetentionDuration), so it is unknown whether the table has the rows of checkpoint %d", epoch),
			c.w.rewrite())
	}
	return false, nil
}

// Recover implements operator.Recoverer.
func (c *committer) Recover(ctx context.Context, restored flow.Epoch) error {
	ctx, err := c.enter(ctx)
	if err != nil {
		return err
	}
	if err := c.refresh(ctx); err != nil {
		return failed(err)
	}
	if c.w.exclusive && len(c.w.partitions) == 0 { // A replication follows the table, and creates its writers afterwards.
		c.w.partitions = slices.Clone(c.state.metaData.PartitionColumns)
		err = c.w.findPartitions()
	}
	if err := cmp.Or(err, c.checkTable(c.state)); err != nil {
		return failed(err)
	}
	reset, err := lake.Resume(ctx, "delta", c.log.at, c.marker(c.state), restored)
	if err != nil {
		return err
	}
	if c.w.keyed() {
		err = c.startChanges(ctx, restored, reset)
	} else {
		lake.WarnOfRepeats(c.ctx, c.log.at, func(job flow.JobID) flow.Epoch {
			return flow.Epoch(c.state.txns[appID(job, c.ctx.Operator)].Version)
		})
		err = c.startRun(ctx, reset)
	}
	if err != nil {
		return failed(err)
	}
	c.recovered = true
	return c.files.(operator.Recoverer).Recover(ctx, restored)
}

// End implements operator.Ender.
func (c *committer) End(ctx context.Context, finished bool) error {
	ctx, err := c.enter(ctx)
	if err != nil {
		return err
	}
	if finished && !c.w.keyed() { // Earlier results are replaced even if the job has produced no rows.
		if err := c.commit(ctx, c.replace); err != nil {
			return failed(err)
		}
	}
	return c.files.(operator.Ender).End(ctx, finished)
}

// Clear implements operator.Clearer.
func (c *committer) Clear(ctx context.Context, again bool) error {
	ctx, err := c.enter(ctx)
	if err != nil {
		if !flow.FailureOf(err).Retryable { // The job has no table to clean up, and Recover or Commit reports why.
			return nil
		}
		return err
	}
	return c.files.(operator.Clearer).Clear(ctx, again)
}

// Records implements operator.Auditor.
func (c *committer) Records(data [][]byte) (int64, error) {
	n, err := c.files.(operator.Auditor).Records(slices.DeleteFunc(slices.Clone(data), hasChanges))
	for i := 0; i < len(data) && err == nil; i++ {
		var p lake.Changes
		p, err = decodeChanges(data[i])
		n += p.Count
	}
	return n, err
}

// Close implements operator.Committer.
func (c *committer) Close() error {
	err := c.files.Close()
	if c.log != nil {
		err = errors.Join(err, c.log.Close())
	}
	return err
}
