package aggregate

import (
	"slices"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/accumulator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// partialAggregate is the first phase of a bounded aggregation. It pre-aggregates rows as long as that reduces their
// number, and sends a block to each key group whenever a table is full.
type partialAggregate struct {
	base.Operator[rowenc.Encoded]
	spec *hashSpec
	keys []eval.Program
	// deferred only evaluates the inputs of the collecting aggregates.
	deferred *accumulator.Set
	sets     []*partialSet // by tag
	routes   []string      // the record key of each key group
	batch    flow.Batch[rowenc.Encoded]

	// For the current chunk.
	columns       []*table.Vector
	owners, marks table.Vector
	rows          []int32
}

// partialSet is a set of the first phase, which measures whether looking up keys pays.
type partialSet struct {
	*groupSet
	limits *hashLimits
	memory *mempool.Reservation
	// For distinct values: their expression, and the filter of each member, which may be nil.
	argument eval.Program
	filters  []eval.Program

	added  int // rows since the table was emptied
	bypass int // the number of rows that are still to be added without a lookup
	// Once the table has a number of early groups, some rows are sampled. hits of them have belonged to those groups.
	early, sampled, hits int
}

// bypassRows is the number of rows after which pre-aggregation is tried again.
const bypassRows = 1 << 20

func newPartialAggregate(spec *hashSpec) (*partialAggregate, error) {
	p := &partialAggregate{spec: spec}
	for _, k := range spec.Keys {
		key, err := eval.CompileEncoded(k.Expr)
		if err != nil {
			return nil, err
		}
		p.keys = append(p.keys, key)
	}
	sets, err := spec.newSets()
	if err != nil {
		return nil, err
	}
	for _, set := range sets {
		s := &partialSet{groupSet: set, limits: &spec.limits}
		if err := s.compile(spec.callsAt(set.members)); err != nil {
			return nil, err
		}
		p.sets = append(p.sets, s)
	}
	p.deferred, err = accumulator.New(spec.callsAt(spec.deferred), accumulator.Options{})
	return p, err
}

func (s *partialSet) compile(members []*logical.AggregateCall) (err error) {
	if len(members) == 0 {
		return nil
	}
	s.argument, err = eval.CompileEncoded(members[0].Arg)
	s.filters = make([]eval.Program, len(members))
	for i, a := range members {
		if a.Filter != nil && err == nil {
			s.filters[i], err = eval.Compile(a.Filter, false)
		}
	}
	return err
}

// add returns the groups of some rows.
func (s *partialSet) add(keys []*table.Vector, rows []int32) []int32 {
	ids := s.find(keys, rows, s.bypass > 0)
	s.added += len(rows)
	switch sample := s.limits.scatterRows / 2; {
	case s.list || s.bypass > 0:
	case s.early == 0 && s.table.Len() >= sample:
		s.early = s.table.Len()
	case s.early > 0 && s.sampled < sample:
		s.sampled += len(ids)
		for _, id := range ids {
			s.hits += function.Bit(int(id) < s.early)
		}
	}
	return ids
}

// full reports whether more groups would not pay. If the sampled rows have rarely found an early group, the input is
// either clustered by its key or has more keys than the largest table, and a small table merges as many rows.
func (s *partialSet) full() bool {
	cold := s.sampled >= s.limits.scatterRows/2 && s.hits*(s.limits.tableRows/s.early) < s.sampled
	if s.list || s.bypass > 0 || cold {
		return s.table.Len() >= s.limits.scatterRows
	}
	return s.table.Len() >= s.limits.tableRows
}

// review decides, before a table is emptied, whether the next rows bypass the lookup.
func (s *partialSet) review(full bool) {
	if n := s.table.Len(); s.bypass > 0 {
		s.bypass -= s.added
	} else if full && n > max(1, s.limits.scatterRows/8) && n > s.added/4*3 {
		s.bypass = bypassRows
	}
	s.added = 0
	s.early = 0
	s.sampled = 0
	s.hits = 0
}

func (p *partialAggregate) Open(ctx *operator.Context) error {
	p.routes = recordstore.KeyGroupKeys(ctx.MaxParallelism)
	for _, s := range p.sets {
		s.memory = reserveForGroups(ctx.Task.Context())
	}
	return p.Operator.Open(ctx)
}

func (p *partialAggregate) Inlet(flow.Port) any { return p }

// Borrows implements [base.Borrower].
func (p *partialAggregate) Borrows() bool { return true }

func (p *partialAggregate) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		p.Count(c)
		if c.Len() == 0 {
			continue
		}
		if err := p.add(c); err != nil {
			return err
		}
		if err := p.flush(true); err != nil {
			return err
		}
	}
	return nil
}

