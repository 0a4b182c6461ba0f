package hudi

import (
	"maps"
	"slices"

	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// instant is the time at which an action was requested: yyyyMMddHHmmssSSS, or without milliseconds in old tables.
// Instants are compared as strings.
type instant = string

// timeline has the instants of the active timeline that write data files.
type timeline struct {
	completed map[instant]lake.Entry
	pending   map[instant]bool
	// start is the first completed instant without a savepoint. Archival proceeds in order, but may skip savepoints, so
	// the timeline has no gaps from start on. It is "" if no instant has completed.
	start instant
}

// instantFile matches INSTANT[_COMPLETION].ACTION[.STATE]. An inflight commit is named INSTANT.inflight.
var instantFile = lazyregexp.New(`^(\d+)(?:_\d+)?\.(inflight|(?:delta|replace)?commit|(?:log)?compaction|clustering|savepoint)(\.requested|\.inflight)?$`)

func newTimeline(entries []lake.Entry) *timeline {
	t := &timeline{completed: map[instant]lake.Entry{}, pending: map[instant]bool{}}
	savepoints := map[instant]bool{}
	for _, e := range entries {
		switch m := instantFile.FindStringSubmatch(e.Name); {
		case m == nil:
		case m[2] == "savepoint":
			savepoints[m[1]] = true
		case m[2] == "inflight" || m[3] != "":
			t.pending[m[1]] = true
		default:
			t.completed[m[1]] = e
		}
	}
	all := t.instants()
	for _, i := range all {
		delete(t.pending, i)
	}
	if len(all) > 0 {
		t.start = all[max(slices.IndexFunc(all, func(i instant) bool { return !savepoints[i] }), 0)]
	}
	return t
}

// instants returns the completed instants in order.
func (t *timeline) instants() []instant { return slices.Sorted(maps.Keys(t.completed)) }

func (t *timeline) has(i instant) bool {
	_, ok := t.completed[i]
	return ok
}

// archived reports whether an instant precedes the active timeline. Such an instant counts as completed, because Hudi
// deletes the files of a failed instant before it removes the instant.
func (t *timeline) archived(i instant) bool { return i < t.start && !t.has(i) && !t.pending[i] }

// position says which commits a source has read. It is stored in checkpoints; see docs/format/file.md.
type position struct {
	// Read has the completed instants of the active timeline whose rows have been read, in order.
	Read []instant `msgpack:"read"`
	// Pending has the instants that had not completed, and may do so after later ones.
	Pending []instant `msgpack:"pending,omitempty"`
}

// positionAfter returns the position of a source that has read the given completed instants.
func (t *timeline) positionAfter(read []instant) position {
	return position{Read: read, Pending: slices.Sorted(maps.Keys(t.pending))}
}

// unread returns the completed instants after a position.
func (t *timeline) unread(p position) []instant {
	return slices.DeleteFunc(t.instants(), func(i instant) bool {
		_, read := slices.BinarySearch(p.Read, i)
		return read
	})
}

// removed returns an instant that has been read and has since left the timeline, or "". It tolerates archived instants
// except for the last, which alone proves that the timeline continues from the position.
func (t *timeline) removed(p position) instant {
	for n, i := range p.Read {
		if !t.has(i) && (!t.archived(i) || n == len(p.Read)-1) {
			return i
		}
	}
	return ""
}

// mayHaveGap reports whether unread commits are missing from the timeline, provided that the table has archived any.
func (t *timeline) mayHaveGap(p position) bool {
	if len(p.Read) == 0 {
		return t.start != ""
	}
	return p.Read[len(p.Read)-1] < t.start || slices.ContainsFunc(p.Pending, t.archived)
}
