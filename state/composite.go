package state

import (
	"unsafe"

	"github.com/weirflow/weir/flow"
)

// The interfaces in this file serve states that other packages build from those of this one, as package rows does.

// Maintainer is a [Resident] that has deferred work. The store calls Maintain in Step.
type Maintainer interface {
	// Maintain does a bounded amount of work, and reports whether more is ready.
	Maintain() (more bool)
}

// Consumer is a [Store] that can hand over a restored state, so that an operator can convert it to another layout.
type Consumer interface {
	// Consume passes the serialized entries of an Unclaimed state to f, and drops the state. It does nothing if there is no
	// such state. f may modify the registered states.
	Consume(d Descriptor, f func(key, value []byte) error) error
}

// Resampler is a mounted [Paged] state that estimates the memory to which its values point.
type Resampler interface {
	// Resample renews the estimate. Otherwise it changes only when entries are read from disk or written to it.
	Resample()
}

// Resample implements [Resampler].
func (c *cells) Resample() {
	t := &c.t
	t.pages.sampler.some(t, 512, func(_ flow.Hash, e unsafe.Pointer) { t.pages.sample(e, t.nameOf(e), t.valueOf(e)) })
}

// Finder is a [Resident] that finds its own entries for a [Lookup].
type Finder interface {
	Resident
	// Form returns a state of this package that has the same descriptor and schema.
	Form() Resident
	// Find calls f for the entries whose serialized keys begin with prefix, until f returns false. The prefix is a key with
	// the hash h, which a namespace or map key may follow.
	Find(h flow.Hash, prefix []byte, f func(key, value []byte) bool) error
}

// readableOf returns the means to look up a state, if it has any.
func readableOf(r Resident) (readable, bool) {
	if f, ok := r.(Finder); ok {
		form, ok := f.Form().(readable)
		return finding{form, f}, ok
	}
	of, ok := r.(readable)
	return of, ok
}

type finding struct {
	readable
	finder Finder
}

func (f finding) lookUp(l *Lookup, i int, _, _ unsafe.Pointer) {
	prefix, collect := l.collector(i)
	if err := f.finder.Find(l.hashes[i], prefix, collect); err != nil {
		l.err = err
	}
}
