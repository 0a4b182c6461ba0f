package join

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/opgraph"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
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
	strategy   logical.JoinStrategy
	appendOnly [2]bool // selects a logSide
	keyTypes   []table.Type

	sides    [2]joinSide // nil for the probe side of a lookup join
	buffered base.Lists  // probe rows
	built    bool        // probe rows need not wait

	pairs   [2]*ordered.Multisets // nil unless countsPairs; see stream_matches.go
	orphans [2]*ordered.Multisets // nil without a TTL; see stream_ttl.go
	expiry  [2]*base.Expiry
	mode    joinMode

	retractsLookups bool
	lookups         *ordered.Multisets // nil unless retractsLookups; see stream_lookups.go
	found           []lookupMatch
	entry           []byte

	// The row that is being probed. The callback is created once, because a closure per row would be allocated.
	probe struct {
		side     int
		hash     flow.Hash
		key, row string
		count    int64
		matches  int64  // at least 1 if there are any, and exact if pairs are counted
		rejected uint16 // counts the candidates that have not matched, and wraps around
		err      error
		visit    rowVisitor
	}
}

// joinMode says why a row is joined with the other side.
type joinMode uint8

const (
	processing joinMode = iota // an input row changes the state and the output
	replaying                  // a stored row changes only the output
	expiring                   // an expired row changes only the state
)

func newStreamJoin(j *logical.Join, strategy logical.JoinStrategy, appendOnly [2]bool) *streamJoin {
	s := &streamJoin{joinCore: newJoinCore(j, j.Residual), strategy: strategy, appendOnly: appendOnly, built: strategy.Lookup,
		retractsLookups: j.RetractsLookups}
	for _, k := range j.LeftKeys {
		s.keyTypes = append(s.keyTypes, k.Type())
	}
	s.probe.visit = s.joinCandidate
	return s
}

