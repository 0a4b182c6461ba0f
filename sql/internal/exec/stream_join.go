package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/table"
)

// streamJoin joins inputs of which one at least has no end. There are three ways, and [near] is the fourth:
//
//   - One side has an end: the rows of the other wait for it, and are sent with their partners from then on. Only the first is kept. A look-up in a table that changes does not wait.
//   - Event time tells when a key is complete: pairs are sent as they come, rows without a partner then, and the key is forgotten.
//   - Both are kept for good. What is sent of a row without a partner is taken back when one comes.
type streamJoin struct {
	step[table.Chunk]
	kind   logical.JoinKind
	way    logical.JoinStrategy
	hash   operator.HashFunc[rowenc.Encoded]
	keys   []table.Type
	widths [2]int
	build  *changes
	is     eval.Program    // what partners must meet besides, nil: nothing. There is a side with an end then
	tried  *rowenc.Builder // pairs

	listed  [2]bool // see sideRows
	rows    [2]sideRows
	waiting lists // for the side with an end
	hashes  []flow.Hash
	buf     []byte
	ended   bool // the side that has an end
	eventTime
}

func newStreamJoin(j *logical.Join, way logical.JoinStrategy) *streamJoin {
	m := &streamJoin{kind: j.Kind, way: way, hash: packedHash, widths: [2]int{len(j.Left.Columns()), len(j.Right.Columns())},
		build: newChanges(typesOf(j.Columns())), ended: way.Lookup, eventTime: eventTime{now: flow.MinTime}}
	for _, k := range j.LeftKeys {
		m.keys = append(m.keys, k.Type())
	}
	if besides := j.Residual; besides != nil {
		if way.Interval != nil {
			if besides = way.Interval.Residual; besides == nil {
				return m
			}
		}
		m.is, m.tried = eval.Must(eval.Compile(besides, false)), rowenc.NewBuilder(append(typesOf(j.Left.Columns()), typesOf(j.Right.Columns())...))
	}
	return m
}

func (m *streamJoin) Open(ctx *operator.Context) (err error) {
	if err := m.step.Open(ctx); err != nil {
		return err
	}
	for side := range m.rows {
		if m.way.BuildSide == 1-side {
			continue
		}
		if err := m.rows[side].open(ctx, side, m.listed[side]); err != nil {
			return err
		}
	}
	if m.way.BuildSide >= 0 {
		m.waiting, err = newLists(ctx, "waiting")
	} else if len(m.way.WatermarkKeys) > 0 {
		err = m.eventTime.start(ctx)
	}
	return err
}

func (m *streamJoin) Inlet(p flow.Port) any { return &streamJoinInput{m, int(p)} }

// streamJoinInput takes the rows of one side.
type streamJoinInput struct {
	*streamJoin
	side int
}

func (in *streamJoinInput) Receive(b *flow.Batch[rowenc.Encoded]) error {
	m := in.streamJoin
	m.Metrics.RecordsIn.Add(int64(len(b.Values)))
	m.hashes = m.hashes[:0]
	for i, h := range operator.HashesOf(b, m.hash, m.hashes) {
		if err := m.take(in.side, h, b.Values[i].Key, b.Values[i].Row); err != nil {
			return err
		}
	}
	return m.send(m.build.take())
}

// take takes a row, or one that is taken back.
func (m *streamJoin) take(side int, h flow.Hash, key, marked string) error {
	row, n := signed(marked)
	switch {
	case m.way.BuildSide == side:
		m.rows[side].put(h, key, row, n)
		return nil
	case m.way.BuildSide >= 0 && !m.ended:
		m.waiting.Append(h, key, marked)
		return nil
	case m.way.BuildSide >= 0:
		return m.pairs(side, h, key, row, n)
	case m.timers != nil:
		at := closed(key[1:], m.keys, m.way.WatermarkKeys)
		if at <= m.now {
			m.Metrics.Late.Add(1)
			return nil
		}
		m.timers.Add(h, key, struct{}{}, at)
	}
	if m.kind == logical.Inner { // Nothing depends on whether there is a partner at all.
		m.rows[side].put(h, key, row, n)
		return m.pairs(side, h, key, row, n)
	}
	before := m.rows[side].has(h, key)
	m.rows[side].put(h, key, row, n)
	after := m.rows[side].has(h, key)
	if !before && after { // the other side has a partner
		if err := m.met(1-side, h, key, true); err != nil {
			return err
		}
	}
	if err := m.pairs(side, h, key, row, n); err != nil {
		return err
	}
	if before && !after {
		return m.met(1-side, h, key, false)
	}
	return nil
}

