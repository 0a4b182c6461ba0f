package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
)

func (b *build) upsertMaterialize() ([]graph.Edge, error) {
	in, err := b.Partitioned()
	if err != nil {
		return nil, err
	}
	op, sink := b.Op, &upsertSink{}
	b.upsertSinks[op] = sink
	replaces := b.includesReusedKey(op.Inputs[0].From, op.Sink.Key)
	states := []graph.State{opgraph.MultisetState("rows"), opgraph.ValueState("sent", "string")}
	return b.Keyed("newest", in, states, func() operator.Operator { return newUpsertMaterializer(op, sink, replaces) }), nil
}

// sink passes the rows to the next target.
func (b *build) sink() error {
	target, rows := b.targets[0], b.Input(0)
	b.targets = b.targets[1:]
	if b.Op.Inputs[0].Exchange == physical.Hash {
		in, err := b.Partitioned()
		if err != nil {
			return err
		}
		types := logical.ColumnTypes(b.Op.Columns())
		decoder := &graph.Operator{Name: "Decode", IDName: "unpack", Kind: "unpack",
			Inputs: []graph.Input{{Name: "in", Type: opgraph.RecordType, Edges: in}},
			Impl:   &operator.Impl{New: func() operator.Operator { return &exchangeDecoder{build: rowenc.NewBuilder(types)} }}}
		rows = b.Add(decoder, opgraph.ChunkEdge)
	}
	return target(b, rows)
}