// states returns the states of the join.
func (s *streamJoin) states() (states []graph.State) {
	strategy := s.strategy
	for side, name := range sideNames {
		if strategy.BuildSide != 1-side {
			states = append(states, sideStates(side, s.appendOnly[side])...)
		}
		if s.countsPairs(side) {
			states = append(states, ordered.States(name+" pairs")...)
		}
		if s.HasTTL() && s.appendOnly[side] {
			states = append(states, sideStates(side, false)...)
		}
		if s.HasTTL() && emitsRowsAlone(s.kind, side) {
			states = append(states, ordered.States(name+" orphans")...)
		}
	}
	if s.retractsLookups {
		states = append(states, ordered.States(lookupsState)...)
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
	for side := range s.sides {
		if s.strategy.BuildSide == 1-side {
			continue
		}
		s.sides[side], err = openSide(ctx, side, s.appendOnly[side])
		if err == nil && s.countsPairs(side) {
			s.pairs[side], err = ordered.Open(ctx.State, ctx.Operator, sideNames[side]+" pairs")
		}
		if err == nil && s.HasTTL() {
			err = s.openTTL(ctx, side)
		}
		if err != nil {
			return err
		}
	}
	if s.retractsLookups {
		if s.lookups, err = ordered.Open(ctx.State, ctx.Operator, lookupsState); err != nil {
			return err
		}
	}
	if s.strategy.BuildSide >= 0 {
		s.buffered, err = base.OpenLists(ctx, "waiting")
	} else if len(s.strategy.WatermarkKeys) > 0 {
		err = s.EventTime.OpenEventTime(ctx)
	}
	return err
}

func (s *streamJoin) Inlet(p flow.Port) any { return &streamJoinInlet{&s.joinCore, int(p), s} }

func (s *streamJoin) windowed() bool { return s.Timers != nil }

func (s *streamJoin) prefetch(hashes []flow.Hash) {
	for _, side := range s.sides {
		if side != nil {
			side.prefetch(hashes)
		}
	}
}

func (s *streamJoin) process(side int, h flow.Hash, key, change string) error {
	row, n := rowenc.CutSign(change)
	switch {
	case s.strategy.BuildSide == side:
		return s.store(side, h, key, row, n)
	case s.retractsLookups:
		return s.lookUp(h, key, row, n)
	case s.strategy.BuildSide >= 0 && !s.built:
		s.buffered.Append(h, key, change)
		return nil
	case s.strategy.BuildSide >= 0:
		return s.join(side, h, key, row, n)
	case s.windowed():
		at := base.ClosingWatermark(key[1:], s.keyTypes, s.strategy.WatermarkKeys)
		if at <= s.CurrentWatermark {
			s.DropLate(1, at)
			return nil
		}
		s.Timers.Add(h, key, struct{}{}, at)
	case s.HasTTL() && !(expiringSide{s, side}).admit(h, key, row, n):
		return nil
	}
	return s.apply(side, h, key, row, n)
}

// apply inserts n copies of a row into a join that stores both sides, or deletes -n copies.
func (s *streamJoin) apply(side int, h flow.Hash, key, row string, n int64) error {
	own, other := s.sides[side], s.sides[1-side]
	if s.firstMatchEffect(1-side) == 0 || s.pairs[1-side] != nil {
		if err := s.store(side, h, key, row, n); err != nil {
			return err
		}
		return s.join(side, h, key, row, n)
	}
	before := own.has(h, key)
	if err := s.store(side, h, key, row, n); err != nil {
		return err
	}
	after := own.has(h, key)
	if !before && after && other.has(h, key) {
		if err := s.changeMatches(1-side, h, key, 1); err != nil {
			return err
		}
	}
	if err := s.join(side, h, key, row, n); err != nil || after || !before || !other.has(h, key) {
		return err
	}
	return s.changeMatches(1-side, h, key, -1)
}

// store applies a change to the rows of a side.
func (s *streamJoin) store(side int, h flow.Hash, key, row string, n int64) error {
	if s.sides[side].add(h, key, row, n) {
		return nil
	}
	return s.Unmatched(side)
}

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

// join emits the result for n copies of a row and the stored rows of the other side.
func (s *streamJoin) join(side int, h flow.Hash, key, row string, n int64) error {
	if s.filtering() && side == 1 && s.pairs[0] == nil {
		return nil // see firstMatchEffect
	}
	p := &s.probe
	p.side = side
	p.hash = h
	p.key = key
	p.row = row
	p.count = n
	p.matches = 0
	s.sides[1-side].each(h, key, p.visit)
	p.key, p.row = "", ""
	if p.err != nil {
		return p.err
	}
	if s.pairs[side] != nil && s.mode != replaying {
		addTo(s.pairs[side], h, key, row, n*p.matches)
	}
	matched := n // copies
	if p.matches == 0 {
		matched = s.takeOrphans(side, h, key, row, n)
	}
	switch effect := s.firstMatchEffect(side); {
	case effect == 0 || s.mode == expiring:
		return nil
	case effect > 0:
		return s.emit(side, row, noRow, matched)
	}
	return s.emit(side, row, noRow, n-matched)
}

// joinCandidate joins the probed row with a stored row that has the same key.
func (s *streamJoin) joinCandidate(other string, count int64) (more bool) {
	p := &s.probe
	var match bool
	if match, p.err = s.matches(p.side, p.row, other, p.count*count); !match {
		p.rejected++
		if p.rejected == 0 && p.err == nil { // There may be many pairs of which none is emitted.
			p.err = s.Task.Context().Err()
		}
		return p.err == nil
	}
	if s.pairs[p.side] != nil {
		p.matches += count
	} else {
		p.matches = 1
	}
	switch {
	case s.pairs[1-p.side] != nil && s.mode != replaying:
		p.err = s.joinCounted(other, count)
	case s.filtering() || s.mode == expiring:
		return s.pairs[p.side] != nil
	default:
		p.err = s.emitPair(other, count)
	}
	return p.err == nil
}

// emitPair emits the probed row with the copies of a matching row, if the result has pairs.
func (s *streamJoin) emitPair(other string, copies int64) error {
	if s.filtering() || s.mode == expiring {
		return nil
	}
	p := &s.probe
	return s.emit(p.side, p.row, s.sides[1-p.side].retain(s.output, other), p.count*copies)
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

func (s *streamJoin) closeKey(h flow.Hash, key string) error {
	for side := range s.sides {
		if s.preserved(side) {
			if err := s.emitUnmatched(side, h, key); err != nil {
				return err
			}
		}
	}
	for side, rows := range s.sides {
		rows.clear(h, key)
		if s.pairs[side] != nil {
			pairs := s.pairs[side].Of(h, key)
			pairs.Clear()
		}
	}
	return nil
}

// EndInput joins the buffered probe rows when the build side has ended.
func (s *streamJoin) EndInput(p flow.Port) error {
	if s.strategy.BuildSide != int(p) {
		return nil
	}
	s.built = true
	err := s.buffered.Take(func(h flow.Hash, key string, rows []string) error {
		for _, change := range rows {
			row, n := rowenc.CutSign(change)
			if err := s.join(1-s.strategy.BuildSide, h, key, row, n); err != nil {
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
func (s *streamJoin) Replay() (err error) {
	for _, side := range s.sides {
		if m, ok := side.(*multisetSide); ok {
			m.rows.migrateAll()
		}
	}
	s.mode = replaying
	defer func() { s.mode = processing }()
	left, right := s.sides[0], s.sides[1]
	left.eachKey(func(h flow.Hash, key, row string, count int64) bool {
		err = s.join(0, h, key, left.retain(s.output, row), count)
		return err == nil
	})
	if err == nil && s.preserved(1) {
		right.eachKey(func(h flow.Hash, key, row string, count int64) bool {
			if !s.hasMatch(1, h, key, row) {
				err = s.emit(1, right.retain(s.output, row), noRow, count-countOf(s.orphans[1], h, key, row))
			}
			return err == nil
		})
	}
	if err != nil {
		return err
	}
	return s.flush()
}
