package exec

import (
	"reflect"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/prefetch"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/plan"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// Grouped is what is known of one group of rows.
type Grouped struct {
	Key string
	// Shown has the values of the key as they are written, where equal ones may be written in several ways: 1.0 and 1.00.
	Shown string
	Parts []Partial
}

// maxGroups is how many groups are combined before they are sent on, and maxHeld how many bytes of values that are all kept.
const (
	maxGroups = 1 << 15
	maxHeld   = 16 << 20
)

// combiner makes less of rows before they are sent to the task of their group.
type combiner struct {
	step[Grouped]
	group      *plan.Group
	keys       []program
	args       []program // nil for count(*)
	filters    []program // nil where all rows count
	aggregates []*aggregate
	types      []table.Type
	shown      bool

	index     *index
	groups    []Grouped
	parts     []Partial // of groups that have come since it was made anew
	once      []*index  // of each aggregate whose values count once: of these with their groups
	values    int       // in all of them
	forgotten int       // how often it has begun anew
	held      int       // bytes of texts that have come to aggregates with steps of their own
	batch     flow.Batch[Grouped]

	// Of the chunk in hand: the groups of its rows, what an aggregate's filter leaves of both, and the partials of these.
	ids, someRows, someIDs, onceIDs []int32
	ofRows                          table.Vector // the group of each row
	at                              []*Partial
}

func newCombiner(g *plan.Group) (*combiner, error) {
	c := &combiner{group: g}
	for _, k := range g.Keys {
		p, err := compile(k.Expr, false)
		if err != nil {
			return nil, err
		}
		t := k.Type()
		c.keys, c.types = append(c.keys, p), append(c.types, t)
		c.shown = c.shown || variable(t)
	}
	for _, a := range g.Aggregates {
		var arg, filter program
		var err error
		if a.Arg != nil {
			if arg, err = compile(a.Arg, false); err != nil {
				return nil, err
			}
		}
		if a.Filter != nil {
			if filter, err = compile(a.Filter, false); err != nil {
				return nil, err
			}
		}
		c.args, c.filters, c.aggregates = append(c.args, arg), append(c.filters, filter), append(c.aggregates, aggregateOf(a))
	}
	c.index, c.once = newIndex(c.types), make([]*index, len(c.aggregates))
	return c, nil
}

func (c *combiner) Inlet(flow.Port) any { return c }

func (c *combiner) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		if err := c.add(&b.Values[i]); err != nil {
			return err
		}
		if len(c.groups) >= maxGroups || c.values >= maxGroups || c.held >= maxHeld {
			if err := c.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *combiner) add(chunk *table.Chunk) error {
	rows, ids, err := c.find(chunk)
	if err != nil {
		return err
	}
	for j, a := range c.aggregates {
		v, rows, ids, err := c.argument(j, chunk, rows, ids)
		if err != nil {
			return err
		}
		if len(rows) == 0 {
			continue
		}
		if a.Distinct {
			c.addOnce(j, chunk, v, rows, ids)
			continue
		}
		if a.own != nil && a.store == table.InTexts {
			for _, row := range rows {
				c.held += len(v.Texts[row])
			}
		}
		c.at = sized(c.at, len(ids))
		for i, id := range ids {
			c.at[i] = &c.groups[id].Parts[j]
		}
		if err := a.addAll(c.at, v, rows); err != nil {
			return err
		}
	}
	return nil
}

// find gives a chunk's rows, and for each of them the number of its group.
func (c *combiner) find(chunk *table.Chunk) (rows, ids []int32, err error) {
	c.count(chunk)
	rows = meant(chunk)
	keys, err := computed(c.keys, chunk)
	if err != nil {
		return nil, nil, err
	}
	c.ids = c.index.find(keys, rows, c.ids[:0])
	c.begin()
	return rows, c.ids, nil
}

// argument gives the rows that an aggregate's filter leaves, with their groups, and what it takes of them: nil for count(*).
func (c *combiner) argument(j int, chunk *table.Chunk, rows, ids []int32) (v *table.Vector, someRows, someIDs []int32, err error) {
	if c.filters[j] != nil {
		is, err := c.filters[j](chunk, rows)
		if err != nil {
			return nil, nil, nil, err
		}
		c.someRows, c.someIDs = c.someRows[:0], c.someIDs[:0]
		for i, row := range rows {
			if is.Bools[row] && !is.Null(int(row)) {
				c.someRows, c.someIDs = append(c.someRows, row), append(c.someIDs, ids[i])
			}
		}
		rows, ids = c.someRows, c.someIDs
	}
	if len(rows) > 0 && c.args[j] != nil {
		v, err = c.args[j](chunk, rows)
	}
	return v, rows, ids, err
}

// begin makes the groups that the index has found for the first time.
func (c *combiner) begin() {
	n := len(c.aggregates)
	for _, key := range c.index.keys[len(c.groups):] {
		if len(c.parts) < n {
			c.parts = make([]Partial, 128*n)
		}
		g := Grouped{Key: key, Parts: c.parts[:n:n]}
		c.parts = c.parts[n:]
		if c.shown {
			g.Shown = string(appendRow(nil, c.types, c.index.values, len(c.groups)))
		}
		c.groups = append(c.groups, g)
	}
}

// addOnce keeps each value of a group once.
func (c *combiner) addOnce(j int, chunk *table.Chunk, v *table.Vector, rows, ids []int32) {
	t := c.aggregates[j].arg
	if c.once[j] == nil {
		c.once[j] = newIndex([]table.Type{table.Int32.Of(), t})
	}
	x := c.once[j]
	c.ofRows.Integers = sized(c.ofRows.Integers, chunk.Rows)
	for i, row := range rows {
		c.ofRows.Integers[row] = int64(ids[i])
	}
	known := len(x.keys)
	c.onceIDs = x.find([]*table.Vector{&c.ofRows, v}, rows, c.onceIDs)
	c.values += len(x.keys) - known
	for id := known; id < len(x.keys); id++ {
		if x.values[1].Null(id) {
			continue
		}
		p := &c.groups[x.values[0].Integers[id]].Parts[j]
		value := skipValue(x.keys[id][1:], table.InIntegers)[1:] // behind the group and the marks
		if variable(t) {
			value = string(appendValue(nil, t, x.values[1], id))
		}
		p.Values = append(p.Values, value)
	}
}

// flush sends what is known of all groups.
func (c *combiner) flush() error {
	for groups := c.groups; len(groups) > 0; {
		n := min(len(groups), c.BatchSize)
		c.batch.Values = append(c.batch.Values[:0], groups[:n]...)
		if err := c.out.Send(&c.batch); err != nil {
			return err
		}
		groups = groups[n:]
	}
	c.forget()
	return nil
}

// forget begins anew, with the memory that there is.
func (c *combiner) forget() {
	clear(c.groups) // who has them now may forget them
	c.index.forget()
	for _, x := range c.once {
		if x != nil && len(x.keys) > 0 {
			x.forget()
		}
	}
	c.groups, c.values, c.held = c.groups[:0], 0, 0
	c.forgotten++
}

func (c *combiner) Barrier(flow.Barrier) ([]byte, error) { return nil, c.flush() }
func (c *combiner) EndInput(flow.Port) error             { return c.flush() }

// group is a group in state.
type group struct {
	Shown string
	Parts []Partial
}

// grouper has the groups of a task, and sends them at the end of the input.
type grouper struct {
	step[table.Chunk]
	hash       operator.HashFunc[Grouped]
	aggregates []*aggregate
	keys       int
	build      *builder

	groups *state.Untyped // a group by its key
	// once has the values that were counted of those that count once, by key, and aggregate and value.
	once   *state.Untyped
	hashes []flow.Hash

	// together is how many groups share a piece of memory for what is known of them. It is 0 where groups may go to disk, each by itself, and so may not be changed
	// once another one is looked for.
	together int
	fresh    []Partial
	parts    [aheadOf][]Partial
	lines    [aheadOf]unsafe.Pointer
}

func newGrouper(g *plan.Group) *grouper {
	o := &grouper{hash: hashOf(func(g *Grouped) string { return g.Key }), keys: len(g.Keys), build: newBuilder(typesOf(g.Columns()))}
	for _, a := range g.Aggregates {
		o.aggregates = append(o.aggregates, aggregateOf(a))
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
	o.once, err = state.NewUntyped(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "once"}, text, text, reflect.TypeFor[bool]())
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
				o.fresh = make([]Partial, max(1, o.together)*n)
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
func (o *grouper) merge(h flow.Hash, in *Grouped, parts []Partial) error {
	for j, a := range o.aggregates {
		if err := a.merge(&parts[j], &in.Parts[j]); err != nil {
			return err
		}
		if !a.Distinct {
			continue
		}
		for _, packed := range in.Parts[j].Values {
			if err := o.addOnce(h, in.Key, j, packed, &parts[j]); err != nil {
				return err
			}
		}
	}
	return nil
}

// addOnce adds a value that no row of the group has had.
func (o *grouper) addOnce(h flow.Hash, key string, j int, packed string, p *Partial) error {
	a := o.aggregates[j]
	var v table.Vector
	v.Grow(a.store)
	readValue(packed, a.store, &v, 0)
	name := string(appendKey([]byte{byte(j), byte(j >> 8)}, a.arg, &v, 0))
	seen, fresh := state.RefOf[string, string, bool](o.once, h, key, name)
	if !fresh {
		return nil
	}
	*seen = true
	return a.add(p, &v, 0)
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
			only.Parts = make([]Partial, len(o.aggregates))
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
	return o.send(o.build.take())
}

func (o *grouper) row(key string, parts []Partial) error {
	b := o.build
	b.read(key, 0, o.keys)
	for j, a := range o.aggregates {
		v := &b.columns[o.keys+j]
		if err := a.finish(&parts[j], v, v.Grow(a.Of.Kind.Store())); err != nil {
			return err
		}
	}
	if b.rows++; b.rows == rowsPerChunk {
		return o.send(b.take())
	}
	return nil
}
