package sinktest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// patience is how long a call of the sink may take before the test ends.
const patience = 30 * time.Second

// errDied ends an epoch as the death of its process would.
var errDied = errors.New("the job has crashed")

// fate is what becomes of a record, and why.
type fate struct {
	least, most int
	how         string
}

// Survive checks that a sink neither loses nor duplicates records across failures. For each seed, a job writes records
// over several checkpoints and crashes at various points: before a checkpoint is in the manifest, between the manifest
// and the commit, during the commit, and after it. Sometimes the job goes back to an older state under the same id, as
// after a restore from a backup. record returns the n-th record, and all records must be distinct; count returns how
// often a record occurs in the target.
//
// A record must occur exactly once if its checkpoint is in a manifest, and otherwise not at all. For an at-least-once
// sink only missing records are errors. A sink may refuse to go back to an older state by returning an error.
//
// Each job crashes about ten times. The environment variable WEIR_CHAOS_SEEDS requests more seeds.
func Survive[T any](t TB, sink operator.Sink[T], seeds int, record func(n int) T, count func(T) int) {
	t.Helper()
	more, _ := strconv.Atoi(os.Getenv("WEIR_CHAOS_SEEDS")) // 0 where there is none
	seeds = max(seeds, more)
	exactly := sink.Info().Guarantee == graph.ExactlyOnce
	next := 0
	for seed := range uint64(seeds) {
		s := &survivor[T]{sink: sink, rng: rand.New(rand.NewPCG(seed, 3)), record: record, first: next}
		err := s.run(fmt.Sprintf("survive-%d", seed))
		next += len(s.fates)
		if err != nil {
			t.Fatalf("seed %d: after %s: %v", seed, s.last, err)
		}
		for i, f := range s.fates {
			v := record(s.first + i)
			n := count(v)
			switch {
			case n < f.least:
				t.Fatalf("seed %d: record %v is not in the target: %s", seed, v, f.how)
			case n > f.most && exactly:
				t.Fatalf("seed %d: record %v is in the target %d times, want %d: %s", seed, v, n, f.most, f.how)
			}
		}
	}
}

type survivor[T any] struct {
	sink   operator.Sink[T]
	rng    *rand.Rand
	record func(int) T
	first  int
	fates  []fate
	j      *Job[T]
	saved  []Job[T] // older states
	ends   []int    // how many records there were at each of them
	last   string   // what was done last
}

func (s *survivor[T]) run(name string) error {
	s.j = &Job[T]{Name: flow.JobID(name), Staging: &Staging{}}
	defer func() { s.j.Stop() }()
	if err := s.start(); err != nil {
		return err
	}
	for range 10 + s.rng.IntN(20) {
		if err := s.epoch(); err != nil {
			return err
		}
	}
	s.last = "the last checkpoint"
	s.j.BeforeManifest, s.j.BeforeCommit = nil, nil
	_, err := s.end(context.Background())
	return err
}

func (s *survivor[T]) start() error {
	s.j.Subtasks = 1 + s.rng.IntN(3)
	return within("starting an attempt (Committer, Commit, Recover, Writer)", func() error { return s.j.Start(context.Background(), s.sink) })
}

func (s *survivor[T]) end(ctx context.Context) (in bool, err error) {
	err = within("taking a checkpoint (Prepare, Commit)", func() (err error) { in, err = s.j.End(ctx); return err })
	return in, err
}

// epoch writes some records and lives through their epoch's end, or not.
func (s *survivor[T]) epoch() error {
	from := len(s.fates)
	var values []T
	for range s.rng.IntN(5) {
		values = append(values, s.record(s.first+len(s.fates)))
		s.fates = append(s.fates, fate{})
	}
	if err := within("Write", func() error { return s.j.Write(values...) }); err != nil {
		return fmt.Errorf("writing: %w", err)
	}
	all := func(f fate) {
		for i := from; i < len(s.fates); i++ {
			s.fates[i] = f
		}
		s.last = f.how
	}
	s.j.BeforeManifest, s.j.BeforeCommit = nil, nil
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	dies := true
	switch s.rng.IntN(9) {
	case 0:
		all(fate{0, 0, "the job crashed before the record's checkpoint was in the manifest. Pre-committed records must become visible only after Commit"})
		s.j.BeforeManifest = func() error { return errDied }
	case 1:
		all(fate{1, 1, "the job crashed between the manifest and the commit. The next attempt calls Commit again with the pre-commit data"})
		s.j.BeforeCommit = func() error { return errDied }
	case 2:
		all(fate{1, 1, "the job crashed during the commit. The next attempt's Commit must detect what was written, and write the rest"})
		ctx = &fuse{Context: ctx, cancel: cancel, left: int64(s.rng.IntN(1 << s.rng.IntN(6)))}
	case 3:
		all(fate{1, 1, "the job crashed after the commit. The next attempt calls Commit again, which must detect that everything was written"})
	case 4:
		if len(s.saved) > 0 {
			return s.back(from)
		}
		fallthrough
	default:
		all(fate{1, 1, "no failure was injected. Is the record in the data that Prepare returned, and does Commit write all of that data?"})
		dies = false
	}
	in, err := s.end(ctx)
	if err != nil && !dies {
		return err
	}
	if in {
		s.saved = append(s.saved, s.j.backup())
		s.ends = append(s.ends, len(s.fates))
	} else if dies && s.j.BeforeManifest == nil {
		return err // of Prepare
	}
	if !dies {
		return nil
	}
	return s.start()
}

// back goes on from an older state, as if that had been restored from a backup. What was committed since may stay or go.
func (s *survivor[T]) back(from int) error {
	const how = "the job's state was restored from an older backup"
	for i := from; i < len(s.fates); i++ {
		s.fates[i] = fate{0, 0, how + " before the record's checkpoint was taken"}
	}
	s.last = how
	i := s.rng.IntN(len(s.saved))
	newest := s.j
	newest.Stop()
	old := s.saved[i]
	s.j = &old
	if err := s.start(); err != nil {
		s.j.Stop()
		s.j = newest // it refuses
		return s.start()
	}
	for k := s.ends[i]; k < from; k++ {
		if f := &s.fates[k]; f.most > 0 {
			f.least = 0
			f.how = how + " of a checkpoint before the record"
		}
	}
	s.saved = s.saved[:i+1]
	s.ends = s.ends[:i+1]
	return nil
}

// fuse is a context that ends after it has been looked at some times: in the middle of whatever goes by it.
type fuse struct {
	context.Context
	cancel context.CancelFunc
	left   int64
}

func (f *fuse) burn() {
	if atomic.AddInt64(&f.left, -1) < 0 {
		f.cancel()
	}
}

func (f *fuse) Done() <-chan struct{} { f.burn(); return f.Context.Done() }
func (f *fuse) Err() error            { f.burn(); return f.Context.Err() }

// within ends the test, with the stacks of all goroutines, where a call does not return.
func within(what string, call func() error) error {
	defer time.AfterFunc(patience, func() {
		panic(fmt.Sprintf("sinktest: %s has not returned for %v; a call that blocks on an external system must return when its context ends", what, patience))
	}).Stop()
	return call()
}
