package join

import (
	"cmp"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/state/rows"
	"github.com/weirflow/weir/table"
)

// streamJoin is a hash join of which at least one input is unbounded. It has three strategies:
//
//   - Regular join. Both sides are stored until they expire. An unmatched row is emitted at once, and retracted when
//     its first match arrives.
//   - Window join. Matches are emitted as they arrive. When the watermark completes a key, its unmatched rows are
//     emitted and its state is deleted.
//   - Lookup join. Only the build side is stored. If it is bounded, probe rows are buffered until it has ended.
type streamJoin struct {
	joinCore
	strategy logical.JoinStrategy
	inputs   [2]joinInput
	keyTypes []table.Type

	sides    [2]*joinSide // nil for a side that is not stored
	buffered base.Lists   // probe rows
	built    bool         // probe rows need not wait
	batch    keyedBatch

	expiry   [2]*base.Expiry
	mode     joinMode
	rejected uint16 // counts the candidates that have not matched, and wraps around

	retractsLookups bool
	lookups         *rows.Cursor // nil unless retractsLookups; see stream_lookups.go
	prefix          []byte
}

// joinMode says why a row is joined with the other side.
type joinMode uint8

const (
	processing joinMode = iota // an input row changes the state and the output
	replaying                  // a stored row changes only the output
	expiring                   // an expired row changes only the state
)

func newStreamJoin(j *logical.Join, strategy logical.JoinStrategy, inputs [2]joinInput) *streamJoin {
	s := &streamJoin{joinCore: newJoinCore(j, j.Residual), strategy: strategy, inputs: inputs, built: strategy.Lookup,
		retractsLookups: j.RetractsLookups}
	for _, k := range j.LeftKeys {
		s.keyTypes = append(s.keyTypes, k.Type())
	}
	return s
}

// stores reports whether the join stores the rows of a side.
func (s *streamJoin) stores(side int) bool {
	return s.strategy.BuildSide != 1-side || s.retractsLookups
}

// states returns the states of the join.
func (s *streamJoin) states() (states []graph.State) {
	strategy := s.strategy
	for side := range s.sides {
		if s.stores(side) {
			states = append(append(states, opgraph.RowsState(inputState(side))), s.formerStates(side)...)
		}
		if s.HasTTL() {
			states = append(states, base.EntryExpiryStates(side)...)
		}
	}
	if s.retractsLookups {
		states = append(states, opgraph.RowsState(matchesState))
	}
	if strategy.BuildSide >= 0 {
		return append(states, opgraph.ValueState("waiting", "[]string"))
	}
	if len(strategy.WatermarkKeys) > 0 {
		states = append(states, opgraph.TimerState)
	}
	return states
}

func (s *streamJoin) Open(ctx *operator.Context) (err error) {
	if err := s.Operator.Open(ctx); err != nil {
		return err
	}
	if s.retractsLookups {
		matches, err := rows.Open(ctx.State, state.Descriptor{Operator: ctx.Operator, Name: matchesState})
		if err != nil {
			return err
		}
		s.lookups = matches.Cursor()
	}
	for side := range s.sides {
		if err := s.openSide(ctx, side); err != nil {
			return err
		}
	}
	s.ExportRows(s.export)
	if s.strategy.BuildSide >= 0 {
		s.buffered, err = base.OpenLists(ctx, "waiting")
	} else if len(s.strategy.WatermarkKeys) > 0 {
		err = s.EventTime.OpenEventTime(ctx)
	}
	return err
}

func (s *streamJoin) openSide(ctx *operator.Context, side int) (err error) {
	if !s.stores(side) {
		return nil
	}
	input := s.inputs[side]
	if s.HasTTL() && !input.distinct { // Equal rows expire together, so they must share an entry.
		input.appendOnly = false
	}
	s.sides[side], err = openSide(ctx, side, input)
	if err != nil {
		return err
	}
	s.prefetched = append(s.prefetched, s.sides[side].Table)
	if err := s.migrate(ctx, side); err != nil {
		return err
	}
	s.expiry[side], err = s.OpenEntryExpiry(s, side, expiringSide{s, side}, s.sides[side].orderOf)
	return err
}

func (s *streamJoin) Inlet(p flow.Port) any { return &streamJoinInlet{&s.joinCore, int(p), s} }

