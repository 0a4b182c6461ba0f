package state

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/flow/layout"
)

// Migration converts values of an older type to the state's type V. See [Migrate].
type Migration[V any] interface {
	// From returns the schema of the older type.
	From() (codec.Schema, error)
	steps() *migration
}

// Migrate returns a migration for state values that were stored as type Old. f is called once for each value when the
// state is restored, before the first record. It must be deterministic and depend only on its argument.
//
// The migration applies to values that were written with exactly the fields of Old, whatever the type was named, and to
// values that Old can read by field name but New cannot. A state can have several migrations, one for each older type.
func Migrate[Old, New any](f func(Old) New) Migration[New] {
	return &migration{old: reflect.TypeFor[Old](), new: reflect.TypeFor[New](), each: func(from, to unsafe.Pointer, n int) {
		vals := unsafe.Slice((*New)(to), n)
		for i, v := range unsafe.Slice((*Old)(from), n) {
			vals[i] = f(v)
		}
	}}
}

// MigrateVersion is like [Migrate], but for values whose meaning changes, whether or not their type does: for example,
// from seconds to milliseconds. The version of a state is 0, or one more than the highest version that it has a
// migration from, and is stored with the values. Values of an older version pass once through the migration from
// exactly that version, and then have the state's version in all later restarts. Migrations must therefore stay in the
// program: state is rejected if its version is later than the program's, or earlier and without a migration.
func MigrateVersion[Old, New any](from int, f func(Old) New) Migration[New] {
	m := Migrate(f).steps()
	m.versioned = true
	m.from = from
	return m
}

// version is that of a state with some migrations.
func version(all []*migration) (v int) {
	for _, m := range all {
		if m.versioned {
			v = max(v, m.from+1)
		}
	}
	return v
}

// checkMigrations refuses those of which nobody could tell what they are for.
func checkMigrations(all []*migration) error {
	from := map[int]bool{}
	for _, m := range all {
		old, err := m.From()
		if err != nil {
			return fmt.Errorf("state: a migration's older type: %w", err)
		}
		switch {
		case m.versioned && (m.from < 0 || from[m.from]):
			return fmt.Errorf("state: the migration from version %d is a duplicate, or the version is negative", m.from)
		case m.versioned:
			from[m.from] = true
		default:
			if c, err := codec.Of(m.new); err == nil && (c.Schema().Holds(old) || old.Holds(c.Schema())) {
				return fmt.Errorf("state: a migration from %s to %s, which have the same serialized form, cannot detect which values are already migrated; "+
					"specify the version to migrate from, with MigrateFromVersion(0, ...) for unversioned values", m.old, m.new)
			}
		}
	}
	return nil
}

// migration is a Migration for whoever does not know the types.
type migration struct {
	versioned bool
	from      int
	old, new  reflect.Type
	// each makes n new values at to of the old ones at from.
	each func(from, to unsafe.Pointer, n int)
}

func (m *migration) steps() *migration { return m }

// From is the schema of the older type.
func (m *migration) From() (codec.Schema, error) {
	c, err := codec.Of(m.old)
	if err != nil {
		return codec.Schema{}, err
	}
	return c.Schema(), nil
}

// one is how to read a value that was written with a schema. Where exact is set that must be
// just the schema of the older type.
func (m *migration) one(written codec.Schema, exact bool) (decodeFunc, error) {
	c, err := readingOf(m.old, written, exact)
	if err != nil {
		return nil, err
	}
	return func(src []byte, v unsafe.Pointer) ([]byte, error) {
		old := c.Layout().Make(1)
		rest, err := c.Decode(src, old)
		if err == nil {
			m.each(old, v, 1)
		}
		return rest, err
	}, nil
}

