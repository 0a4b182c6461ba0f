package iceberg

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// Table properties that govern expiry.
const (
	// gcEnabled is false if other tables may reference the table's files.
	gcEnabled    = "gc.enabled"
	maxAge       = "history.expire.max-snapshot-age-ms"
	minSnapshots = "history.expire.min-snapshots-to-keep"
	// maxSnapshots is the number of snapshots that a job without [ExpireAfter] retains. Such a job sets it in the tables
	// that it creates, and expires nothing in a table without it.
	maxSnapshots = "weir.expire.max-snapshots"
)

// defaultMaxSnapshots keeps a metadata file at about 3 MB. An age would not bound it, since checkpoint intervals vary.
const defaultMaxSnapshots = "3600"

// forever is the age of [KeepSnapshots].
const forever = time.Duration(math.MaxInt64)

// expire adds the expiry of old snapshots to a change.
func (c *committer) expire(t *lakeTable, do *change, now time.Time) {
	age := c.w.expire
	if limit := t.number(maxSnapshots, math.MaxInt); age == 0 && c.job != "" && len(t.Snapshots) > limit {
		times := make([]int64, len(t.Snapshots))
		for i := range times {
			times[i] = t.Snapshots[i].Time
		}
		slices.Sort(times)
		age = max(now.Sub(time.UnixMilli(times[len(times)-limit])), 1)
	}
	if age > 0 && age != forever && !t.collectsGarbage() {
		c.warnOnce("snapshots are not expired, because the table has the property gc.enabled = false")
	}
	do.expired = t.expirable(age, now)
	for _, id := range do.expired { // If a job's commit marker was removed, only its snapshots record its progress.
		job := t.snapshot(id).Summary[jobSummary]
		if key := markerProperty + job; job != "" && c.job != "" && t.Properties[key] == "" && do.set[key] == "" {
			do.set[key] = epochText(t.marker(job))
		}
	}
}

func (m *metadata) collectsGarbage() bool {
	text, set := m.Properties[gcEnabled]
	return !set || strings.EqualFold(text, "true")
}

// expiryBatch is the number of retained snapshots per expired one at which a commit expires them. Finding unreachable
// files reads all manifest lists, so this bounds the average number of those reads per snapshot.
const expiryBatch = 10

// expirable returns the snapshots that neither the job's age nor the table's policy retains ("Snapshot Retention
// Policy" in the specification). References are never removed, and the history of branches other than main is left to
// their owners.
func (m *metadata) expirable(age time.Duration, now time.Time) []int64 {
	if age == 0 || m.CurrentSnapshot == nil || !m.collectsGarbage() {
		return nil
	}
	tableAge, _ := strconv.ParseInt(m.Properties[maxAge], 10, 64) // 0 if it is not set
	mainAge := tableAge
	keep := m.number(minSnapshots, 1)
	if r := m.Refs[mainBranch]; r.MaxAge != nil {
		mainAge = *r.MaxAge
	}
	if r := m.Refs[mainBranch]; r.MinSnapshots != nil {
		keep = max(1, *r.MinSnapshots)
	}
	young := func(s *snapshot, millis int64) bool {
		return now.Sub(time.UnixMilli(s.Time)) <= age || now.UnixMilli()-s.Time < millis
	}
	byID := make(map[int64]*snapshot, len(m.Snapshots))
	for i := range m.Snapshots {
		byID[m.Snapshots[i].ID] = &m.Snapshots[i]
	}
	retained := map[int64]bool{}
	retain := func(head int64, while func(s *snapshot, depth int) bool) {
		for s, depth := byID[head], 0; s != nil && depth < len(byID) && while(s, depth); depth++ {
			retained[s.ID] = true
			if s.Parent == nil {
				break
			}
			s = byID[*s.Parent]
		}
	}
	retain(*m.CurrentSnapshot, func(s *snapshot, depth int) bool { return depth < keep || young(s, mainAge) })
	for name, r := range m.Refs {
		retain(r.Snapshot, func(_ *snapshot, depth int) bool { return depth == 0 || name != mainBranch && r.Type != "tag" })
	}
	var expired []int64
	for i := range m.Snapshots {
		if s := &m.Snapshots[i]; !retained[s.ID] && !young(s, tableAge) {
			expired = append(expired, s.ID)
		}
	}
	if len(expired)*expiryBatch < len(m.Snapshots)-len(expired) {
		return nil
	}
	return expired
}

// garbage is a set of files that expired snapshots reference, from which the reachable ones are then removed.
type garbage struct {
	lists     []string
	manifests map[string]manifest
	files     map[string]bool // data files and delete files
	// snapshots and reached are the retained snapshots and manifests that were already examined.
	snapshots map[int64]bool
	reached   map[string]bool
}

