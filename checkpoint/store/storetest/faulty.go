package storetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/base/retry"
)

// ErrInjected is wrapped by every error that a [Faulty] injects.
var ErrInjected = errors.New("storetest: injected")

// Faults holds the probability, from 0 to 1, of each kind of fault. The zero value injects none.
type Faults struct {
	// Refused is a 500 or 503 response: the operation was not performed, and a retry may succeed.
	Refused float64
	// Lost is a lost response: the operation was performed, but returns an error.
	Lost float64
	// Late is a put that returns an error but is performed later, during a subsequent operation.
	Late float64
	// Hang is an operation that blocks until its context is cancelled.
	Hang float64
	// Slow is an operation that takes up to Delay longer.
	Slow  float64
	Delay time.Duration
	// Cut is a read that is interrupted by a temporary error.
	Cut float64
	// Broken is a permanent error, such as a full disk or a missing permission.
	Broken float64
}

// Faulty wraps a storage and injects realistic faults, as determined by its seed. The seed does not determine the order
// of operations from different goroutines.
type Faulty struct {
	store.Storage
	mu struct {
		sync.Mutex
		faults Faults
		rng    *rand.Rand
		late   []func()
		counts map[string]int
		hook   func(op, key string) error
	}
}

// NewFaulty wraps a storage.
func NewFaulty(st store.Storage, seed uint64, f Faults) *Faulty {
	s := &Faulty{Storage: st}
	s.mu.faults = f
	s.mu.rng = rand.New(rand.NewPCG(seed, 0x7765697266617574))
	s.mu.counts = map[string]int{}
	return s
}

// Set changes the fault probabilities.
func (f *Faulty) Set(faults Faults) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.faults = faults
}

// Hook sets a function that is called before every operation: "put", "put file", "put if absent", "get", "fetch",
// "list" or "delete". Its error becomes the operation's error. It may block. nil removes the hook.
func (f *Faulty) Hook(h func(op, key string) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.hook = h
}

// Counts returns the number of operations and faults so far, by name.
func (f *Faulty) Counts() map[string]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := map[string]int{}
	for k, v := range f.mu.counts {
		out[k] = v
	}
	return out
}

// Settle performs all delayed puts now.
func (f *Faulty) Settle() {
	f.mu.Lock()
	late := f.mu.late
	f.mu.late = nil
	f.mu.Unlock()
	for _, do := range late {
		do()
	}
}

// fate is what happens to one operation.
type fate struct {
	before error
	after  error
	late   bool
	cut    bool
	hang   bool
	delay  time.Duration
}

func (f *Faulty) fate(op string, put bool) (fate, func(string, string) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.counts[op]++
	hit := func(name string, p float64) bool {
		if p > 0 && f.mu.rng.Float64() < p {
			f.mu.counts[name]++
			return true
		}
		return false
	}
	temporary := func(what string) error {
		return fmt.Errorf("%w: %w: %s: %s", store.ErrTemporary, ErrInjected, op, what)
	}
	o, a := f.mu.faults, fate{}
	switch {
	case hit("broken", o.Broken):
		a.before = fmt.Errorf("%w: %s: no space left on device", ErrInjected, op)
	case hit("refused", o.Refused):
		a.before = temporary("503 SlowDown")
	case hit("hang", o.Hang):
		a.hang = true
	case put && hit("late", o.Late):
		a.late, a.before = true, temporary("connection reset")
	case hit("lost", o.Lost):
		a.after = temporary("answer lost")
	case hit("cut", o.Cut):
		a.cut = true
	}
	if hit("slow", o.Slow) {
		a.delay = time.Duration(f.mu.rng.Float64() * float64(o.Delay))
	}
	return a, f.mu.hook
}

