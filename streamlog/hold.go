package streamlog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A hold keeps records for a reader that stores only their offsets, such as a source of the SQL server. Refusing every deletion
// would let one reader fill the disk, so the log asks for the records back instead:
//
//  1. Retention, compaction or a user wants to delete held records. [HoldStatus] reports that, and [Log.AwaitHolds] returns.
//  2. The holder copies the records, and advances or releases its hold.
//  3. The deletion proceeds.

// storedHolds has a [Hold] in JSON under each key NUMBER/NAME, where the number is that of the stream.
const storedHolds Namespace = "holds"

const (
	// holdPatience is how long a request waits for holders. It is below the time limits of the HTTP API and of Kafka's clients.
	holdPatience = 20 * time.Second
	// holdRefusal is how long a stream accepts no hold after a user has asked for its deletion, or has released its holds.
	holdRefusal = 10 * time.Minute
)

// ErrHeld is wrapped by the error of a deletion whose records a holder has not copied in time.
var ErrHeld = errors.New("the records are held")

// Hold keeps the records of a stream from some offsets on.
type Hold struct {
	// Name identifies the hold within its stream, and Holder describes its owner in messages.
	Name   string `json:"-"`
	Holder string `json:"holder"`
	// Starts is by partition. A partition that it lacks is held from offset 0.
	Starts []int64 `json:"starts"`
}

func (h Hold) start(p *partition) (start int64) {
	if int(p.id.Index) < len(h.Starts) {
		start = h.Starts[p.id.Index]
	}
	if p.foreign { // Only the leader knows where the partition starts.
		return max(start, 0)
	}
	return max(start, p.Start)
}

// HoldStatus is a hold, with what its stream asks of the holder.
type HoldStatus struct {
	Hold
	// Wanted has the offsets to which the hold should advance. WantsAll asks for its release.
	Wanted   []int64
	WantsAll bool
}

func holdKey(st *stream, name string) string { return fmt.Sprintf("%d/%s", st.Number, name) }

// applyHold follows a change of storedHolds.
func (s *state) applyHold(key string, value []byte) {
	prefix, name, _ := strings.Cut(key, "/")
	number, _ := strconv.ParseUint(prefix, 10, 32) // No stream has the number 0.
	st := s.streams[uint32(number)]
	if st == nil {
		return
	}
	delete(st.holds, name)
	if len(value) > 0 {
		h := Hold{Name: name}
		_ = json.Unmarshal(value, &h) // Without its offsets, a hold keeps everything.
		st.holds[name] = h
	}
	s.countHoldChange()
}

func (s *state) countHoldChange() {
	s.holdChanges++
	if s.holdChanged != nil {
		close(s.holdChanged)
		s.holdChanged = nil
	}
}

// heldFrom returns the offset from which a partition must keep its records for holders.
func (s *state) heldFrom(p *partition) int64 {
	start := int64(math.MaxInt64)
	for _, h := range s.streams[p.id.Stream].holds {
		start = min(start, h.start(p))
	}
	return start
}

// holdersBefore describes those who hold an offset of a partition before some end.
func (s *state) holdersBefore(p *partition, end int64) string {
	var holders []string
	for _, h := range s.streams[p.id.Stream].holds {
		if h.start(p) < end {
			holders = append(holders, h.Holder)
		}
	}
	slices.Sort(holders)
	return strings.Join(holders, ", ")
}

func (s *state) heldError(p *partition, end int64) error {
	name := s.streams[p.id.Stream].Name
	return fmt.Errorf("%w: stream %q stores the rows of %s, and the SQL server has not finished copying them; try again later, "+
		"drop the source, or give up its rows with weir stream alter %[2]s --release-holds", ErrHeld, name, s.holdersBefore(p, end))
}

// refusesHolds reports whether any record of the stream may be deleted soon.
func (st *stream) refusesHolds(now int64) bool {
	return st.policy.compacts || now < st.unheldUntil || slices.ContainsFunc(st.partitions, func(p *partition) bool { return p.compactingUntil > 0 })
}

// holdStatus omits what only the leaders of the partitions know.
func (st *stream) holdStatus(h Hold, now int64) HoldStatus {
	status := HoldStatus{Hold: Hold{Name: h.Name, Holder: h.Holder}, WantsAll: st.refusesHolds(now)}
	for _, p := range st.partitions {
		status.Starts = append(status.Starts, h.start(p))
		status.Wanted = append(status.Wanted, max(h.start(p), p.truncating))
	}
	return status
}

// DescribeHolds returns the durable holds of a stream, sorted by name. It asks the leaders of the partitions after they have
// received the holds and all earlier deletions, so the records from each start on are safe. Only the root has this method.
func (l *Log) DescribeHolds(ctx context.Context, of Stream) (all []HoldStatus, _ error) {
	if l.o.Shard != Root {
		return nil, errNotRoot
	}
	now, _ := l.clock.read()
	l.inspect(func(s *state) {
		if st, err := s.matching(of); err == nil {
			of.Partitions = st.Partitions
			for _, name := range slices.Sorted(maps.Keys(st.holds)) {
				all = append(all, st.holdStatus(st.holds[name], now))
			}
		}
	})
	if all == nil {
		return nil, nil
	}
	for index, d := range l.askLeaders(ctx, partitionNames(of.Name, of.Partitions), describeRequest{Settled: true}) {
		if errors.Is(d.err, ErrNotFound) {
			return nil, nil
		} else if d.err != nil {
			return nil, d.err
		}
		for i := range all {
			h := &all[i]
			h.Starts[index] = max(h.Starts[index], d.Start)
			h.Wanted[index] = max(h.Wanted[index], d.Start, d.Wanted)
			h.WantsAll = h.WantsAll || d.Compacting
		}
	}
	return all, nil
}

