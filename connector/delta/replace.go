package delta

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"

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
	if !s.metaData.enabled(appendOnlyProperty) {
		return nil
	}
	return c.rejected("is append-only (delta.appendOnly), so the job's earlier results cannot be replaced; " +
		"start the job with --fresh and without --replace-results, or change the table")
}

// startRun records what is to happen to the results of earlier runs. If reset is set, the job numbers its checkpoints
// from the beginning, and the commit marker must do so too.
func (c *committer) startRun(ctx context.Context, reset bool) error {
	replace := c.isReplacing(c.state)
	if c.ctx.Anew {
		old := len(c.ownFiles(c.state))
		replace = c.ctx.Replace && old > 0
		c.reportEarlierRows(old)
	}
	if err := c.checkRemovable(c.state); replace && err != nil {
		return err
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

// reportEarlierRows reports the rows of earlier runs that a start from scratch leaves in the table. own is the number of
// files that can be attributed to the job. The report is also logged, because an unbounded job may never end.
func (c *committer) reportEarlierRows(own int) {
	var text string
	switch {
	case own > 0 && !c.ctx.Replace:
		text = fmt.Sprintf("the table %s has rows that this job wrote before it was restarted from scratch; they remain alongside "+
			"the new rows; %s", c.log.at, c.w.either("to avoid duplicates, stop the job, delete its rows with another engine, "+
			"and start it with --fresh again", "use --replace-results with --fresh to delete them"))
	case c.marker(c.state) > 0 && len(c.state.files) > own:
		text = fmt.Sprintf("this job wrote to the table %s before it was restarted from scratch; any of those rows that another "+
			"engine has rewritten, as OPTIMIZE does, remain alongside the new rows until you delete them with that engine", c.log.at)
	default:
		return
	}
	if c.ctx.Log != nil {
		c.ctx.Log.Warn(text)
	}
	if c.ctx.Tell != nil {
		c.ctx.Tell(text)
	}
}

// replace returns the actions that remove the results of earlier runs, or nil if that is not pending.
func (c *committer) replace(s *state) ([]action, error) {
	all := c.w.exclusive && c.ctx.Replace // A replication reloads a table without a key.
	if !all && !c.isReplacing(s) {
		return nil, nil
	}
	if err := cmp.Or(c.checkTable(s), c.checkRemovable(s)); err != nil {
		return nil, err
	}
	actions := []action{commitInfo(s, overwrites), c.setReplacing(false)}
	paths := c.ownFiles(s)
	if all {
		paths = slices.Sorted(maps.Keys(s.files))
		actions = append(actions, forgetRows(s)...)
	}
	for _, path := range paths {
		actions = append(actions, removal(new(s.files[path]), true))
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
