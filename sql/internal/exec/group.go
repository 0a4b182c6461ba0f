package exec

import (
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// group is a group in state.
type group struct {
	Shown string
	Parts []eval.Partial
}

// grouper has the groups of a task, and sends them at the end of the input.
type grouper struct {
	step[table.Chunk]
	hash       operator.HashFunc[Grouped]
	aggregates []*eval.AggregateFunction
	keys       int
	build      *rowenc.Builder

	groups *state.Untyped // a group by its key
	// once has the values that were counted of those that count once, by key, and aggregate and value: see [fellows].
	once      *state.Untyped
	distincts distincts
	hashes    []flow.Hash

	// together is how many groups share a piece of memory for what is known of them. It is 0 where groups may go to disk, each by itself, and so may not be changed
	// once another one is looked for.
	together int
	fresh    []eval.Partial
	parts    [aheadOf][]eval.Partial
	lines    [aheadOf]unsafe.Pointer
}

func newGrouper(g *logical.Aggregate) *grouper {
	o := &grouper{hash: hashOf(func(g *Grouped) string { return g.Key }), keys: len(g.Keys), build: rowenc.NewBuilder(typesOf(g.Columns())),
		distincts: distincts{fellows: fellows(g.Aggregates)}}
	for _, a := range g.Aggregates {
		o.aggregates = append(o.aggregates, eval.AggregateOf(a))
	}
	return o
}

func (o *grouper) Open(ctx *operator.Context) (err error) {
	if err := o.step.Open(ctx); err != nil {
		return err
	}
	if state.IsTransient(ctx.State) {
		o.together = 256
	}
	text := reflect.TypeFor[string]()
	if o.groups, err = state.NewUntyped(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "groups"}, text, reflect.TypeFor[struct{}](), reflect.TypeFor[group]()); err != nil {
		return err
	}
	o.once, err = state.NewUntyped(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "once"}, text, text, reflect.TypeFor[uint64]())
	return err
}

func (o *grouper) Inlet(flow.Port) any { return o }

func (o *grouper) Receive(b *flow.Batch[Grouped]) error {
	o.Metrics.RecordsIn.Add(int64(len(b.Values)))
	o.hashes = o.hashes[:0]
	hashes := operator.HashesOf(b, o.hash, o.hashes)
	n := len(o.aggregates)
	for i := range b.Values {
		in := &b.Values[i]
		g, fresh := state.NextOf[string, struct{}, group](o.groups, i, hashes, in.Key, struct{}{})
		if fresh {
			if len(o.fresh) < n {
				o.fresh = make([]eval.Partial, max(1, o.together)*n)
			}
			g.Shown, g.Parts = in.Shown, o.fresh[:n:n]
			o.fresh = o.fresh[n:]
		}
		if o.together == 0 || n == 0 {
			if err := o.merge(hashes[i], in, g.Parts); err != nil {
				return err
			}
			continue
		}
		// What is known of a group lies elsewhere than the group: that of some groups comes from memory together.
		at := i % aheadOf
		o.parts[at], o.lines[at] = g.Parts, unsafe.Pointer(unsafe.SliceData(g.Parts))
		if at < aheadOf-1 && i < len(b.Values)-1 {
			continue
		}
		prefetch.Lines(&o.lines[0], at+1)
		for k := range at + 1 {
			if err := o.merge(hashes[i-at+k], &b.Values[i-at+k], o.parts[k]); err != nil {
				return err
			}
		}
	}
	return nil
}

// aheadOf is how many groups are looked for before something is added to them.
const aheadOf = 16

// merge adds what is known of some rows to their group.
func (o *grouper) merge(h flow.Hash, in *Grouped, parts []eval.Partial) error {
	for j, a := range o.aggregates {
		if !a.Distinct {
			if err := a.Merge(&parts[j], &in.Parts[j]); err != nil {
				return err
			}
			continue
		}
		for _, packed := range in.Parts[j].Values {
			name, bits := o.distincts.read(a, j, packed)
			seen, _ := state.RefOf[string, string, uint64](o.once, h, in.Key, strings.Clone(name)) // A state copies only its keys.
			bits, *seen = bits&^*seen, bits|*seen
			if err := o.distincts.count(o.aggregates, j, bits, func(j int) *eval.Partial { return &parts[j] }); err != nil {
				return err
			}
		}
	}
	return nil
}

// theOnly is the key under which the one group there is without keys says that it was sent. No group has it.
const theOnly = "sent"

// EndInput sends the groups, each of which is complete, and forgets them.
func (o *grouper) EndInput(flow.Port) error {
	if o.stopped {
		return nil
	}
	if o.keys == 0 {
		sent, fresh := state.RefOf[string, struct{}, group](o.groups, hashText(theOnly), theOnly, struct{}{})
		if !fresh {
			return nil
		}
		sent.Shown = theOnly
		only, fresh := state.RefOf[string, struct{}, group](o.groups, hashText(""), "", struct{}{})
		if fresh { // there is a group also of no rows
			only.Parts = make([]eval.Partial, len(o.aggregates))
		}
		if err := o.row("", only.Parts); err != nil {
			return err
		}
		only.Parts = nil
	} else {
		var err error
		o.groups.Empty(false, func(_ flow.Hash, k, _, v unsafe.Pointer) {
			g := (*group)(v)
			shown := g.Shown
			if shown == "" {
				shown = *(*string)(k)
			}
			if err == nil {
				err = o.row(shown, g.Parts)
			}
		})
		if err != nil {
			return err
		}
	}
	o.once.Empty(false, func(flow.Hash, unsafe.Pointer, unsafe.Pointer, unsafe.Pointer) {})
	return o.send(o.build.Take())
}

func (o *grouper) row(key string, parts []eval.Partial) error {
	b := o.build
	b.Read(key, 0, o.keys)
	for j, a := range o.aggregates {
		v := &b.Columns[o.keys+j]
		if err := a.Finish(&parts[j], v, v.Grow(a.DataType.Kind.Store())); err != nil {
			return err
		}
	}
	if b.Rows++; b.Rows == eval.RowsPerChunk {
		return o.send(b.Take())
	}
	return nil
}
