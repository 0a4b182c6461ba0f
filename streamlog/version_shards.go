package streamlog

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

// A version of a stream in several shards begins with the order pin, which the root sends to all its partitions in one entry.
// In every queue it follows the end of what was decided before, and precedes the end of the rest, so the version has all of a
// commit or none of it. The latest version consists of the stable offsets at that order, and so needs no synchronised clocks.

// notPinned is the start of a partition that a pin does not protect in this shard.
const notPinned = math.MaxInt64

// pinOrder pins a version or, without a number, extends a pin.
type pinOrder struct {
	Stream uint32 `msgpack:"stream"`
	Name   string `msgpack:"name"`
	Until  int64  `msgpack:"until"`
	// Number is that of the receipt, and Limit the append time of the version.
	Number uint64 `msgpack:"number,omitempty"`
	Limit  int64  `msgpack:"limit,omitempty"`
}

// pinChange is the effect of the order on the partitions that the pin protects.
type pinChange struct {
	Pin    versionPin `msgpack:"pin"`
	Number uint64     `msgpack:"number"`
	// Earliest is the least append time of their later batches.
	Earliest int64 `msgpack:"earliest"`
}

func (l *Log) queuePinLocked(o pinOrder, ids []partitionID) {
	st := l.mu.state.streams[o.Stream]
	pin := versionPin{Stream: o.Stream, Name: o.Name, Until: o.Until}
	if st == nil || o.Number == 0 {
		l.queueLocked(&command{Pin: &pin})
		return
	}
	if st.policy.compacts {
		pin.Time = st.timeToPin(o.Limit, l.appendTimeLocked())
	}
	earliest := pin.Time + 1
	if o.Limit < math.MaxInt64 {
		earliest = o.Limit + 1
	}
	pin.Starts = slices.Repeat([]int64{notPinned}, len(st.partitions))
	for _, p := range l.mu.state.existing(ids) {
		pin.Starts[p.id.Index] = max(p.Start, p.expired)
		p.staging.notBefore(earliest)
	}
	l.queueLocked(&command{Staging: &stagingChange{Pin: &pinChange{pin, o.Number, earliest}}})
}

func (s *state) applyPinOrder(c *pinChange) {
	s.applyPin(&c.Pin)
	r := receipt{c.Number, map[int32]int64{}, map[int32]int64{}}
	for i, start := range c.Pin.Starts {
		if p := s.partition(partitionID{c.Pin.Stream, int32(i)}); p != nil && start != notPinned {
			p.staging.earliest = max(p.staging.earliest, c.Earliest)
			r.Starts[p.id.Index] = start
			r.Ends[p.id.Index] = p.stable()
		}
	}
	s.staging.pinned.add(r)
}

func (st *stream) partitionIDs() []partitionID {
	ids := make([]partitionID, len(st.partitions))
	for i, p := range st.partitions {
		ids[i] = p.id
	}
	return ids
}

// leadsWholeLocked reports whether the root can resolve a version of a stream by itself.
func (l *Log) leadsWholeLocked(st *stream) bool {
	return !slices.ContainsFunc(st.partitions, func(p *partition) bool { return !l.directLocked(p.id) })
}

// versionAcrossShards pins a version with an order, and collects its splits from the leaders.
func (l *Log) versionAcrossShards(ctx context.Context, of Stream, limit int64) (Version, error) {
	v, requests, err := l.orderPin(ctx, of, limit)
	if err == nil {
		err = forShards(ctx, requests, func(ctx context.Context, shard Shard, q splitsRequest) error {
			reply, err := splitsMethod.Call(ctx, l, shard, q)
			for i, splits := range reply.Splits {
				v.Splits[q.Partitions[i]] = splits
			}
			return err
		})
	}
	return v, err
}

