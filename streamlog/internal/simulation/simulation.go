// Package simulation runs the protocols of stream storage under seeded schedules, for tests.
//
// Only one activity runs at a time, and it gives up control only by waiting for simulated time. A seed therefore fixes
// the whole interleaving.
package simulation

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sort"
	"strconv"
	"testing"
	"time"
)

// Scheduler orders events in simulated time.
type Scheduler struct {
	*rand.Rand
	Now time.Duration
	// Digest summarises the times of all events so far.
	Digest uint64
	// events are sorted with the next one last.
	events  []event
	yielded chan struct{}
}

type event struct {
	at  time.Duration
	run func()
}

// After schedules a function, which must not wait.
func (s *Scheduler) After(delay time.Duration, run func()) {
	e := event{s.Now + delay, run}
	s.events = slices.Insert(s.events, sort.Search(len(s.events), func(i int) bool { return s.events[i].at <= e.at }), e)
}

// Go starts an activity.
func (s *Scheduler) Go(activity func()) {
	s.After(0, func() {
		go func() {
			defer func() { s.yielded <- struct{}{} }()
			activity()
		}()
		<-s.yielded
	})
}

// Wait suspends the current activity until an event calls the function that register receives. Later calls do nothing.
func (s *Scheduler) Wait(register func(resume func())) {
	resumed, waiting := make(chan struct{}), true
	register(func() {
		if waiting {
			waiting = false
			close(resumed)
			<-s.yielded
		}
	})
	s.yielded <- struct{}{}
	<-resumed
}

// Sleep suspends the current activity.
func (s *Scheduler) Sleep(d time.Duration) { s.Wait(func(resume func()) { s.After(d, resume) }) }

// UpTo returns a random duration in which every order of magnitude, from a thousandth of the limit, is equally likely.
func (s *Scheduler) UpTo(limit time.Duration) time.Duration {
	return 1 + time.Duration(s.Int64N(int64(limit)>>s.IntN(10)))
}

// Chance returns true in one of n calls.
func (s *Scheduler) Chance(n int) bool { return s.IntN(n) == 0 }

func run(t *testing.T, seed uint64, scenario func(*testing.T, *Scheduler)) uint64 {
	s := &Scheduler{Rand: rand.New(rand.NewPCG(seed, 0)), yielded: make(chan struct{})}
	s.Go(func() { scenario(t, s) })
	for len(s.events) > 0 {
		e := s.events[len(s.events)-1]
		s.events = s.events[:len(s.events)-1]
		s.Now = e.at
		s.Digest = s.Digest*31 + uint64(e.at)
		e.run()
	}
	return s.Digest
}

// Test runs a scenario as the first activity of WEIR_STREAM_SCHEDULES schedules, and stops at the first that fails. It
// runs some schedules twice, to check that they are reproducible.
func Test(t *testing.T, scenario func(*testing.T, *Scheduler)) {
	schedules, _ := strconv.ParseUint(os.Getenv("WEIR_STREAM_SCHEDULES"), 10, 64)
	for seed := uint64(0); seed < cmp.Or(schedules, 300) && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			if digest := run(t, seed, scenario); seed%20 == 0 && run(t, seed, scenario) != digest {
				t.Error("the schedule is not reproducible")
			}
		})
	}
}

// History holds the entries of one file that were acknowledged or read. They must never change.
type History []string

// Observe checks and records the entries that a leader has seen. They must include the first required ones.
func (h *History) Observe(entries []string, required int) error {
	n := min(len(entries), len(*h))
	if len(entries) < required || !slices.Equal(entries[:n], (*h)[:n]) {
		return fmt.Errorf("VIOLATION: the file has the entries %q, but had %q", entries, *h)
	}
	*h = append(*h, entries[n:]...)
	return nil
}
