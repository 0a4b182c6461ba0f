package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirflow/weir/internal/format/parquet"
)

// MergeFiles enables compaction: whenever a commit finds at least many small files in a partition, it merges them into
// one file and drops their deleted rows. This keeps reads fast for a table that receives a little data every second.
// Compaction runs between two checkpoints, and the next checkpoint waits for it.
func MergeFiles(many int) SinkOption {
	return sinkOption(func(w *writing) {
		w.merge = many
		if many == 0 {
			w.merge = -1
		}
	})
}

const (
	// smallFile is below which size a file is merged, and mostMerged how many bytes are merged into one.
	smallFile  = 8 << 20
	mostMerged = 64 << 20
)

// merging makes a snapshot with the same rows in fewer files.
type merging struct {
	c *committer
	t *lakeTable
	s *snapshot // that is merged
	// gone are the files that are replaced, by their paths, and fresh are those in their place.
	gone  map[string]bool
	fresh []*newFile
	// least is the lowest sequence number of the rows that are left, by partition; "" is all of the table.
	least   map[string]int64
	written []string
	offered *snapshot // to the table, nil until then
}

// merge does so if it is time to. What fails leaves the table as it was, and is tried again later.
func (c *committer) merge(ctx context.Context) {
	if c.w.merge == 0 {
		return
	}
	c.unmerged--
	if c.unmerged > 0 {
		return
	}
	c.unmerged = c.w.merge
	m := &merging{c: c, t: c.t, s: c.t.current(), gone: map[string]bool{}, least: map[string]int64{}}
	next, err := m.run(ctx)
	if err == nil {
		if next != nil {
			c.t = next
			c.afterCommit(ctx, m.t, &change{snapshot: m.offered})
		}
		return
	}
	conflict := errors.Is(err, errRace)
	// After other errors the commit may still succeed, and a conflict may be with its own repetition by a proxy.
	if m.offered == nil || conflict && c.load(ctx) == nil && c.t.snapshot(m.offered.ID) == nil {
		c.t.discard(ctx, m.written)
	}
	if conflict {
		c.log.Info("compaction conflicted with another writer, and will be retried later", "table", c.w.name)
	} else {
		c.warn("compaction of small files failed and will be retried later", "err", err)
	}
}

func (m *merging) run(ctx context.Context) (*lakeTable, error) {
	columns, err := mergeable(m.t.schema().Fields)
	if err != nil || m.s == nil {
		return nil, err
	}
	list, err := m.t.manifests(ctx, m.s)
	if err != nil {
		return nil, err
	}
	groups, err := m.groups(ctx, list)
	if err != nil {
		return nil, err
	}
	r := &reading{name: m.c.w.name, catalog: m.c.w.catalog} // for the deleted rows
	m.choose(groups)
	for _, key := range slices.Sorted(maps.Keys(groups)) {
		if err := m.mergeGroup(ctx, r, columns, key, groups[key]); err != nil {
			return nil, err
		}
	}
	if len(m.gone) == 0 {
		return nil, nil
	}
	return m.commit(ctx, list)
}

// grouped is a small file.
type grouped struct {
	entry
	spec int
}

