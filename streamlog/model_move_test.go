package streamlog

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// moveModel moves a compacted and a plain partition among shards that pack, rewrite, offload and lose power.
type moveModel struct {
	movingRig
	random     *rand.Rand
	partitions []*movedRecords
	producer   TxnProducer
	covered    map[string]int
}

// movedRecords has the committed records that a partition may still return.
type movedRecords struct {
	Partition
	compacted bool
	start     int64
	records   []keyed
	// batches has those that were written, including aborted ones.
	batches []location
}

func TestClosedRangesAgainstModel(t *testing.T) {
	schedules, _ := strconv.Atoi(os.Getenv("WEIR_STREAM_SCHEDULES"))
	covered := map[string]int{}
	for seed := range uint64(cmp.Or(schedules, 30)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 62))
			shared := withBucket(Options{ExtentSize: 2000 << random.IntN(5)})
			if seed%3 > 0 {
				shared = withPacks(shared, random)
			}
			shared.testing.maxKeys = 2 + random.IntN(20)
			shared.testing.maxAborted = 15
			shared.testing.remoteIndexBatches = 1 + random.IntN(6)
			withMovingRig(t, func(o *Options) {
				o.ExtentSize = shared.ExtentSize
				o.Bucket = shared.Bucket
				o.testing = shared.testing
			}, func(c movingRig) { (&moveModel{movingRig: c, random: random, covered: covered}).run() })
		})
	}
	for _, situation := range []string{"packed closed range", "offloaded closed range", "disturbed call", "compacted record"} {
		if covered[situation] == 0 {
			t.Errorf("no schedule has a %s", situation)
		}
	}
}

func (m *moveModel) run() {
	config := eager()
	config["min.compaction.lag.ms"] = fmt.Sprint(20_000 * m.random.IntN(3))
	m.partitions = []*movedRecords{
		{Partition: m.at(Root).create("compacted", 1, config), compacted: true},
		{Partition: m.at(Root).create("plain", 1, nil)},
	}
	m.producer = m.at(Root).initProducer()
	for range 150 {
		time.Sleep(time.Second)
		synctest.Wait()
		m.step(m.partitions[m.random.IntN(2)], m.anyShard())
	}
	m.maintain()
	for _, p := range m.partitions {
		m.check(p, m.anyShard())
		status := m.Leader(p.Partition).LocalStatus(p.Partition)
		if stored := m.stored(p.Partition); stored[0]+stored[1]+stored[2] != status.End-status.Start {
			m.t.Fatalf("VIOLATION: the shards store %v offsets of %+v", stored, status)
		}
		m.must(m.Root().DeleteRecords(m.t.Context(), map[Partition]int64{p.Partition: status.End}))
	}
	m.maintain()
	for shard := range Shard(3) {
		r := m.at(shard)
		r.collectGarbage(true)
		r.inspect(func(s *state) {
			if s.spans+s.aborted+len(s.packs) != 0 {
				m.t.Errorf("VIOLATION: shard %d keeps %d spans, %d aborted transactions and %d packs", shard, s.spans, s.aborted, len(s.packs))
			}
		})
	}
}

func (m *moveModel) anyShard() *rig { return m.at(Shard(m.random.IntN(3))) }

func (m *moveModel) step(p *movedRecords, r *rig) {
	ctx := m.t.Context()
	switch n := m.random.IntN(100); {
	case n < 35:
		for range 1 + m.random.IntN(4) {
			m.write(p)
		}
	case n < 47:
		m.move(p.Partition, r.Shard())
	case n < 60:
		m.disturbed(p, func() { m.must(m.Leader(p.Partition).Compact(ctx)) })
	case n < 75:
		m.must(m.tend(r, m.random.IntN(3)))
	case n < 81:
		m.Restart(r.Shard())
		m.Settle()
	case n < 83:
		p.start = min(p.start+m.random.Int64N(8), m.Leader(p.Partition).LocalStatus(p.Partition).End)
		p.records = slices.DeleteFunc(p.records, func(k keyed) bool { return k.offset < p.start })
		m.must(r.DeleteRecords(ctx, map[Partition]int64{p.Partition: p.start}))
	default:
		m.disturbed(p, func() { m.check(p, r) })
		m.checkSearches(p, r)
	}
}

func (m *moveModel) tend(r *rig, how int) error {
	ctx := m.t.Context()
	switch how {
	case 0:
		return errors.Join(r.sealActive(ctx), r.pack())
	case 1:
		return r.offload(ctx)
	}
	return r.Maintain(ctx)
}

// disturbed runs f, and before one of its reads of a closed range lets that shard change its files, or moves the partition.
func (m *moveModel) disturbed(p *movedRecords, f func()) {
	var countdown atomic.Int32
	countdown.Store(1 + m.random.Int32N(20))
	how := m.random.IntN(5)
	m.Intercept(func(_, to Shard, method string) error {
		if method != string(closedIndex) && method != string(closedBatches) || countdown.Add(-1) != 0 {
			return nil
		}
		m.covered["disturbed call"]++
		if how < 3 {
			return m.tend(m.at(to), how)
		}
		return errors.Join(m.Root().Move(m.t.Context(), map[Partition]Shard{p.Partition: to}), m.Root().AwaitMoves(m.t.Context(), []Partition{p.Partition}))
	})
	defer m.Intercept(nil)
	f()
}

