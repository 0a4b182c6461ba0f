package operator

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
)

// Batch describes the resources that an operator may use in batch mode. The zero value is valid.
type Batch struct {
	// Memory is the memory budget in bytes of one operator that sorts or groups. Default: that of package batch.
	Memory int
	// FS and Dir specify where the operator spills to disk. Default: the operating system's temporary directory.
	FS  vfs.FS
	Dir string
}

// BatchImpl is the implementation of an operator in batch mode, where all input arrives before any result is needed and
// the watermark does not advance until then.
type BatchImpl struct {
	// New replaces Impl.New.
	New func() Operator
	// Combine, if set, is a pre-aggregation before the exchange at port 0. The operator from New then receives its
	// output.
	Combine *Combine
	// Steps indicates that the operator from New supports step watermarks, which only mark the end of one step of its
	// input: see spill.IsStep. Otherwise it receives none.
	Steps bool
}

// Combine is a combiner: it pre-aggregates records before a hash exchange.
type Combine struct {
	// New creates an instance, which runs in the producer's chain.
	New func() Operator
	// Type and Edge describe the records that the combiner emits. Hash is a HashFunc of that type, which hashes their
	// keys.
	Type string
	Edge Edge
	Hash any
}

// NewCombine describes a combiner that emits a partial result of type A for each key of type K. It rejects key types
// that cannot be hashed.
func NewCombine[K comparable, A any](make func() Operator) (*Combine, error) {
	k, err := NewKey(func(kv KeyValue[K, A]) K { return kv.Key })
	if err != nil {
		return nil, err
	}
	return &Combine{New: make, Type: typeName[KeyValue[K, A]](), Edge: EdgeOf[KeyValue[K, A]](), Hash: k.Hash}, nil
}

// InBatch implements graph.Batcher. It returns the operator that replaces o in batch mode, and the operator that runs
// before its exchange.
func (i *Impl) InBatch(o *graph.Operator) (at, before *graph.Operator) {
	if i.Batch == nil {
		return o, nil
	}
	own := *i
	own.New, own.Batch, own.steps = i.Batch.New, nil, i.Batch.Steps
	c := *o
	c.Impl = &own
	if i.Batch.Combine == nil || len(o.Inputs) != 1 {
		return &c, nil
	}
	b := i.Batch.Combine
	in := o.Inputs[0]
	before = &graph.Operator{Name: o.Name, Kind: "combine", Inputs: []graph.Input{{Name: in.Name, Type: in.Type}},
		Outputs: []graph.Output{{Type: b.Type, Impl: b.Edge}}, Impl: &Impl{New: b.New}}
	in.Type = b.Type
	in.Edges = make([]graph.Edge, len(o.Inputs[0].Edges))
	for j, e := range o.Inputs[0].Edges {
		in.Edges[j] = graph.Edge{From: e.From, Output: e.Output, Exchange: graph.Exchange{Kind: graph.Hash, Key: e.Exchange.Key, Impl: b.Hash}}
	}
	c.Inputs = []graph.Input{in}
	return &c, before
}

var _ graph.Batcher = (*Impl)(nil)

// TakesSteps reports whether the batch-mode implementation of an operator supports step watermarks: see [BatchImpl].
func TakesSteps(o *graph.Operator) bool {
	i, ok := o.Impl.(*Impl)
	return ok && i.steps
}

// HashesOf returns the key hashes of a batch: those that arrived with it from an exchange, or else newly computed ones,
// which are appended to buf.
func HashesOf[T any](b *flow.Batch[T], hash HashFunc[T], buf []flow.Hash) []flow.Hash {
	if len(b.Hashes) == len(b.Values) {
		return b.Hashes
	}
	return hash(b.Values, buf)
}
