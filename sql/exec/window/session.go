package window

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

// sessionWindow buffers the rows of open session windows. It emits a session when the watermark passes its end.
type sessionWindow struct {
	base.Operator[table.Chunk]
	node   *logical.SessionWindow
	types  []table.Type
	output *base.ChangeBuilder

	base.EventTime
	open   *state.Cells[string, struct{}, []session]
	hashes []flow.Hash
}

// session is an open session window of a partition. Its fields are part of the checkpoint format.
type session struct {
	First, Last int64  // the earliest and the latest event time
	Rows        []byte // encoded and concatenated
}

func (s *sessionWindow) Open(ctx *operator.Context) (err error) {
	if err := s.Operator.Open(ctx); err != nil {
		return err
	}
	s.open, err = state.NewCells[string, struct{}, []session](ctx.State, state.Descriptor{Operator: ctx.Operator, Name: "open"})
	if err != nil {
		return err
	}
	return s.EventTime.OpenEventTime(ctx)
}

func (s *sessionWindow) Inlet(flow.Port) any { return s }

func (s *sessionWindow) Receive(b *flow.Batch[rowenc.Encoded]) error {
	s.Metrics.RecordsIn.Add(int64(len(b.Values)))
	s.hashes = s.hashes[:0]
	for i, h := range operator.HashesOf(b, base.HashRecords, s.hashes) {
		p := &b.Values[i] // the planner rejects an input with retractions
		at, ok := rowenc.IntegerIn(p.Row, s.types, s.node.Column)
		if !ok {
			return nullTimeError(s.node.Place)
		}
		s.add(h, p.Key, p.Row, at)
	}
	return nil
}

// lastTime returns the last instant of a session.
func (s *sessionWindow) lastTime(current *session) flow.Time {
	return flow.Time(current.Last + s.node.Gap - 1)
}

// add adds a row to its session, which may merge two sessions. Each session has a timer at or before its end.
func (s *sessionWindow) add(h flow.Hash, key, row string, at int64) {
	open, _ := s.open.Ref(h, key, struct{}{})
	current := session{First: at, Last: at}
	rest := (*open)[:0]
	for _, other := range *open {
		if at-s.node.Gap >= other.Last || at+s.node.Gap <= other.First {
			rest = append(rest, other)
			continue
		}
		if len(other.Rows) > len(current.Rows) {
			other.Rows, current.Rows = current.Rows, other.Rows
		}
		current.First = min(current.First, other.First)
		current.Last = max(current.Last, other.Last)
		current.Rows = append(current.Rows, other.Rows...)
	}
	if current.Rows == nil {
		if s.lastTime(&current) <= s.CurrentWatermark {
			s.DropLate(1, s.lastTime(&current))
			if len(rest) == 0 {
				s.open.Delete(h, key, struct{}{})
			}
			return
		}
		s.Timers.Add(h, key, struct{}{}, s.lastTime(&current))
	}
	current.Rows = append(current.Rows, row...)
	*open = append(rest, current)
}

// Watermark emits the sessions that have ended.
func (s *sessionWindow) Watermark(t flow.Time) (flow.Time, error) {
	s.CurrentWatermark = max(s.CurrentWatermark, t)
	for {
		h, key, _, _, due := s.Timers.Pop(t)
		if !due {
			return t, s.Send(s.output.Take())
		}
		open := s.open.Find(h, key, struct{}{})
		if open == nil {
			continue
		}
		var rest []session
		for _, current := range *open {
			if s.lastTime(&current) > t {
				rest = append(rest, current)
			} else if err := s.emit(&current); err != nil {
				return t, err
			}
		}
		if len(rest) == 0 {
			s.open.Delete(h, key, struct{}{})
			continue
		}
		s.open.Put(h, key, struct{}{}, rest)
		for i := range rest {
			s.Timers.Add(h, key, struct{}{}, s.lastTime(&rest[i]))
		}
	}
}

func (s *sessionWindow) emit(current *session) error {
	width := len(s.types)
	for rows := string(current.Rows); rows != ""; {
		rows = s.output.Read(rows, 0, width)
		for i, at := range [...]int64{current.First, current.Last + s.node.Gap, current.Last + s.node.Gap - 1000} {
			v := &s.output.Columns[width+i]
			v.Integers = append(v.Integers, at)
		}
		s.output.EndRow(false)
		if s.output.Rows == eval.RowsPerChunk {
			if err := s.Send(s.output.Take()); err != nil {
				return err
			}
		}
	}
	return nil
}
