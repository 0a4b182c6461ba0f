package iceberg

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/connector/internal/restclient"
)

// update commits the change that plan returns for the table; nil means that nothing remains to be done. After a
// conflict or an unknown outcome, update backs off, reloads the table and calls plan again.
func (c *committer) update(ctx context.Context, plan func(t *lakeTable) (*change, error)) error {
	retry := lake.Retry{Log: c.log, Table: c.t.name, Pause: c.w.testing.backoff}
	for {
		base := c.t
		do, err := plan(base)
		if err != nil || do == nil {
			return err
		}
		next, err := c.catalog.commit(ctx, base, do)
		if err == nil {
			c.t = next
			c.afterCommit(ctx, base, do)
			return nil
		}
		rejected := errors.Is(err, errRace) || errors.Is(err, errAgain) || throttled(err)
		if !rejected && !errors.Is(err, errUnknown) {
			return err
		}
		if err := retry.Wait(ctx, err, restclient.RetryAfter(err)); err != nil {
			return err
		}
		if err := c.load(ctx); err != nil {
			return err
		}
		// A rejection does not prove failure: if a proxy sends a commit twice, the second one conflicts with the first.
		if do.snapshot != nil && c.t.snapshot(do.snapshot.ID) != nil {
			c.afterCommit(ctx, base, do)
		} else if rejected {
			c.t.discard(ctx, do.written)
		}
	}
}

// discard deletes files that were written for a commit that did not happen.
func (t *lakeTable) discard(ctx context.Context, paths []string) {
	for _, path := range paths {
		_ = t.Remove(ctx, path) // An orphan file is harmless.
	}
}

// afterCommit completes a change that has replaced base. Its failures leave orphan files, and do not fail the job.
func (c *committer) afterCommit(ctx context.Context, base *lakeTable, do *change) {
	if do.snapshot == nil {
		return
	}
	if err := c.restoreRefs(ctx, base, do); err != nil {
		c.warn("another writer changed the table's metadata during a commit, and it could not be verified that its tags, branches "+
			"and retention settings are intact", "err", err)
		return
	}
	if err := c.deleteExpired(ctx, base, do.expired); err != nil {
		c.warn("the files of expired snapshots could not be deleted", "err", err)
	}
}

// restoreRefs repairs what a commit has overwritten. A REST catalog applies a commit to its latest metadata, and the
// protocol has no requirement that excludes a new tag or a new retention policy. So a commit can remove a tag that was
// created after base was loaded. The metadata log reveals that such a change came in between.
func (c *committer) restoreRefs(ctx context.Context, base *lakeTable, do *change) error {
	before, err := c.t.predecessor(ctx, base, do.snapshot.ID)
	if before == nil {
		return err
	}
	return c.update(ctx, func(t *lakeTable) (*change, error) {
		repair := lostRefs(base.metadata, before, t.metadata, do.expired, time.Now())
		if repair != nil {
			c.warn("restoring references that were changed during a commit", "refs", slices.Sorted(maps.Keys(repair.refs)))
		}
		return repair, nil
	})
}

// predecessor returns the metadata to which the catalog added a snapshot, or nil if that was base.
func (t *lakeTable) predecessor(ctx context.Context, base *lakeTable, snapshot int64) (*metadata, error) {
	for _, logged := range slices.Backward(t.MetadataLog) {
		if plain(logged.File) == plain(base.file) {
			break
		}
		data, err := t.read(ctx, logged.File, 0)
		if err != nil {
			return nil, err
		}
		m, err := parseMetadata(data)
		if err != nil {
			return nil, fmt.Errorf("iceberg: the metadata %s cannot be read: %w", logged.File, err)
		}
		if m.snapshot(snapshot) == nil {
			return m, nil
		}
	}
	return nil, nil
}

// lostRefs returns the change that restores the references which a commit removed or overwrote, or nil. The commit was
// planned on base and applied to before; current is the table now.
func lostRefs(base, before, current *metadata, expired []int64, now time.Time) *change {
	if current.UUID != base.UUID {
		return nil
	}
	repair := &change{refs: map[string]ref{}}
	for _, name := range slices.Sorted(maps.Keys(before.Refs)) {
		r := before.Refs[name]
		is, exists := current.Refs[name]
		if name == mainBranch {
			if was := base.Refs[name]; exists && !r.sameRetention(was) && is.sameRetention(was) {
				r.Snapshot = is.Snapshot
				repair.refs[name] = r
			}
			continue
		}
		if exists || !slices.Contains(expired, r.Snapshot) || before.snapshot(r.Snapshot) == nil {
			continue
		}
		repair.refs[name] = r
		if current.snapshot(r.Snapshot) != nil || slices.ContainsFunc(repair.restored, func(s snapshot) bool { return s.ID == r.Snapshot }) {
			continue
		}
		// Catalogs accept only a new sequence number and time. The manifests keep the sequence numbers of the files.
		s := *before.snapshot(r.Snapshot)
		s.Sequence, s.Time = current.LastSequence+1+int64(len(repair.restored)), max(now.UnixMilli(), current.LastUpdated)
		s.Summary = maps.Clone(s.Summary)
		delete(s.Summary, jobSummary) // It is not the job's latest commit.
		repair.restored = append(repair.restored, s)
	}
	if len(repair.refs) == 0 {
		return nil
	}
	return repair
}

// sameRetention compares the retention policies of two references.
func (r ref) sameRetention(o ref) bool {
	return sameValue(r.MinSnapshots, o.MinSnapshots) && sameValue(r.MaxAge, o.MaxAge) && sameValue(r.MaxRefAge, o.MaxRefAge)
}

func sameValue[V comparable](a, b *V) bool { return a == b || a != nil && b != nil && *a == *b }
