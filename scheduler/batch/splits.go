package batch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Assignment is what a subtask of a source is to be told: splits to read, or that none will
// come.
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

// Splits deals the splits of one source out to its subtasks, each of which may run
// several times: what one had once stays its own.
type Splits struct {
	// spread gives each subtask its share at once; otherwise a subtask gets a split when it
	// asks for one.
	spread bool
	seen   map[string]bool
	queue  []string
	next   int // subtask whose turn it is
	done   bool
	reader []reader
}

// reader is a subtask.
type reader struct {
	own    []string
	given  int  // of own, to the present attempt
	live   bool // it runs
	asking bool
	ended  bool // the present attempt was told that none will come
	closed bool // an attempt has finished: own is all that it reads
}

// NewSplits makes those of a source.
func NewSplits(parallelism int, spread bool) *Splits {
	return &Splits{spread: spread, seen: map[string]bool{}, reader: make([]reader, parallelism)}
}

// Found adds splits; those that are known are passed over.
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
	return s.deal()
}

// Resume has a source go on all of whose splits are known, given what some subtasks have read
// to the end. An error says that those do not fit.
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

// Own are the splits of a subtask so far.
func (s *Splits) Own(subtask int) []string { return s.reader[subtask].own }

// NoMore says that no other splits will be found.
func (s *Splits) NoMore() []Assignment {
	s.done = true
	return s.deal()
}

// Stop forgets what nobody has yet.
func (s *Splits) Stop() []Assignment {
	s.queue = nil
	return s.NoMore()
}

// Begin says that an attempt of a subtask runs. It starts at the beginning.
func (s *Splits) Begin(subtask int) []Assignment {
	r := &s.reader[subtask]
	r.given = 0
	r.live = true
	r.asking = false
	r.ended = false
	return s.deal()
}

// Ask says that a subtask wants a split.
func (s *Splits) Ask(subtask int) []Assignment {
	s.reader[subtask].asking = true
	return s.deal()
}

// Gone says that the attempt of a subtask has ended, and whether in order.
func (s *Splits) Gone(subtask int, finished bool) {
	r := &s.reader[subtask]
	r.live = false
	r.closed = r.closed || finished
}

// Starved reports whether a subtask that has asked has to wait.
func (s *Splits) Starved(subtask int) bool {
	r := &s.reader[subtask]
	return r.live && r.asking && !r.ended
}

func (s *Splits) deal() (deals []Assignment) {
	for n := range s.reader {
		r := &s.reader[n]
		if !r.live || r.ended {
			continue
		}
		var give []string
		switch {
		case s.spread:
			give = r.own[r.given:]
		case !r.asking:
		case r.given < len(r.own):
			give = r.own[r.given : r.given+1]
		case len(s.queue) > 0 && !r.closed:
			r.own = append(r.own, s.queue[0])
			s.queue = s.queue[1:]
			give = r.own[r.given:]
		}
		if len(give) > 0 {
			r.given += len(give)
			r.asking = false
			deals = append(deals, Assignment{Subtask: n, Splits: give})
			if !s.spread {
				continue
			}
		}
		if r.given == len(r.own) && (r.closed || s.done && len(s.queue) == 0) && (s.spread || r.asking) {
			r.ended = true
			deals = append(deals, Assignment{Subtask: n, End: true})
		}
	}
	return deals
}
