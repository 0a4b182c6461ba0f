package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/rowenc"
)

// packedHash hashes the keys of encoded rows.
var packedHash = hashOf(func(p *rowenc.Encoded) string { return p.Key })

// byKey adds an operator that emits encoded rows, and returns a hash exchange by their keys.
func (b *build) byKey(o *graph.Operator) []graph.Edge {
	o.Outputs = []graph.Output{{Type: packedType, Impl: operator.EdgeOf[rowenc.Encoded]()}}
	out := b.add(o, nil)
	out[0].Exchange = graph.Exchange{Kind: graph.Hash, Key: "string", Impl: packedHash}
	return out
}

// exchange adds the operator that encodes the rows of an input of b.op, and returns the hash exchange that follows it.
// nullKeys specifies what happens to a row with NULL in its key: see matchingKey.
func (b *build) exchange(input int, nullKeys byte) ([]graph.Edge, error) {
	columns, keys := b.op.Inputs[input].From.Columns(), b.op.ExchangeKeys(input)
	o, err := chained(b, "pack", "Exchange", b.input(input), func() (*packer, error) { return newPacker(columns, keys, nullKeys) })
	if err != nil {
		return nil, err
	}
	return b.byKey(o), nil
}

// partitioned is exchange for the only input of an operator that treats NULL keys as equal.
func (b *build) partitioned() ([]graph.Edge, error) { return b.exchange(0, matchingKey) }
