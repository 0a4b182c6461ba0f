package iceberg

import (
	"fmt"
	"slices"
)

// An equality delete file applies only to data files with the same spec and partition, unless its spec is
// unpartitioned ("Scan Planning" in the specification). After partition evolution the old row of a key may be under
// any spec, so the sink then commits its delete files as global deletes.

var errNoUnpartitionedSpec = fmt.Errorf("iceberg: %w: upserts after partition evolution require an unpartitioned spec, "+
	"which the catalog did not add; rewrite the data files under the current spec, as rewrite_data_files does", ErrUnsupported)

// scopeDeletes returns the files of a commit, with those delete files moved to an unpartitioned spec that could
// otherwise miss a row. list holds the manifests of the parent snapshot.
func (m *metadata) scopeDeletes(files []*newFile, list []manifest) ([]*newFile, error) {
	// The default spec counts, because a concurrent compaction rewrites old rows under it.
	live := map[int]bool{m.DefaultSpec: true}
	for i := range list {
		if list[i].Content == ofData && !list[i].empty() {
			live[int(list[i].Spec)] = true
		}
	}
	for _, f := range files {
		live[f.spec] = true
	}
	scoped := slices.Clone(files)
	for i, f := range files {
		if f.e.File.Content != equals || len(f.e.partition) == 0 || len(live) == 1 && !f.global {
			continue
		}
		unpartitioned := m.unpartitionedSpec()
		if unpartitioned == nil {
			return nil, errNoUnpartitionedSpec
		}
		global := *f
		global.spec = unpartitioned.ID
		global.e.partition = nil
		scoped[i] = &global
	}
	return scoped, nil
}

// unpartitionedSpec returns a spec without fields, or nil. Not all readers treat a spec of void fields as global.
func (m *metadata) unpartitionedSpec() *spec {
	for i := range m.Specs {
		if len(m.Specs[i].Fields) == 0 {
			return &m.Specs[i]
		}
	}
	return nil
}

// addUnpartitionedSpec plans a change that adds such a spec. The default spec stays the same.
func addUnpartitionedSpec(t *lakeTable) (*change, error) {
	if t.unpartitionedSpec() != nil {
		return nil, nil
	}
	s := &spec{Fields: []partition{}}
	for _, other := range t.Specs {
		s.ID = max(s.ID, other.ID+1)
	}
	return &change{spec: s}, nil
}
