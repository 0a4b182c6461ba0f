package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// packedOut collects keys and rows, one behind the other, and sends them.
type packedOut struct {
	step[rowenc.Encoded]
	batch flow.Batch[rowenc.Encoded]
	buf   []byte
	ends  []int // of each key and each row in it
}

// send sends what is packed. All records share one piece of memory.
func (o *packedOut) send() error {
	memory, from := string(o.buf), 0
	o.batch.Values = o.batch.Values[:0]
	for i := 0; i < len(o.ends); i += 2 {
		o.batch.Values = append(o.batch.Values, rowenc.Encoded{Key: memory[from:o.ends[i]], Row: memory[o.ends[i]:o.ends[i+1]]})
		from = o.ends[i+1]
	}
	o.buf, o.ends = o.buf[:0], o.ends[:0]
	if len(o.batch.Values) == 0 {
		return nil
	}
	return o.out.Send(&o.batch)
}

// packer makes records of rows, for a side of a join.
type packer struct {
	packedOut
	keys  []eval.Program
	index *index // only for its packing
	types []table.Type
	// lonely is what the key of a row begins with that has a NULL in it: it meets nobody. Where it is 0 such a row is left out.
	lonely byte
}

func newPacker(columns []table.Column, keys []logical.Expr, lonely byte) (*packer, error) {
	p := &packer{types: typesOf(columns), lonely: lonely}
	var types []table.Type
	for _, k := range keys {
		types = append(types, k.Type())
	}
	p.index = newIndex(types)
	var err error
	p.keys, err = eval.CompileAll(keys)
	return p, err
}

func (p *packer) Inlet(flow.Port) any { return p }

func (p *packer) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		if err := p.pack(&b.Values[i]); err != nil {
			return err
		}
	}
	return nil
}

func (p *packer) pack(c *table.Chunk) error {
	p.count(c)
	keys, err := eval.EvaluateAll(p.keys, c)
	if err != nil {
		return err
	}
	columns := make([]*table.Vector, len(c.Columns))
	for i := range columns {
		columns[i] = &c.Columns[i]
	}
	b, ends := p.buf, p.ends
	_ = eval.EachRow(c.Chosen, c.Rows, func(i int) error {
		mark := byte(1)
		for _, k := range keys {
			if k.Null(i) {
				mark = p.lonely
			}
		}
		if mark == 0 {
			return nil
		}
		b = append(b, mark)
		b = p.index.pack(b, keys, i)
		ends = append(ends, len(b))
		if c.Back(i) {
			b = append(b, takenBack...)
		}
		b = rowenc.AppendRow(b, p.types, columns, i)
		ends = append(ends, len(b))
		return nil
	})
	p.buf, p.ends = b, ends
	return p.send()
}

// comesAlone reports whether a row of a side is by itself a part of a join's result, where it has met a partner or none.
func comesAlone(kind logical.JoinKind, side int, met bool) bool {
	switch {
	case met:
		return kind == logical.Semi && side == 0
	case side == 0:
		return kind == logical.Left || kind == logical.Full || kind == logical.Anti
	}
	return kind == logical.Right || kind == logical.Full
}

// joiner has the rows of both sides, and sends the pairs as they come: so it needs no end of the input, but for rows without a partner.
type joiner struct {
	step[table.Chunk]
	kind   logical.JoinKind
	hash   operator.HashFunc[rowenc.Encoded]
	widths [2]int
	build  *rowenc.Builder
	rows   [2]lists
	hashes []flow.Hash
	ended  int
}

func newJoiner(j *logical.Join) *joiner {
	return &joiner{kind: j.Kind, hash: packedHash, widths: [2]int{len(j.Left.Columns()), len(j.Right.Columns())},
		build: rowenc.NewBuilder(typesOf(j.Columns()))}
}

func (j *joiner) Open(ctx *operator.Context) error {
	if err := j.step.Open(ctx); err != nil {
		return err
	}
	for side, name := range []string{"left", "right"} {
		var err error
		if j.rows[side], err = newLists(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

func (j *joiner) Inlet(p flow.Port) any { return &joinInlet{j, int(p)} }

// joinInlet takes the rows of one side.
type joinInlet struct {
	*joiner
	side int
}

func (in *joinInlet) Receive(b *flow.Batch[rowenc.Encoded]) error {
	in.Metrics.RecordsIn.Add(int64(len(b.Values)))
	return in.take(in.side, b)
}

func (j *joiner) take(side int, b *flow.Batch[rowenc.Encoded]) error {
	j.hashes = j.hashes[:0]
	hashes := operator.HashesOf(b, j.hash, j.hashes)
	own, others := j.rows[side], j.rows[1-side]
	for i := range b.Values {
		r, h := &b.Values[i], hashes[i]
		partners := others.Get(h, r.Key)
		if j.kind == logical.Semi || j.kind == logical.Anti {
			if err := j.semi(side, h, r, partners); err != nil {
				return err
			}
			continue
		}
		for _, other := range partners {
			pair := [2]string{other, other}
			pair[side] = r.Row
			if err := j.pair(pair[0], pair[1]); err != nil {
				return err
			}
		}
		own.Append(h, r.Key, r.Row)
	}
	return j.send(j.build.Take())
}

// semi sends a left row when it has its first partner, or forgets it then. Of the right ones only that they are there is kept.
func (j *joiner) semi(side int, h flow.Hash, r *rowenc.Encoded, partners []string) error {
	found := j.kind == logical.Semi
	if side == 0 {
		switch {
		case len(partners) == 0:
			j.rows[0].Append(h, r.Key, r.Row)
		case found:
			return j.pair(r.Row, "")
		}
		return nil
	}
	for _, left := range partners {
		if !found {
			break
		}
		if err := j.pair(left, ""); err != nil {
			return err
		}
	}
	j.rows[0].Delete(h, r.Key)
	if j.rows[1].Get(h, r.Key) == nil {
		j.rows[1].Append(h, r.Key, "")
	}
	return nil
}

// pair adds a row to the result. A side that is "" has no partner there.
func (j *joiner) pair(left, right string) error {
	b := j.build
	if left == "" && j.widths[0] > 0 {
		b.Nulls(0, j.widths[0])
	} else {
		b.Read(left, 0, j.widths[0])
	}
	if j.kind != logical.Semi && j.kind != logical.Anti {
		if right == "" && j.widths[1] > 0 {
			b.Nulls(j.widths[0], j.widths[1])
		} else {
			b.Read(right, j.widths[0], j.widths[1])
		}
	}
	if b.Rows++; b.Rows == eval.RowsPerChunk {
		return j.send(b.Take())
	}
	return nil
}

// EndInput sends the rows without a partner where both sides have ended, and forgets all.
func (j *joiner) EndInput(flow.Port) error {
	if j.ended++; j.ended < 2 || j.stopped {
		return nil
	}
	return j.finish()
}

func (j *joiner) finish() error {
	first := 0
	if j.kind == logical.Right {
		first = 1
	}
	for i, side := range []int{first, 1 - first} {
		wanted := i == 0 && j.kind != logical.Inner && j.kind != logical.Semi || j.kind == logical.Full
		err := j.rows[side].Take(func(h flow.Hash, key string, rows []string) error {
			if !wanted {
				return nil
			}
			if i == 0 && len(j.rows[1-side].Get(h, key)) > 0 {
				j.rows[1-side].Delete(h, key) // what is left there has no partner either
				return nil
			}
			for _, row := range rows {
				pair := [2]string{}
				pair[side] = row
				if err := j.pair(pair[0], pair[1]); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return j.send(j.build.Take())
}
