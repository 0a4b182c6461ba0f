package streamlog

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/batch"
)

// simWrite is an atomic write of one record to each of some partitions. The records have its id as their value.
type simWrite struct {
	id         int
	writer     string
	partitions []Partition
	// group is set if the write commits its id as an offset, and oneTime if all its records must have one append time.
	group   string
	oneTime bool
	// outcome is empty if the client has not learned it.
	outcome            TxnState
	sent, acknowledged time.Time
	// offsets are those that the client was told, and ends those that the leaders had at that moment.
	offsets, ends map[Partition]int64
}

func (w *simWrite) batch(by batch.Producer) batch.Batch { return build(by, strconv.Itoa(w.id)) }

func (w *simWrite) String() string { return fmt.Sprintf("write %d of %q", w.id, w.writer) }

func (w *simWrite) precedes(t time.Time) bool {
	return w.outcome == TxnCommitted && w.acknowledged.Before(t)
}

type simVersion struct {
	Version
	at        AsOf
	requested time.Time
}

type simEpoch struct {
	Partition
	epoch int32
}

// simHistory is what the clients have observed.
type simHistory struct {
	// Each of these belongs to one client.
	consumed    simReader
	versions    []simVersion
	backup      []byte
	backupBegan time.Time

	// recording guards the rest while the clients run.
	recording   sync.Mutex
	writes      []*simWrite
	leaders     map[simEpoch]string
	finalChecks []func()
}

func newSimHistory() *simHistory { return &simHistory{leaders: map[simEpoch]string{}} }

func (h *simHistory) begin(writer string, to ...Partition) *simWrite {
	h.recording.Lock()
	defer h.recording.Unlock()
	w := &simWrite{id: len(h.writes), writer: writer, partitions: to, sent: time.Now(), offsets: map[Partition]int64{}, ends: map[Partition]int64{}}
	h.writes = append(h.writes, w)
	return w
}

func (h *simHistory) finally(check func()) {
	h.recording.Lock()
	defer h.recording.Unlock()
	h.finalChecks = append(h.finalChecks, check)
}

func (w *simWorld) acknowledge(write *simWrite) {
	write.outcome = TxnCommitted
	write.acknowledged = time.Now()
	w.eachLed(func(name Partition, p *partition) { write.ends[name] = p.End })
}

// eachLed visits the partitions for which the current owners accept writes. No simulated time passes meanwhile.
func (w *simWorld) eachLed(visit func(Partition, *partition)) {
	for _, shard := range w.shards {
		if l := shard.owner.Load(); l != nil {
			l.inspect(func(s *state) {
				for _, st := range s.streams {
					for _, p := range st.partitions {
						if p.leads() {
							visit(Partition{st.Name, p.id.Index}, p)
						}
					}
				}
			})
		}
	}
}

func (w *simWorld) checkLeaders() {
	led := make([]partitionID, 0, 16)
	w.eachLed(func(name Partition, p *partition) {
		if slices.Contains(led, p.id) {
			w.violation("two shards accept writes for %s", name)
		}
		led = append(led, p.id)
	})
}

func (w *simWorld) checkEpoch(of Partition, leader Leader) {
	w.recording.Lock()
	defer w.recording.Unlock()
	key := simEpoch{of, leader.Epoch}
	if known, ok := w.leaders[key]; ok && known != leader.Owner {
		w.violation("both %q and %q lead %s in epoch %d", known, leader.Owner, of, leader.Epoch)
	}
	w.leaders[key] = leader.Owner
}

// settle waits until everything has ended that the faults have interrupted.
func (c *simClient) settle() {
	for delay := 20 * time.Millisecond; ; delay *= 2 {
		problem := c.unsettled()
		if problem == "" {
			return
		}
		if delay > time.Minute || retry.Sleep(c.ctx, delay) != nil {
			c.violation("long after the last fault, %s", problem)
			return
		}
	}
}