// groups are the small files of each partition.
func (m *merging) groups(ctx context.Context, list []manifest) (map[string][]grouped, error) {
	groups := map[string][]grouped{}
	for i := range list {
		of := &list[i]
		if of.Content != ofData {
			continue
		}
		err := m.t.entries(ctx, of, func(e *entry) error {
			key := e.partitionKey(int(of.Spec))
			switch {
			case e.Status == deleted:
			case e.File.Size < smallFile && strings.EqualFold(e.File.Format, "parquet") && len(e.File.KeyMetadata) == 0:
				groups[key] = append(groups[key], grouped{*e, int(of.Spec)})
			default:
				m.left(key, *e.Sequence)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return groups, nil
}

// choose leaves the groups that are merged: of each the oldest files, as many as may become one.
func (m *merging) choose(groups map[string][]grouped) {
	for key, g := range groups {
		if len(g) < m.c.w.merge {
			m.leave(key, g)
			delete(groups, key)
			continue
		}
		slices.SortFunc(g, func(a, b grouped) int {
			return cmp.Or(cmp.Compare(*a.Sequence, *b.Sequence), strings.Compare(a.File.Path, b.File.Path))
		})
		size := int64(0)
		for i, f := range g {
			size += f.File.Size
			if size > mostMerged { // The others are for the next time.
				m.leave(key, g[i:])
				groups[key] = g[:i]
				break
			}
		}
	}
}

// left notes that a file stays in a partition.
func (m *merging) left(key string, sequence int64) {
	for _, k := range []string{key, ""} {
		if was, ok := m.least[k]; !ok || sequence < was {
			m.least[k] = sequence
		}
	}
}

func (m *merging) leave(key string, files []grouped) {
	for _, f := range files {
		m.left(key, *f.Sequence)
	}
}

// mergeGroup writes the rows of some files to one. It is as old as the snapshot that is merged: later deletions are for its rows too.
func (m *merging) mergeGroup(ctx context.Context, r *reading, columns []parquet.Field, key string, files []grouped) error {
	w, err := newMergedFile(columns)
	if err != nil {
		return err
	}
	for i := range files {
		f := &files[i]
		view, err := r.view(ctx, &note{Snapshot: m.s.ID, Sequence: *f.Sequence, Partition: key, Path: f.File.Path})
		if err == nil {
			err = w.add(ctx, m.t, &f.File, view, f.partition.identityValues(m.t.spec(f.spec)))
		}
		if errors.Is(err, errOtherColumns) {
			m.leave(key, files)
			return nil
		}
		if err != nil {
			return fmt.Errorf("iceberg: compacting %s: %w", f.File.Path, err)
		}
	}
	for i := range files {
		m.gone[files[i].File.Path] = true
	}
	f := &newFile{spec: files[0].spec, e: entry{Sequence: &m.t.LastSequence, partition: files[0].partition, File: dataFile{Content: rows}}}
	stored, err := m.t.store(ctx, f, w, &m.written)
	if stored {
		m.fresh = append(m.fresh, f)
		m.left(key, m.t.LastSequence)
	}
	return err
}

// commit replaces the files, and removes deletions that are for no file any more.
func (m *merging) commit(ctx context.Context, list []manifest) (*lakeTable, error) {
	s := &snapshot{ID: rand.Int64N(1<<62) + 1, Parent: &m.s.ID, Sequence: m.t.LastSequence + 1, Time: max(time.Now().UnixMilli(), m.t.LastUpdated), Schema: &m.t.CurrentSchema}
	w := &manifests{t: m.t, s: s, ctx: ctx}
	defer func() { m.written = append(m.written, w.written...) }()
	counts := map[string]int64{}
	var all []manifest
	for _, group := range byPartition(m.fresh) {
		entries := make([]entry, len(group))
		for i, f := range group {
			entries[i] = f.e
			entries[i].Snapshot = &s.ID
			countFile(counts, &f.e.File, "added", "added")
		}
		one, err := w.write(ofData, group[0].spec, entries)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	for i := range list {
		one, err := w.without(&list[i], m.replaced, counts)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	if err := w.list(all, s.Parent); err != nil {
		return nil, err
	}
	s.Summary = summaryOf("replace", m.s, counts)
	if err := m.t.goOn(s, m.s, nil); err != nil {
		return nil, err
	}
	m.offered = s
	return m.c.catalog.commit(ctx, m.t, &change{snapshot: s})
}

// without returns a manifest in which the replaced files are marked as deleted, or the same one if it has none of them.
func (w *manifests) without(of *manifest, replaced func(e *entry, spec int) bool, counts map[string]int64) (manifest, error) {
	var entries []entry
	changed := false
	err := w.t.entries(w.ctx, of, func(e *entry) error {
		if e.Status == deleted {
			return nil
		}
		e.Status = existing
		if replaced(e, int(of.Spec)) {
			changed = true
			e.Status = deleted
			e.Snapshot = &w.s.ID
			countFile(counts, &e.File, "deleted", "removed")
		}
		entries = append(entries, *e)
		return nil
	})
	if err != nil || !changed {
		return *of, err
	}
	return w.write(of.Content, int(of.Spec), entries)
}

// replaced reports whether a file is of no use in the new snapshot.
func (m *merging) replaced(e *entry, spec int) bool {
	least, ok := m.least[m.t.scope(e, spec)]
	if !ok {
		least = math.MaxInt64
	}
	switch e.File.Content {
	case rows:
		return m.gone[e.File.Path]
	case equals:
		return least >= *e.Sequence
	}
	return least > *e.Sequence
}
