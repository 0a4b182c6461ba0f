package balance

import (
	"cmp"
	"math"
	"slices"
)

// plan is the placement within one step, with the moves so far.
type plan struct {
	*Balancer
	brokers []*broker
	// stranded are the partitions of orphans.
	stranded []weighted
	mean     float64
	// room is the number of moves that may still be started.
	room  int
	moves []Move
}

// broker has the history of its first home, which receives its partitions.
type broker struct {
	*shardHistory
	home       uint32
	load       float64
	partitions []weighted
	ofStream   map[uint32]int
	// work is the part of load that clients cause.
	work float64
}

type weighted struct {
	Partition
	history *partitionHistory
}

// work is 0 for a partition that is almost idle, so that a trace of load does not single out all partitions of a stream.
func (w weighted) work() float64 {
	if w.history.load < idleLoad {
		return 0
	}
	return w.history.load
}

func (w weighted) weight() float64 { return w.history.load + idleLoad }

// narrows reports whether moving a partition would narrow the gap between two brokers. It must also do so without the idle
// partitions, or a new broker would get all busy partitions in place of its share of the idle ones.
func (w weighted) narrows(from, to *broker) bool {
	const most = 0.75
	return w.weight() < most*(from.load-to.load) && (w.work() == 0 || w.work() < most*(from.work-to.work))
}

func (b *broker) add(w weighted) {
	b.partitions = append(b.partitions, w)
	b.load += w.weight()
	b.work += w.work()
	b.ofStream[w.Stream]++
}

func (b *broker) remove(i int) weighted {
	w := b.partitions[i]
	b.partitions = slices.Delete(b.partitions, i, i+1)
	b.load -= w.weight()
	b.work -= w.work()
	b.ofStream[w.Stream]--
	return w
}

func newPlan(b *Balancer, shards []Shard, partitions []Partition) *plan {
	p := &plan{Balancer: b, room: MaxMoves}
	byName := map[string]*broker{}
	byShard := map[uint32]*broker{}
	orphans := map[uint32]bool{}
	for _, s := range shards {
		orphans[s.Number] = s.Role == Orphan
		if s.Role != Home {
			continue
		}
		if byName[s.Broker] == nil {
			byName[s.Broker] = &broker{shardHistory: b.shards[s.Number], home: s.Number, ofStream: map[uint32]int{}}
			p.brokers = append(p.brokers, byName[s.Broker])
		}
		byShard[s.Number] = byName[s.Broker]
	}
	for _, partition := range partitions {
		w := weighted{partition, b.partitions[partition.ID]}
		owner := byShard[w.Shard]
		if w.Moving && owner != nil {
			p.room--
		}
		if owner != nil {
			owner.add(w)
		} else if orphans[w.Shard] && !w.Moving {
			p.stranded = append(p.stranded, w)
		}
	}
	return p
}

func (p *plan) move(w weighted, to *broker) {
	w.Moving = true
	to.add(w)
	p.moves = append(p.moves, Move{w.ID, to.home})
	p.room--
	p.waiting = true
}

// committing reports whether a partition should wait for a job's commit. One that is never without a commit moves anyway.
func (p *plan) committing(w weighted) bool {
	return w.Busy && !p.lasted(w.history.busy, min(p.o.Delay, joining/3))
}

// emptyOrphans deals out their partitions, the heaviest first, and reports whether none remains. They get no rest,
// because the loads of a cluster that has just spread are not known yet.
func (p *plan) emptyOrphans() bool {
	slices.SortStableFunc(p.stranded, func(a, b weighted) int { return cmp.Compare(b.weight(), a.weight()) })
	for _, w := range p.stranded {
		p.waiting = true
		if p.room > 0 && p.lasted(p.shards[w.Shard].orphaned, settling) && !p.committing(w) {
			p.move(w, slices.MinFunc(p.brokers, func(a, b *broker) int {
				return cmp.Or(a.ofStream[w.Stream]-b.ofStream[w.Stream], byLoad(a, b))
			}))
		}
	}
	return len(p.moves) == len(p.stranded)
}

func byLoad(a, b *broker) int {
	return cmp.Or(cmp.Compare(a.load, b.load), cmp.Compare(a.home, b.home))
}

// tolerance is the difference from the mean at which a correction ends: 10 % by default.
func (p *plan) tolerance() float64 { return 0.4 * p.o.Threshold * p.mean }

// excess returns by how much a broker's load is above the mean, or 0 if that is no reason for a move.
func (p *plan) excess(b *broker) float64 {
	excess := b.load - p.mean
	if b.correcting && math.Abs(excess) > p.tolerance() || p.lasted(b.joined, settling) && excess < -p.tolerance()/2 {
		return excess
	}
	return 0
}

// level serves the broker that is furthest from the mean, one move at a time.
func (p *plan) level() {
	for _, b := range p.brokers {
		p.mean += b.load / float64(len(p.brokers))
	}
	var uneven []*broker
	for _, b := range p.brokers {
		distance := math.Abs(b.load - p.mean)
		p.track(&b.uneven, distance > max(p.o.Threshold*p.mean, minExcess))
		b.correcting = b.correcting || p.lasted(b.uneven, p.o.Delay)
		p.waiting = p.waiting || !b.uneven.IsZero() || !b.joined.IsZero()
		if b.correcting || !b.joined.IsZero() {
			uneven = append(uneven, b)
		}
	}
	for len(uneven) > 0 && p.room > 0 {
		b := slices.MaxFunc(uneven, func(a, b *broker) int { return cmp.Compare(math.Abs(p.excess(a)), math.Abs(p.excess(b))) })
		if p.excess(b) == 0 || !p.relieve(b) {
			b.correcting = false
			uneven = slices.DeleteFunc(uneven, func(other *broker) bool { return other == b })
		}
	}
}

// relieve makes one move that brings a broker closer to the mean, if there is one.
func (p *plan) relieve(b *broker) bool {
	slices.SortFunc(p.brokers, byLoad)
	if b.load > p.mean {
		return p.transfer(b, p.brokers[0])
	}
	for _, from := range slices.Backward(p.brokers) {
		if from.load-b.load <= p.tolerance()/2 {
			break
		}
		if p.transfer(from, b) {
			return true
		}
	}
	return false
}

// transfer moves the partition that best closes the gap between two brokers, if one is worth it.
func (p *plan) transfer(from, to *broker) bool {
	gap := from.load - to.load
	wanted := min(gap/2, max(min(from.load-p.mean, p.mean-to.load), p.tolerance()))
	least := min(from.load/100, from.load/float64(2*len(from.partitions)))
	better := func(a, b weighted) bool {
		crowding := func(w weighted) int { return from.ofStream[w.Stream] - to.ofStream[w.Stream] }
		miss := func(w weighted) float64 { return math.Round(math.Abs(w.work()+idleLoad-wanted) / least) }
		return cmp.Or(cmp.Compare(miss(a), miss(b)), crowding(b)-crowding(a)) < 0
	}
	best := -1
	for i, w := range from.partitions {
		if w.weight() >= least && w.narrows(from, to) && p.mayMove(w, to) && (best < 0 || better(w, from.partitions[best])) {
			best = i
		}
	}
	if best < 0 {
		return false
	}
	w := from.remove(best)
	w.history.moved = p.now
	p.move(w, to)
	return true
}

func (p *plan) mayMove(w weighted, to *broker) bool {
	moved := w.history.moved
	rested := moved.IsZero() || p.lasted(moved, p.o.Rest) || moved.Before(to.joined.Add(settling))
	return rested && !w.Moving && !w.Manual && !p.committing(w)
}
