package delta

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/zeebo/xxh3"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/unpack"
)

// progress is what a sink has seen of its table. It is the committer's state in the job's checkpoints.
type progress struct {
	position `msgpack:",inline"`
	// Path is the table's location. The progress does not apply if the job is changed to write elsewhere.
	Path string `msgpack:"path"`
	// Name is the table's name in its catalog, if it has one. It must still refer to Path when the job resumes.
	Name string `msgpack:"name,omitempty"`
	// Marker is the value of the commit marker at the position.
	Marker flow.Epoch `msgpack:"marker,omitempty"`
}

// Total implements operator.Totaler.
func (c *committer) Total() ([]byte, error) {
	if c.seen.Version == newest {
		return nil, nil
	}
	return msgpack.Marshal(&c.seen)
}

// Resume implements operator.Totaler.
func (c *committer) Resume(total []byte) error {
	if total == nil {
		return nil
	}
	if err := unpack.Unmarshal(total, &c.seen); err != nil {
		return fmt.Errorf("delta: the saved position in the log of %s cannot be read: %w", c.w.location, err)
	}
	return nil
}

// refresh brings the state to the latest version of the table.
func (c *committer) refresh(ctx context.Context) (err error) {
	if c.log == nil {
		if c.log, err = open(ctx, c.location()); err != nil {
			return err
		}
	}
	if err := c.checkOtherEngines(ctx); err != nil {
		return err
	}
	s := c.state
	c.state = nil
	err = errStale
	if s != nil {
		err = c.log.advance(ctx, s.position, func(next *commit) error { s.apply(next); return nil })
	}
	if errors.Is(err, errStale) {
		s, err = c.reload(ctx)
	}
	if err == nil {
		c.adopt(s)
	}
	return err
}

// checkOtherEngines rejects the commits that the sink has not seen if they change rows, and the sink must be the only writer. Commits
// that have been cleaned up cannot be checked.
func (c *committer) checkOtherEngines(ctx context.Context) error {
	if !c.w.exclusive || c.seen.Path != c.log.root {
		return nil
	}
	for version := c.seen.Version + 1; ; version++ {
		next, err := c.log.readCommit(ctx, version)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		var info struct {
			Engine    string `json:"engineInfo"`
			Operation string `json:"operation"`
		}
		changes := false
		for _, a := range next.actions {
			_ = json.Unmarshal(a.CommitInfo, &info) // It is optional.
			changes = changes || a.Add != nil && a.Add.DataChange || a.Remove != nil && a.Remove.DataChange
		}
		if changes && info.Engine != "weir" {
			return changed(c.log.at, "another engine has changed its rows in version %d (%s)", version, info.Operation)
		}
	}
}

func (c *committer) adopt(s *state) {
	c.state, c.seen = s, progress{position: s.position, Path: c.log.root, Marker: c.marker(s)}
	if c.table != nil {
		c.seen.Name = c.table.name
	}
}

// reload loads the latest version, which must still have what the job has committed.
func (c *committer) reload(ctx context.Context) (*state, error) {
	if c.seen.Path != c.log.root {
		c.seen = progress{position: noPosition}
	}
	s, err := c.log.reload(ctx, c.seen.position, c.w.rewrite())
	if errors.Is(err, ErrNoTable) && c.table != nil { // A new log could contradict the columns in the catalog.
		return nil, fmt.Errorf("%w, the location of %s; create the table with CREATE TABLE in Spark or Databricks", err, c.table.name)
	} else if errors.Is(err, ErrNoTable) {
		return newState(), nil
	} else if err != nil {
		return nil, err
	}
	_, marked := s.txns[c.app]
	if mayHaveExpired := !marked && s.metaData.txnRetention() != forever; c.marker(s) < c.seen.Marker && !mayHaveExpired {
		return nil, flow.CodeTargetDiverged.Wrap(changed(c.log.at, "it has the job's checkpoints only up to %d, although the job has "+
			"committed checkpoint %d, so it was restored from a backup, or another job has the same name", c.marker(s), c.seen.Marker),
			c.w.rewrite())
	}
	return s, nil
}

