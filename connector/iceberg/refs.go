package iceberg

import (
	"maps"
	"slices"
)

// Branch reads a branch instead of main, with the table's current schema. [Follow] follows that branch.
func Branch(name string) SourceOption { return sourceOption(func(r *reading) { r.branch = name }) }

// Tag reads the table as of the snapshot that a tag names, like [Snapshot].
func Tag(name string) SourceOption { return sourceOption(func(r *reading) { r.tag = name }) }

// pinned reports whether the source starts at a given snapshot, and therefore with that snapshot's schema.
func (r *reading) pinned() bool { return r.snapshot != nil || !r.time.IsZero() || r.tag != "" }

// ambiguous reports whether a branch or a tag is combined with another choice of a snapshot.
func (r *reading) ambiguous() bool {
	return r.branch != "" && r.pinned() || r.tag != "" && (r.snapshot != nil || !r.time.IsZero())
}

// referenced returns the snapshot of a "branch" or a "tag".
func (t *lakeTable) referenced(kind, name string) (*snapshot, error) {
	if r := t.Refs[name]; r.Type == kind && t.snapshot(r.Snapshot) != nil {
		return t.snapshot(r.Snapshot), nil
	}
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(t.Refs)), func(name string) bool { return t.Refs[name].Type != kind })
	return nil, user("the table %s has no %s %q; create it, or choose one of %q", t.name, kind, name, others[:min(len(others), 20)])
}

// onBranch returns the table with the head of the source's branch as its current snapshot.
func (r *reading) onBranch(t *lakeTable) (*lakeTable, error) {
	if r.branch == "" || r.branch == mainBranch {
		return t, nil
	}
	head, err := t.referenced("branch", r.branch)
	if err != nil {
		return nil, err
	}
	branched, m := *t, *t.metadata
	branched.metadata = &m
	m.CurrentSnapshot = &head.ID
	return &branched, nil
}
