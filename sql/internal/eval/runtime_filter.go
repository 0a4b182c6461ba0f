package eval

import (
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/table"
)

// KeySet is the build side of a join, as a runtime filter uses it.
type KeySet interface {
	// Contains returns a predicate that selects the rows whose key is in the set.
	Contains(keys []Program) Predicate
}

// runtimeFilterPredicate selects the rows whose key occurs in the build side.
func runtimeFilterPredicate(e *logical.Call) (Predicate, error) {
	keys, err := CompileAll(e.Args)
	return e.BuildSide.(KeySet).Contains(keys), err
}

// runtimeFilter computes a runtime filter as a boolean value.
func runtimeFilter(e *logical.Call, sent bool) (Program, error) {
	choose, err := runtimeFilterPredicate(e)
	out := output{store: table.InBools, sent: sent}
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		found, err := choose(c, orAll(rows, c.Rows))
		to := out.of(c.Rows)
		clear(to.Bools)
		for _, i := range found {
			to.Bools[i] = true
		}
		return to, err
	}, err
}