// many is one for a list of values.
func (m *migration) many(written codec.Schema, exact bool) (decodeFunc, error) {
	c, err := readingOf(reflect.SliceOf(m.old), written, exact)
	if err != nil {
		return nil, err
	}
	return func(src []byte, v unsafe.Pointer) ([]byte, error) {
		var old layout.Slice
		rest, err := c.Decode(src, unsafe.Pointer(&old))
		if err != nil {
			return rest, err
		}
		all := layout.Of(m.new).Make(old.Len)
		m.each(old.Data, all, old.Len)
		*(*layout.Slice)(v) = layout.Slice{Data: all, Len: old.Len, Cap: old.Len}
		return rest, nil
	}, nil
}

// nameOf is the name of a value's type, or of those that a list holds; "" where it is not stored.
func nameOf(s codec.Schema) string {
	if s.Kind == codec.KindSlice && s.Elem != nil {
		return s.Elem.Name
	}
	return s.Name
}

var errNotExact = errors.New("another type")

// readingOf is a codec of t for what was written with a schema.
func readingOf(t reflect.Type, written codec.Schema, exact bool) (*codec.Type, error) {
	c, err := codec.Of(t)
	switch {
	case err != nil || fits(c.Schema(), written):
		return c, err
	case exact:
		return nil, errNotExact
	}
	return c.Reading(written, codec.ForValue)
}

// readerOf finds how to read values of t that were written with a schema, of which migrations
// are of those that a list holds where t is a list:
// of an older version by the migration from that; of the same one as they are where it is the
// same, then by the migration from just that type, then by name, and then by a migration whose
// older type can read it by name.
func readerOf(of int, written codec.Schema, t reflect.Type, migrations []*migration, list bool) (decodeFunc, error) {
	by := (*migration).one
	if list {
		by = (*migration).many
	}
	d, err := upgrade(of, written, migrations, by)
	if d == nil && err == nil {
		d, err = choose(written, t, migrations, by)
	}
	if err != nil || !list {
		return d, err
	}
	return func(src []byte, v unsafe.Pointer) ([]byte, error) {
		rest, err := d(src, v)
		if err == nil && (*layout.Slice)(v).Len == 0 {
			err = errNoValues
		}
		return rest, err
	}, nil
}

// fits reports whether values of a type are stored just as what was written.
func fits(own, written codec.Schema) bool {
	return own.Same(written) && codec.Compatible(written, own, codec.ForValue) == nil
}

type migrating func(m *migration, written codec.Schema, exact bool) (decodeFunc, error)

// upgrade is the migration from an older version of a state; nil where it is of the program's.
func upgrade(of int, written codec.Schema, migrations []*migration, by migrating) (decodeFunc, error) {
	now := version(migrations)
	if of == now {
		return nil, nil
	}
	for _, m := range migrations {
		if m.versioned && m.from == of {
			return by(m, written, false)
		}
	}
	if of > now {
		return nil, fmt.Errorf("the stored values have version %d, but the program has version %d: keep the migration from version %d (MigrateFromVersion)", of, now, of-1)
	}
	return nil, fmt.Errorf("the stored values have version %d, and there is no migration from that version to version %d (MigrateFromVersion)", of, now)
}

func choose(written codec.Schema, t reflect.Type, migrations []*migration, by migrating) (decodeFunc, error) {
	own, err := codec.Of(t)
	if err != nil {
		return nil, err
	}
	migrations = slices.DeleteFunc(slices.Clone(migrations), func(m *migration) bool { return m.versioned })
	if fits(own.Schema(), written) {
		// Types that are stored alike are told apart by their names.
		for _, m := range migrations {
			if name := nameOf(written); name != nameOf(own.Schema()) && name == m.old.String() {
				if d, err := by(m, written, true); err == nil {
					return d, nil
				}
			}
		}
		return own.Decode, nil
	}
	for _, m := range migrations {
		if d, err := by(m, written, true); err == nil {
			return d, nil
		}
	}
	byName, err := own.Reading(written, codec.ForValue)
	if err == nil {
		return byName.Decode, nil
	}
	for _, m := range migrations {
		if d, err := by(m, written, false); err == nil {
			return d, nil
		}
	}
	return nil, err
}