func (s *streamJoin) windowed() bool { return s.Timers != nil }

func (s *streamJoin) process(side int, h flow.Hash, key, change string) error {
	row, n := rowenc.CutSign(change)
	k := rows.Key{Hash: h, Key: key}
	switch {
	case s.strategy.BuildSide == side:
		_, err := s.store(side, k, row, n)
		return err
	case s.retractsLookups:
		return s.lookUp(k, row, n)
	case s.strategy.BuildSide >= 0 && !s.built:
		s.buffered.Append(h, key, change)
		return nil
	case s.strategy.BuildSide >= 0:
		return s.join(side, k, row, n, rows.Counts{})
	case s.windowed():
		if !s.enterWindow(k, 1) {
			return nil
		}
	case s.HasTTL() && n < 0 && !(s.sides[side].find(k, row) && s.sides[side].own.Counts()[copiesCount] > 0):
		return nil // The row has expired.
	}
	return s.apply(side, k, row, n)
}

// enterWindow sets the timer that closes a key. If the key is already closed, it counts n late rows and returns false.
func (s *streamJoin) enterWindow(k rows.Key, n int) bool {
	at := base.ClosingWatermark(k.Key[1:], s.keyTypes, s.strategy.WatermarkKeys)
	if at <= s.CurrentWatermark {
		s.DropLate(int64(n), at)
		return false
	}
	s.Timers.Add(k.Hash, k.Key, struct{}{}, at)
	return true
}

// dependsOnKey reports whether the output for the rows of a side changes when the other side gains or loses their key.
func (s *streamJoin) dependsOnKey(side int) bool {
	return s.firstMatchEffect(side) != 0 && !s.countsPairs(side)
}

// apply inserts n copies of a row into a join that stores both sides, or deletes -n copies.
func (s *streamJoin) apply(side int, k rows.Key, row string, n int64) error {
	own := s.sides[side]
	byKey := s.dependsOnKey(1 - side)
	first := byKey && !own.Has(k)
	counts, err := s.store(side, k, row, n)
	if err == nil && first {
		err = s.changeMatches(1-side, k, 1)
	}
	if err == nil {
		err = s.join(side, k, row, n, counts)
	}
	if err == nil && byKey && counts[copiesCount] == 0 && !own.Has(k) {
		err = s.changeMatches(1-side, k, -1)
	}
	return err
}

// store applies a change to the rows of a side, and returns the counts of the row's entry.
func (s *streamJoin) store(side int, k rows.Key, row string, n int64) (rows.Counts, error) {
	if s.HasTTL() {
		return s.storeExpiring(side, k, row, n), nil
	}
	counts := s.sides[side].add(k, row, n)
	if n < 0 && counts[copiesCount] < 0 {
		return counts, s.unmatched(side)
	}
	return counts, nil
}

// unmatched handles a retraction that has found no row. The source is not to blame if the row could not be read.
func (s *streamJoin) unmatched(side int) error { return cmp.Or(s.State.Err(), s.Unmatched(side)) }

// firstMatchEffect returns 1 if a row of a side is inserted into the result on its own when it gets its first match, -1
// if it is retracted, and 0 otherwise. Losing the last match has the opposite effect.
func (s *streamJoin) firstMatchEffect(side int) int64 {
	switch {
	case s.kind == logical.Semi && side == 0:
		return 1
	case s.preserved(side) && !s.windowed():
		return -1
	}
	return 0
}

// emitsPairs reports whether matching pairs are emitted.
func (s *streamJoin) emitsPairs() bool { return !s.filtering() && s.mode != expiring }

// join emits the result for n copies of a row and the stored rows of the other side. If the row is stored, its side is at
// its entry, which has the given counts.
func (s *streamJoin) join(side int, k rows.Key, row string, n int64, stored rows.Counts) error {
	if s.filtering() && side == 1 && !s.countsPairs(0) {
		return nil // see firstMatchEffect
	}
	matches, err := s.probe(side, k, row, n)
	if err != nil {
		return err
	}
	counts := stored
	if s.countsPairs(side) && s.mode != replaying {
		counts[pairsCount] += n * matches
	}
	matched := n // copies
	if matches == 0 {
		matched = s.takeOrphans(&counts, n)
	}
	if counts != stored && counts[copiesCount] != 0 {
		s.sides[side].own.SetCounts(counts)
	}
	switch effect := s.firstMatchEffect(side); {
	case effect == 0 || s.mode == expiring:
		return nil
	case effect > 0:
		return s.emit(side, row, noRow, matched)
	}
	return s.emit(side, row, noRow, n-matched)
}

