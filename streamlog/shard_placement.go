package streamlog

import "github.com/weirflow/weir/streamlog/internal/orders"

// Leader says where a partition is served.
type Leader struct {
	Shard Shard
	// Owner is [Options.Owner] of that shard.
	Owner string
	// Epoch is the leader epoch (KIP-320). It rises whenever the shard or its owner changes.
	Epoch int32
	// Local means that this log accepts writes for the partition now.
	Local bool
}

// Leader returns the leader of a partition, according to this shard's copy of the placement.
func (l *Log) Leader(of Partition) (Leader, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, p, err := l.mu.state.lookup(of)
	if err != nil {
		return Leader{}, err
	}
	return l.leaderLocked(p), nil
}

// Leaders is like Leader for all partitions of a stream. It returns nil for an unknown stream.
func (l *Log) Leaders(stream string) (all []Leader) {
	l.inspect(func(s *state) {
		if st := s.byName[stream]; st != nil {
			for _, p := range st.partitions {
				all = append(all, l.leaderLocked(p))
			}
		}
	})
	return all
}

func (l *Log) leaderLocked(p *partition) Leader {
	owner := l.publishedOwnerLocked(p.home.Shard)
	return Leader{p.home.Shard, owner.Name, p.home.EpochBase + owner.Epoch, p.leads()}
}

func (l *Log) publishedOwnerLocked(of Shard) shardOwner {
	if !l.mu.state.spread() {
		return l.ownerLocked()
	}
	return l.mu.state.shards.owners[of]
}

// dealLocked places the partitions that a definition adds.
func (l *Log) dealLocked(d *definition) (dealt []placed) {
	ofStream := map[Shard]int{}
	var first int32
	if st := l.mu.state.streams[d.Number]; st != nil {
		first = st.Partitions
		for _, p := range st.partitions {
			ofStream[p.home.Shard]++
		}
	}
	if first == d.Partitions {
		return nil
	}
	var candidates []orders.Candidate
	owners := map[string]bool{}
	for _, s := range l.shardsLocked() {
		if s.Available && !owners[s.Owner] && l.o.Eligible(s.Shard) {
			owners[s.Owner] = s.Owner != ""
			candidates = append(candidates, orders.Candidate{Shard: s.Shard, Load: s.Load.Weight(), Partitions: s.Partitions, OfStream: ofStream[s.Shard]})
		}
	}
	if candidates == nil {
		candidates = []orders.Candidate{{Shard: Root}}
	}
	for i, shard := range orders.Deal(candidates, int(d.Partitions-first)) {
		dealt = append(dealt, placement{Shard: shard}.of(partitionID{d.Number, first + int32(i)}))
	}
	return dealt
}

// beginMoveLocked numbers a move, and parks all further orders for its partitions. These must have one leader, and
// must not be moving. No definition may be in flight.
func (l *Log) beginMoveLocked(ids []partitionID, to Shard) uint64 {
	from, _ := l.routeLocked(ids[0])
	c, number := l.mu.queues.Begin(ids, from, to)
	l.changeQueuesLocked(c)
	return number
}

// finishMoveLocked sends the target of a move an order and then the parked ones, and publishes it as the leader. It
// reports whether any of the partitions is part of that move. No definition may be in flight.
func (l *Log) finishMoveLocked(ids []partitionID, number uint64, adopt *order, tag string) bool {
	c := l.mu.queues.Finish(number, queuedOrder{Tag: tag, Partitions: ids, Body: encodeMessage(adopt)})
	if c == nil {
		return false
	}
	to := c.To[0].Shard
	published := new(shardsChange)
	for _, id := range c.Finish {
		epoch := l.leaderLocked(l.mu.state.partition(id)).Epoch + 1
		published.Publish = append(published.Publish, placement{to, epoch - l.publishedOwnerLocked(to).Epoch}.of(id))
		l.mu.shards.rerouted[id] = to
	}
	l.mu.pending.applied = append(l.mu.pending.applied, func(*state) {
		for _, id := range c.Finish {
			delete(l.mu.shards.rerouted, id)
		}
	})
	// The target learns its epoch first, and so never leads the partition with that of its predecessor.
	l.decideLocked(&command{Shards: published})
	l.changeQueuesLocked(c)
	return true
}

// abandonMovesLocked ends the moves of a stream that is being deleted.
func (l *Log) abandonMovesLocked(stream uint32) {
	c := new(queuesChange)
	for _, m := range l.mu.queues.Moves() {
		if m.Partition.Stream == stream {
			c.Abandon = append(c.Abandon, m.Partition)
		}
	}
	if c.Abandon != nil {
		l.changeQueuesLocked(c)
		l.mu.pending.applied = append(l.mu.pending.applied, func(*state) { l.progressLocked() })
	}
}