// orderPin returns a version without splits, and the requests for them, when all leaders have confirmed its pin.
func (l *Log) orderPin(ctx context.Context, of Stream, limit int64) (Version, map[Shard]splitsRequest, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.awaitStreamLocked(ctx, of.Name, l.awaitDefinitionsLocked); err != nil {
		return Version{}, nil, err
	}
	st, err := l.mu.state.matching(of)
	if err != nil {
		return Version{}, nil, err
	}
	ids := st.partitionIDs()
	if l.isCatchingUpLocked(ids) {
		return Version{}, nil, errInterrupted
	}
	direct, ordered := l.divideDirectLocked(ids)
	if err := l.admitOrdersLocked(ordered); err != nil {
		return Version{}, nil, err
	}
	// The root does not know the start offsets, so the readers of one minute share a pin.
	_, now := l.clock.read()
	name := "minute-" + strconv.FormatInt(now/time.Minute.Milliseconds(), 36)
	o := pinOrder{st.Number, name, pinnedUntil(now), rand.Uint64() | 1, limit}
	tag := "pin " + strconv.FormatUint(o.Number, 36)
	if limit < math.MaxInt64 {
		st.settle(limit) // partitions may have been added
	}
	l.queuePinLocked(o, direct)
	l.orderLocked(&order{Txn: &txnOrder{Pin: &o}}, tag, ordered)
	if err := l.awaitLocked(ctx, l.requestCommitLocked()); err != nil {
		return Version{}, nil, err
	}
	if err := l.awaitOrdersBrieflyLocked(ctx, tag); err != nil {
		return Version{}, nil, err
	}
	if _, err := l.mu.state.matching(of); err != nil {
		return Version{}, nil, err
	}
	requests := map[Shard]splitsRequest{}
	for _, id := range ids {
		shard, _ := l.routeLocked(id)
		requests[shard] = splitsRequest{Stream{Name: of.Name, ID: of.ID}, o.Number, limit, append(requests[shard].Partitions, id.Index)}
	}
	return Version{name, make([][]Range, len(ids))}, requests, nil
}

// splitsMethod asks a shard for its part of a version that it has pinned.
const splitsMethod Method[splitsRequest, splitsReply] = "splits"

type splitsRequest struct {
	Stream     Stream
	Number     uint64
	Limit      int64
	Partitions []int32
}

type splitsReply struct{ Splits [][]Range }

func (l *Log) pinnedSplits(_ context.Context, q splitsRequest) (splitsReply, error) {
	splits, err := l.splitsAt(q.Stream, q.Limit, func(st *stream) (all []pinnedRange, _ error) {
		r := l.mu.state.staging.pinned.find(q.Number)
		for _, index := range q.Partitions {
			end, pinned := r.Ends[index]
			if !pinned || !st.partitions[index].leads() {
				return nil, fmt.Errorf("%w: %s has changed its leader since it was pinned", ErrNotLeader, Partition{st.Name, index})
			}
			if q.Limit < math.MaxInt64 { // The time decides. A transaction that was open at the pin may have ended since.
				end = math.MaxInt64
			}
			all = append(all, pinnedRange{st.partitions[index], Range{r.Starts[index], end}})
		}
		return all, nil
	})
	return splitsReply{splits}, err
}

// renewMethod asks the root to extend a pin in all shards, because a reader may use only one of them for a long time.
const renewMethod Method[renewRequest, struct{}] = "renew-pin"

type renewRequest struct {
	Stream Stream
	Name   string
}

// renewTimeout is short, because a read waits for the renewal. If it fails, the next one is due before the pin expires.
const renewTimeout = 2 * time.Second

func (l *Log) renewForShard(ctx context.Context, q renewRequest) (struct{}, error) {
	_, err := l.renewPin(ctx, q.Stream, q.Name, PinLease+PinLease/4) // the shard's clock may be ahead
	return struct{}{}, err
}

// RenewPin extends the pin of a version in all shards, unless it has been forgotten.
func (l *Log) RenewPin(ctx context.Context, of Stream, name string) error {
	renewed, err := l.renewPin(ctx, of, name, PinLease)
	if err != nil || !renewed || l.Shard() == Root {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	_, err = renewMethod.Call(ctx, l, Root, renewRequest{Stream{Name: of.Name, ID: of.ID}, name})
	return err
}

// renewPin extends a pin that would last less than a duration.
func (l *Log) renewPin(ctx context.Context, of Stream, name string, atLeast time.Duration) (renewed bool, _ error) {
	err := l.execute(ctx, func(s *state) (*command, error) {
		st, err := s.matching(of)
		if err != nil || st.pins[name].Name == "" {
			return nil, err
		}
		c := l.extend(st.pins[name], atLeast)
		renewed = c != nil
		if renewed && l.Shard() == Root {
			if _, ordered := l.divideDirectLocked(st.partitionIDs()); len(ordered) > 0 {
				l.orderLocked(&order{Txn: &txnOrder{Pin: &pinOrder{Stream: st.Number, Name: name, Until: c.Pin.Until}}}, "", ordered)
			}
		}
		return c, nil
	})
	return renewed, err
}
