package ordered

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
)

// Migrate passes the values of restored multisets to f, in any order, and deletes their states: see [rows.Migrate].
func Migrate(store state.Store, operator flow.OperatorID, name string, f func(k rows.Key, value string, count int64)) error {
	for _, s := range States(name) {
		err := rows.Migrate(store, state.Descriptor{Operator: operator, Name: s.Name}, func(k rows.Key, _ int64, stored []byte) {
			ReadPage(stored, func(value string, count int64, leaf bool) {
				if leaf {
					f(k, value, count)
				}
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}
