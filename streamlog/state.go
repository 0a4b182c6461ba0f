package streamlog

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/weirflow/weir/streamlog/journal"
	"github.com/weirflow/weir/streamlog/tenant"
)

// state is the result of applying the journal's durable entries. It has no goroutines, clocks or I/O.
type state struct {
	id         [16]byte
	lastStream uint32
	streams    map[uint32]*stream
	byName     map[string]*stream
	offsets    map[string]map[partitionID]storedOffset // by group
	sealed     map[string]*file
	active     *file
	// packs has those of the sealed files that are packs, by id.
	packs   map[uint64]*file
	garbage garbage
	// packedSpans is the number of spans in all packs.
	packedSpans int64
	// damaged has archived files that are corrupt, by name. It is not stored.
	damaged map[string]*file
	// unreferenced names the objects that may exist, and that no file refers to.
	unreferenced map[string]bool
	values       map[Namespace]map[string][]byte
	txns         *txnTable
	ledgers      ledgers
	blobs        blobTable
	// shard is the number of this log.
	shard   Shard
	shards  shardState
	staging stagingState
	// defaults has those of the options, and a copy of those among the values.
	defaults Defaults
	// definitions counts the changes to the set of streams and to their leaders. It is not stored.
	definitions int
	redefined   chan struct{} // see [Log.Redefined]; nil while nobody waits
	// holdChanges and holdChanged are the same for [Log.AwaitHolds].
	holdChanges int
	holdChanged chan struct{}
	// imposedPositions is the next result of [Log.TakePositions]. It is nil without a follower, and is not stored.
	imposedPositions Positions
	// positionIndex is nil until a partition moves.
	positionIndex positionIndex
	// valuesChanged has the channels of [Log.ValuesChanged].
	valuesChanged map[Namespace]chan struct{}

	// Totals, for the limits.
	partitions, spans, markers, aborted, activeBatches int
	sealedBytes                                        int64
	usages                                             map[Namespace]*tenant.Usage
}

type stream struct {
	definition
	policy     policy
	partitions []*partition
	markers    map[string]storedMarker // by sink
	pins       map[string]versionPin
	// holds is a copy of those among the values. The stream accepts no new one before the time unheldUntil, which is not stored.
	holds       map[string]Hold
	unheldUntil int64
	// transaction is the one that is using the stream, or nil. If blocked is set, appends wait for it.
	transaction     *Commit
	transactionTime int64
	blocked         bool
	// alterations counts the changes to the definition. It is not stored.
	alterations int
}

// partitionState is the part of a partition that a snapshot stores.
type partitionState struct {
	_msgpack struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	// The partition has the offsets from Start to End, excluding End.
	Start, End int64
	AppendTime int64
	Producers  map[int64]producer
}

type partition struct {
	partitionState
	txns       partitionTxns
	compaction compactionState
	id         partitionID
	// home is the published placement. During a move, it may disagree with foreign, which means that this log does not lead
	// the partition. releasing means that a command that sets foreign is in flight.
	home               placement
	foreign, releasing bool
	staging            partitionStaging
	moves              partitionMoves
	// traffic is not stored.
	traffic partitionTraffic
	// spans include references, are in offset order, and end after Start. Only an unreadable file leaves a gap between them.
	spans []span
	// inFlight lists the appends that have offsets but are not yet durable.
	inFlight []appendOp
	watchers []watch
	// expired is where retention last wanted the partition to start. It is not stored.
	expired int64
	// overdue is the value of expired before the latest run of retention.
	overdue int64
	// truncating is where a user has wanted it to start, while holds kept the records. It is not stored.
	truncating int64
	// exported is the offset up to which the stream's Iceberg table is known to have the records. It is not stored.
	exported int64
	// compactions counts the steps of compaction in this process. compactingUntil is the horizon that a pass may reach.
	compactions     int
	compactingUntil int64
	// compactionFailed belongs to [Log.Compact].
	compactionFailed time.Time
}

func newState(active string) *state {
	return &state{
		streams: map[uint32]*stream{}, byName: map[string]*stream{}, offsets: map[string]map[partitionID]storedOffset{},
		packs: map[uint64]*file{}, garbage: garbage{}, damaged: map[string]*file{},
		sealed: map[string]*file{}, active: &file{fileInfo: fileInfo{Name: active}}, unreferenced: map[string]bool{},
		values: map[Namespace]map[string][]byte{}, usages: map[Namespace]*tenant.Usage{}, txns: newTxnTable(), blobs: newBlobTable(),
		shards: newShardState(), valuesChanged: map[Namespace]chan struct{}{},
	}
}

// partition returns nil if the partition's stream or blob was deleted.
func (s *state) partition(id partitionID) *partition {
	switch {
	case id.Stream >= firstBlobStream:
		return s.blobs.partition(id)
	case id.Stream >= firstStagedStream:
		return s.stagedPartition(id)
	}
	if st := s.streams[id.Stream]; st != nil && id.Index >= 0 && id.Index < st.Partitions {
		return st.partitions[id.Index]
	}
	return nil
}