func (w *simWorld) unsettled() (problem string) {
	for _, shard := range w.shards {
		l := shard.owner.Load()
		if l == nil || shard.serving.Load() != l {
			return fmt.Sprintf("shard %d is not ready", shard.number)
		}
		if shard.number == Root && !hasSettled(l) {
			return fmt.Sprintf("orders or moves remain: %+v %+v", l.Shards(), l.Moves())
		}
		l.inspect(func(s *state) { problem = s.unfinished() })
		if problem != "" {
			return fmt.Sprintf("shard %d has %s", shard.number, problem)
		}
	}
	want := describeCopies(w.shards[Root].owner.Load())
	for _, shard := range w.shards[1:] {
		if got := describeCopies(shard.owner.Load()); got != want {
			return fmt.Sprintf("shard %d has the copies %s, want %s", shard.number, got, want)
		}
	}
	return ""
}

func (s *state) unfinished() string {
	if len(s.txns.ongoing)+len(s.staging.undecided)+len(s.staging.staged) > 0 {
		return "an undecided transaction or staged batches"
	}
	for p := range s.streamPartitions() {
		if p.leads() != (p.home.Shard == s.shard) {
			return fmt.Sprintf("the wrong role for %s", s.nameOf(p.id))
		}
		if p.leads() && len(p.txns.Open)+len(p.staging.admitted)+len(p.staging.stops) > 0 {
			return fmt.Sprintf("an open transaction or a stopped clock in %s: %+v %+v", s.nameOf(p.id), p.txns.Open, p.staging)
		}
	}
	return ""
}

type simRecord struct {
	keyed
	appendTime int64
}

// simReader reads committed records as a job does.
type simReader struct {
	from    Partition
	next    int64
	records []simRecord
}

func (r *simReader) fetch(l *Log, size int) error {
	reader := l.NewReader()
	defer reader.Close()
	data, err := reader.ReadRange(nil, r.from, Range{r.next, -1}, size)
	if err != nil && l.Confirm(l.ctx) != nil {
		return ErrClosed
	}
	for len(data) > 0 && err == nil {
		var b batch.Batch
		if b, data, err = batch.Cut(data); err != nil {
			return err
		}
		if b.Offset() > r.next || b.End() <= r.next {
			return fmt.Errorf("%s has a gap or an overlap at offset %d", r.from, r.next)
		}
		err = new(batch.Decoder).Records(b, func(record batch.Record) {
			if record.Offset >= r.next {
				r.records = append(r.records, simRecord{keyedOf(record), b.MaxTimestamp()})
			}
		})
		r.next = b.End()
	}
	return err
}

func (c *simClient) rangeOf(p Partition) (r Range) {
	_ = c.request(c.anyShard, func(l *Log) (err error) {
		if r, err = l.Range(p); err != nil {
			return err
		}
		return l.Confirm(c.ctx)
	})
	return r
}

// read returns the records from an offset to the end, or to an expected error.
func (c *simClient) read(p Partition, offset int64, expected ...error) []simRecord {
	r := simReader{from: p, next: offset}
	for end := c.rangeOf(p).End; r.next < end; {
		if c.request(c.anyShard, func(l *Log) error { return r.fetch(l, 500<<c.n(5)) }, expected...) != nil {
			break
		}
	}
	return r.records
}

// simContents has the records of each write that the streams contain.
type simContents map[*simWrite]map[Partition]simRecord

