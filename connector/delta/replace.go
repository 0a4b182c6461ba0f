package delta

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/weirflow/weir/connector/file"
)

// With --replace-results, the commit that adds a job's first rows removes those of its earlier runs, so readers see
// either the old rows or the new ones. The request is recorded in the log as a second transaction identifier, because
// the job may be restarted before it has rows.
//
// The job's files are recognised by their names. Files that another engine has compacted therefore remain.

// setReplacing returns the action that records whether earlier results are yet to be replaced.
func (c *committer) setReplacing(pending bool) action {
	if pending {
		return setTxn(c.app+"/replaces", 1)
	}
	return setTxn(c.app+"/replaces", 0)
}

func (c *committer) isReplacing(s *state) bool { return s.txns[c.app+"/replaces"].Version > 0 }

// ownFiles returns the paths of the files that runs of the job have written.
func (c *committer) ownFiles(s *state) (paths []string) {
	for _, path := range slices.Sorted(maps.Keys(s.files)) {
		if name, err := url.PathUnescape(path); err == nil && file.WrittenBy(name, c.ctx.Job, c.ctx.Operator) {
			paths = append(paths, path)
		}
	}
	return paths
}

// checkRemovable returns an error if the table does not allow rows to be removed.
func (c *committer) checkRemovable(s *state) error {
	if !s.metaData.enabled("delta.appendOnly") {
		return nil
	}
	return c.rejected("is append-only (delta.appendOnly), so the job's earlier results cannot be replaced; " +
		"start the job with --fresh and without --replace-results, or change the table")
}

// startRun records what is to happen to the results of earlier runs. If reset is set, the job numbers its checkpoints
// from the beginning, and the commit marker must do so too.
func (c *committer) startRun(ctx context.Context, reset bool) error {
	old, replace := 0, c.isReplacing(c.state)
	if c.ctx.Anew {
		old = len(c.ownFiles(c.state))
		replace = c.ctx.Replace && old > 0
	}
	if err := c.checkRemovable(c.state); replace && err != nil {
		return err
	}
	if old > 0 && !replace && c.ctx.Tell != nil {
		c.ctx.Tell(fmt.Sprintf("the table %s has rows that this job wrote before it was restarted from scratch; they remain alongside "+
			"the new rows; use --replace-results with --fresh to delete them", c.log.at))
	}
	recorded := func(s *state) bool { return (!reset || c.marker(s) == 0) && replace == c.isReplacing(s) }
	if recorded(c.state) {
		return nil
	}
	return c.commit(ctx, func(s *state) ([]action, error) {
		if recorded(s) {
			return nil, nil
		}
		return []action{commitInfo(s, appends), setTxn(c.app, 0), c.setReplacing(replace)}, c.checkTable(s)
	})
}

// replace returns the actions that remove the results of earlier runs, or nil if that is not pending.
func (c *committer) replace(s *state) ([]action, error) {
	if !c.isReplacing(s) {
		return nil, nil
	}
	if err := cmp.Or(c.checkTable(s), c.checkRemovable(s)); err != nil {
		return nil, err
	}
	actions := []action{commitInfo(s, overwrites), c.setReplacing(false)}
	for _, path := range c.ownFiles(s) {
		// Readers of the change data feed need the partition values and the size.
		f := s.files[path]
		r := &remove{logicalFile: f.logicalFile, DeletionTimestamp: time.Now().UnixMilli(), ExtendedFileMetadata: new(true),
			PartitionValues: f.PartitionValues, Size: &f.Size}
		r.DataChange = true
		actions = append(actions, action{Remove: r})
	}
	return actions, nil
}

// tellReplaced reports the files that a commit has removed.
func (c *committer) tellReplaced(actions []action) {
	n := 0
	for _, a := range actions {
		if a.Remove != nil {
			n++
		}
	}
	if n > 0 && c.ctx.Tell != nil {
		c.ctx.Tell(fmt.Sprintf("replaced %d files of earlier runs in the table %s; older versions reference them until they are "+
			"deleted (VACUUM)", n, c.log.at))
	}
}
