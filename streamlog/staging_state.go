package streamlog

import (
	"maps"
	"math"
	"slices"
)

// stagingState is what the state has for transactions, commits and versions that span shards. With one shard it is empty.
type stagingState struct {
	// The root has the number of the latest commit, and the shards of those that are undecided.
	last      uint64
	undecided map[uint64][]Shard
	// Another shard has the commits between their orders open and end, and the offsets of the latest.
	staged   map[uint64]*stagedCommit
	appended receipts
	// pinned has the offsets of the latest versions. Snapshots omit it, because the root can send another order pin.
	pinned receipts
}

// partitionStaging is the same for a partition.
type partitionStaging struct {
	// admitted has the transactions between their orders open and end, by producer id. The root asks its own table instead.
	admitted map[int64]admission
	// earliest is the least append time of the next batch. promised is ahead of it by the commands in flight, and is not stored.
	earliest, promised int64
	// stops has the times at which staged commits have stopped the append clock, by number. It includes the commands in flight.
	stops map[uint64]int64
}

// clock returns the append time for a batch that arrives at a time. A pin may advance a stopped clock, because the root
// gives every commit that ends after the pin a later time too.
func (p *partitionStaging) clock(now int64) int64 {
	for _, stopped := range p.stops {
		now = min(now, stopped)
	}
	return max(now, p.earliest, p.promised)
}

func (p *partitionStaging) notBefore(t int64) { p.promised = max(p.promised, t) }

// admission lets a producer write transactional batches to a partition.
type admission struct {
	Name     string        `msgpack:"name"`
	Producer ProducerEpoch `msgpack:"producer"`
}

// stagingChange is a command with one field.
type stagingChange struct {
	// Register and Decide begin and end a commit in the root.
	Register *registration `msgpack:"register,omitempty"`
	Decide   uint64        `msgpack:"decide,omitempty"`
	// Open, Stop and End are its steps in another shard. The batches of a commit precede End in the same entry.
	Open *commitOpening `msgpack:"open,omitempty"`
	Stop *clockStop     `msgpack:"stop,omitempty"`
	End  *receipt       `msgpack:"end,omitempty"`
	// Admit lasts until the producer's next marker.
	Admit *admissionChange `msgpack:"admit,omitempty"`
	Pin   *pinChange       `msgpack:"pin,omitempty"`
}

type registration struct {
	Number uint64  `msgpack:"number"`
	Shards []Shard `msgpack:"shards"`
}

type commitOpening struct {
	Number     uint64        `msgpack:"number"`
	Kind       commitKind    `msgpack:"kind"`
	Partitions []partitionID `msgpack:"partitions"`
}

// clockStop says that all batches of a commit are staged.
type clockStop struct {
	Number uint64 `msgpack:"number"`
	Time   int64  `msgpack:"time"`
	// Counts has the number of offsets that the commit adds to each of its partitions.
	Counts []int64 `msgpack:"counts"`
}

type admissionChange struct {
	Admission  admission     `msgpack:"admission"`
	Partitions []partitionID `msgpack:"partitions"`
}

// stagedCommit is a shard's part of a commit.
type stagedCommit struct {
	commitOpening
	// batches is a hidden partition whose offsets count bytes. The leader epoch of each batch is an index into Partitions.
	batches *partition
	stop    *clockStop
	// progress is nil until the first request in this process, and ended is set when End is queued. Neither is stored.
	progress *stagingProgress
	ended    bool
	// deleted has the streams whose deletions wait behind the commit. sizes has the bytes of a large commit for each other
	// stream, from the first attempt to append it. Neither is stored.
	deleted map[uint32]bool
	sizes   map[uint32]int64
}

// receipt has the offsets at which an order has met the partitions of a stream. The root fetches it after the confirmation.
type receipt struct {
	Number uint64          `msgpack:"number"`
	Starts map[int32]int64 `msgpack:"starts,omitempty"`
	Ends   map[int32]int64 `msgpack:"ends,omitempty"`
}

// weight estimates the memory of a receipt, in partitions.
func (r receipt) weight() int { return 16 + len(r.Starts) }

