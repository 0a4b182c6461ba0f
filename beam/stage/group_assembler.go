package stage

import (
	"fmt"

	"github.com/weirflow/weir/beam/coder"
	"github.com/weirflow/weir/beam/translate"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// groupAssembler reassembles large groups for consumers that cannot read state-backed iterables.
type groupAssembler struct {
	operator.Base
	from  *translate.Collection
	step  string
	limit int
	out   operator.Output[Chunk]
	// values has the values received so far, by group name.
	values map[string]*Chunk
	batch  flow.Batch[Chunk]
}

func (o *groupAssembler) Inlet(flow.Port) any { return o }

func (o *groupAssembler) Outlet(flow.Outlet) operator.Attacher { return &o.out }

func (o *groupAssembler) Open(ctx *operator.Context) error {
	o.out.Metrics = ctx.Metrics
	o.values = map[string]*Chunk{}
	return o.Base.Open(ctx)
}

func (o *groupAssembler) Receive(b *flow.Batch[Chunk]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	o.batch.Reset()
	for _, c := range b.Values {
		switch {
		case c.Values:
			all := o.values[c.Rest]
			if all == nil {
				all = new(Chunk)
				o.values[c.Rest] = all
			}
			all.Count += c.Count
			if all.Data = append(all.Data, c.Data...); len(all.Data) > o.limit {
				return tooLarge(o.step, int(all.Count), len(all.Data), o.limit)
			}
			continue
		case c.Rest != "":
			var err error
			if c, err = o.assemble(c); err != nil {
				return fmt.Errorf("collection %q: a large group: %w", o.from.Name, err)
			}
		}
		o.batch.Values = append(o.batch.Values, c)
	}
	return sendBatch(&o.out, &o.batch)
}

// assemble returns a group's element with its values inline.
func (o *groupAssembler) assemble(c Chunk) (Chunk, error) {
	all := o.values[c.Rest]
	if all == nil {
		return c, fmt.Errorf("its values have not arrived")
	}
	delete(o.values, c.Rest)
	n, err := o.from.Windowed.ReadHeader(c.Data, new(coder.Header))
	if err != nil {
		return c, err
	}
	key, err := o.from.Value.Part(0).Skip(c.Data[n:])
	if err != nil {
		return c, err
	}
	data := make([]byte, 0, n+key+4+len(all.Data))
	data = coder.AppendCount(append(data, c.Data[:n+key]...), int(all.Count))
	return Chunk{Data: append(data, all.Data...), Count: 1}, nil
}

// readsLazily reports whether a stage receives large groups as state-backed iterables. A stage with other features does
// not, because it may retain elements beyond a bundle.
func readsLazily(s *translate.Step) bool {
	st := s.Stage
	return st != nil && st.Bundle.Backed && len(st.Sides) == 0 && !st.Keyed && st.Splittable == "" && s.Exchange == translate.Forward
}

// lazyGroups reports whether any stage reads the collection's large groups as state-backed iterables.
func (b *builder) lazyGroups(collection string) bool {
	for _, s := range b.plan.Steps {
		if readsLazily(s) && s.Inputs[0] == collection {
			return true
		}
	}
	return false
}

// wholeGroups returns the edges that deliver a collection with all values inline.
func (b *builder) wholeGroups(c *translate.Collection) []graph.Edge {
	if g := b.groups[c.ID]; g != "" {
		if b.assemblers[c.ID] == "" {
			b.assemblers[c.ID] = b.add(&graph.Operator{
				Name: c.Name + "/whole", Kind: "join groups", Outputs: []graph.Output{chunks(c.Name)},
				Inputs: []graph.Input{{Name: c.Name, Type: chunkType, Edges: append([]graph.Edge(nil), b.producers[c.ID]...)}},
				Impl:   &operator.Impl{New: func() operator.Operator { return &groupAssembler{from: c, step: g, limit: b.opt.Group} }},
			}).ID
		}
		return []graph.Edge{{From: b.assemblers[c.ID]}}
	}
	return append([]graph.Edge(nil), b.producers[c.ID]...)
}
