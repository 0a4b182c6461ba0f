package streamlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

// AsOf selects a version of a stream. The zero value selects the latest.
type AsOf struct {
	// Time is an append time in Unix milliseconds.
	Time int64
	// Checkpoint is that of a job that writes to the stream. Job may be empty if there is only one.
	Checkpoint uint64
	Job        string
}

// Version is the retained part of what a stream contained at one moment. It has all of a [Transaction] or none of it, and
// ends at the last stable offsets.
type Version struct {
	// Pin is for [Log.RenewPin].
	Pin string
	// Splits has the ranges of each partition, in order. A range has about splitBytes, unless it is the last.
	Splits [][]Range
}

const (
	// PinLease is how long retention spares a version after its latest use, at least.
	PinLease = 10 * time.Minute
	// maxClockSkew is how far in the future the time of a version may be. The request waits for that time.
	maxClockSkew = 5 * time.Second
	splitBytes   = 32 << 20
	maxSplits    = 100_000
)

// versionPin keeps retention from advancing the start offsets of a stream. In one shard its name is a hash of the offsets,
// so all readers between two runs of retention share it, and most need no commit.
type versionPin struct {
	Stream uint32  `msgpack:"stream"`
	Name   string  `msgpack:"name"`
	Starts []int64 `msgpack:"starts"`
	Until  int64   `msgpack:"until"`
	// Time, unless 0, keeps compaction from using the records that were appended after it.
	Time int64 `msgpack:"time,omitempty"`
}

// pinnedTime returns the earliest Time of the pins that last until now.
func (st *stream) pinnedTime(now int64) int64 {
	t := int64(math.MaxInt64)
	for _, pin := range st.pins {
		if pin.Until >= now && pin.Time != 0 {
			t = min(t, pin.Time)
		}
	}
	return t
}

// timeToPin returns a time up to which a version has every record. It is rounded down, so that readers share their pins.
func (st *stream) timeToPin(limit, now int64) int64 {
	limit = min(limit, now-1)
	for _, p := range st.partitions {
		if p.foreign {
			continue
		}
		limit = min(limit, p.staging.clock(now)-1)
		if len(p.txns.Open) > 0 {
			limit = min(limit, p.txns.Open[0].AppendTime-1)
		}
		if len(p.inFlight) > 0 {
			limit = min(limit, p.inFlight[0].appendTime-1)
		}
	}
	if st.transaction != nil {
		limit = min(limit, st.transactionTime-1)
	}
	return max(limit-limit%time.Minute.Milliseconds(), 1)
}

// checkVersion returns an error unless a partition has the complete version of an append time.
func (st *stream) checkVersion(p *partition, limit int64) error {
	if horizon := max(p.compaction.Horizon, p.compactingUntil); limit < horizon {
		return fmt.Errorf("%w: compaction has removed the versions of stream %q before %s; choose a later one, or keep versions "+
			"with min.compaction.lag.ms", ErrConflict, st.Name, time.UnixMilli(horizon).UTC().Format(time.RFC3339Nano))
	}
	if open := p.txns.Open; len(open) > 0 && open[0].AppendTime <= limit && limit < math.MaxInt64 {
		return fmt.Errorf("%w: that version of stream %q has records of a transaction that is still open; try again when it has ended",
			ErrConflict, st.Name)
	}
	return nil
}

// pinnedStart limits a new start offset to what the pins allow at a time.
func (st *stream) pinnedStart(t trim, now int64) int64 {
	for _, pin := range st.pins {
		if pin.Until >= now && int(t.Partition.Index) < len(pin.Starts) {
			t.Start = min(t.Start, pin.Starts[t.Partition.Index])
		}
	}
	return t.Start
}

func (s *state) applyPin(pin *versionPin) {
	if st := s.streams[pin.Stream]; st != nil {
		maps.DeleteFunc(st.pins, func(_ string, old versionPin) bool { return old.Until < pin.Until-2*PinLease.Milliseconds() })
		st.mergePin(*pin, 0)
	}
}