func (p *partialAggregate) add(c *table.Chunk) error {
	groups := p.sets[0]
	rows := eval.Selection(c)
	keys, err := eval.EvaluateAll(p.keys, c)
	if err != nil {
		return err
	}
	ids := groups.add(keys, rows)
	inputs, err := groups.states.Inputs(c, rows)
	if err != nil {
		return err
	}
	if err := groups.states.Update(inputs, rows, ids); err != nil || len(p.sets) == 1 {
		return err
	}
	p.owners.Integers = eval.Sized(p.owners.Integers, c.Rows)
	for i, row := range rows {
		p.owners.Integers[row] = int64(ids[i])
	}
	for _, s := range p.sets[1:] {
		add := p.addDistinct
		if s.list {
			add = p.addCollected
		}
		if err := add(s, c, rows); err != nil {
			return err
		}
	}
	return nil
}

func (p *partialAggregate) addCollected(s *partialSet, c *table.Chunk, rows []int32) error {
	inputs, err := p.deferred.Inputs(c, rows)
	if err != nil {
		return err
	}
	p.columns = append(append(p.columns[:0], &p.owners), inputs...)
	s.add(p.columns, rows)
	return nil
}

// addDistinct evaluates the argument only for the rows that pass some filter, since it may fail for the others.
func (p *partialAggregate) addDistinct(s *partialSet, c *table.Chunk, rows []int32) (err error) {
	p.rows = eval.Sized(p.rows, len(rows))
	if len(s.calls) > 0 || s.filters[0] != nil {
		if rows, err = p.mark(s.filters, c, rows); err != nil || len(rows) == 0 {
			return err
		}
	}
	values, err := s.argument(c, rows)
	if err != nil {
		return err
	}
	rows = eval.NonNull(values, rows, p.rows)
	p.columns = append(p.columns[:0], &p.owners, values, &p.marks)
	return s.states.Update(p.columns[2:], rows, s.add(p.columns[:2], rows))
}

// mark sets a bit for each filter that a row passes, and returns the rows that pass any.
func (p *partialAggregate) mark(filters []eval.Program, c *table.Chunk, rows []int32) ([]int32, error) {
	p.marks.Integers = eval.Sized(p.marks.Integers, c.Rows)
	marks := p.marks.Integers
	clear(marks)
	var unfiltered int64
	for bit, filter := range filters {
		if filter == nil {
			unfiltered |= 1 << bit
			continue
		}
		passes, err := filter(c, rows)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			marks[row] |= int64(function.Bit(passes.Bools[row])&^function.Bit(passes.Null(int(row)))) << bit
		}
	}
	n := 0
	for _, row := range rows {
		marks[row] |= unfiltered
		p.rows[n] = row
		n += function.Bit(marks[row] != 0)
	}
	return p.rows[:n], nil
}

// flush sends and empties all sets, or only those that are full.
func (p *partialAggregate) flush(onlyFull bool) (err error) {
	for tag, s := range p.sets {
		if !p.spec.hasBlocks(tag) || s.table.Len() == 0 {
			continue
		}
		withNested := p.sets[tag:][:1+len(s.values)]
		if onlyFull && !slices.ContainsFunc(withNested, (*partialSet).full) && s.fits(s.limits, s.memory) {
			continue
		}
		for _, member := range withNested {
			member.review(onlyFull)
		}
		if p.spec.form == usesBlocks {
			err = s.export(radix{keyGroups: len(p.routes)}, p.sendBlock)
		} else {
			err = writeRecords(p.spec, s.groupSet, p.send)
		}
		if err != nil {
			return err
		}
		s.reset()
	}
	return nil
}

func (p *partialAggregate) sendBlock(keyGroup int, block string) error {
	return p.send(rowenc.Encoded{Key: p.routes[keyGroup], Row: block})
}

// send emits one record at a time, so that the exchange sees how much their sizes differ.
func (p *partialAggregate) send(r rowenc.Encoded) error {
	p.batch.Values = append(p.batch.Values[:0], r)
	return p.Out.Send(&p.batch)
}

func (p *partialAggregate) Barrier(flow.Barrier) ([]byte, error) { return nil, p.flush(false) }

func (p *partialAggregate) EndInput(flow.Port) error {
	if err := p.flush(false); err != nil {
		return err
	}
	return p.Close() // The job may run for much longer.
}

func (p *partialAggregate) Close() error {
	for _, s := range p.sets {
		s.memory.Free()
	}
	p.sets = nil
	return nil
}
