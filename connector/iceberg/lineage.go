package iceberg

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
)

// lineage is the relation of a snapshot to the table's current snapshot.
type lineage int

const (
	// ancestor means that the snapshot is the current one or one of its ancestors.
	ancestor lineage = iota
	// rolledBack means that the current snapshot does not descend from the snapshot.
	rolledBack
	// expiredGap means that snapshots between the two have expired, so that the relation is unknown.
	expiredGap
)

// since returns the snapshots that follow the given one, oldest first. The given snapshot may have expired, because its
// child names it. sequence is its sequence number, or 0 if that is unknown. After a gap, since returns the snapshots
// that follow the gap.
func (m *metadata) since(id, sequence int64) (later []*snapshot, relation lineage) {
	end := func(relation lineage) ([]*snapshot, lineage) {
		slices.Reverse(later)
		return later, relation
	}
	for s := m.current(); s != nil && len(later) < len(m.Snapshots); s = m.parent(s) {
		if s.ID == id {
			return end(ancestor)
		}
		if sequence > 0 && s.Sequence <= sequence {
			break
		}
		later = append(later, s)
		switch {
		case s.Parent == nil:
			// REPLACE TABLE starts a new history, but pyiceberg also clears the id of a parent that it expires.
			if m.snapshot(id) != nil && s.Summary["total-data-files"] == s.Summary["added-data-files"] {
				return nil, rolledBack
			}
			return end(expiredGap)
		case *s.Parent == id:
			return end(ancestor)
		case m.parent(s) == nil && (sequence == 0 || s.Sequence > sequence+1):
			return end(expiredGap)
		}
	}
	return nil, rolledBack
}

// parent returns nil if the snapshot has no parent or if the parent has expired.
func (m *metadata) parent(s *snapshot) *snapshot {
	if s.Parent == nil {
		return nil
	}
	return m.snapshot(*s.Parent)
}

// fromScratch is the remedy for a job whose state does not match the table.
var fromScratch = flow.StartFresh.Remedy()

// recreated returns the error for a table whose UUID is not the one that the job has used so far.
func recreated(name string) error {
	return flow.CodeStateUnusable.Wrap(fmt.Errorf("iceberg: %w: %s is not the table that the job has used so far: it was dropped and "+
		"recreated, or another table was renamed to that name", ErrConflict, name),
		fromScratch.Prefix("restore the original table, or "))
}

// dropped returns the error for a table that the job has used, but that no longer exists.
func dropped(name string, cause error) error {
	return flow.CodeStateUnusable.Wrap(fmt.Errorf("iceberg: %w: %s was dropped or renamed after the job had started: %w", ErrConflict,
		name, cause),
		fromScratch.Prefix("restore it under that name, or "))
}
