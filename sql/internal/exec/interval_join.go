package exec

import (
	"encoding/binary"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// intervalJoin joins the rows of two streams that are near in event time. A row is kept until time has passed all that may be its partner; one that has had none is
// sent then, where the join wants it, and not before: so nothing is taken back.
//
// Both sides are kept by their key, and a row behind its time. How often there is one is a negative number where it has had a partner and that matters.
type intervalJoin struct {
	*streamJoin
	by    *logical.IntervalBounds
	types [2][]table.Type
	grain flow.Time // to which the ends of rows are rounded up that nobody waits for

	met   []string // rows that have their first partner, or are over
	times []int64
	tidy  map[string]struct{} // keys that were looked at for the watermark in hand
}

func newIntervalJoin(j *logical.Join, way logical.JoinStrategy) *intervalJoin {
	by := way.Interval
	return &intervalJoin{streamJoin: newStreamJoin(j, way), by: by, types: [2][]table.Type{typesOf(j.Left.Columns()), typesOf(j.Right.Columns())},
		grain: flow.Time(by.Upper-by.Lower) / 8, tidy: map[string]struct{}{}}
}

func (n *intervalJoin) Open(ctx *operator.Context) error {
	if err := n.streamJoin.Open(ctx); err != nil {
		return err
	}
	return n.eventTime.start(ctx)
}

func (n *intervalJoin) Inlet(p flow.Port) any { return &intervalJoinInput{n, int(p)} }

// intervalJoinInput takes the rows of one side.
type intervalJoinInput struct {
	*intervalJoin
	side int
}

func (in *intervalJoinInput) Receive(b *flow.Batch[rowenc.Encoded]) error {
	n := in.intervalJoin
	n.Metrics.RecordsIn.Add(int64(len(b.Values)))
	n.hashes = n.hashes[:0]
	for i, h := range operator.HashesOf(b, n.hash, n.hashes) {
		if err := n.take(in.side, h, b.Values[i].Key, b.Values[i].Row); err != nil {
			return err
		}
	}
	return n.send(n.build.take())
}

// over is when no partner of a row with a time can come any more.
func (n *intervalJoin) over(side int, at flow.Time) flow.Time {
	if side == 0 {
		return at.Plus(flow.Time(n.by.Lag[1] - n.by.Lower))
	}
	return at.Plus(flow.Time(n.by.Lag[0] + n.by.Upper))
}

// once reports whether a left row comes once or not at all, however many partners it has.
func (n *intervalJoin) once() bool { return n.kind == logical.Semi || n.kind == logical.Anti }

// timed is a row behind its time, lent until the next call.
func (m *streamJoin) timed(at flow.Time, row string) string {
	m.buf = append(binary.BigEndian.AppendUint64(m.buf[:0], uint64(at)), row...)
	return rowenc.Lent(m.buf)
}

// timeOf is what stands before a row that is kept.
func timeOf(kept string) flow.Time { return flow.Time(binary.BigEndian.Uint64([]byte(kept[:8]))) }

func (n *intervalJoin) take(side int, h flow.Hash, key, row string) error {
	micros, ok := rowenc.IntegerIn(row, n.types[side], n.by.Columns[side])
	at := flow.Time(micros)
	switch {
	case !ok: // NULL is near nothing
		return n.lone(side, row, 1)
	case at.Plus(flow.Time(n.by.Lag[side])) <= n.now:
		n.Metrics.Late.Add(1)
		return nil
	}
	found, err := n.partners(side, h, key, row, at)
	if err != nil {
		return err
	}
	over := n.over(side, at)
	switch {
	case n.once() && side == 0 && found: // it is done with
		return nil
	case over <= n.now && found:
		return nil
	case over <= n.now:
		return n.lone(side, row, 1)
	}
	kept := n.timed(at, row)
	times, _ := n.rows[side].counted.Get(h, key, kept)
	if times = max(times, -times) + 1; found && n.alone(side) {
		times = -times
	}
	n.rows[side].counted.Put(h, key, kept, times)
	if !n.alone(side) && n.grain > 0 && over < flow.MaxTime-n.grain {
		over += n.grain - 1 - (over%n.grain+n.grain-1)%n.grain
	}
	n.timers.Add(h, key, struct{}{}, over)
	return nil
}

// partners sends what a row brings with those that are there of the other side.
func (n *intervalJoin) partners(side int, h flow.Hash, key, row string, at flow.Time) (found bool, err error) {
	other := 1 - side
	n.met, n.times = n.met[:0], n.times[:0]
	n.rows[other].counted.Each(h, key, func(kept string, times int64) bool {
		behind := int64(at - timeOf(kept))
		if side == 1 {
			behind = -behind
		}
		if behind < n.by.Lower || behind > n.by.Upper {
			return true
		}
		if n.is != nil {
			var is bool
			if is, err = n.meets(side, row, kept[8:]); err != nil || !is {
				return err == nil
			}
		}
		found = true
		if times > 0 && (n.alone(other) || n.once() && other == 0) {
			n.met, n.times = append(n.met, strings.Clone(kept)), append(n.times, times)
		}
		switch {
		case n.once() && side == 0:
			return false // the first one is enough
		case !n.once():
			pair := [2]string{kept[8:], kept[8:]}
			pair[side] = row
			err = n.pair(pair, max(times, -times))
		}
		return err == nil
	})
	if err != nil {
		return found, err
	}
	if n.kind == logical.Semi && side == 0 && found {
		return true, n.pair([2]string{row, ""}, 1)
	}
	for i, kept := range n.met {
		if !n.once() {
			n.rows[other].counted.Put(h, key, kept, -n.times[i])
			continue
		}
		n.rows[other].counted.Delete(h, key, kept)
		if n.kind == logical.Semi {
			if err := n.pair([2]string{kept[8:], ""}, n.times[i]); err != nil {
				return found, err
			}
		}
	}
	return found, nil
}

// lone sends a row that has no partner, where the join wants it.
func (n *intervalJoin) lone(side int, row string, times int64) error {
	if !n.alone(side) {
		return nil
	}
	pair := [2]string{}
	pair[side] = row
	return n.pair(pair, times)
}

// tidyUp is how many keys are remembered to have been looked at. What is looked at twice costs time alone.
const tidyUp = 1 << 14

// settleDue settles the keys that have timers up to a time, and sends what comes of it. Those in tidy were looked at for this time: a key may have many timers.
func (m *streamJoin) settleDue(t flow.Time, tidy map[string]struct{}, settle func(h flow.Hash, key string) error) error {
	clear(tidy)
	for {
		h, key, _, _, due := m.timers.Pop(t)
		if !due {
			return m.send(m.build.take())
		}
		if _, is := tidy[key]; is {
			continue
		}
		if len(tidy) < tidyUp {
			tidy[strings.Clone(key)] = struct{}{}
		}
		if err := settle(h, key); err != nil {
			return err
		}
	}
}

// Watermark forgets the rows of which no partner can come any more.
func (n *intervalJoin) Watermark(t flow.Time) (flow.Time, error) {
	n.now = max(n.now, t)
	return t, n.settleDue(t, n.tidy, func(h flow.Hash, key string) error {
		if err := n.forget(0, h, key); err != nil {
			return err
		}
		return n.forget(1, h, key)
	})
}

func (n *intervalJoin) forget(side int, h flow.Hash, key string) (err error) {
	n.met = n.met[:0]
	n.rows[side].counted.Each(h, key, func(kept string, times int64) bool {
		if n.over(side, timeOf(kept)) > n.now {
			return true
		}
		n.met = append(n.met, kept)
		if times > 0 {
			err = n.lone(side, kept[8:], times)
		}
		return err == nil
	})
	for _, kept := range n.met {
		n.rows[side].counted.Delete(h, key, kept)
	}
	return err
}

// EndInput has nothing to send: all was.
func (*intervalJoin) EndInput(flow.Port) error { return nil }
