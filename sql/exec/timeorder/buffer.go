package timeorder

import (
	"encoding/binary"
	"strings"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
)

// An entry of the buffer has the layout of [sortkey.FinishEntry]. Its sort key is followed by the number of its peers that
// arrived before it.

// arrivalBytes is the size of that number.
const arrivalBytes = 8

// bufferAll stores the rows of a batch that are not late.
func (s *sequencer) bufferAll(records []rowenc.Encoded, hashes []flow.Hash) error {
	for i := range records {
		s.sortValues.ReadSome(records[i].Row, s.sortColumns)
		s.sortValues.Rows++
	}
	values := s.sortValues.Lend()
	for i, in := range records {
		time, ok := s.timeOf(in.Row)
		if !ok {
			return parse.Errorf(s.spec.Place, "", "a row cannot be ordered, because its time is NULL").
				Instead("filter out such rows first, with WHERE … IS NOT NULL")
		}
		if time.Plus(s.lag) <= s.CurrentWatermark {
			s.DropLate(1, time.Plus(s.lag))
			continue
		}
		s.scratch = sortkey.Append(s.scratch[:0], s.order, &values, i)
		s.insert(hashes[i], in, time)
	}
	return nil
}

// insert buffers a row whose sort key is in s.scratch.
func (s *sequencer) insert(h flow.Hash, in rowenc.Encoded, time flow.Time) {
	rows := s.buffer.Of(h, in.Key)
	sortKey := rowenc.Lent(s.scratch)
	peers := int64(0)
	if c := rows.Seek(sortKey); c.Valid() && strings.HasPrefix(c.Value(), sortKey) {
		peers = rows.Rank(rowenc.Lent(append(s.scratch, 0xff))) - rows.Rank(sortKey)
	} else if first, ok := rows.Select(0); !ok || sortKey < first {
		s.Timers.Add(h, in.Key, struct{}{}, time)
	}
	s.scratch = sortkey.FinishEntry(binary.BigEndian.AppendUint64(s.scratch, uint64(peers)), len(sortKey)+arrivalBytes, in.Row)
	rows.Add(rowenc.Lent(s.scratch), 1)
}

// timeOf returns the time of a row, which is 0 if the operator needs none. ok is false for NULL.
func (s *sequencer) timeOf(row string) (_ flow.Time, ok bool) {
	if s.spec.Order == logical.NoTimeOrder && !s.spec.NeedsTime {
		return 0, true
	}
	time, ok := rowenc.IntegerIn(row, s.sortValues.Types, s.spec.Keys[0].Column)
	return flow.Time(time), ok
}

// release passes the buffered rows of a partition up to a time to the processor. After about a chunk of rows it reports
// that there are more, for which it leaves a timer.
func (s *sequencer) release(h flow.Hash, key string, complete flow.Time) (more bool, err error) {
	s.load(h, key)
	rows, released := s.buffer.Of(h, key), 0
	c := rows.Seek("")
	for ; c.Valid(); released += len(s.peers) {
		sortKey, row := sortkey.SplitEntry(c.Value())
		time, _ := s.timeOf(row)
		if time > complete || released >= eval.RowsPerChunk {
			s.Timers.Add(h, key, struct{}{}, time)
			more = time <= complete
			complete = min(complete, time-1)
			break
		}
		for s.peers = s.peers[:0]; c.Valid() && strings.HasPrefix(c.Value(), sortKey[:len(sortKey)-arrivalBytes]); c.Next() {
			_, row := sortkey.SplitEntry(c.Value())
			s.peers = append(s.peers, s.output.Retain(row))
		}
		if err := s.addPeers(time); err != nil {
			return false, err
		}
	}
	if released > 0 {
		s.expiry.Touch(h, key, base.WholeKey)
		if c.Valid() {
			s.scratch = append(s.scratch[:0], c.Value()...)
			rows.DeleteBefore(rowenc.Lent(s.scratch))
		} else {
			rows.DeleteFrom("") // Unlike Clear, it keeps the page for the next partition.
		}
	}
	return more, s.advance(h, key, complete)
}
