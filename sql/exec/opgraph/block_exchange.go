package opgraph

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/block"
	"github.com/weirflow/weir/sql/exec/hashkey"
	"github.com/weirflow/weir/sql/exec/recordstore"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// BlockExchange is [Builder.Exchange] for a bounded input without retractions. The row of each record is a frame with
// the layout of a [block.Keyer]. Unless used is nil, it has only those columns and the key.
//
// A job with checkpoints gets an exchange of single rows with all columns instead. Its records may be restored at another
// parallelism, and by another release.
func (b *Builder) BlockExchange(input int, nullKeys byte, used []int) ([]graph.Edge, error) {
	if b.Checkpoints {
		return b.Exchange(input, nullKeys)
	}
	columns := b.Op.Inputs[input].From.Columns()
	keys := b.Op.ExchangeKeys(input)
	_, senders := b.Forward(b.Input(input))
	receivers := b.Op.Parallelism
	o, err := Chained(b, "pack", "Exchange", b.Input(input), func() (*frameSender, error) {
		keyer, err := block.NewKeyer(columns, keys)
		if used != nil {
			keyer.Layout = keyer.Only(used)
		}
		return &frameSender{keyer: keyer, dropsNulls: nullKeys == base.DropNullKey, receivers: receivers, symmetric: senders == receivers}, err
	})
	if err != nil {
		return nil, err
	}
	return b.ByKey(o), nil
}

// frameSender assigns each row to a key group by the hash of its key. It has a lane for each receiving subtask or, if it
// does not know their number, for each key group. The key of a lane's records makes the exchange route them there.
type frameSender struct {
	base.Operator[rowenc.Encoded]
	keyer      *block.Keyer
	dropsNulls bool
	receivers  int  // 0 is the parallelism of the job
	symmetric  bool // there are as many receivers as senders

	hasher      *hashkey.Hasher
	scatter     *block.Scatter
	laneOf      []int32 // for each key group
	laneKeys    []string
	key         []*table.Vector
	rows, lanes []int32
	hashes      []uint64
	records     flow.Batch[rowenc.Encoded]
}

func (s *frameSender) Open(ctx *operator.Context) error {
	lanes := ctx.MaxParallelism
	if s.symmetric {
		lanes = ctx.Parallelism
	} else if s.receivers > 0 {
		lanes = s.receivers
	}
	s.laneOf = make([]int32, ctx.MaxParallelism)
	s.laneKeys = make([]string, lanes)
	for group, key := range recordstore.KeyGroupKeys(ctx.MaxParallelism) {
		lane := flow.SubtaskOf(flow.KeyGroup(group), ctx.MaxParallelism, lanes)
		s.laneOf[group] = int32(lane)
		s.laneKeys[lane] = key
	}
	s.hasher = hashkey.NewHasher(s.keyer.KeyTypes())
	s.scatter = block.NewScatter(s.keyer.Types, lanes, s.send)
	return s.Operator.Open(ctx)
}

func (s *frameSender) Inlet(flow.Port) any { return s }

// Borrows implements [base.Borrower].
func (*frameSender) Borrows() bool { return true }

func (s *frameSender) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		s.Count(&b.Values[i])
		c, err := s.keyer.Extend(&b.Values[i])
		if err == nil {
			err = s.route(c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *frameSender) route(c *table.Chunk) error {
	s.key = s.keyer.KeyOf(c, s.key)
	rows := eval.Selection(c)
	if s.dropsNulls {
		s.rows = eval.Sized(s.rows, c.Rows)
		for _, v := range s.key {
			rows = eval.NonNull(v, rows, s.rows)
		}
	}
	s.lanes = eval.Sized(s.lanes, len(rows))
	if len(s.laneKeys) > 1 {
		s.hashes = s.hasher.Hash(s.key, rows, s.hashes)
		for i, hash := range s.hashes {
			s.lanes[i] = s.laneOf[hash>>32*uint64(len(s.laneOf))>>32]
		}
	}
	return s.scatter.Add(c.Columns, rows, s.lanes)
}

func (s *frameSender) send(lane int, frame string) error {
	s.records.Values = append(s.records.Values[:0], rowenc.Encoded{Key: s.laneKeys[lane], Row: frame})
	return s.Out.Send(&s.records)
}

func (s *frameSender) EndInput(flow.Port) error { return s.scatter.Flush() }
