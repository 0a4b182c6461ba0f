package exec

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/eval"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/parse"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// sessions has the rows of sessions that have not ended, and sends them when event time tells that they have: at the latest at the end of the input.
type sessions struct {
	step[table.Chunk]
	of    *logical.SessionWindow
	hash  operator.HashFunc[rowenc.Encoded]
	types []table.Type
	build *changes

	eventTime
	open   *state.Cells[string, struct{}, []session]
	hashes []flow.Hash
}

// session is some rows of a partition.
type session struct {
	First, Last int64  // times of rows
	Rows        []byte // packed, one behind the other
}

func (s *sessions) Open(ctx *operator.Context) (err error) {
	if err := s.step.Open(ctx); err != nil {
		return err
	}
	if s.open, err = state.NewCells[string, struct{}, []session](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "open"}); err != nil {
		return err
	}
	return s.eventTime.start(ctx)
}

func (s *sessions) Inlet(flow.Port) any { return s }

func (s *sessions) Receive(b *flow.Batch[rowenc.Encoded]) error {
	s.Metrics.RecordsIn.Add(int64(len(b.Values)))
	s.hashes = s.hashes[:0]
	for i, h := range operator.HashesOf(b, s.hash, s.hashes) {
		p := &b.Values[i] // None is taken back: the plan refuses that.
		at, ok := rowenc.IntegerIn(p.Row, s.types, s.of.Column)
		if !ok {
			return parse.Errorf(s.of.Place, "", "the time of a row is NULL, which is in no session").Instead("leave such rows out: TABLE (SELECT … WHERE … IS NOT NULL)")
		}
		s.add(h, p.Key, p.Row, at)
	}
	return nil
}

// ends is the last moment of a session.
func (s *sessions) ends(one *session) flow.Time { return flow.Time(one.Last + s.of.Gap - 1) }

// add puts a row into its session, which may join two that there were. Each session has a timer at its end or before it.
func (s *sessions) add(h flow.Hash, key, row string, at int64) {
	open, _ := s.open.Ref(h, key, struct{}{})
	one, rest := session{First: at, Last: at}, (*open)[:0]
	for _, other := range *open {
		if at-s.of.Gap >= other.Last || at+s.of.Gap <= other.First {
			rest = append(rest, other)
			continue
		}
		if len(other.Rows) > len(one.Rows) {
			other.Rows, one.Rows = one.Rows, other.Rows
		}
		one.First, one.Last, one.Rows = min(one.First, other.First), max(one.Last, other.Last), append(one.Rows, other.Rows...)
	}
	if one.Rows == nil {
		if s.ends(&one) <= s.now {
			if s.Metrics.Late.Add(1); len(rest) == 0 {
				s.open.Delete(h, key, struct{}{})
			}
			return
		}
		s.timers.Add(h, key, struct{}{}, s.ends(&one))
	}
	one.Rows = append(one.Rows, row...)
	*open = append(rest, one)
}

// Watermark sends the sessions that have ended.
func (s *sessions) Watermark(t flow.Time) (flow.Time, error) {
	s.now = max(s.now, t)
	for {
		h, key, _, _, due := s.timers.Pop(t)
		if !due {
			return t, s.send(s.build.take())
		}
		open := s.open.Find(h, key, struct{}{})
		if open == nil {
			continue
		}
		var rest []session
		for _, one := range *open {
			if s.ends(&one) > t {
				rest = append(rest, one)
			} else if err := s.end(&one); err != nil {
				return t, err
			}
		}
		if len(rest) == 0 {
			s.open.Delete(h, key, struct{}{})
			continue
		}
		s.open.Put(h, key, struct{}{}, rest)
		for i := range rest {
			s.timers.Add(h, key, struct{}{}, s.ends(&rest[i]))
		}
	}
}

func (s *sessions) end(one *session) error {
	width := len(s.types)
	for rows := string(one.Rows); rows != ""; {
		rows = s.build.Read(rows, 0, width)
		for i, at := range [...]int64{one.First, one.Last + s.of.Gap, one.Last + s.of.Gap - 1000} {
			v := &s.build.Columns[width+i]
			v.Integers = append(v.Integers, at)
		}
		if s.build.end(false); s.build.Rows == eval.RowsPerChunk {
			if err := s.send(s.build.take()); err != nil {
				return err
			}
		}
	}
	return nil
}