// receipts forgets the oldest.
type receipts struct {
	list   []receipt
	weight int
}

func (all *receipts) add(r receipt) {
	all.list = append(all.list, r)
	all.weight += r.weight()
	for all.weight > 2*MaxPartitions {
		all.weight -= all.list[0].weight()
		all.list[0] = receipt{}
		all.list = all.list[1:]
	}
}

// latest returns the number of the latest receipt, or 0.
func (all *receipts) latest() uint64 {
	if len(all.list) == 0 {
		return 0
	}
	return all.list[len(all.list)-1].Number
}

// hasAllAfter reports whether no receipt has been forgotten that was added after a result of latest. Forgetting one leaves
// a weight of at least about MaxPartitions.
func (all *receipts) hasAllAfter(number uint64) bool {
	return all.weight < MaxPartitions/2 || slices.ContainsFunc(all.list, func(r receipt) bool { return r.Number == number })
}

// find merges the receipts with a number, of which there are several if a move has divided an order.
func (all *receipts) find(number uint64) receipt {
	merged := receipt{number, map[int32]int64{}, map[int32]int64{}}
	for _, r := range all.list {
		if r.Number == number {
			maps.Copy(merged.Starts, r.Starts)
			maps.Copy(merged.Ends, r.Ends)
		}
	}
	return merged
}

// withEntry is like an assignment to a map that may be nil.
func withEntry[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	if m == nil {
		m = map[K]V{}
	}
	m[key] = value
	return m
}

func (s *state) changeStaging(c *stagingChange) {
	switch t := &s.staging; {
	case c.Register != nil:
		t.last = max(t.last, c.Register.Number)
		t.undecided = withEntry(t.undecided, c.Register.Number, c.Register.Shards)
	case c.Decide != 0:
		delete(t.undecided, c.Decide)
	case c.Open != nil:
		id := partitionID{firstStagedStream + uint32(c.Open.Number>>31), int32(c.Open.Number & math.MaxInt32)}
		t.staged = withEntry(t.staged, c.Open.Number, &stagedCommit{commitOpening: *c.Open, batches: &partition{id: id}})
	case c.Stop != nil:
		if staged := t.staged[c.Stop.Number]; staged != nil {
			staged.stop = c.Stop
			s.stopClocks(staged, c.Stop.Time)
		}
	case c.End != nil:
		s.endStaged(*c.End)
	case c.Admit != nil:
		for _, p := range s.existing(c.Admit.Partitions) {
			p.staging.admitted = withEntry(p.staging.admitted, c.Admit.Admission.Producer.ID, c.Admit.Admission)
		}
	case c.Pin != nil:
		s.applyPinOrder(c.Pin)
	}
}

// existing returns those of some partitions that have not been deleted.
func (s *state) existing(ids []partitionID) (all []*partition) {
	for _, id := range ids {
		if p := s.partition(id); p != nil {
			all = append(all, p)
		}
	}
	return all
}

func (s *state) stopClocks(c *stagedCommit, at int64) {
	if c.ended {
		return
	}
	for _, p := range s.existing(c.Partitions) {
		p.staging.stops = withEntry(p.staging.stops, c.Number, at)
	}
}

func (s *state) restartClocks(c *stagedCommit) {
	c.ended = true
	for _, p := range s.existing(c.Partitions) {
		delete(p.staging.stops, c.Number)
	}
}

func (s *state) endStaged(r receipt) {
	if c := s.staging.staged[r.Number]; c != nil {
		s.restartClocks(c)
		s.dropSpans(c.batches, 0, len(c.batches.spans))
		delete(s.staging.staged, r.Number)
	}
	if len(r.Starts) > 0 {
		s.staging.appended.add(r)
	}
}

// stagedPartition returns nil if the commit has ended.
func (s *state) stagedPartition(id partitionID) *partition {
	if c := s.staging.staged[uint64(id.Stream-firstStagedStream)<<31|uint64(id.Index)]; c != nil {
		return c.batches
	}
	return nil
}

