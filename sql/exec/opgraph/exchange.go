package opgraph

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// ByKey adds an operator that emits encoded rows, and returns a hash exchange by their keys.
func (b *Builder) ByKey(o *graph.Operator) []graph.Edge {
	o.Outputs = []graph.Output{{Type: RecordType, Impl: operator.EdgeOf[rowenc.Encoded]()}}
	out := b.Add(o, nil)
	out[0].Exchange = graph.Exchange{Kind: graph.Hash, Key: "string", Impl: operator.HashFunc[rowenc.Encoded](base.HashRecords)}
	return out
}

// Exchange adds the operator that encodes the rows of an input of b.Op, and returns the hash exchange that follows it.
// nullKeys specifies what happens to a row with NULL in its key: see [base.MatchingKey].
func (b *Builder) Exchange(input int, nullKeys byte) ([]graph.Edge, error) {
	columns := b.Op.Inputs[input].From.Columns()
	keys := b.Op.ExchangeKeys(input)
	o, err := Chained(b, "pack", "Exchange", b.Input(input),
		func() (*exchangeEncoder, error) { return newExchangeEncoder(columns, keys, nullKeys) })
	if err != nil {
		return nil, err
	}
	return b.ByKey(o), nil
}

// Partitioned is [Builder.Exchange] for the only input of an operator that treats NULL keys as equal.
func (b *Builder) Partitioned() ([]graph.Edge, error) { return b.Exchange(0, base.MatchingKey) }

// exchangeEncoder is the operator that encodes rows for a hash exchange.
type exchangeEncoder struct {
	base.Operator[rowenc.Encoded]
	keys    []eval.Program
	encoder base.RecordEncoder
	records flow.Batch[rowenc.Encoded]
}

func newExchangeEncoder(columns []table.Column, key []logical.Expr, nullKey byte) (*exchangeEncoder, error) {
	keys, err := eval.CompileAll(key)
	return &exchangeEncoder{keys: keys, encoder: base.NewRecordEncoder(logical.ColumnTypes(columns), logical.ExprTypes(key), nullKey)}, err
}

func (p *exchangeEncoder) Inlet(flow.Port) any { return p }

// Borrows implements [base.Borrower].
func (*exchangeEncoder) Borrows() bool { return true }

func (p *exchangeEncoder) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		p.Count(c)
		key, err := eval.EvaluateAll(p.keys, c)
		if err != nil {
			return err
		}
		if p.records.Values = p.encoder.Encode(c, key); len(p.records.Values) > 0 {
			if err := p.Out.Send(&p.records); err != nil {
				return err
			}
		}
	}
	return nil
}