// do runs an operation under its fate. again is the operation for a late one: under a
// context that does not end, with its own copy of what is put.
func (f *Faulty) do(ctx context.Context, op, key string, again func(), run func() error) error {
	a, hook := f.fate(op, again != nil)
	if hook != nil {
		if err := hook(op, key); err != nil {
			return err
		}
	}
	if a.delay > 0 {
		_ = retry.Sleep(ctx, a.delay) // The cause is checked below.
	}
	if a.hang {
		<-ctx.Done()
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	defer f.sometimes()
	if a.late {
		f.mu.Lock()
		f.mu.late = append(f.mu.late, again)
		f.mu.Unlock()
	}
	if a.before != nil {
		return a.before
	}
	if err := run(); err != nil {
		return err
	}
	return a.after
}

// sometimes does something that is late.
func (f *Faulty) sometimes() {
	f.mu.Lock()
	var do func()
	if n := len(f.mu.late); n > 0 && f.mu.rng.IntN(3) == 0 {
		do = f.mu.late[0]
		f.mu.late = f.mu.late[1:]
	}
	f.mu.Unlock()
	if do != nil {
		do()
	}
}

// Put implements store.Storage. It is never delayed: no caller puts different bytes under the same key, so a delayed
// Put would be indistinguishable from a lost response.
func (f *Faulty) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	return f.do(ctx, "put", key, nil, func() error { return f.Storage.Put(ctx, key, r, size) })
}

// PutFile implements store.Storage.
func (f *Faulty) PutFile(ctx context.Context, key, path string) error {
	return f.do(ctx, "put file", key, nil, func() error { return f.Storage.PutFile(ctx, key, path) })
}

// PutIfAbsent implements store.Storage.
func (f *Faulty) PutIfAbsent(ctx context.Context, key string, data []byte) error {
	own := append([]byte(nil), data...)
	again := func() { _ = f.Storage.PutIfAbsent(context.WithoutCancel(ctx), key, own) } // Nobody hears how it went.
	return f.do(ctx, "put if absent", key, again, func() error { return f.Storage.PutIfAbsent(ctx, key, own) })
}

// Get implements store.Storage.
func (f *Faulty) Get(ctx context.Context, key string) (r io.ReadCloser, err error) {
	err = f.do(ctx, "get", key, nil, func() error {
		r, err = f.Storage.Get(ctx, key)
		return err
	})
	if err != nil {
		if r != nil {
			r.Close()
		}
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if p := f.mu.faults.Cut; p > 0 && f.mu.rng.Float64() < p {
		f.mu.counts["cut"]++
		return &cut{r, 1 + f.mu.rng.Int64N(64<<10)}, nil
	}
	return r, nil
}

// cut is a reader whose connection breaks.
type cut struct {
	io.ReadCloser
	left int64
}

func (c *cut) Read(p []byte) (int, error) {
	if c.left <= 0 {
		return 0, fmt.Errorf("%w: %w: connection reset while reading", store.ErrTemporary, ErrInjected)
	}
	n, err := c.ReadCloser.Read(p[:min(int64(len(p)), c.left)])
	c.left -= int64(n)
	return n, err
}

// Fetch implements store.Storage. Its response is never lost: the fetched file would have to be removed before a retry,
// which is the responsibility of a real storage.
func (f *Faulty) Fetch(ctx context.Context, key, path string) error {
	a, hook := f.fate("fetch", false)
	if hook != nil {
		if err := hook("fetch", key); err != nil {
			return err
		}
	}
	if a.before != nil {
		return a.before
	}
	return f.Storage.Fetch(ctx, key, path)
}

// List implements store.Storage.
func (f *Faulty) List(ctx context.Context, prefix string) iter.Seq2[store.Info, error] {
	return func(yield func(store.Info, error) bool) {
		stopped := false
		err := f.do(ctx, "list", prefix, nil, func() error {
			for info, err := range f.Storage.List(ctx, prefix) {
				if err != nil {
					return err
				}
				if !yield(info, nil) {
					stopped = true
					return nil
				}
			}
			return nil
		})
		if err != nil && !stopped {
			yield(store.Info{}, err)
		}
	}
}

// Delete implements store.Storage.
func (f *Faulty) Delete(ctx context.Context, key string) error {
	return f.do(ctx, "delete", key, nil, func() error { return f.Storage.Delete(ctx, key) })
}
