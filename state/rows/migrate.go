package rows

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/state"
)

// Migrate passes each entry of a restored value or map state with string keys to f, in any order, and then deletes the
// state. N is the type of its namespaces or map keys. The state must not have been declared, and need not exist. f may
// modify other states, which stay within the memory budget.
func Migrate[N, V any](store state.Store, d state.Descriptor, f func(k Key, namespace N, value V)) error {
	consumer, ok := store.(state.Consumer)
	if !ok {
		return fmt.Errorf("state/rows: a %T cannot migrate the state %q of %s", store, d.Name, d.Operator)
	}
	namespaces := must(codec.For[N]())
	values := must(codec.For[V]())
	return consumer.Consume(d, func(key, value []byte) error {
		var n N
		var v V
		k, rest, err := decodeKey(key)
		if err == nil && len(rest) > 0 {
			err = decodeAll(namespaces, rest, &n)
		}
		if err := errors.Join(err, decodeAll(values, value, &v)); err != nil {
			return fmt.Errorf("%w: migrating the state %q of %s: %w", state.ErrCorrupt, d.Name, d.Operator, err)
		}
		f(k, n, v)
		return nil
	})
}

// Exporter converts the tables of an operator back to the states that [Migrate] reads. A store uses it for the snapshots
// that an earlier release may have to restore, so that the operator itself needs only one layout.
type Exporter struct {
	Operator flow.OperatorID
	// Write declares states in an empty store, always the same, and fills them from the read-only tables of one key group.
	// They replace the operator's tables, and its states of the same names. Write runs beside the task, so it must not use
	// anything that the operator changes. A row that could not be read is empty, and fails the snapshot afterwards.
	Write func(to state.Store, op flow.OperatorID, table func(name string) *Table) error
	// Omit names further states that the earlier release does not know.
	Omit []string
}

// EmptyTable returns a read-only table without entries.
func EmptyTable(maxParallelism int) *Table {
	return &Table{index: index{owners: ownersOf(maxParallelism), stored: func(flow.KeyGroup, uint64) []byte { return emptyLeaf }}}
}