// probe joins n copies of a row with the stored rows that have its key. The number of matches is exact if the pairs of
// the row's side are counted, and otherwise 0 or 1.
func (s *streamJoin) probe(side int, k rows.Key, row string, n int64) (matches int64, err error) {
	c := s.sides[1-side].probe
	for ok := c.Seek(k, ""); ok && err == nil; ok = c.Next() {
		if s.residual == nil && !s.emitsPairs() {
			return 1, nil
		}
		other := c.Row()
		copies := c.Counts()[copiesCount]
		var match bool
		match, err = s.matches(side, row, other, n*copies)
		if !match {
			s.rejected++
			if s.rejected == 0 && err == nil { // There may be many pairs of which none is emitted.
				err = s.Task.Context().Err()
			}
			continue
		}
		matches += copies
		if !s.countsPairs(side) {
			matches = 1
		}
		switch {
		case s.countsPairs(1-side) && s.mode != replaying:
			err = s.joinCounted(side, row, c, other, n*copies)
		case s.emitsPairs():
			err = s.emit(side, row, other, n*copies)
		case !s.countsPairs(side):
			return matches, nil
		}
	}
	return matches, err
}

// Watermark closes the complete keys of a window join. It holds the watermark back while probe rows are buffered.
func (s *streamJoin) Watermark(t flow.Time) (flow.Time, error) {
	s.CurrentWatermark = max(s.CurrentWatermark, t)
	switch {
	case s.strategy.BuildSide >= 0 && !s.built:
		return flow.MinTime, nil
	case !s.windowed():
		return t, nil
	}
	return t, s.fireTimers(t, s.closeKey)
}

func (s *streamJoin) closeKey(h flow.Hash, key string, _ flow.Time) error {
	k := rows.Key{Hash: h, Key: key}
	for side := range s.sides {
		if s.preserved(side) {
			if err := s.emitUnmatched(side, k); err != nil {
				return err
			}
		}
	}
	s.sides[0].Clear(k)
	s.sides[1].Clear(k)
	return nil
}

// EndInput joins the buffered probe rows when the build side has ended.
func (s *streamJoin) EndInput(p flow.Port) error {
	if s.strategy.BuildSide != int(p) {
		return nil
	}
	s.built = true
	err := s.buffered.Take(func(h flow.Hash, key string, changes []string) error {
		for _, change := range changes {
			row, n := rowenc.CutSign(change)
			if err := s.join(1-s.strategy.BuildSide, rows.Key{Hash: h, Key: key}, row, n, rows.Counts{}); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		err = s.flush()
	}
	if err != nil || s.CurrentWatermark == flow.MinTime {
		return err
	}
	return s.Task.Advance(s, s.CurrentWatermark)
}

var _ base.Replayer = (*streamJoin)(nil)

// Replay emits the current result of a regular join again, as insertions.
func (s *streamJoin) Replay() error {
	s.mode = replaying
	defer func() { s.mode = processing }()
	err := s.scan(0, func(c *rows.Cursor, counts rows.Counts) error {
		return s.join(0, c.Key(), c.Row(), counts[copiesCount], counts)
	})
	if err == nil && s.preserved(1) {
		err = s.scan(1, func(c *rows.Cursor, counts rows.Counts) error {
			if s.hasMatch(1, c.Key(), counts) {
				return nil
			}
			return s.emit(1, c.Row(), noRow, counts[copiesCount]-counts[orphansCount])
		})
	}
	if err != nil {
		return err
	}
	return s.flush()
}

// scan calls f for each entry of a side.
func (s *streamJoin) scan(side int, f func(*rows.Cursor, rows.Counts) error) (err error) {
	c := s.sides[side].own
	visited := 0
	for ok := c.Scan(0); ok && err == nil; ok = c.Next() {
		err = f(c, c.Counts())
		visited++
		if visited%1024 == 0 {
			s.State.Step() // stay within the memory budget
		}
	}
	return err
}
