package state

import (
	"errors"
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
)

// TTL is the time to live of a state's values. An expired value is never returned, and its memory and disk space are
// reclaimed in the background.
//
// The expiry time is stored with each value, in processing time. A TTL can be added on a restart, in which case it
// counts from the restart for existing values. It can also be removed or changed: for values that had not expired when
// the snapshot was taken, the new TTL counts from their last refresh.
type TTL struct {
	// After is how long a value is retained; 0 means no expiry.
	After time.Duration
	// Update specifies which accesses refresh the TTL. Default: OnWrite.
	Update Update
}

// Update specifies which calls refresh a value's TTL.
type Update uint8

const (
	// OnWrite refreshes the TTL when a value is created or modified.
	OnWrite Update = iota
	// OnReadAndWrite also refreshes the TTL when a value is read. A value that was read is then written in the next
	// checkpoint, like a modified value.
	OnReadAndWrite
)

// Validate returns an error if the TTL is invalid.
func (t TTL) Validate() error {
	switch {
	case t.After < 0 || t.After > 0 && t.After < time.Microsecond:
		return fmt.Errorf("state: the TTL is %s; it must be at least a microsecond, or 0 for none", t.After)
	case t.Update > OnReadAndWrite:
		return fmt.Errorf("state: the TTL has the unknown Update %d", t.Update)
	}
	return nil
}

// Options configures a state. V is the value type: that of a list element, a map value or an accumulator.
type Options[V any] struct {
	TTL TTL
	// Clock returns the processing time. Default: the system clock.
	Clock func() flow.Time
	// Migrations convert values of older types.
	Migrations []Migration[V]
	// Former is the name that the state had in an older program.
	Former string
}

// Validate returns an error if the options are invalid.
func (o *Options[V]) Validate() error {
	_, err := checked(o)
	return err
}

// options is Options for whoever does not know the type.
type options struct {
	ttl        TTL
	clock      func() flow.Time
	migrations []*migration
}

// checked is o with defaults for what is not set. It refuses what cannot be.
func checked[V any](o *Options[V]) (options, error) {
	all := options{ttl: o.TTL, clock: o.Clock}
	for _, m := range o.Migrations {
		all.migrations = append(all.migrations, m.steps())
	}
	return all, all.check()
}

func (o *options) check() error {
	if o.clock == nil {
		o.clock = func() flow.Time { return flow.TimeOf(time.Now()) }
	}
	if err := checkMigrations(o.migrations); err != nil {
		return err
	}
	return o.ttl.Validate()
}

func (o *options) life() life {
	return life{after: flow.Span(o.ttl.After), onRead: o.ttl.Update == OnReadAndWrite, now: o.clock}
}

// reader finds how to read values of a type that were written with a time to live or without,
// or as another type.
func (o *options) reader(t reflect.Type, list bool) opening {
	l := o.life()
	return opening{version: version(o.migrations), life: l, open: func(written Schema) (decodeFunc, error) {
		inner, was := unstamp(written.Value)
		read, err := readerOf(written.Version, inner, t, o.migrations, list)
		if !was {
			return l.stamping(read), err
		}
		return l.restamping(written, read), err
	}}
}

// life is a TTL at work.
type life struct {
	after  flow.Time
	onRead bool
	now    func() flow.Time
}

// Names of the fields of stamped: nobody else's type has them.
const (
	expiresField = "weir:expires"
	valueField   = "weir:value"
)

// stamped is a value with the time at which it is there no more.
type stamped[V any] struct {
	Expires flow.Time `msgpack:"weir:expires"`
	Value   V         `msgpack:"weir:value"`
}

// expiresOf is the stamp of the stamped value at p, and stampedAt the address of what it stamps.
func expiresOf(p unsafe.Pointer) *flow.Time     { return (*flow.Time)(p) }
func stampedAt(p unsafe.Pointer) unsafe.Pointer { return unsafe.Add(p, unsafe.Sizeof(flow.Time(0))) }

// errExpired is what a decodeFunc gives for a value that has expired, and what its
// loader passes over.
var errExpired = errors.New("expired")