// readAll checks what must hold in any state of the streams, including a restored one.
func (c *simClient) readAll() simContents {
	stored := simContents{}
	for _, p := range simShared {
		latest := map[string]int{}
		var appendTime int64
		for _, r := range c.read(p, 0) {
			id, _ := strconv.Atoi(r.value)
			w := c.writes[id]
			if last, seen := latest[w.writer]; seen && id <= last {
				c.violation("%s is stored twice or out of order in %s", w, p)
			}
			if r.appendTime < appendTime {
				c.violation("the append time decreases at offset %d of %s", r.offset, p)
			}
			latest[w.writer] = id
			appendTime = r.appendTime
			stored[w] = withEntry(stored[w], p, r)
		}
	}
	offsets := map[string]int64{}
	for _, w := range c.writes {
		if stored[w] == nil {
			continue
		}
		if len(stored[w]) != len(w.partitions) || w.outcome == TxnAborted {
			c.violation("%s with the outcome %q has %d of its %d records", w, w.outcome, len(stored[w]), len(w.partitions))
		}
		for _, r := range stored[w] {
			if w.oneTime && r.appendTime != stored[w][w.partitions[0]].appendTime {
				c.violation("%s has several append times: %v", w, stored[w])
			}
		}
		if w.group != "" {
			offsets[w.group] = int64(w.id)
		}
	}
	for _, group := range []string{"transactions 1", "transactions 2"} {
		want := offsets[group]
		if got := c.shards[Root].latest.Load().Offsets(group)[simShared[0]].Offset; got != want {
			c.violation("%q has committed the offset of write %d, but the records of write %d", group, got, want)
		}
	}
	return stored
}

func (c *simClient) checkHistory(stored simContents) {
	consumed := 0
	for _, w := range c.writes {
		if w.outcome == TxnCommitted && stored[w] == nil {
			c.violation("%s was acknowledged, and is lost", w)
		}
		for p, r := range stored[w] {
			if offset, told := w.offsets[p]; told && offset != r.offset {
				c.violation("%s was acknowledged with offset %d of %s, and is at %d", w, offset, p, r.offset)
			}
			if end, known := w.ends[p]; known && r.offset >= end {
				c.violation("%s was acknowledged before it was visible in %s", w, p)
			}
			if p == c.consumed.from && r.offset < c.consumed.next {
				consumed++
				if !slices.Contains(c.consumed.records, r) {
					c.violation("the consumer has missed %s in %s", w, p)
				}
			}
		}
		for _, v := range c.versions {
			c.checkVersion(v, w, stored[w])
		}
	}
	if consumed != len(c.consumed.records) {
		c.violation("the consumer has seen records that %s does not have", c.consumed.from)
	}
}

func (c *simClient) checkVersion(v simVersion, w *simWrite, records map[Partition]simRecord) {
	outcomes := map[bool]bool{}
	for i, splits := range v.Splits {
		r, exists := records[Partition{outputStream, int32(i)}]
		if !exists {
			continue
		}
		included := slices.ContainsFunc(splits, func(split Range) bool { return split.Start <= r.offset && r.offset < split.End })
		outcomes[included] = true
		if v.at.Time == 0 && !included && w.precedes(v.requested) || v.at.Time != 0 && included != (r.appendTime <= v.at.Time) {
			c.violation("the version %v as of %d is wrong about %s, which has %v", v.Splits, v.at.Time, w, records)
		}
	}
	if len(outcomes) > 1 {
		c.violation("the version %v has a part of %s", v.Splits, w)
	}
}

// checkRestored checks that the backup is of one moment: with any write, it has all that were acknowledged before.
func (c *simClient) checkRestored(stored simContents) {
	moment := c.backupBegan
	for w := range stored {
		if w.sent.After(moment) {
			moment = w.sent
		}
	}
	for _, w := range c.writes {
		if stored[w] == nil && w.precedes(moment.Add(1)) {
			c.violation("the backup is not of one moment, and lacks %s", w)
		}
	}
}

// checkDeletion checks that no shard keeps a closed range whose records have been deleted.
func (c *simClient) checkDeletion() {
	before := map[Partition]int64{}
	c.eachLed(func(name Partition, p *partition) { before[name] = p.End })
	_ = c.request(theRoot, func(l *Log) error { return l.DeleteRecords(c.ctx, before) })
	spans := math.MaxInt
	for round := 0; round < 3 && spans > 0; round++ {
		spans = 0
		for _, shard := range c.shards {
			c.maintain(shard.number)
			c.settle()
			shard.latest.Load().inspect(func(s *state) { spans += s.spans })
		}
	}
	if spans != 0 {
		c.violation("%d spans have outlived all records", spans)
	}
}
