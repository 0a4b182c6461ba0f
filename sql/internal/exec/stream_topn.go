package exec

import (
	"slices"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/physical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// streamTopN numbers the rows of an input without end. Where event time tells that a partition is complete it is sent then; else its first rows are sent as
// they are so far, and taken back when others come before them.
type streamTopN struct {
	*ranker
	closings []logical.WatermarkKey
	changes  bool // rows are taken back: all are kept, as those behind may come forward
	keys     []table.Type
	out      *changes
	eventTime

	// Of the batch in hand: the rows of each partition, in the order in which the partitions come.
	at    map[string]int
	parts []together
	// Of the partition in hand.
	all     []string
	was, is []place
}

// together is what a batch has of a partition.
type together struct {
	key  string
	hash flow.Hash
	rows []string
}

func newStreamTopN(n *logical.Rank, op *physical.Operator) *streamTopN {
	r := &streamTopN{ranker: newRanker(n), closings: op.WatermarkKeys, changes: op.Inputs[0].From.Retracting(),
		at: map[string]int{}, eventTime: eventTime{now: flow.MinTime}}
	r.out = newChanges(typesOf(n.Columns()))
	columns := n.Input.Columns()
	for _, c := range n.Partition {
		r.keys = append(r.keys, columns[c].Type)
	}
	return r
}

func (r *streamTopN) Open(ctx *operator.Context) (err error) {
	if err := r.ranker.Open(ctx); err != nil {
		return err
	}
	if len(r.closings) > 0 {
		err = r.eventTime.start(ctx)
	}
	return err
}

func (r *streamTopN) Inlet(flow.Port) any { return r }

func (r *streamTopN) Receive(b *flow.Batch[rowenc.Encoded]) error {
	r.Metrics.RecordsIn.Add(int64(len(b.Values)))
	r.hashes = r.hashes[:0]
	hashes := operator.HashesOf(b, r.hash, r.hashes)
	clear(r.at)
	r.parts = r.parts[:0]
	for i, p := range b.Values {
		at, known := r.at[p.Key]
		if !known {
			at = len(r.parts)
			r.at[p.Key], r.parts = at, slices.Grow(r.parts, 1)[:at+1]
			r.parts[at] = together{key: p.Key, hash: hashes[i], rows: r.parts[at].rows[:0]}
		}
		r.parts[at].rows = append(r.parts[at].rows, p.Row)
	}
	for i := range r.parts {
		if err := r.add(&r.parts[i]); err != nil {
			return err
		}
		// Each is a part of a whole batch, which it would keep in memory.
		clear(r.parts[i].rows)
		r.parts[i].key = ""
	}
	return r.send(r.out.take())
}

func (r *streamTopN) add(p *together) error {
	if r.timers != nil {
		at := closed(p.key[1:], r.keys, r.closings)
		if at <= r.now {
			r.Metrics.Late.Add(int64(len(p.rows)))
			return nil
		}
		r.timers.Add(p.hash, p.key, struct{}{}, at)
	}
	before := r.rows.Get(p.hash, p.key)
	if r.firstOnly() {
		return r.enter(p, before)
	}
	after := slices.Clone(before)
	for _, marked := range p.rows {
		row, n := signed(marked)
		if n > 0 {
			after = append(after, strings.Clone(row)) // it is a part of many
		} else if at := slices.Index(after, row); at >= 0 {
			after = slices.Delete(after, at, at+1)
		}
	}
	var was, is []place
	if r.timers == nil {
		was = r.placed(before)
	}
	if r.timers == nil || r.of.Limit > 0 && int64(len(after)) > 2*r.of.Limit+32 {
		is = r.placed(after)
	}
	if is != nil && r.of.Limit > 0 && !r.changes {
		after = after[:0]
		for _, one := range is {
			after = append(after, one.row)
		}
	}
	if len(after) == 0 {
		r.rows.Delete(p.hash, p.key)
	} else {
		r.rows.Set(p.hash, p.key, after)
	}
	if r.timers != nil {
		return nil
	}
	return r.differ(was, is)
}

// firstOnly reports whether a partition has its first rows so far and no others, in their order, and no two with one number.
func (r *streamTopN) firstOnly() bool {
	return r.timers == nil && !r.changes && r.of.Limit > 0 && r.of.Name == "row_number"
}

// enter is add for such a partition. Most rows come behind all that it has, and are not copied.
func (r *streamTopN) enter(p *together, before []string) error {
	r.all = append(append(r.all[:0], before...), p.rows...)
	defer clear(r.all)
	at := eval.FirstRows[:1]
	if len(r.all) > 1 {
		at, _ = r.ranked(r.all)
	}
	if !slices.ContainsFunc(at, func(i int32) bool { return int(i) >= len(before) }) {
		return nil
	}
	number := func(i int) int64 { return int64((i + 1) * eval.Bit(!r.of.Unnumbered)) }
	was, is, after := r.was[:0], r.is[:0], make([]string, len(at))
	for i, row := range before {
		was = append(was, place{row, number(i)})
	}
	for i, from := range at {
		if after[i] = r.all[from]; int(from) >= len(before) {
			after[i] = strings.Clone(after[i]) // it is a part of many
		}
		is = append(is, place{after[i], number(i)})
	}
	r.was, r.is = was, is
	r.rows.Set(p.hash, p.key, after)
	return r.differ(was, is)
}

// place is a row with its number.
type place struct {
	row    string
	number int64
}

// placed are the wanted rows of a partition, in their order.
func (r *streamTopN) placed(list []string) []place {
	at, numbers := r.ranked(list)
	out := make([]place, len(at))
	for i := range out {
		if out[i].row = list[at[i]]; !r.of.Unnumbered {
			out[i].number = numbers[i]
		}
	}
	return out
}

// differ takes back what is no more, and sends what is new. Without numbers rows have not changed that only have moved.
func (r *streamTopN) differ(was, is []place) error {
	if r.of.Unnumbered && max(len(was), len(is)) > 1 {
		more := map[string]int{}
		for _, p := range is {
			more[p.row]++
		}
		for _, p := range was {
			more[p.row]--
		}
		was = slices.DeleteFunc(was, func(p place) bool {
			if more[p.row] >= 0 {
				return true
			}
			more[p.row]++
			return false
		})
		is = slices.DeleteFunc(is, func(p place) bool {
			if more[p.row] <= 0 {
				return true
			}
			more[p.row]--
			return false
		})
	}
	for i := range max(len(was), len(is)) {
		if i < len(was) && i < len(is) && was[i] == is[i] {
			continue
		}
		if i < len(was) {
			if err := r.row(was[i], true); err != nil {
				return err
			}
		}
		if i < len(is) {
			if err := r.row(is[i], false); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *streamTopN) row(p place, gone bool) error {
	width := len(r.types)
	r.out.Read(p.row, 0, width)
	n := &r.out.Columns[width]
	n.Integers = append(n.Integers, p.number)
	if r.out.end(gone); r.out.Rows == eval.RowsPerChunk {
		return r.send(r.out.take())
	}
	return nil
}

// Watermark sends the partitions that are complete.
func (r *streamTopN) Watermark(t flow.Time) (flow.Time, error) {
	r.now = max(r.now, t)
	if r.timers == nil {
		return t, nil
	}
	for {
		h, key, _, _, due := r.timers.Pop(t)
		if !due {
			return t, r.send(r.out.take())
		}
		for _, p := range r.placed(r.rows.Get(h, key)) {
			if err := r.row(p, false); err != nil {
				return t, err
			}
		}
		r.rows.Delete(h, key)
	}
}

// EndInput has nothing to send: all was.
func (*streamTopN) EndInput(flow.Port) error { return nil }
