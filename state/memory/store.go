package memory

import (
	"fmt"
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
)

// Options configure a Store.
type Options struct {
	// MaxParallelism is the number of key groups of the job. Default:
	// flow.DefaultMaxParallelism.
	MaxParallelism int
	// KeyGroups is what the store's task owns of them. Default: all.
	KeyGroups flow.KeyGroupRange
	// Transient says that no snapshot of the store is ever restored. Default: one may be.
	Transient bool
}

// Validate refuses what cannot be.
func (o *Options) Validate() error {
	if o.MaxParallelism < 1 || o.MaxParallelism > flow.MaxMaxParallelism {
		return fmt.Errorf("state/memory: max parallelism is %d, not 1 to %d", o.MaxParallelism, flow.MaxMaxParallelism)
	}
	if o.KeyGroups.First > o.KeyGroups.End || int(o.KeyGroups.End) > o.MaxParallelism {
		return fmt.Errorf("state/memory: key groups %s are out of range for max parallelism %d", o.KeyGroups, o.MaxParallelism)
	}
	return nil
}

// EnsureDefaults fills what is not set.
func (o *Options) EnsureDefaults() {
	if o.MaxParallelism == 0 {
		o.MaxParallelism = flow.DefaultMaxParallelism
	}
	if o.KeyGroups == (flow.KeyGroupRange{}) {
		o.KeyGroups.End = flow.KeyGroup(o.MaxParallelism)
	}
}

// Store is a state.Store in memory. It belongs to one goroutine.
type Store struct {
	opts       Options
	states     []state.Resident
	sweeps     state.Sweepers
	maintained []state.Maintainer
	pending    []*pending // restored, not claimed
	err        error
}

var _ state.Store = (*Store)(nil)

// New makes an empty store. It starts nothing. Options that Validate refuses are
// the store's Err.
func New(o Options) *Store {
	o.EnsureDefaults()
	return &Store{opts: o, err: o.Validate()}
}

// MaxParallelism is the number of key groups of the job.
func (s *Store) MaxParallelism() int { return s.opts.MaxParallelism }

// Transient reports that nobody goes on from what the store holds.
func (s *Store) Transient() bool { return s.opts.Transient }

// KeyGroups is what the store's task owns of them.
func (s *Store) KeyGroups() flow.KeyGroupRange { return s.opts.KeyGroups }

// Register makes a state known.
func (s *Store) Register(r state.Resident) error {
	d := r.Descriptor()
	for _, o := range s.states {
		if od := o.Descriptor(); od.Operator == d.Operator && od.Name == d.Name {
			return fmt.Errorf("%w: %s is declared as %s already; give it another name", state.ErrRegistered, d, od)
		}
	}
	s.states = append(s.states, r)
	s.sweeps.Add(r)
	if m, ok := r.(state.Maintainer); ok {
		s.maintained = append(s.maintained, m)
	}
	if err := s.claim(r); err != nil {
		return s.fail(err)
	}
	return nil
}

// Residents are the registered states.
func (s *Store) Residents() []state.Resident { return slices.Clone(s.states) }

// Unclaimed is what was restored and is of no registered state.
func (s *Store) Unclaimed() []state.Descriptor {
	var all []state.Descriptor
	for _, p := range s.pending {
		all = append(all, p.desc)
	}
	return all
}

// Drop forgets a state that is unclaimed.
func (s *Store) Drop(d state.Descriptor) error {
	s.pending = slices.DeleteFunc(s.pending, func(p *pending) bool { return sameState(p.desc, d) })
	return nil
}

// Consume implements [state.Consumer].
func (s *Store) Consume(d state.Descriptor, f func(key, value []byte) error) error {
	i := slices.IndexFunc(s.pending, func(p *pending) bool { return sameState(p.desc, d) })
	if i < 0 {
		return nil
	}
	p := s.pending[i]
	for g := s.opts.KeyGroups.First; g < s.opts.KeyGroups.End; g++ {
		if err := p.Each(g, f); err != nil {
			return s.fail(err)
		}
		delete(p.groups, g)
	}
	return s.Drop(d)
}

// fail keeps the first error.
func (s *Store) fail(err error) error {
	if s.err == nil {
		s.err = err
	}
	return err
}

// Bytes is the memory that the states take.
func (s *Store) Bytes() int64 {
	var n int64
	for _, r := range s.states {
		n += r.Bytes()
	}
	for _, p := range s.pending {
		n += p.bytes
	}
	return n
}

// Err is the error of a restore that did not succeed. Nothing else fails.
func (s *Store) Err() error { return s.err }

// Close does nothing.
func (s *Store) Close() error { return nil }
