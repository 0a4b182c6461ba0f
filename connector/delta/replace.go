package delta

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
)

// Results of a job's earlier runs are replaced (--replace-results) in the version that has the first new ones, so readers see the old
// rows or the new ones. That they are to be is noted in the table's log: the job may end before it has results, and go on.
//
// Which files are the job's own their names say. Those that another program has merged it can't tell, and they stay.

// The modes of [committer.info].
const (
	appends    = "Append"
	overwrites = "Overwrite"
)

// pending is the mark that says whether files are to be replaced: 1, or 0.
func (c *committer) pending(v int64) action {
	return action{Txn: &txn{AppID: c.app + "/replaces", Version: v, LastUpdated: time.Now().UnixMilli()}}
}

func (c *committer) isPending(s *state) bool { return s.txns[c.app+"/replaces"].Version > 0 }

// earlier are the paths of the files that runs of the job have written.
func (c *committer) earlier(s *state) (paths []string) {
	for _, path := range slices.Sorted(maps.Keys(s.files)) {
		if name, err := url.PathUnescape(path); err == nil && file.WrittenBy(name, c.ctx.Job, c.ctx.Operator) {
			paths = append(paths, path)
		}
	}
	return paths
}

// greet decides about what a job finds that begins. recount says that its epochs are counted from the beginning.
func (c *committer) greet(ctx context.Context, recount bool) error {
	old, replace := 0, c.isPending(c.state)
	if c.ctx.Anew {
		old = len(c.earlier(c.state))
		replace = c.ctx.Replace && old > 0
	}
	if only := c.state.metaData.Configuration["delta.appendOnly"]; replace && only != nil && *only == "true" {
		return &flow.Failure{Domain: flow.DomainUser, Message: fmt.Sprintf("delta: the table %s is append-only (delta.appendOnly), so the job's earlier results cannot be replaced; "+
			"start the job without --replace-results, or change the table", c.log.at)}
	}
	if old > 0 && !replace && c.ctx.Tell != nil {
		c.ctx.Tell(fmt.Sprintf("the table %s has rows that this job wrote before it was restarted from scratch; they remain alongside the new rows; use --replace-results with --fresh to delete them", c.log.at))
	}
	if !recount && replace == c.isPending(c.state) {
		return nil
	}
	return c.log.append(ctx, c.state, func(s *state) ([]action, error) {
		v := int64(0)
		if replace {
			v = 1
		}
		return []action{c.info(appends), c.mark(0), c.pending(v)}, c.fits(s)
	})
}

// replace are the actions that remove what earlier runs have written, and say so. There are none where nothing is to be replaced.
func (c *committer) replace(s *state) []action {
	if !c.isPending(s) {
		return nil
	}
	actions := []action{c.info(overwrites), c.pending(0)}
	for _, path := range c.earlier(s) {
		actions = append(actions, action{Remove: &remove{Path: path, DeletionTimestamp: time.Now().UnixMilli(), DataChange: true}})
	}
	return actions
}

// replaceAll is for a job that has come to its end without a result.
func (c *committer) replaceAll(ctx context.Context) error {
	if err := c.look(ctx); err != nil || !c.isPending(c.state) {
		return err
	}
	n := 0
	err := c.log.append(ctx, c.state, func(s *state) ([]action, error) {
		actions := c.replace(s)
		n = len(actions)
		return actions, nil
	})
	if err == nil {
		c.tellReplaced(n)
	}
	return err
}

// tellReplaced says how many files so many actions of replace have removed.
func (c *committer) tellReplaced(actions int) {
	if n := actions - 2; n > 0 && c.ctx.Tell != nil {
		c.ctx.Tell(fmt.Sprintf("replaced %d files of earlier runs in the table %s; older versions reference them until they are deleted (VACUUM)", n, c.log.at))
	}
}