// mergePin adds to what the pin of the same name protects. The starts of pin begin with the partition first.
func (st *stream) mergePin(pin versionPin, first int) {
	old := st.pins[pin.Name]
	starts := old.Starts
	for len(starts) < first+len(pin.Starts) {
		starts = append(starts, notPinned)
	}
	for i, start := range pin.Starts {
		starts[first+i] = min(starts[first+i], start)
	}
	pin.Starts = starts
	pin.Until = max(pin.Until, old.Until)
	pin.Time = min(cmp.Or(pin.Time, old.Time), cmp.Or(old.Time, pin.Time))
	st.pins[pin.Name] = pin
}

func pinnedUntil(now int64) int64 { return now + PinLease.Milliseconds()*3/2 }

// extend returns the command that extends a pin, or nil if it will last long enough.
func (l *Log) extend(pin versionPin, atLeast time.Duration) *command {
	if _, now := l.clock.read(); pin.Until < now+atLeast.Milliseconds() {
		pin.Until = pinnedUntil(now)
		return &command{Pin: &pin}
	}
	return nil
}

// pinStarts pins the records that retention has not yet expired. Records that only an earlier pin has kept are left
// out, or else overlapping readers would suspend retention for good.
func (l *Log) pinStarts(ctx context.Context, of Stream, limit int64) (pin versionPin, err error) {
	err = l.execute(ctx, func(s *state) (*command, error) {
		st, err := s.matching(of)
		if err != nil {
			return nil, err
		}
		if !l.leadsWholeLocked(st) {
			return nil, ErrNotLeader
		}
		hash := fnv.New64a()
		for _, p := range st.partitions {
			pin.Starts = append(pin.Starts, max(p.Start, p.expired))
			hash.Write(le.AppendUint64(nil, uint64(max(p.Start, p.expired))))
		}
		if st.policy.compacts {
			pin.Time = st.timeToPin(limit, l.appendTimeLocked())
			hash.Write(le.AppendUint64(nil, uint64(pin.Time)))
		}
		pin.Stream = st.Number
		pin.Name = strconv.FormatUint(hash.Sum64(), 36)
		pin.Until = st.pins[pin.Name].Until
		return l.extend(pin, PinLease), nil
	})
	return pin, err
}

// Version resolves a version of a stream, and pins it against retention and compaction.
func (l *Log) Version(ctx context.Context, of Stream, at AsOf) (v Version, _ error) {
	if l.Shard() != Root {
		return v, errNotRoot
	}
	limit, err := l.settle(ctx, of, at)
	if err != nil {
		return v, err
	}
	err = repeatInterrupted(ctx, func() (err error) {
		v, err = l.versionInRoot(ctx, of, limit)
		if errors.Is(err, ErrNotLeader) {
			v, err = l.versionAcrossShards(ctx, of, limit)
			return asInterruption(err)
		}
		return err
	})
	return v, err
}

// versionInRoot returns [ErrNotLeader] unless the root leads all partitions of the stream.
func (l *Log) versionInRoot(ctx context.Context, of Stream, limit int64) (Version, error) {
	pin, err := l.pinStarts(ctx, of, limit)
	if err != nil {
		return Version{}, err
	}
	splits, err := l.splitsAt(of, limit, func(st *stream) (all []pinnedRange, _ error) {
		if !l.leadsWholeLocked(st) {
			return nil, ErrNotLeader
		}
		for i, p := range st.partitions {
			all = append(all, pinnedRange{p, Range{End: math.MaxInt64}})
			if i < len(pin.Starts) {
				all[i].within.Start = pin.Starts[i]
			}
		}
		return all, nil
	})
	return Version{pin.Name, splits}, err
}

// settle makes the root choose later times than that of a version for its commits, and hand that promise over in a move.
func (st *stream) settle(limit int64) {
	for _, p := range st.partitions {
		p.staging.notBefore(limit + 1)
	}
}