// Holds is like [Log.DescribeHolds], but returns none while a partition has no leader.
func (l *Log) Holds(of Stream) []HoldStatus {
	all, _ := l.DescribeHolds(l.ctx, of)
	return all
}

// OverdueRecords returns the number of offsets that holds keep from compaction, or have kept from two runs of retention. It is 0 while
// the holders keep up.
func (l *Log) OverdueRecords(of Stream) (records int64) {
	var held []int64
	var compacts bool
	l.inspect(func(s *state) {
		if st, err := s.matching(of); err == nil && len(st.holds) > 0 {
			compacts = st.policy.compacts
			for _, p := range st.partitions {
				held = append(held, s.heldFrom(p))
			}
		}
	})
	for i, d := range l.sampleLeaders(partitionNames(of.Name, int32(len(held)))) {
		end := d.Overdue
		if compacts {
			end = d.End
		}
		records += max(end-max(held[i], d.Start), 0)
	}
	return records
}

// wantHeldRecords tells the root, where holders wait, that retention has asked for held records.
const wantHeldRecords Method[struct{}, struct{}] = "holds.wanted"

func (l *Log) wakeHolders(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, copyPatience)
	defer cancel()
	_, _ = wantHeldRecords.Call(ctx, l, Root, struct{}{}) // The next run of retention repeats it.
}

func (l *Log) serveWantedRecords(context.Context, struct{}) (struct{}, error) {
	l.inspect((*state).countHoldChange)
	return struct{}{}, nil
}

// SetHold creates or advances a hold. It creates none in a stream that is compacted or is about to be deleted, which [Log.Holds] reveals.
func (l *Log) SetHold(ctx context.Context, of Stream, h Hold) error {
	return l.execute(ctx, func(s *state) (*command, error) {
		st, err := s.matching(of)
		if err != nil {
			return nil, err
		}
		now, _ := l.clock.read()
		old, exists := st.holds[h.Name]
		next := Hold{Holder: h.Holder}
		for _, p := range st.partitions {
			next.Starts = append(next.Starts, max(old.start(p), h.start(p)))
		}
		if !exists && st.refusesHolds(now) || old.Holder == next.Holder && slices.Equal(old.Starts, next.Starts) {
			return nil, nil
		}
		if !exists && s.usageOf(storedHolds).Total > MaxNamespaceBytes {
			return nil, nil // The reader copies the records instead.
		}
		value, err := json.Marshal(next)
		return &command{Values: &valuesChange{storedHolds, map[string][]byte{holdKey(st, h.Name): value}}}, err
	})
}

// ReleaseHold removes a hold, if it exists.
func (l *Log) ReleaseHold(ctx context.Context, of Stream, name string) error {
	return l.execute(ctx, func(s *state) (*command, error) {
		st, err := s.matching(of)
		if err != nil || st.holds[name].Name == "" {
			return nil, err
		}
		return &command{Values: &valuesChange{storedHolds, map[string][]byte{holdKey(st, name): nil}}}, nil
	})
}

// ReleaseHolds removes all holds of a stream without the consent of their holders.
func (l *Log) ReleaseHolds(ctx context.Context, of Stream) error {
	return l.execute(ctx, func(s *state) (*command, error) {
		st, err := s.matching(of)
		if err != nil || len(st.holds) == 0 {
			return nil, err
		}
		l.refuseHoldsLocked(st)
		put := map[string][]byte{}
		for name := range st.holds {
			put[holdKey(st, name)] = nil
		}
		return &command{Values: &valuesChange{storedHolds, put}}, nil
	})
}

func (l *Log) refuseHoldsLocked(st *stream) {
	now, _ := l.clock.read()
	if now >= st.unheldUntil {
		l.mu.state.countHoldChange()
	}
	st.unheldUntil = now + holdRefusal.Milliseconds()
}

// checkTruncation asks the holders of the records before an offset to copy them, and returns an error if there are any.
func (s *state) checkTruncation(p *partition, before int64) error {
	if before <= s.heldFrom(p) {
		return nil
	}
	if before > p.truncating {
		p.truncating = before
		s.countHoldChange()
	}
	return s.heldError(p, before)
}

// AwaitHolds returns the version of the holds and of what is asked of them, as soon as it differs from an earlier one or ctx ends.
func (l *Log) AwaitHolds(ctx context.Context, after string) (version string) {
	for {
		var changed <-chan struct{}
		l.inspect(func(s *state) {
			if s.holdChanged == nil {
				s.holdChanged = make(chan struct{})
			}
			changed = s.holdChanged
			version = fmt.Sprintf("%x-%d", l.clock.started.UnixNano(), s.holdChanges)
		})
		if version != after {
			return version
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return version
		case <-l.Closed():
			return version
		}
	}
}

// executeUnheld is like execute, and waits for the holders while build returns [ErrHeld].
func (l *Log) executeUnheld(ctx context.Context, build func(*state) (*command, error)) error {
	patient, cancel := context.WithTimeout(ctx, holdPatience)
	defer cancel()
	version := l.AwaitHolds(patient, "")
	for {
		err := l.execute(ctx, build)
		if !errors.Is(err, ErrHeld) {
			return err
		}
		version = l.AwaitHolds(patient, version)
		if patient.Err() != nil || l.ctx.Err() != nil {
			return err
		}
	}
}
