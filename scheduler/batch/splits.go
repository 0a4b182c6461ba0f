package batch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Assignment is a message for a source subtask: splits to read, or the end of its input.
type Assignment struct {
	Subtask int
	Splits  []string
	End     bool
}

// String is for scripts.
func (d Assignment) String() string {
	if d.End {
		return fmt.Sprintf("%d gets no more", d.Subtask)
	}
	return fmt.Sprintf("%d gets %s", d.Subtask, strings.Join(d.Splits, " "))
}

// Splits assigns the splits of one source to its subtasks. Assignments are permanent: a subtask that runs again reads
// the same splits, so that a rerun neither loses nor duplicates input.
type Splits struct {
	// spread assigns splits round-robin as they are found. Otherwise they are assigned on request.
	spread bool
	seen   map[string]bool
	queue  []string
	next   int // the next subtask in the round-robin
	done   bool
	reader []reader
}

// reader is the state of one subtask.
type reader struct {
	own        []string
	sent       int  // how many of own the current attempt has received
	live       bool // an attempt is running
	requesting bool
	ended      bool // the current attempt has received End
	closed     bool // an attempt has finished, so own can no longer grow
}

// NewSplits returns an empty assignment for a source.
func NewSplits(parallelism int, spread bool) *Splits {
	return &Splits{spread: spread, seen: map[string]bool{}, reader: make([]reader, parallelism)}
}

// Found adds splits, and ignores known ones.
func (s *Splits) Found(ids ...string) []Assignment {
	if s.done {
		return nil
	}
	for _, id := range ids {
		if s.seen[id] {
			continue
		}
		s.seen[id] = true
		if !s.spread {
			s.queue = append(s.queue, id)
			continue
		}
		r := &s.reader[s.next]
		r.own = append(r.own, id)
		s.next = (s.next + 1) % len(s.reader)
	}
	return s.assign()
}

// Resume restores a source whose splits are all known. own lists the splits of each finished subtask. An error means
// that the two arguments are inconsistent.
func (s *Splits) Resume(all []string, own map[int][]string) error {
	known := make(map[string]bool, len(all))
	for _, id := range all {
		known[id] = true
	}
	for _, subtask := range slices.Sorted(maps.Keys(own)) {
		ids := own[subtask]
		if subtask < 0 || subtask >= len(s.reader) {
			return fmt.Errorf("there is no subtask %d", subtask)
		}
		r := &s.reader[subtask]
		r.own = ids
		r.closed = true
		for _, id := range ids {
			if !known[id] || s.seen[id] {
				return fmt.Errorf("subtask %d has read the split %.100q, which does not exist or was read by another subtask", subtask, id)
			}
			s.seen[id] = true
		}
	}
	var open []int
	for n := range s.reader {
		if !s.reader[n].closed {
			open = append(open, n)
		}
	}
	for _, id := range all {
		if s.seen[id] {
			continue
		}
		if len(open) == 0 {
			return fmt.Errorf("all subtasks have finished, but none has read the split %.100q", id)
		}
		s.seen[id] = true
		if s.spread {
			r := &s.reader[open[s.next%len(open)]]
			r.own = append(r.own, id)
			s.next++
		} else {
			s.queue = append(s.queue, id)
		}
	}
	s.done = true
	return nil
}

// Done reports whether no other splits will be found.
func (s *Splits) Done() bool { return s.done }

// Own returns the splits assigned to a subtask so far.
func (s *Splits) Own(subtask int) []string { return s.reader[subtask].own }

// NoMore records that discovery has ended.
func (s *Splits) NoMore() []Assignment {
	s.done = true
	return s.assign()
}

// Stop discards the unassigned splits and ends discovery.
func (s *Splits) Stop() []Assignment {
	s.queue = nil
	return s.NoMore()
}

// Begin records a new attempt of a subtask, which starts with the subtask's first split.
func (s *Splits) Begin(subtask int) []Assignment {
	r := &s.reader[subtask]
	r.sent = 0
	r.live = true
	r.requesting = false
	r.ended = false
	return s.assign()
}

// Request records that a subtask wants a split.
func (s *Splits) Request(subtask int) []Assignment {
	s.reader[subtask].requesting = true
	return s.assign()
}

// Ended records the end of a subtask's attempt, and whether it succeeded.
func (s *Splits) Ended(subtask int, finished bool) {
	r := &s.reader[subtask]
	r.live = false
	r.closed = r.closed || finished
}

// Starved reports whether a subtask has an unanswered request.
func (s *Splits) Starved(subtask int) bool {
	r := &s.reader[subtask]
	return r.live && r.requesting && !r.ended
}

func (s *Splits) assign() (assignments []Assignment) {
	for n := range s.reader {
		r := &s.reader[n]
		if !r.live || r.ended {
			continue
		}
		var give []string
		switch {
		case s.spread:
			give = r.own[r.sent:]
		case !r.requesting:
		case r.sent < len(r.own):
			give = r.own[r.sent : r.sent+1]
		case len(s.queue) > 0 && !r.closed:
			r.own = append(r.own, s.queue[0])
			s.queue = s.queue[1:]
			give = r.own[r.sent:]
		}
		if len(give) > 0 {
			r.sent += len(give)
			r.requesting = false
			assignments = append(assignments, Assignment{Subtask: n, Splits: give})
			if !s.spread {
				continue
			}
		}
		if r.sent == len(r.own) && (r.closed || s.done && len(s.queue) == 0) && (s.spread || r.requesting) {
			r.ended = true
			assignments = append(assignments, Assignment{Subtask: n, End: true})
		}
	}
	return assignments
}