// settle returns the append time of a version, when no more records can appear with that time or an earlier one.
func (l *Log) settle(ctx context.Context, of Stream, at AsOf) (int64, error) {
	if at == (AsOf{}) {
		return math.MaxInt64, nil
	}
	if _, now := l.clock.read(); at.Time > now+maxClockSkew.Milliseconds() {
		return 0, fmt.Errorf("%w: the time %s is in the future; choose an earlier one", ErrConflict, time.UnixMilli(at.Time).UTC().Format(time.RFC3339))
	} else if at.Time > now && retry.Sleep(ctx, time.Duration(at.Time-now)*time.Millisecond) != nil {
		return 0, ctx.Err()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	st, err := l.mu.state.matching(of)
	if err == nil && at.Checkpoint != 0 {
		at.Time, err = st.timeOf(at.Job, at.Checkpoint)
	}
	if err != nil {
		return 0, err
	}
	l.mu.settled = max(l.mu.settled, min(at.Time, l.appendTimeLocked()))
	st.settle(at.Time)
	if st.transaction != nil {
		err = l.awaitLocked(ctx, st.transaction)
	}
	return at.Time, cmp.Or(err, l.awaitLocked(ctx, l.requestCommitLocked()))
}

// pinnedRange bounds what a version has of a partition.
type pinnedRange struct {
	partition *partition
	within    Range
}

// splitsAt divides the stable records that were appended up to a time, for each range that choose returns under the lock.
func (l *Log) splitsAt(of Stream, limit int64, choose func(*stream) ([]pinnedRange, error)) ([][]Range, error) {
	r := l.newBackgroundReader() // each partition may need a page from the bucket
	defer r.Close()
	splits, cursors, err := r.splitInMemory(of, limit, choose)
	if err != nil {
		return nil, err
	}
	for _, i := range slices.Sorted(maps.Keys(cursors)) {
		end, err := cursors[i].firstAppendedAfter(limit)
		if err != nil {
			return nil, err
		}
		splits[i] = slices.DeleteFunc(splits[i], func(part Range) bool { return part.Start >= end })
		if last := len(splits[i]) - 1; last >= 0 {
			splits[i][last].End = min(end, splits[i][last].End)
		}
	}
	return splits, nil
}

// splitInMemory also returns, by the index of a range, a cursor for each partition that has been appended to after the time.
func (r *Reader) splitInMemory(of Stream, limit int64, choose func(*stream) ([]pinnedRange, error)) (splits [][]Range, cursors map[int]*cursor, _ error) {
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.state
	st, err := s.matching(of)
	if err != nil {
		return nil, nil, err
	}
	chosen, err := choose(st)
	if err != nil {
		return nil, nil, err
	}
	stored := int64(len(s.sealed)) * l.o.ExtentSize
	for _, f := range s.packs {
		stored += f.Pack.Archived
	}
	for _, c := range chosen {
		for _, closed := range c.partition.moves.Elsewhere {
			stored += closed.Bytes
		}
	}
	size := max(l.o.testing.splitBytes, stored/maxSplits)
	cursors = map[int]*cursor{}
	for i, c := range chosen {
		p := c.partition
		if err := st.checkVersion(p, limit); err != nil {
			return nil, nil, err
		}
		if p.AppendTime > limit {
			cursors[i] = new(r.cursorLocked(p))
		}
		splits = append(splits, p.split(Range{max(p.Start, c.within.Start), min(p.stable(), c.within.End)}, size))
	}
	return splits, cursors, nil
}

// split divides a range into parts of about a size. It cuts at the ends of spans, and within those that are much larger.
func (p *partition) split(whole Range, size int64) (parts []Range) {
	var pending int64
	for _, s := range p.spansFrom(whole.Start) {
		if s.remote && max(s.Start, whole.Start) < whole.End { // A closed range may have nearly all records, and an open transaction.
			s = s.clipped(Range{s.Start, min(s.End, whole.End)})
		}
		if s.End > whole.End {
			break
		} else {
			pending += s.bytesFrom(whole.Start)
			if pending < size {
				continue
			}
		}
		for n := max(s.bytesFrom(whole.Start)/size, 1); whole.Start < s.End; n-- {
			from := max(whole.Start, s.Start)
			end := from + max((s.End-from)/n, 1)
			parts = append(parts, Range{whole.Start, end})
			whole.Start = end
			pending = 0
		}
	}
	if whole.Start < whole.End {
		parts = append(parts, whole)
	}
	return parts
}
