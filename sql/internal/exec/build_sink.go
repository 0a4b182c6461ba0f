package exec

import (
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/sql/internal/rowenc"
)

func (b *build) upsertMaterialize() ([]graph.Edge, error) {
	in, err := b.partitioned()
	if err != nil {
		return nil, err
	}
	op := b.op
	return b.keyed("newest", in, []graph.State{counted("rows"), valueState("sent", "string")}, func() operator.Operator {
		return newUpsertMaterializer(op)
	}), nil
}

// sink passes the rows to the next target.
func (b *build) sink() error {
	target, rows := b.Targets[0], b.input(0)
	if b.Targets = b.Targets[1:]; b.op.Inputs[0].Exchange == physical.Hash {
		in, err := b.partitioned()
		if err != nil {
			return err
		}
		types := typesOf(b.op.Columns())
		rows = b.add(&graph.Operator{Name: "Decode", IDName: "unpack", Kind: "unpack",
			Inputs: []graph.Input{{Name: "in", Type: packedType, Edges: in}},
			Impl:   &operator.Impl{New: func() operator.Operator { return &unpacker{build: rowenc.NewBuilder(types)} }}}, chunks)
	}
	return target(b, rows)
}
