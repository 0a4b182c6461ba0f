package obs

import (
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"unsafe"
)

// Counter is a user-defined counter. Any goroutine may use it; incrementing it neither allocates nor locks.
type Counter struct {
	// All subtasks of a process run the same closures, and so share the counter. With a single integer its cache line
	// would move between cores for each record, so goroutines are spread over stripes of one cache line each.
	stripes [1 << stripeBits]struct {
		n atomic.Uint64
		_ [56]byte
	}
}

const stripeBits = 6

// Inc adds 1.
func (c *Counter) Inc() { c.Add(1) }

// Add adds n.
func (c *Counter) Add(n uint64) {
	// Go has no goroutine-local storage, but the address of a local variable identifies the goroutine's stack, which
	// takes at least 2 KiB. Any stripe gives the right sum, so it does not matter that stacks move.
	var local byte
	stack := uint64(uintptr(unsafe.Pointer(&local))) >> 11
	c.stripes[stack*0x9E3779B97F4A7C15>>(64-stripeBits)].n.Add(n)
}

// Value returns the sum of all increments in this process.
func (c *Counter) Value() uint64 {
	var sum uint64
	for i := range c.stripes {
		sum += c.stripes[i].n.Load()
	}
	return sum
}

// MaxCounters is the maximum number of user-defined counters in a job.
const MaxCounters = 100

// RejectedCounter is the name under which the increments of all rejected counters are reported; see [Counters.Get].
const RejectedCounter = "_rejected"

var counterName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_.-]{0,63}$`) })

// Counters is the set of a job's user-defined counters. The zero value is an empty set, and any goroutine may use it.
type Counters struct {
	mu struct {
		sync.Mutex
		byName map[string]*Counter
		err    error
	}
}

// Get returns the counter with the given name, and creates it if necessary. If the name is invalid or the set is full,
// Get returns the counter named [RejectedCounter], and [Counters.Err] gives the reason.
func (s *Counters) Get(name string) *Counter {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.mu.byName[name]; c != nil {
		return c
	}
	var err error
	switch {
	case !counterName().MatchString(name):
		err = fmt.Errorf("counter %.80q: a name must begin with a letter and consist of at most 64 letters, digits, underscores, dots and hyphens", name)
	case len(s.mu.byName) >= MaxCounters:
		err = fmt.Errorf("counter %q: a job can have at most %d counters; to count by key, use an aggregation", name, MaxCounters)
	}
	if err != nil {
		name = RejectedCounter
		if s.mu.err == nil {
			s.mu.err = err
		}
	}
	if s.mu.byName == nil {
		s.mu.byName = map[string]*Counter{}
	}
	if s.mu.byName[name] == nil {
		s.mu.byName[name] = &Counter{}
	}
	return s.mu.byName[name]
}

// Err returns the reason why the first counter was rejected, or nil.
func (s *Counters) Err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.err
}

// Values returns the value of each counter by name. It returns nil for an empty or nil set.
func (s *Counters) Values() map[string]uint64 {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.byName) == 0 {
		return nil
	}
	values := make(map[string]uint64, len(s.mu.byName))
	for name, c := range s.mu.byName {
		values[name] = c.Value()
	}
	return values
}

// SetCounters registers the user-defined counters of the process's job.
func (r *Registry) SetCounters(s *Counters) { r.counters.Store(s) }

// Counters returns the values of the user-defined counters by name.
func (r *Registry) Counters() map[string]uint64 { return r.counters.Load().Values() }
