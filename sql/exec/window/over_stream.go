package window

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// streamOver evaluates window functions over an unbounded input whose partitions never close. It evaluates each
// partition that a batch changes before and after the change, and emits the difference. The rows of a partition stay in
// their order of arrival, which breaks ties, so the first evaluation repeats the result that was emitted last.
type streamOver struct {
	*checkpointedOver
	expiry *base.Expiry // of partitions
	output *base.ChangeBuilder
	order  []int // of the records of a batch, grouped by partition

	// The encoded result rows of the current partition, with the change in their number. sign is that of the evaluation.
	results []string
	deltas  map[string]int
	sign    int
	vectors []*table.Vector
	encoded []byte
}

func newStreamOver(n *logical.Over) *streamOver {
	s := &streamOver{checkpointedOver: &checkpointedOver{}, deltas: map[string]int{},
		output: base.NewChangeBuilder(logical.ColumnTypes(n.Columns()))}
	s.windowFunctions = newWindowFunctions(n, s.collect)
	return s
}

func (s *streamOver) Open(ctx *operator.Context) (err error) {
	if err = s.checkpointedOver.Open(ctx); err == nil {
		s.expiry, err = s.OpenExpiry(s, 0, s)
	}
	return err
}

func (s *streamOver) Inlet(flow.Port) any { return s }

func (s *streamOver) Receive(b *flow.Batch[rowenc.Encoded]) error {
	s.Metrics.RecordsIn.Add(int64(len(b.Values)))
	hashes := operator.HashesOf(b, base.HashRecords, s.hashes[:0])
	s.order = s.order[:0]
	for i := range b.Values {
		s.order = append(s.order, i)
	}
	slices.SortStableFunc(s.order, func(x, y int) int { return strings.Compare(b.Values[x].Key, b.Values[y].Key) })
	for rest := s.order; len(rest) > 0; {
		h, key := hashes[rest[0]], b.Values[rest[0]].Key
		before := s.rows.Get(h, key)
		after := slices.Clone(before)
		for ; len(rest) > 0 && b.Values[rest[0]].Key == key; rest = rest[1:] {
			after = applyChange(after, b.Values[rest[0]].Row)
		}
		if err := s.emitDifference(before, after); err != nil {
			return err
		}
		if len(after) == 0 {
			s.rows.Delete(h, key)
		} else {
			s.rows.Set(h, key, after)
			s.expiry.Touch(h, key, base.WholeKey)
		}
	}
	return s.Send(s.output.Take())
}

// applyChange adds an encoded row to the rows of a partition, or removes it if it is a retraction.
func applyChange(rows []string, change string) []string {
	row, sign := rowenc.CutSign(change)
	if sign > 0 {
		return append(rows, strings.Clone(row))
	}
	if i := slices.Index(rows, row); i >= 0 {
		return slices.Delete(rows, i, i+1)
	}
	return rows
}

// emitDifference retracts the results that only before has, and then inserts those that only after has.
func (s *streamOver) emitDifference(before, after []string) error {
	s.results = s.results[:0]
	clear(s.deltas)
	for i, rows := range [2][]string{before, after} {
		s.sign = 2*i - 1
		if len(rows) == 0 {
			continue
		}
		if err := s.partition(rows); err != nil {
			return err
		}
		if err := s.flush(); err != nil {
			return err
		}
	}
	slices.SortStableFunc(s.results, func(x, y string) int { return s.deltas[x] - s.deltas[y] })
	for _, row := range s.results {
		delta := s.deltas[row]
		for range max(delta, -delta) {
			s.output.Read(row, 0, len(s.output.Types))
			s.output.EndRow(delta < 0)
			if s.output.Rows < eval.RowsPerChunk {
				continue
			}
			if err := s.Send(s.output.Take()); err != nil {
				return err
			}
		}
	}
	return nil
}

// collect receives the results of an evaluation.
func (s *streamOver) collect(c table.Chunk) error {
	s.vectors = s.vectors[:0]
	for i := range c.Columns {
		s.vectors = append(s.vectors, &c.Columns[i])
	}
	for i := range c.Rows {
		s.encoded = rowenc.AppendRow(s.encoded[:0], s.output.Types, s.vectors, i)
		row := string(s.encoded)
		if _, seen := s.deltas[row]; !seen {
			s.results = append(s.results, row)
		}
		s.deltas[row] += s.sign
	}
	return nil
}

// Watermark passes the watermark on, because the operator delays no row.
func (*streamOver) Watermark(t flow.Time) (flow.Time, error) { return t, nil }

// EndInput emits nothing, because the result is up to date.
func (*streamOver) EndInput(flow.Port) error { return nil }

var _ base.Expirer = (*streamOver)(nil)

func (s *streamOver) StoredKeys() []base.HashedKey { return s.rows.Keys() }

func (*streamOver) EachMember(_ flow.Hash, _ string, f func(string)) { f(base.WholeKey) }

func (s *streamOver) Expire(h flow.Hash, key, _ string) error {
	s.rows.Delete(h, key)
	return nil
}
