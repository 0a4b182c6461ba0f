package opgraph

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// AsFrames makes an operator from [Chained], which will be the head of its chain, receive records whose rows are frames.
// An exchange of chunks would make each producer flatten and copy them, for all of its receivers. The input must be
// bounded, and the job must not have checkpoints.
func (b *Builder) AsFrames(o *graph.Operator, types []table.Type) {
	in := &o.Inputs[0]
	in.Type = RecordType
	for i, edge := range in.Edges {
		from := []graph.Edge{{From: edge.From, Output: edge.Output}}
		sender := eval.Must(Chained(b, "pack", "Exchange", from,
			func() (*frameForwarder, error) { return &frameForwarder{encoder: block.NewEncoder(types)}, nil }))
		sender.Outputs = []graph.Output{{Type: RecordType, Impl: operator.EdgeOf[rowenc.Encoded]()}}
		in.Edges[i] = b.Add(sender, nil)[0]
		in.Edges[i].Exchange = edge.Exchange
	}
}

// frameForwarder emits a record without a key for each chunk.
type frameForwarder struct {
	base.Operator[rowenc.Encoded]
	encoder *block.Encoder
	records flow.Batch[rowenc.Encoded]
}

func (s *frameForwarder) Inlet(flow.Port) any { return s }

// Borrows implements [base.Borrower].
func (*frameForwarder) Borrows() bool { return true }

func (s *frameForwarder) Receive(b *flow.Batch[table.Chunk]) (err error) {
	for i := 0; i < len(b.Values) && err == nil; i++ {
		c := &b.Values[i]
		s.Count(c)
		if c.Len() > 0 {
			s.records.Values = append(s.records.Values[:0], rowenc.Encoded{Row: s.encoder.Frames(c)})
			err = s.Out.Send(&s.records)
		}
	}
	return err
}