func (m *moveModel) write(p *movedRecords) {
	time.Sleep(10 * time.Millisecond)
	leader := m.leader(p.Partition)
	at := location{offset: leader.LocalStatus(p.Partition).End, appendTime: time.Now().UnixMilli()}
	var all []string
	for range 1 + m.random.IntN(3) {
		all = append(all, fmt.Sprint(m.random.IntN(12), "=", strings.Repeat(fmt.Sprint(at.offset, " "), 20*m.random.IntN(3))))
	}
	records := pairs(all...)
	p.batches = append(p.batches, at)
	if m.random.IntN(8) == 0 && leader.StorageLimits()["aborted_transactions"] < 0.3 {
		m.must(leader.putInTxn(m.producer, p.Partition, all...))
		m.move(p.Partition, m.anyShard().Shard())
		m.producer = m.at(Root).endTxn(m.producer, TxnAborted)
		return
	}
	for i := range records {
		records[i].Offset = at.offset + int64(i)
		records[i].Timestamp = timestampAt(records[i].Offset)
		p.records = append(p.records, keyedOf(records[i]))
	}
	_, err := leader.store(p.Partition, batch.Build(batch.NoProducer, records...))
	m.must(err)
}

// timestampAt is above the timestamps of aborted records, and is not in the order of the offsets.
func timestampAt(offset int64) int64 { return 1 + offset*7919%1009 }

// check verifies that no record appears or returns, and that compaction has kept the latest value of each key.
func (m *moveModel) check(p *movedRecords, r *rig) {
	got, err := r.consume(p.Partition, m.random.IntN(2) == 0, 1000<<m.random.IntN(4))
	returned := slices.ContainsFunc(got, func(k keyed) bool { return !slices.Contains(p.records, k) })
	if err != nil || returned || !p.compacted && len(got) != len(p.records) ||
		!maps.Equal(fold(map[string]string{}, got), fold(map[string]string{}, p.records)) {
		m.t.Fatalf("VIOLATION: %s has %.4v (%v), want %.4v", p, got, err, p.records)
	}
	m.covered["compacted record"] += len(p.records) - len(got)
	p.records = got
	r.inspect(func(s *state) {
		_, local, _ := s.lookup(p.Partition)
		for _, sp := range local.spans {
			if local.foreign && sp.pack != 0 {
				m.covered["packed closed range"]++
			} else if local.foreign && sp.file != nil && sp.file.Object != "" {
				m.covered["offloaded closed range"]++
			}
		}
	})
}

// checkSearches compares the other kinds of read with the records that check has seen.
func (m *moveModel) checkSearches(p *movedRecords, r *rig) {
	if len(p.records) == 0 {
		return
	}
	reader := r.NewReader()
	defer reader.Close()
	expect := func(what string, got, want int64, err error) {
		if got != want || err != nil {
			m.t.Fatalf("VIOLATION: %s in %s is %d (%v), want %d", what, p, got, err, want)
		}
	}
	at := m.random.IntN(len(p.records))
	offset := p.records[at].offset
	found, err := reader.FirstAt(p.Partition, timestampAt(offset))
	first := slices.IndexFunc(p.records, func(k keyed) bool { return timestampAt(k.offset) >= timestampAt(offset) })
	expect("the first offset at a timestamp", found.Offset, p.records[first].offset, err)
	found, err = reader.Latest(p.Partition)
	latest := slices.MaxFunc(p.records, func(a, b keyed) int { return cmp.Compare(timestampAt(a.offset), timestampAt(b.offset)) })
	expect("the offset of the greatest timestamp", found.Offset, latest.offset, err)

	m.must(reader.Prefetch(p.Partition, offset))
	var visited int64
	_, err = reader.Records(p.Partition, offset, func(batch.Record) bool {
		visited++
		return true
	})
	expect("the number of records", visited, int64(len(p.records)-at), err)

	data, err := reader.ReadRange(nil, p.Partition, Range{offset, offset + 1}, 1)
	m.must(err)
	checksum := batch.Batch(data).PrefixChecksum()
	same, err := reader.Diverges(p.Partition, offset, checksum)
	m.must(err)
	other, err := reader.Diverges(p.Partition, offset, checksum+1)
	m.must(err)
	leader := m.leader(p.Partition).NewReader()
	defer leader.Close()
	c, err := leader.newCursor(p.Partition)
	m.must(err)
	var rewritten bool
	leader.log.inspect(func(*state) { rewritten = c.partition.isRewritten(offset) })
	if same || other == rewritten {
		m.t.Fatalf("VIOLATION: offset %d of %s diverges from its checksum: %v, and from another: %v", offset, p, same, other)
	}

	next := p.batches[m.random.IntN(len(p.batches))]
	end, err := c.firstAppendedAfter(next.appendTime - 1)
	count := func(end int64) int64 {
		n, _ := slices.BinarySearchFunc(p.records, end, func(k keyed, end int64) int { return cmp.Compare(k.offset, end) })
		return int64(n)
	}
	expect("the number of records in a version", count(end), count(next.offset), err)
}
