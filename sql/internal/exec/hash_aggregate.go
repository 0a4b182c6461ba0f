package exec

import (
	"encoding/binary"
	"unsafe"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/prefetch"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// Groups of a query that keeps nothing beyond its end need no state of the engine. They lie in a table of their own, in
// which no group has a pointer: millions of them would keep the garbage collector busy. What is known of a group on its way there is packed into bytes.
// When the table is full, what comes for other groups is written to a [division], each part of which has the table later.

// partialHashAggregate makes less of rows before they are sent to the task of their group, as long as that pays.
type partialHashAggregate struct {
	packing
	rows  int          // since groups were sent
	alone int          // how many rows are sent without being combined
	one   eval.Partial // of the row in hand
}

// aloneFor is how many rows are sent one by one before it is tried again whether they make groups.
const aloneFor = 1 << 22

func (t *partialHashAggregate) Inlet(flow.Port) any { return t }

func (t *partialHashAggregate) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		if t.alone > 0 {
			t.alone -= c.Len()
			if err := t.each(c); err != nil {
				return err
			}
			continue
		}
		if err := t.combiner.add(c); err != nil {
			return err
		}
		if t.rows += c.Len(); len(t.combiner.groups) >= maxGroups {
			if err := t.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (t *partialHashAggregate) EndInput(flow.Port) error             { return t.flush() }
func (t *partialHashAggregate) Barrier(flow.Barrier) ([]byte, error) { return nil, t.flush() }

// flush sends what is known of all groups.
func (t *partialHashAggregate) flush() error {
	if len(t.combiner.groups) > t.rows/2 {
		t.alone = aloneFor
	}
	t.rows = 0
	return t.packing.flush()
}

// each sends each row as a group of its own.
func (t *partialHashAggregate) each(chunk *table.Chunk) error {
	c := t.combiner
	c.count(chunk)
	keys, err := eval.EvaluateAll(c.keys, chunk)
	if err != nil {
		return err
	}
	filters, err := eval.EvaluateAll(c.filters, chunk)
	if err != nil {
		return err
	}
	// What a filter leaves out is not computed: it may be a division by zero.
	args := make([]*table.Vector, len(c.args))
	for j, p := range c.args {
		if p == nil {
			continue
		}
		rows := chunk.Chosen
		if filters[j] != nil {
			if rows = eval.Chosen(filters[j], rows, chunk.Rows, nil); len(rows) == 0 {
				continue
			}
		}
		if args[j], err = p(chunk, rows); err != nil {
			return err
		}
	}
	err = eval.EachRow(chunk.Chosen, chunk.Rows, func(i int) error {
		t.buf = c.index.pack(t.buf, keys, i)
		t.ends = append(t.ends, len(t.buf))
		if c.shown {
			from := len(t.buf)
			t.buf = rowenc.AppendRow(t.buf, c.types, keys, i)
			size := len(t.buf) - from
			t.buf = binary.AppendUvarint(t.buf, uint64(size))
			before := len(t.buf) - from - size // the size comes first
			copy(t.buf[from+before:], t.buf[from:from+size])
			binary.PutUvarint(t.buf[from:], uint64(size))
		} else {
			t.buf = append(t.buf, 0)
		}
		for j, a := range c.aggregates {
			p := &t.one
			*p = eval.Partial{}
			if f := filters[j]; f == nil || f.Bools[i] && !f.Null(i) {
				switch v := args[j]; {
				case c.args[j] == nil:
					p.Rows = 1
				case !v.Null(i):
					if err := a.Add(p, v, i); err != nil {
						return err
					}
				}
			}
			t.buf = p.Append(t.buf)
		}
		t.ends = append(t.ends, len(t.buf))
		return nil
	})
	if err != nil {
		return err
	}
	return t.send()
}

// flat is a Partial without pointers.
type flat struct {
	rows   int64
	number table.Number
	float  float64
}

// groupsPerBlock is how many groups have their parts in one piece of memory.
const groupsPerBlock = 1 << 13

// hashAggregate has the groups of a task, and sends them at the end of the input.
type hashAggregate struct {
	step[table.Chunk]
	hash       operator.HashFunc[rowenc.Encoded]
	aggregates []*eval.AggregateFunction
	keys       int
	build      *rowenc.Builder
	hashes     []flow.Hash
	sum, more  eval.Partial // what is known of a group, and what has come

	room int64 // for all tasks; 0: there is enough
	rest *division
	tallied
}

// tallied are the groups in memory.
type tallied struct {
	bytes  int64       // about
	slots  []tallySlot // of a hash table with open addresses
	places []uint64    // of a group's key: the block, and where it begins there
	blocks [][]byte    // with keys: how long one is, it, and how it is shown with its length
	parts  [][]flat    // of each block of groups
	texts  [][]string  // the same for aggregates of texts; nil if there are none
}

type tallySlot struct{ hash, id uint32 } // from 1 on

func newHashAggregate(g *logical.Aggregate, room int64) *hashAggregate {
	t := &hashAggregate{hash: packedHash, keys: len(g.Keys), build: rowenc.NewBuilder(typesOf(g.Columns())), room: room, rest: &division{}}
	for _, a := range g.Aggregates {
		t.aggregates = append(t.aggregates, eval.AggregateOf(a))
	}
	return t
}

func (t *hashAggregate) Inlet(flow.Port) any { return t }

func (t *hashAggregate) Receive(b *flow.Batch[rowenc.Encoded]) error {
	t.Metrics.RecordsIn.Add(int64(len(b.Values)))
	return t.take(b)
}

func (t *hashAggregate) take(b *flow.Batch[rowenc.Encoded]) error {
	if t.slots == nil {
		t.slots = make([]tallySlot, 1024)
	}
	full := t.room > 0 && t.bytes > t.room/2/int64(t.Parallelism) && t.rest.depth < maxDepth
	t.hashes = t.hashes[:0]
	n := len(t.aggregates)
	hashes := operator.HashesOf(b, t.hash, t.hashes)
	for i, h := range hashes {
		if i%ahead == 0 {
			t.fetch(hashes[i:min(i+ahead, len(hashes))])
		}
		in := &b.Values[i]
		shown, row := rowenc.CutText(in.Row)
		id, found := t.find(mixed(h), in.Key, shown, full)
		if !found {
			if err := t.rest.add(h, in); err != nil {
				return err
			}
			continue
		}
		at := int(id%groupsPerBlock) * n
		for j, a := range t.aggregates {
			p, more := &t.sum, &t.more
			if row = more.Read(row); more.Rows == 0 {
				continue
			}
			f := &t.parts[id/groupsPerBlock][at+j]
			if a.Name == "count" {
				f.rows += more.Rows
				continue
			}
			*p = t.partial(f, int(id), j)
			if err := a.Merge(p, more); err != nil {
				return err
			}
			*f = flat{p.Rows, p.Number, p.Float}
			if a.Store == table.InTexts {
				text := &t.texts[id/groupsPerBlock][at+j]
				t.bytes, *text = t.bytes+int64(max(len(p.Text)-len(*text), 0)), p.Text
			}
		}
	}
	return nil
}

// mixed has no bit by which a task's keys are chosen.
func mixed(h flow.Hash) uint32 { return uint32((uint64(h) * 0x9e3779b97f4a7c15) >> 32) }

// ahead is for how many records memory is asked for at once.
const ahead = 32

// fetch asks for the memory that the groups of some hashes lie in: one after the other each would be waited for several times.
func (t *hashAggregate) fetch(hashes []flow.Hash) {
	mask, n := uint32(len(t.slots)-1), len(t.aggregates)
	var at [2 * ahead]unsafe.Pointer
	for i, h := range hashes {
		at[i] = unsafe.Pointer(&t.slots[mixed(h)&mask])
	}
	prefetch.Lines(&at[0], len(hashes))
	var ids [ahead]int
	lines := 0
	for i, h := range hashes {
		ids[i] = int(t.slots[mixed(h)&mask].id) - 1
		if id := ids[i]; id >= 0 {
			at[lines] = unsafe.Pointer(&t.places[id])
			if lines++; n > 0 {
				at[lines] = unsafe.Pointer(&t.parts[id/groupsPerBlock][id%groupsPerBlock*n])
				lines++
			}
		}
	}
	prefetch.Lines(&at[0], lines)
	lines = 0
	for _, id := range ids[:len(hashes)] {
		if id >= 0 {
			place := t.places[id]
			at[lines] = unsafe.Pointer(&t.blocks[place>>32][uint32(place)])
			lines++
		}
	}
	prefetch.Lines(&at[0], lines)
}

func (t *hashAggregate) partial(f *flat, id, j int) eval.Partial {
	p := eval.Partial{Rows: f.rows, Number: f.number, Float: f.float}
	if a := t.aggregates[j]; a.Store == table.InTexts && a.Name != "count" {
		p.Text = t.texts[id/groupsPerBlock][id%groupsPerBlock*len(t.aggregates)+j]
	}
	return p
}

// find is the group of a key, which may be a new one unless the table is full.
func (t *hashAggregate) find(hash uint32, key, shown string, full bool) (id uint32, found bool) {
	mask := uint32(len(t.slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		s := &t.slots[i]
		if s.id == 0 {
			if full {
				return 0, false
			}
			t.add(key, shown)
			s.hash, s.id = hash, uint32(len(t.places))
			if 2*len(t.places) > len(t.slots) {
				t.grow()
			}
			return uint32(len(t.places) - 1), true
		}
		if s.hash == hash {
			if known, _ := t.key(int(s.id - 1)); known == key {
				return s.id - 1, true
			}
		}
	}
}

func (t *hashAggregate) grow() {
	old := t.slots
	t.slots = prefetch.Table[tallySlot](2 * len(old))
	mask := uint32(len(t.slots) - 1)
	for _, s := range old {
		if s.id == 0 {
			continue
		}
		i := s.hash & mask
		for t.slots[i].id != 0 {
			i = (i + 1) & mask
		}
		t.slots[i] = s
	}
}

// add keeps a key.
func (t *hashAggregate) add(key, shown string) {
	need := len(key) + len(shown) + 2*binary.MaxVarintLen32
	if last := len(t.blocks) - 1; last < 0 || cap(t.blocks[last])-len(t.blocks[last]) < need {
		t.blocks = append(t.blocks, make([]byte, 0, max(1<<18, need)))
	}
	t.bytes += int64(need + 48*(1+len(t.aggregates)))
	b := &t.blocks[len(t.blocks)-1]
	t.places = append(t.places, uint64(len(t.blocks)-1)<<32|uint64(len(*b)))
	*b = rowenc.AppendText(rowenc.AppendText(*b, key), shown)
	if (len(t.places)-1)%groupsPerBlock == 0 {
		n := groupsPerBlock * len(t.aggregates)
		t.parts = append(t.parts, make([]flat, n))
		for _, a := range t.aggregates {
			if a.Store == table.InTexts && a.Name != "count" && len(t.texts) < len(t.parts) {
				t.texts = append(t.texts, make([]string, n))
			}
		}
	}
}

// key is that of a group, and how it is shown. What was written to a block does not change any more.
func (t *hashAggregate) key(id int) (key, shown string) {
	place := t.places[id]
	key, rest := rowenc.CutText(rowenc.Lent(t.blocks[place>>32][uint32(place):]))
	shown, _ = rowenc.CutText(rest)
	return key, shown
}

// EndInput sends the groups: each is complete.
func (t *hashAggregate) EndInput(flow.Port) error {
	rest := t.rest
	defer rest.close()
	err := t.sendAll()
	for part := 0; part < fan && err == nil; part++ {
		if rest.of[part].bytes == 0 {
			continue
		}
		t.rest = &division{depth: rest.depth + 1}
		if err = rest.give(t.Task, part, t.take); err == nil {
			err = t.EndInput(0)
		}
	}
	return err
}

func (t *hashAggregate) Close() error {
	t.rest.close()
	return nil
}

// sendAll sends the groups in memory, and forgets them.
func (t *hashAggregate) sendAll() error {
	defer func() { t.tallied = tallied{} }()
	t.slots = nil
	b := t.build
	for id := range t.places {
		key, shown := t.key(id)
		if shown == "" {
			shown = key
		}
		b.Read(shown, 0, t.keys)
		for j, a := range t.aggregates {
			t.sum = t.partial(&t.parts[id/groupsPerBlock][id%groupsPerBlock*len(t.aggregates)+j], id, j)
			v := &b.Columns[t.keys+j]
			if err := a.Finish(&t.sum, v, v.Grow(a.DataType.Kind.Store())); err != nil {
				return err
			}
		}
		if b.Rows++; b.Rows == eval.RowsPerChunk {
			if err := t.send(b.Take()); err != nil {
				return err
			}
		}
	}
	return t.send(b.Take())
}
