package operator

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/state"
)

// StateOption configures a state: its TTL, and the migration of values stored by an earlier version of the program. See
// [ExpireAfter], [ExpireAfterAccess] and [MigrateFrom].
type StateOption interface{ stateOption() }

type ttlOption struct{ state.TTL }

type migrateOption[V any] struct{ state.Migration[V] }

type renamedOption string

func (ttlOption) stateOption()        {}
func (renamedOption) stateOption()    {}
func (migrateOption[V]) stateOption() {}

// ExpireAfter sets a state TTL: a value expires when it has not been written for d in processing time. The TTL applies
// to each entry of a map, to a list as a whole, and to the accumulated value of a reducing or aggregating state.
// Expired values are never returned, and their memory is reclaimed in the background.
func ExpireAfter(d time.Duration) StateOption {
	return ttlOption{state.TTL{After: d, Update: state.OnWrite}}
}

// ExpireAfterAccess is like [ExpireAfter], but reads also refresh the TTL.
func ExpireAfterAccess(d time.Duration) StateOption {
	return ttlOption{state.TTL{After: d, Update: state.OnReadAndWrite}}
}

// RenamedFrom specifies the name under which an earlier version of the program stored the state. A restore fails if the
// checkpoint contains state that the operator no longer declares, so renaming a state requires this option. The option
// can stay in the program, but the operator must not declare another state with the old name.
func RenamedFrom(name string) StateOption { return renamedOption(name) }

// MigrateFrom registers a state migration for values that an earlier version of the program stored as type Old. V is
// the value type: that of a list element, a map value or an accumulator. f is called once for each value when the state
// is restored, and must depend only on its argument. A state can have several migrations, one for each older type.
//
// No migration is needed when fields are added, removed or reordered, or when numeric types are widened. Old must
// differ from V in its serialized form or in its name; otherwise use [MigrateFromVersion].
func MigrateFrom[Old, V any](f func(Old) V) StateOption {
	return migrateOption[V]{state.Migrate(f)}
}

// MigrateFromVersion registers a state migration for values that were stored as version n of the state. Use it when the
// meaning of the values changes, even if their type does not. For example, to convert seconds to milliseconds:
//
//	MigrateFromVersion(0, func(s int64) int64 { return s * 1000 })
//
// The version of a state is 0, or one more than the highest version that the program migrates from. The version is
// stored with the type, so f is applied to each value exactly once, even across later restarts and rescaling; new
// values start at the program's version. Keep the option in the program: without it, state with a later version is
// rejected. For the next change, add a migration from version 1; both migrations must produce values of the current
// version.
func MigrateFromVersion[Old, V any](n int, f func(Old) V) StateOption {
	return migrateOption[V]{state.MigrateVersion(n, f)}
}

// stateOptions gathers the options of a state of values V.
func stateOptions[V any](opts []StateOption) (o state.Options[V], err error) {
	ttls := 0
	for _, opt := range opts {
		switch opt := opt.(type) {
		case ttlOption:
			ttls++
			if ttls > 1 {
				err = errors.Join(err, errors.New("two options set its TTL; remove one"))
			}
			if opt.After == 0 {
				err = errors.Join(err, errors.New("its TTL is zero; omit the option if values should never expire"))
			}
			o.TTL = opt.TTL
		case renamedOption:
			if opt == "" || o.Former != "" {
				err = errors.Join(err, errors.New("RenamedFrom has an empty name, or is given twice"))
			}
			o.Former = string(opt)
		case migrateOption[V]:
			o.Migrations = append(o.Migrations, opt.Migration)
		case nil:
			err = errors.Join(err, errors.New("an option is nil"))
		default:
			err = errors.Join(err, fmt.Errorf("%T produces values of a type other than the state's, which is %s", opt, typeName[V]()))
		}
	}
	return o, errors.Join(err, o.Validate())
}