// commit appends the actions that build returns for the latest version. build is called again after each conflict, and
// returns nil if the table already has the effect of the commit.
func (c *committer) commit(ctx context.Context, build func(*state) ([]action, error)) error {
	retry := lake.Retry{Log: c.ctx.Log}
	var unconfirmed *commit
	for {
		var actions []action
		err := c.refresh(ctx)
		if err == nil {
			actions, err = build(c.state)
		}
		if unconfirmed != nil && (actions != nil || errors.Is(err, ErrConflict) || errors.Is(err, errNoVersion)) {
			err = errors.Join(err, c.log.withdraw(ctx, unconfirmed))
		}
		if err != nil || actions == nil {
			return err
		}
		next, err := c.log.put(ctx, c.state.position, actions)
		unconfirmed = nil
		switch {
		case err == nil:
			c.state.apply(next)
			c.adopt(c.state)
			if !c.w.keyed() {
				c.tellReplaced(actions)
			}
			c.checkpoint(ctx)
			return nil
		case errors.Is(err, errStale):
			unconfirmed = next
			c.state = nil
		case !errors.Is(err, errTaken):
			return err
		}
		retry.Table = c.log.at
		if err := retry.Wait(ctx, err, 0); err != nil {
			return err
		}
	}
}

// errTaken reports that another writer has created a version first.
var errTaken = errors.New("another writer has committed first")

// put writes the commit that follows a position. errStale means that the commit was written, but that the log changed
// meanwhile, so that readers may not see it.
func (l *log) put(ctx context.Context, after position, actions []action) (*commit, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	for _, a := range actions {
		if err := e.Encode(a); err != nil {
			return nil, fmt.Errorf("delta: encoding a commit to %s: %w", l.at, err)
		}
	}
	c := &commit{version: after.Version + 1, actions: actions, hash: xxh3.Hash(b.Bytes())}
	path := l.entry(commitName(c.version))
	stored, err := lake.Offer(ctx, l, path, b.Bytes())
	if err == nil && !bytes.Equal(stored, b.Bytes()) {
		err = errTaken
	}
	if err == nil {
		if c.stat, err = l.Stat(ctx, path); errors.Is(err, fs.ErrNotExist) {
			err = errStale
		}
	}
	if err == nil && after.Version != newest {
		err = l.verify(ctx, after)
	}
	if err != nil {
		return c, fmt.Errorf("delta: writing version %d of %s: %w", c.version, l.at, err)
	}
	return c, nil
}

// withdraw deletes a commit of this sink that readers do not see, provided that it has no predecessor. It would
// otherwise pose as a version that a cleanup has deleted, or leave a gap in the log of a recreated table.
func (l *log) withdraw(ctx context.Context, c *commit) error {
	path := l.entry(commitName(c.version))
	_, err := l.Stat(ctx, l.entry(commitName(c.version-1)))
	if errors.Is(err, fs.ErrNotExist) && c.version > 0 {
		var stored []byte
		if stored, err = l.Read(ctx, path); err == nil && xxh3.Hash(stored) == c.hash {
			err = l.Remove(ctx, path)
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delta: deleting the stray commit %s: %w", path, err)
	}
	return nil
}

// checkpoint writes a Delta checkpoint if one is due. Readers do not depend on it, so a failure is only logged.
func (c *committer) checkpoint(ctx context.Context) {
	s := c.state
	if s.Version == 0 || s.Version%s.metaData.checkpointInterval() != 0 {
		return
	}
	obstacle := s.checkpointObstacle()
	if obstacle == "" {
		if err := c.log.writeCheckpoint(ctx, s); err != nil {
			c.warn("a Delta checkpoint could not be written; the next one will be attempted as usual", "version", s.Version, "err", err)
		} else if err := c.log.deleteExpired(ctx, s, time.Now()); err != nil {
			c.warn("expired versions could not be deleted from the log; the sink tries again after its next Delta checkpoint", "err", err)
		}
	} else if obstacle != c.obstacle {
		c.warn("the sink writes no Delta checkpoints for this table; have another engine write them", "reason", obstacle)
	}
	c.obstacle = obstacle
}

func (c *committer) warn(message string, args ...any) {
	if c.ctx.Log != nil {
		c.ctx.Log.Warn(message, append([]any{"table", c.log.at}, args...)...)
	}
}