// startOf returns the offset before which a partition's records have been deleted.
func (s *state) startOf(id partitionID) int64 {
	if p := s.partition(id); p != nil {
		return p.Start
	}
	return math.MaxInt64
}

func (s *state) lookup(name Partition) (*stream, *partition, error) {
	st := s.byName[name.Stream]
	if st == nil || name.Index < 0 || name.Index >= st.Partitions {
		return nil, nil, fmt.Errorf("%w: %s", ErrNotFound, name)
	}
	return st, st.partitions[name.Index], nil
}

// allPartitions iterates in the order of the partitions' ids, and includes the hidden ones.
func (s *state) allPartitions() iter.Seq[*partition] {
	return func(yield func(*partition) bool) {
		for p := range s.streamPartitions() {
			if !yield(p) {
				return
			}
		}
		if s.stagedPartitions(yield) {
			s.blobs.byID.Ascend(func(b blob) bool { return yield(b.chunks) })
		}
	}
}

// streamPartitions is allPartitions without staged batches and blobs.
func (s *state) streamPartitions() iter.Seq[*partition] {
	return func(yield func(*partition) bool) {
		for _, number := range slices.Sorted(maps.Keys(s.streams)) {
			for _, p := range s.streams[number].partitions {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// spansFrom returns the spans that end after the offset.
func (p *partition) spansFrom(offset int64) []span {
	return p.spans[sort.Search(len(p.spans), func(i int) bool { return p.spans[i].End > offset }):]
}

// apply executes the operations of the entry at a position of the active extent. It calls changed for each partition
// that grows, is trimmed or is deleted. An operation on a stream that has been deleted in the meantime has no effect.
func (s *state) apply(position int64, operations []byte, changed func(*partition)) error {
	clear(s.blobs.refused)
	for len(operations) > 0 {
		if !isAppend(operations[0]) || len(operations) < appendOpSize {
			c, rest, err := cutCommand(operations)
			if err != nil {
				return err
			}
			s.applyCommand(c, changed)
			operations = rest
			continue
		}
		op := parseAppendOp(operations)
		operations = operations[appendOpSize:]
		op.position += uint32(position + journal.HeaderSize)
		s.activeBatches++
		s.active.recordBytes += int64(op.size)
		if p := s.partition(op.partition); p != nil {
			if op.offset != p.End {
				return fmt.Errorf("%w: the entry at byte %d appends offset %d where %d is next", ErrCorrupt, position, op.offset, p.End)
			}
			s.applyAppend(p, op)
			changed(p)
		}
	}
	return nil
}

func (s *state) applyAppend(p *partition, op appendOp) {
	s.spans -= len(p.spans)
	p.spans = addBatch(p.spans, p.id, s.active, op.location)
	s.spans += len(p.spans)
	p.End, p.AppendTime = op.end(), op.appendTime
	p.traffic.countWrite(int64(op.size))
	if len(p.inFlight) > 1 {
		p.inFlight = p.inFlight[1:]
	} else {
		p.inFlight = nil
	}
	if op.kind != kindAppend {
		s.trackTxn(p, op)
	}
	if op.producer.ID >= 0 {
		s.trackProducer(p, op)
	}
}

func (s *state) applyCommand(c *command, changed func(*partition)) {
	switch {
	case c.Snapshot != nil:
		s.restore(c.Snapshot)
	case c.Define != nil:
		s.define(*c.Define)
	case c.Delete != 0:
		s.deleteStream(c.Delete, changed)
	case c.Trim != nil:
		for _, t := range c.Trim {
			s.trim(t)
			if p := s.partition(t.Partition); p != nil {
				changed(p)
			}
		}
	case c.Commit != nil:
		s.txns.staged.supersede(c.Commit)
		s.changeOffsets(c.Commit)
	case c.ExpireProducers != 0:
		s.expireProducers(c.ExpireProducers)
	case c.Publish != nil:
		s.publish(c.Publish, changed)
	case c.Pin != nil:
		s.applyPin(c.Pin)
	case c.Txn != nil:
		s.applyTxn(c.Txn)
	case c.Values != nil:
		s.changeValues(c.Values)
	case c.Blob != nil:
		s.changeBlob(c.Blob)
	case c.Shards != nil:
		s.changeShards(c.Shards)
	case c.Queues != nil:
		s.shards.queues.Apply(c.Queues)
	case c.Cursor != 0:
		s.shards.cursor = c.Cursor
	case c.Staging != nil:
		s.changeStaging(c.Staging)
	case c.Move != nil:
		s.changeMoves(c.Move, changed)
	case c.Swap != nil:
		s.swapFiles(c.Swap)
	case c.Objects != nil:
		s.changeObjects(c.Objects)
	}
}

func (s *state) trim(t trim) {
	p := s.partition(t.Partition)
	if p != nil && t.ExpiredAt != 0 {
		t.Start = s.streams[p.id.Stream].pinnedStart(t, t.ExpiredAt)
	}
	if p != nil && t.Start > p.Start {
		p.Start = min(t.Start, p.End)
		s.forgetAborted(p, p.Start)
		p.forgetDeletedRanges()
		s.dropSpans(p, 0, len(p.spans)-len(p.spansFrom(p.Start)))
	}
}

func (s *state) define(d definition) *stream {
	st := cmp.Or(s.streams[d.Number], &stream{markers: map[string]storedMarker{}, pins: map[string]versionPin{}, holds: map[string]Hold{}})
	if len(st.holds) > 0 { // The stream may be compacted from now on.
		s.countHoldChange()
	}
	for _, p := range st.partitions {
		p.expired = 0
		if st.Config[IcebergLocation] != d.Config[IcebergLocation] {
			p.exported = 0
			s.forgetExported(d.Number)
		}
	}
	s.countDefinition()
	st.alterations++
	st.definition = d
	st.policy = s.defaults.under(d.Config).policy()
	s.streams[d.Number] = st
	s.byName[d.Name] = st
	s.lastStream = max(s.lastStream, d.Number)
	s.charge(partitionTable, d.Name, int(d.Partitions)-len(st.partitions))
	for i := int32(len(st.partitions)); i < d.Partitions; i++ {
		st.partitions = append(st.partitions, &partition{id: partitionID{d.Number, i}, foreign: s.shard != Root})
		s.partitions++
	}
	return st
}

func (s *state) deleteStream(number uint32, changed func(*partition)) {
	st := s.streams[number]
	if st == nil {
		return
	}
	for _, p := range st.partitions {
		s.dropSpans(p, 0, len(p.spans))
		s.forgetAborted(p, p.End)
		s.chargeProducers(p, -producerCost)
		s.partitions--
		changed(p)
	}
	for group, offsets := range s.offsets {
		for id := range offsets {
			if id.Stream == number {
				s.deleteOffset(group, id)
			}
		}
	}
	s.countDefinition()
	s.charge(partitionTable, st.Name, -len(st.partitions))
	s.markers -= len(st.markers)
	s.forgetExported(number)
	delete(s.streams, number)
	delete(s.byName, st.Name)
}

// swapFiles changes the set of sealed files. Their spans are not in the journal: attach installs them.
func (s *state) swapFiles(c *swap) {
	for _, name := range c.Remove {
		if f := s.sealed[name]; f != nil {
			s.forgetFile(f)
			if f.Object != "" {
				s.unreferenced[f.Object] = true
			}
		}
	}
	for _, info := range c.Add {
		s.sealed[info.Name] = &file{fileInfo: info}
		s.sealedBytes += info.diskSize()
		if info.Pack != nil {
			s.packs[info.Pack.ID] = s.sealed[info.Name]
			s.packedSpans += info.Pack.Spans
		}
	}
	if c.Packs != nil {
		s.changePacks(c.Packs)
	}
	for _, step := range c.Compacted {
		s.applyCompaction(step)
	}
}

func (s *state) forgetFile(f *file) {
	s.sealedBytes -= f.diskSize()
	delete(s.sealed, f.Name)
	if f.Pack != nil {
		delete(s.packs, f.Pack.ID)
		s.packedSpans -= f.Pack.Spans
	}
}

// attach makes partitions read from the spans of a sealed file, instead of any spans that they overlap.
func (s *state) attach(f *file, spans []spanInfo) {
	s.eachLive(f, spans, func(p *partition, live span) {
		from, to := overlapping(p.spans, live.offsets())
		s.replaceSpans(p, from, to, live)
	})
}

// eachLive visits what is neither deleted, compacted nor elsewhere of a seal's spans, and sets the size of the file's batches.
func (s *state) eachLive(f *file, spans []spanInfo, visit func(*partition, span)) {
	number, _, _ := parseFileName(f.Name)
	f.recordBytes = 0
	for _, info := range spans {
		f.recordBytes += info.Bytes
		if p := s.partition(info.Partition); p != nil {
			whole := span{spanInfo: info, file: f}
			p.eachCurrent(number, whole.offsets(), func(run Range) { visit(p, whole.clipped(run)) })
		}
	}
}

// rolled records that the active extent was sealed, and that the next one is durable.
func (s *state) rolled(info fileInfo, spans []spanInfo, next string) {
	old := s.active
	old.Seal, old.Size = info.Seal, info.Size
	s.sealed[old.Name] = old
	s.sealedBytes += old.Size
	s.attach(old, spans)
	s.active = &file{fileInfo: fileInfo{Name: next}}
	s.activeBatches = 0
}