// deleteExpired deletes the files that only the expired snapshots of base reference. It deletes nothing unless it could
// read all retained snapshots. A file that one snapshot removes and another one adds again is therefore safe.
func (c *committer) deleteExpired(ctx context.Context, base *lakeTable, expired []int64) error {
	if len(expired) == 0 {
		return nil
	}
	g := &garbage{manifests: map[string]manifest{}, snapshots: map[int64]bool{}, reached: map[string]bool{}}
	var gone []*snapshot
	for _, id := range expired {
		if c.t.snapshot(id) == nil {
			gone = append(gone, base.snapshot(id))
			g.lists = append(g.lists, base.path(base.snapshot(id).ManifestList))
		}
	}
	err := base.eachManifest(ctx, gone, true, func(m manifest) { g.manifests[base.path(m.Path)] = m })
	if err == nil {
		err = g.subtract(ctx, c.t)
	}
	if err == nil && len(g.files) > 0 { // Another writer may have added one of them again in the meantime.
		if err = c.load(ctx); err == nil {
			err = g.subtract(ctx, c.t)
		}
	}
	if err != nil || c.t.UUID != base.UUID || !c.t.collectsGarbage() {
		return err
	}
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(side)
	remove := func(path string) {
		if c.t.owns(path) {
			group.Go(func() error { return c.t.Remove(gctx, path) })
		}
	}
	for path := range g.files {
		remove(path)
	}
	for path := range g.manifests {
		remove(path)
	}
	for _, path := range g.lists {
		remove(path)
	}
	return group.Wait()
}

// owns reports whether a file is in one of the table's directories. A file that was imported from elsewhere, as by
// add_files, may still belong to another table.
func (t *lakeTable) owns(path string) bool {
	for _, dir := range []string{t.root, t.dataDir(), t.dataDir() + deletesSuffix} {
		if strings.HasPrefix(path, dir+"/") {
			return true
		}
	}
	return false
}

// subtract removes what the table's snapshots reach from the garbage.
func (g *garbage) subtract(ctx context.Context, t *lakeTable) error {
	var snapshots []*snapshot
	for i := range t.Snapshots {
		if s := &t.Snapshots[i]; !g.snapshots[s.ID] {
			g.snapshots[s.ID] = true
			snapshots = append(snapshots, s)
		}
	}
	var live []manifest
	err := t.eachManifest(ctx, snapshots, false, func(m manifest) {
		if path := t.path(m.Path); !g.reached[path] {
			g.reached[path] = true
			delete(g.manifests, path)
			live = append(live, m)
		}
	})
	if err != nil {
		return err
	}
	if g.files == nil {
		g.files = map[string]bool{}
		var unreachable []manifest
		for _, m := range g.manifests {
			unreachable = append(unreachable, m)
		}
		if err := t.eachLiveFile(ctx, unreachable, true, func(path string) { g.files[path] = true }); err != nil {
			return err
		}
	}
	if len(g.files) == 0 {
		return nil
	}
	return t.eachLiveFile(ctx, live, false, func(path string) { delete(g.files, path) })
}

// eachManifest reads manifest lists in parallel, and calls each for one manifest at a time.
func (t *lakeTable) eachManifest(ctx context.Context, snapshots []*snapshot, skipMissing bool, each func(manifest)) error {
	var mu sync.Mutex
	return inParallel(ctx, snapshots, skipMissing, func(ctx context.Context, s *snapshot) error {
		list, err := t.manifests(ctx, s)
		mu.Lock()
		defer mu.Unlock()
		for _, m := range list {
			each(m)
		}
		return err
	})
}

// eachLiveFile reads manifests in parallel, and calls each for one file at a time.
func (t *lakeTable) eachLiveFile(ctx context.Context, list []manifest, skipMissing bool, each func(path string)) error {
	var mu sync.Mutex
	return inParallel(ctx, list, skipMissing, func(ctx context.Context, m manifest) error {
		return t.entries(ctx, &m, func(e *entry) error {
			if e.Status != deleted {
				mu.Lock()
				defer mu.Unlock()
				each(t.path(e.File.Path))
			}
			return nil
		})
	})
}

// inParallel calls read for each item. skipMissing ignores files that another engine has already deleted.
func inParallel[T any](ctx context.Context, items []T, skipMissing bool, read func(context.Context, T) error) error {
	group, gctx := errgroup.WithContext(ctx)
	group.SetLimit(side)
	for _, item := range items {
		group.Go(func() error {
			if err := read(gctx, item); !skipMissing || !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return nil
		})
	}
	return group.Wait()
}