// alone reports whether a row of a side is part of the result where it has no partner.
func (m *streamJoin) alone(side int) bool { return comesAlone(m.kind, side, false) }

// pairs sends what a row brings with those that are there of the other side.
func (m *streamJoin) pairs(side int, h flow.Hash, key, row string, n int64) (err error) {
	once := m.kind == logical.Semi || m.kind == logical.Anti
	if once && side == 1 {
		return nil // only the first partner and the last one matter
	}
	found := false
	m.rows[1-side].each(h, key, func(other string, times int64) bool {
		if m.is != nil {
			var is bool
			if is, err = m.meets(side, row, other); err != nil || !is {
				return err == nil
			}
		}
		if found = true; once {
			return false
		}
		pair := [2]string{other, other}
		pair[side] = row
		err = m.pair(pair, n*times)
		return err == nil
	})
	if err != nil || found && m.kind != logical.Semi || !found && (m.timers != nil || !m.alone(side)) {
		return err
	}
	pair := [2]string{}
	pair[side] = row
	return m.pair(pair, n)
}

// meets reports whether two rows meet the condition of the join.
func (m *streamJoin) meets(side int, row, other string) (bool, error) {
	pair := [2]string{other, other}
	pair[side] = row
	m.tried.Read(pair[0], 0, m.widths[0])
	m.tried.Read(pair[1], m.widths[0], m.widths[1])
	m.tried.Rows++
	c := m.tried.Lend()
	v, err := m.is(&c, nil)
	return err == nil && v.Bools[0] && !v.Null(0), err
}

// met has the rows of a side follow that there is a partner of theirs, or none any more.
func (m *streamJoin) met(side int, h flow.Hash, key string, is bool) error {
	sign := int64(1)
	switch {
	case m.kind == logical.Semi && side == 0:
		if !is {
			sign = -1
		}
	case m.alone(side) && m.timers == nil:
		if is {
			sign = -1
		}
	default:
		return nil
	}
	return m.each(side, h, key, sign)
}

// each sends the rows of a side without partners.
func (m *streamJoin) each(side int, h flow.Hash, key string, sign int64) (err error) {
	m.rows[side].each(h, key, func(row string, times int64) bool {
		pair := [2]string{}
		pair[side] = row
		err = m.pair(pair, sign*times)
		return err == nil
	})
	return err
}

// pair adds a row to the result n times, or takes it back -n times. A side that is "" has no partner there.
func (m *streamJoin) pair(of [2]string, n int64) error {
	b := m.build
	for range max(n, -n) {
		at := 0
		for side, row := range of {
			width := m.widths[side]
			switch {
			case side == 1 && (m.kind == logical.Semi || m.kind == logical.Anti):
			case row == "" && width > 0:
				b.Nulls(at, width)
			default:
				b.Read(row, at, width)
			}
			at += width
		}
		if b.end(n < 0); b.Rows == eval.RowsPerChunk {
			if err := m.send(b.take()); err != nil {
				return err
			}
		}
	}
	return nil
}

// Watermark forgets the keys that are complete. While rows wait, so does event time.
func (m *streamJoin) Watermark(t flow.Time) (flow.Time, error) {
	m.now = max(m.now, t)
	if m.way.BuildSide >= 0 && !m.ended {
		return flow.MinTime, nil
	}
	if m.timers == nil {
		return t, nil
	}
	for {
		h, key, _, _, due := m.timers.Pop(t)
		if !due {
			return t, m.send(m.build.take())
		}
		for side := range m.rows {
			if m.alone(side) && !m.rows[1-side].has(h, key) {
				if err := m.each(side, h, key, 1); err != nil {
					return t, err
				}
			}
		}
		m.rows[0].forget(h, key)
		m.rows[1].forget(h, key)
	}
}

// EndInput sends the rows that have waited for the side that has an end.
func (m *streamJoin) EndInput(p flow.Port) error {
	if m.way.BuildSide != int(p) {
		return nil
	}
	m.ended = true
	err := m.waiting.Take(func(h flow.Hash, key string, rows []string) error {
		for _, marked := range rows {
			row, n := signed(marked)
			if err := m.pairs(1-m.way.BuildSide, h, key, row, n); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		err = m.send(m.build.take())
	}
	if err != nil || m.now == flow.MinTime {
		return err
	}
	return m.Task.Advance(m, m.now)
}
