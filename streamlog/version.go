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
	"sort"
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

// versionPin keeps retention from advancing the start offsets of a stream. Its name is a hash of the offsets, so all
// readers between two runs of retention share it, and most need no commit.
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
func (st *stream) timeToPin(limit int64) int64 {
	for _, p := range st.partitions {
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

// checkVersion returns an error unless a stream has the complete version of an append time.
func (st *stream) checkVersion(limit int64) error {
	for _, p := range st.partitions {
		if horizon := max(p.compaction.Horizon, p.compactingUntil); limit < horizon {
			return fmt.Errorf("%w: compaction has removed the versions of stream %q before %s; choose a later one, or keep versions "+
				"with min.compaction.lag.ms", ErrConflict, st.Name, time.UnixMilli(horizon).UTC().Format(time.RFC3339Nano))
		}
		if open := p.txns.Open; len(open) > 0 && open[0].AppendTime <= limit && limit < math.MaxInt64 {
			return fmt.Errorf("%w: that version of stream %q has records of a transaction that is still open; try again when it has ended",
				ErrConflict, st.Name)
		}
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
		st.pins[pin.Name] = *pin
	}
}

// extend returns the command that extends a pin, or nil if it will last long enough.
func (l *Log) extend(pin versionPin) *command {
	if _, now := l.clock.read(); pin.Until < now+PinLease.Milliseconds() {
		pin.Until = now + PinLease.Milliseconds()*3/2
		return &command{Pin: &pin}
	}
	return nil
}

// RenewPin extends the pin of a version, unless it has been forgotten.
func (l *Log) RenewPin(ctx context.Context, of Stream, name string) error {
	return l.execute(ctx, func(s *state) (*command, error) {
		st, err := s.matching(of)
		if err != nil || st.pins[name].Name == "" {
			return nil, err
		}
		return l.extend(st.pins[name]), nil
	})
}

// pinStarts pins the records that retention has not yet expired. Records that only an earlier pin has kept are left
// out, or else overlapping readers would suspend retention for good.
func (l *Log) pinStarts(ctx context.Context, of Stream, limit int64) (pin versionPin, err error) {
	err = l.execute(ctx, func(s *state) (*command, error) {
		st, err := s.matching(of)
		if err != nil {
			return nil, err
		}
		hash := fnv.New64a()
		for _, p := range st.partitions {
			pin.Starts = append(pin.Starts, max(p.Start, p.expired))
			hash.Write(le.AppendUint64(nil, uint64(max(p.Start, p.expired))))
		}
		if st.policy.compacts {
			pin.Time = st.timeToPin(min(limit, l.appendTimeLocked()-1))
			hash.Write(le.AppendUint64(nil, uint64(pin.Time)))
		}
		pin.Stream = st.Number
		pin.Name = strconv.FormatUint(hash.Sum64(), 36)
		pin.Until = st.pins[pin.Name].Until
		return l.extend(pin), nil
	})
	return pin, err
}

// Version resolves a version of a stream, and pins it against retention and compaction.
func (l *Log) Version(ctx context.Context, of Stream, at AsOf) (Version, error) {
	limit, err := l.settle(ctx, of, at)
	if err != nil {
		return Version{}, err
	}
	pin, err := l.pinStarts(ctx, of, limit)
	if err != nil {
		return Version{}, err
	}
	r := l.newBackgroundReader() // each partition may need a page from the bucket
	defer r.Close()
	for {
		splits, err := r.splitsAt(of, pin.Starts, limit)
		if !errors.Is(err, errReplaced) {
			return Version{pin.Name, splits}, err
		}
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
	if st.transaction != nil {
		err = l.awaitLocked(ctx, st.transaction)
	}
	return at.Time, cmp.Or(err, l.awaitLocked(ctx, l.requestCommitLocked()))
}

// splitsAt divides the records that were appended up to a time.
func (r *Reader) splitsAt(of Stream, starts []int64, limit int64) (splits [][]Range, err error) {
	var straddling []span
	r.log.inspect(func(s *state) {
		var st *stream
		if st, err = s.matching(of); err != nil {
			return
		} else if err = st.checkVersion(limit); err != nil {
			return
		}
		stored := int64(len(s.sealed)) * r.log.o.ExtentSize
		for _, f := range s.packs {
			stored += f.Pack.Archived
		}
		size := max(r.log.o.testing.splitBytes, stored/maxSplits)
		for i, p := range st.partitions {
			whole := Range{p.Start, p.stable()}
			if i < len(starts) {
				whole.Start = max(whole.Start, starts[i])
			}
			if at := sort.Search(len(p.spans), func(i int) bool { return p.spans[i].LastAppend > limit }); at < len(p.spans) {
				straddling = append(straddling, p.spans[at].narrowed(Range{p.Start, p.End}))
			}
			splits = append(splits, p.split(whole, size))
		}
	})
	for _, s := range straddling {
		for s.isReference() {
			children, err := r.children(s, s.Start)
			if err != nil {
				return nil, err
			}
			s = children[sort.Search(len(children)-1, func(i int) bool { return children[i].LastAppend > limit })]
		}
		x, err := r.readIndex(s)
		if err != nil {
			return nil, err
		}
		end := x.at(sort.Search(x.len()-1, func(i int) bool { return x.at(i).appendTime > limit })).offset
		ranges := slices.DeleteFunc(splits[s.Partition.Index], func(part Range) bool { return part.Start >= end })
		splits[s.Partition.Index] = ranges
		if len(ranges) > 0 {
			ranges[len(ranges)-1].End = min(end, ranges[len(ranges)-1].End)
		}
	}
	return splits, err
}

// split divides a range into parts of about a size. It cuts at the ends of spans, and within those that are much larger.
func (p *partition) split(whole Range, size int64) (parts []Range) {
	var pending int64
	for _, s := range p.spansFrom(whole.Start) {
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
