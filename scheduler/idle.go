package scheduler

import (
	"reflect"
	"slices"
	"time"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
)

const (
	// idleAfter is how long a job's checkpoints must be identical before they are no longer stored.
	idleAfter = 20 * time.Second
	// claimCheckInterval is how often an idle attempt reads the commit log, to find out whether it has been fenced.
	claimCheckInterval = 10 * time.Second
	// reservedCheckpoints is the value of [checkpoint.Manifest.Reserved]. It must stay below the number of checkpoints
	// that the storage assumes for a damaged log entry.
	reservedCheckpoints = 100_000
)

// storageStep is what a checkpoint requires of the storage.
type storageStep uint8

const (
	writeManifest storageStep = iota
	writeReservation
	checkClaim
	skipManifest
)

// idleDetector decides which checkpoints need no manifest, because a restore from the last one gives the same job. It is pure.
type idleDetector struct {
	last             *checkpoint.Manifest
	changed, checked flow.Time
}

// next returns the step for a checkpoint that all tasks have acknowledged.
func (d *idleDetector) next(e pendingCommit, now flow.Time) storageStep {
	switch {
	case !d.repeats(e):
		d.changed = now
		return writeManifest
	case now < d.changed.Add(idleAfter):
		return writeManifest
	case uint64(e.Barrier.Epoch) > d.last.Epoch+d.last.Reserved:
		return writeReservation
	case now >= d.checked.Add(claimCheckInterval):
		d.checked = now
		return checkClaim
	}
	return skipManifest
}

// stored records a manifest that was written.
func (d *idleDetector) stored(m *checkpoint.Manifest, now flow.Time) {
	d.last = m
	d.checked = now
}

// repeats reports whether a checkpoint equals the last manifest. The sinks' totals change only in a commit, so they are
// equal if neither has a committable.
func (d *idleDetector) repeats(e pendingCommit) bool {
	m := d.last
	return m != nil && !e.last && len(e.Operators) == 0 && len(m.Committables) == 0 &&
		e.Barrier.Kind == flow.BarrierCheckpoint && flow.BarrierKind(m.Kind) == flow.BarrierCheckpoint &&
		int64(e.Barrier.Clock) == m.Clock && slices.EqualFunc(e.Snapshots, m.Tasks, sameSnapshot) && reflect.DeepEqual(e.sources, m.Sources)
}

// sameSnapshot compares two snapshots, except for their costs.
func sameSnapshot(a, b checkpoint.TaskSnapshot) bool {
	if !slices.Equal(a.Books, b.Books) {
		return false
	}
	a.Books = nil
	a.Took = b.Took
	a.Pause = b.Pause
	a.Bytes = b.Bytes
	b.Books = nil
	return reflect.DeepEqual(&a, &b)
}