// stagedPartitions iterates in the order of the ids, and reports whether it has reached the end.
func (s *state) stagedPartitions(yield func(*partition) bool) bool {
	for _, number := range slices.Sorted(maps.Keys(s.staging.staged)) {
		if !yield(s.staging.staged[number].batches) {
			return false
		}
	}
	return true
}

type stagingSnapshot struct {
	Last       uint64             `msgpack:"last,omitempty"`
	Undecided  map[uint64][]Shard `msgpack:"undecided,omitempty"`
	Staged     []storedCommit     `msgpack:"staged,omitempty"`
	Appended   []receipt          `msgpack:"appended,omitempty"`
	Partitions []storedStaging    `msgpack:"partitions,omitempty"`
}

type storedCommit struct {
	Open    commitOpening  `msgpack:"open"`
	Stop    *clockStop     `msgpack:"stop,omitempty"`
	Batches partitionState `msgpack:"batches"`
}

type storedStaging struct {
	Partition partitionID         `msgpack:"partition"`
	Admitted  map[int64]admission `msgpack:"admitted,omitempty"`
	Earliest  int64               `msgpack:"earliest,omitempty"`
}

// snapshotStaging returns nil for a log that has never had another shard, which earlier releases can therefore open.
func (s *state) snapshotStaging() *stagingSnapshot {
	out := &stagingSnapshot{Last: s.staging.last, Undecided: s.staging.undecided, Appended: s.staging.appended.list}
	for _, c := range s.staging.staged {
		out.Staged = append(out.Staged, storedCommit{c.commitOpening, c.stop, c.batches.partitionState})
	}
	for p := range s.streamPartitions() {
		stored := storedStaging{Partition: p.id, Earliest: p.staging.earliest}
		if !p.foreign {
			stored.Admitted = p.staging.admitted
		}
		if len(stored.Admitted) > 0 || stored.Earliest > 0 {
			out.Partitions = append(out.Partitions, stored)
		}
	}
	if out.Last == 0 && len(out.Staged)+len(out.Appended)+len(out.Partitions) == 0 {
		return nil
	}
	return out
}

func (s *state) restoreStaging(from *stagingSnapshot) {
	if from == nil {
		return
	}
	s.staging.last = from.Last
	s.staging.undecided = from.Undecided
	for _, c := range from.Staged {
		s.changeStaging(&stagingChange{Open: &c.Open})
		s.changeStaging(&stagingChange{Stop: c.Stop})
		s.staging.staged[c.Open.Number].batches.partitionState = c.Batches
	}
	for _, r := range from.Appended {
		s.staging.appended.add(r)
	}
	for _, stored := range from.Partitions {
		if p := s.partition(stored.Partition); p != nil {
			p.staging.admitted = stored.Admitted
			p.staging.earliest = stored.Earliest
		}
	}
}

// txnHandover is the part of a move's handover that concerns transactions and versions. Nothing is staged for the
// partition, because the orders that end its commits precede its release.
type txnHandover struct {
	Admitted map[int64]admission `msgpack:"admitted,omitempty"`
	Earliest int64               `msgpack:"earliest,omitempty"`
	// Each of Pins has one start, that of the partition.
	Pins []versionPin `msgpack:"pins,omitempty"`
}

func (s *state) txnHandover(p *partition) txnHandover {
	h := txnHandover{Admitted: maps.Clone(p.staging.admitted), Earliest: max(p.staging.earliest, p.staging.promised)}
	pins := s.streams[p.id.Stream].pins
	for _, name := range slices.Sorted(maps.Keys(pins)) {
		if pin := pins[name]; int(p.id.Index) < len(pin.Starts) && pin.Starts[p.id.Index] != notPinned {
			pin.Starts = []int64{pin.Starts[p.id.Index]}
			h.Pins = append(h.Pins, pin)
		}
	}
	return h
}

func (s *state) adoptTxns(p *partition, h txnHandover) {
	if s.shard != Root {
		p.staging.admitted = maps.Clone(h.Admitted)
	}
	p.staging.earliest = max(p.staging.earliest, h.Earliest)
	for _, pin := range h.Pins {
		s.streams[p.id.Stream].mergePin(pin, int(p.id.Index))
	}
}