// unstamp is the schema of a value without its stamp.
func unstamp(s codec.Schema) (inner codec.Schema, was bool) {
	if s.Kind == codec.KindStruct && len(s.Fields) == 2 && s.Fields[0].Name == expiresField && s.Fields[1].Name == valueField {
		return s.Fields[1].Type, true
	}
	return s, false
}

// plainValue is what a state's values are without a stamp.
func plainValue(s Schema) codec.Schema {
	v, _ := unstamp(s.Value)
	return v
}

// timeCodec cannot fail: it is of a number.
var timeCodec = func() *codec.Codec[flow.Time] {
	c, err := codec.For[flow.Time]()
	if err != nil {
		// The type is ours, and plain.
		panic(err)
	}
	return c
}()

// errNoStamp says that a value is not what its schema says.
var errNoStamp = errors.New("the value does not begin with an expiry time")

// expiry reads the stamp of an encoded value.
func expiry(src []byte) (at flow.Time, value []byte, err error) {
	const pair = 0x92 // a msgpack array of two
	if len(src) == 0 || src[0] != pair {
		return 0, src, errNoStamp
	}
	value, err = timeCodec.Decode(src[1:], &at)
	return at, value, err
}

// stamping reads what was written without a stamp.
func (l life) stamping(read decodeFunc) decodeFunc {
	if l.after == 0 {
		return read
	}
	return func(src []byte, v unsafe.Pointer) ([]byte, error) {
		*expiresOf(v) = l.now().Plus(l.after)
		return read(src, stampedAt(v))
	}
}

// restamping reads what was written with one. Where it was made for another time to live, it is
// moved to what it would be with this one, and what had expired when the state was saved is gone:
// while the program did not run, nobody has seen a value expire.
func (l life) restamping(written Schema, read decodeFunc) decodeFunc {
	return func(src []byte, v unsafe.Pointer) ([]byte, error) {
		at, value, err := expiry(src)
		if err != nil {
			return src, err
		}
		now, gone := l.now(), l.now()
		if written.Life > 0 && written.Life != l.after {
			gone = written.Seen
		}
		if at <= gone {
			return nil, errExpired
		}
		if l.after == 0 {
			return read(value, v)
		}
		if written.Life > 0 {
			at = at.Plus(l.after - written.Life)
		}
		if at <= now {
			return nil, errExpired
		}
		*expiresOf(v) = min(at, now.Plus(l.after))
		return read(value, stampedAt(v))
	}
}

// seen says in a schema up to when values have expired.
func (l life) seen(s Schema) Schema {
	s.Seen = l.now()
	return s
}

// sparse is a loader that passes over what has expired.
type sparse struct{ Loader }

func (l sparse) Load(g flow.KeyGroup, key, value []byte) error {
	if err := l.Loader.Load(g, key, value); !errors.Is(err, errExpired) {
		return err
	}
	return nil
}

// live is the entries of a state that have not expired.
type live struct {
	Frozen
	now flow.Time
}

func (z live) Each(g flow.KeyGroup, f func(key, value []byte) error) error {
	return z.Frozen.Each(g, func(key, value []byte) error {
		if at, _, err := expiry(value); err == nil && at <= z.now {
			return nil
		}
		return f(key, value)
	})
}

// Plain returns the schema of the values as the program sees them, without the expiry time, and whether they are stored
// with one.
func (s Schema) Plain() (value codec.Schema, expires bool) { return unstamp(s.Value) }

// Parted reports whether a key can have several values, distinguished by namespace or by map key.
func (s Schema) Parted() bool { return !empty(&s.Namespace) }

// empty reports whether values of a type have no content: nothing is stored of them.
func empty(s *codec.Schema) bool {
	switch s.Kind {
	case codec.KindStruct:
		for i := range s.Fields {
			if !empty(&s.Fields[i].Type) {
				return false
			}
		}
		return true
	case codec.KindArray:
		return s.Len == 0 || s.Elem != nil && empty(s.Elem)
	case codec.KindByteArray:
		return s.Len == 0
	}
	return false
}

// Expiry splits a stored value into its expiry time and the remaining bytes. It is for values whose schema includes an
// expiry time.
func Expiry(stored []byte) (at flow.Time, value []byte, err error) { return expiry(stored) }
