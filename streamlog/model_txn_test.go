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
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/weirflow/weir/streamlog/batch"
)

// TestSimulation compares producers' transactions and compaction with a model, under the faults of TestModel, and while
// files are replaced under readers. WEIR_STREAM_SCHEDULES is the number of seeds.
func TestSimulation(t *testing.T) {
	seeds, _ := strconv.ParseUint(os.Getenv("WEIR_STREAM_SCHEDULES"), 10, 64)
	covered := map[string]int{}
	for seed := uint64(0); seed < cmp.Or(seeds, 150) && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newTxnModel(t, rand.New(rand.NewPCG(seed, 1)), covered)
				for range 70 {
					m.step()
					m.check(m.pick())
				}
				m.settle()
			})
		})
	}
	t.Log(covered)
	if covered["settled"] > 100 && len(covered) != 11+packSituations {
		t.Errorf("some situations never arose: %v", covered)
	}
}

const (
	modelTxnTimeout = 5 * time.Minute
	modelTombstones = 10 * time.Minute
)

// keyed is a record. An empty value is a tombstone.
type keyed struct {
	offset     int64
	key, value string
}

func keyedOf(r batch.Record) keyed { return keyed{r.Offset, string(r.Key), string(r.Value)} }

// fold applies records to a table.
func fold(table map[string]string, records []keyed) map[string]string {
	for _, r := range records {
		table[r.key] = r.value
		if r.value == "" {
			delete(table, r.key)
		}
	}
	return table
}

type modelRecord struct {
	keyed
	outcome *TxnState
	written time.Time
}

type txnPartition struct {
	name    Partition
	start   int64
	records []modelRecord
	// pinned is the end of a version that must stay readable, or 0.
	pinned int64
}

// committed returns the committed records before an offset, and before the first undecided one.
func (p *txnPartition) committed(end int64) (all []keyed) {
	for _, r := range p.records {
		if *r.outcome == TxnOngoing || r.offset >= end {
			break
		} else if *r.outcome == TxnCommitted && r.offset >= p.start {
			all = append(all, r.keyed)
		}
	}
	return all
}

type modelProducer struct {
	TxnProducer
	sequences map[Partition]int32
	open      *TxnState
	offsets   map[Partition]Offset
}

type txnModel struct {
	*model
	all       []*txnPartition
	producers []*modelProducer
	offsets   map[Partition]Offset
	// lastOffset grows, so that the offset that was written last is the highest.
	lastOffset int64
}

func newTxnModel(t *testing.T, random *rand.Rand, covered map[string]int) *txnModel {
	o := Options{ExtentSize: 1000 << random.IntN(5), IndexCache: 1000, BucketCache: 20_000}
	o.testing.maxKeys, o.testing.maxAborted = 4<<random.IntN(3), 24
	if random.IntN(3) > 0 {
		o = withPacks(o, random)
	}
	m := &txnModel{model: &model{rig: newRig(t, withBucket(o)), random: random, covered: covered, offloads: random.IntN(2) == 0}, offsets: map[Partition]Offset{}}
	m.create("compacted", 2, Config{"cleanup.policy": "compact,delete", "min.cleanable.dirty.ratio": "0", "segment.ms": fmt.Sprint(1 << random.IntN(16)),
		"min.compaction.lag.ms": fmt.Sprint(random.IntN(2) * 9000), "delete.retention.ms": fmt.Sprint(modelTombstones.Milliseconds())})
	m.all = []*txnPartition{{name: Partition{"compacted", 0}}, {name: Partition{"compacted", 1}}, {name: m.create("plain", 1, nil)}}
	for i := range 2 {
		m.producers = append(m.producers, &modelProducer{TxnProducer: TxnProducer{fmt.Sprint(i), NoEpoch, random.IntN(2) == 0}})
		m.restart(m.producers[i])
	}
	return m
}

func (m *txnModel) violation(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("VIOLATION: "+format, args...)
}

func (m *txnModel) pick() *txnPartition { return m.all[m.random.IntN(len(m.all))] }

// request repeats a request as a client does: if it was not acknowledged before a crash, or if the response is lost.
func (m *txnModel) request(send func() error) {
	m.t.Helper()
	acknowledged := false
	if m.random.IntN(3) == 0 {
		m.withFault(func() {
			err := send()
			m.faults.Lock()
			defer m.faults.Unlock()
			acknowledged = err == nil && m.crashed == nil
		})
	}
	if !acknowledged || m.random.IntN(4) == 0 {
		if err := send(); err != nil {
			m.violation("a valid request has failed: %v", err)
		}
	}
}

func (m *txnModel) step() {
	m.stepPacks()
	ctx, by, p := m.t.Context(), m.producers[m.random.IntN(len(m.producers))], m.pick()
	switch n := m.random.IntN(50); {
	case n < 20:
		m.produce(by, p)
	case n < 22:
		m.begin(by)
		m.lastOffset += 1 + m.random.Int64N(100)
		by.offsets[p.name] = Offset{Offset: m.lastOffset}
		latest := map[Partition]Offset{p.name: by.offsets[p.name]}
		m.request(func() error { return m.CommitOffsetsInTxn(ctx, by.TxnProducer, "g", latest, nil) })
	case n < 34:
		m.end(by, []TxnState{TxnCommitted, TxnCommitted, TxnAborted}[m.random.IntN(3)])
	case n < 35:
		m.restart(by)
	case n < 37:
		m.wait()
	case n < 44:
		m.withFault(func() { m.tolerate(m.Compact(ctx)) })
	case n < 48:
		m.withFault(func() { m.tolerate(m.reclaimAll()) })
	case n < 49:
		st, _ := m.Stream(p.name.Stream)
		v, err := m.Version(ctx, st, AsOf{})
		m.must(err)
		if len(v.Splits[p.name.Index]) > 0 {
			p.pinned = v.Splits[p.name.Index][0].End
		}
	default:
		r, _ := m.StableRange(p.name)
		p.start = max(p.start, m.random.Int64N(r.End+1))
		m.must(m.DeleteRecords(ctx, map[Partition]int64{p.name: p.start}))
	}
}

func (m *txnModel) reclaimAll() error {
	err := m.Maintain(m.t.Context())
	if m.offloads {
		err = errors.Join(err, m.offload(m.t.Context()))
	}
	return err
}

func (m *txnModel) begin(by *modelProducer, partitions ...Partition) {
	if by.open == nil {
		by.open, by.offsets = new(TxnOngoing), map[Partition]Offset{}
	}
	if !by.Version2 {
		m.request(func() error { return m.AddToTxn(m.t.Context(), by.TxnProducer, partitions) })
	}
}

func (m *txnModel) append(by modelProducer, to Partition, records ...batch.Record) (int64, error) {
	b := batch.Build(batch.Producer{ID: by.ID, Epoch: by.Epoch, Sequence: by.sequences[to]}, records...).InTransaction()
	a, err := m.AppendInTxn(m.t.Context(), by.TxnProducer, to, b)
	if err != nil {
		return 0, err
	}
	return a.Offset, a.Wait(m.t.Context())
}

func (m *txnModel) produce(by *modelProducer, p *txnPartition) {
	records := make([]batch.Record, 1+m.random.IntN(4))
	for i := range records {
		records[i].Key = []byte{'a' + byte(m.random.IntN(7))}
		if m.random.IntN(4) > 0 {
			records[i].Value = fmt.Appendf(nil, "%-*d", 1<<m.random.IntN(9), m.random.Uint32())
		}
	}
	offset, outcome, err := int64(0), new(TxnCommitted), error(nil)
	if m.random.IntN(4) == 0 {
		offset, err = m.store(p.name, batch.Build(batch.NoProducer, records...))
		m.must(err)
	} else {
		m.begin(by, p.name)
		m.request(func() error { offset, err = m.append(*by, p.name, records...); return err })
		outcome, by.sequences[p.name] = by.open, by.sequences[p.name]+int32(len(records))
	}
	for i, r := range records {
		r.Offset = offset + int64(i)
		p.records = append(p.records, modelRecord{keyedOf(r), outcome, time.Now()})
	}
}

func (m *txnModel) end(by *modelProducer, outcome TxnState) {
	if by.open != nil {
		var next ProducerEpoch
		m.request(func() (err error) { next, err = m.EndTxn(m.t.Context(), by.TxnProducer, outcome); return err })
		m.decided(by, outcome, next)
	}
}

func (m *txnModel) restart(by *modelProducer) {
	var next ProducerEpoch
	m.request(func() (err error) {
		next, err = m.InitProducer(m.t.Context(), TxnProducer{Name: by.Name, ProducerEpoch: NoEpoch}, modelTxnTimeout)
		return err
	})
	m.decided(by, TxnAborted, next)
}

// decided records an outcome, and checks that a delayed write of the transaction is rejected.
func (m *txnModel) decided(by *modelProducer, outcome TxnState, next ProducerEpoch) {
	if by.open != nil {
		*by.open = outcome
		if outcome == TxnCommitted {
			for name, o := range by.offsets {
				m.offsets[name] = Offset{Offset: max(o.Offset, m.offsets[name].Offset)}
			}
		}
	}
	if _, err := m.append(*by, m.pick().name, batch.Record{Key: []byte("late")}); err == nil {
		m.violation("a write was accepted after the end of its transaction")
	}
	by.open, by.offsets = nil, nil
	if next != by.ProducerEpoch {
		by.ProducerEpoch, by.sequences = next, map[Partition]int32{}
	}
}

// wait lets transactions, pins and tombstones expire.
func (m *txnModel) wait() {
	time.Sleep(2 * PinLease)
	synctest.Wait()
	for _, p := range m.all {
		p.pinned = 0
	}
	for _, by := range m.producers {
		if by.open == nil {
			continue
		} else {
			m.covered["timeout"]++
			if m.AddToTxn(m.t.Context(), by.TxnProducer, nil) == nil {
				m.violation("a transaction has continued after its timeout")
			}
		}
		next, err := m.InitProducer(m.t.Context(), by.TxnProducer, modelTxnTimeout)
		m.must(err)
		m.decided(by, TxnAborted, next)
	}
}

// consume reads committed records, as a Kafka client or as a job does.
func (r *rig) consume(from Partition, asJob bool, size int) (all []keyed, err error) {
	reader := r.NewReader()
	defer reader.Close()
	reader.Committed = true
	within, err := r.StableRange(from)
	for within.Start < within.End && err == nil {
		var data []byte
		var e Extract
		if asJob {
			data, err = reader.ReadRange(nil, from, within, size)
		} else {
			data, e, err = reader.Read(nil, from, within.Start, size)
		}
		if len(data) == 0 {
			return all, cmp.Or(err, fmt.Errorf("no progress in %+v", within))
		}
		for len(data) > 0 {
			b, rest, err := batch.Cut(data)
			if err != nil || b.End() <= within.Start || asJob && b.Offset() > within.Start {
				return all, fmt.Errorf("offset %d is missing: %w", within.Start, err)
			}
			if b.Count() == 0 && !asJob {
				return all, fmt.Errorf("the batch at offset %d has no record", b.Offset())
			}
			aborted := slices.IndexFunc(e.Aborted, func(a AbortedTxn) bool { return a.Producer == b.Producer().ID && a.First < b.End() })
			if aborted >= 0 && b.Control() {
				e.Aborted = slices.Delete(e.Aborted, aborted, aborted+1)
			}
			r.must(new(batch.Decoder).Records(b, func(record batch.Record) {
				if aborted < 0 && record.Offset >= within.Start {
					all = append(all, keyedOf(record))
				}
			}))
			data, within.Start = rest, b.End()
		}
	}
	return all, err
}

// disturbNextRead compacts and deletes files at one of the next file operations.
func (m *txnModel) disturbNextRead() {
	synctest.Wait()
	countdown := m.random.IntN(8)
	m.hook.Store(new(func(errorfs.Op) error {
		countdown--
		if countdown < 0 {
			m.hook.Store(nil)
			m.must(errors.Join(m.Compact(m.t.Context()), m.reclaimAll()))
			m.covered["disturbed read"]++
		}
		return nil
	}))
}

func (m *txnModel) check(p *txnPartition) []keyed {
	if m.random.IntN(12) == 0 {
		m.disturbNextRead()
	}
	got, err := m.consume(p.name, m.random.IntN(2) == 0, 1500<<m.random.IntN(4))
	m.hook.Store(nil)
	if err != nil {
		m.violation("%s: %v", p.name, err)
	}
	want, rest := p.committed(1<<62), got
	for i, r := range want {
		switch written := p.records[slices.IndexFunc(p.records, func(x modelRecord) bool { return x.keyed == r })].written; {
		case len(rest) > 0 && rest[0] == r:
			rest = rest[1:]
		case p.name.Stream == "plain":
			m.violation("%s has lost offset %d", p.name, r.offset)
		case slices.ContainsFunc(want[i+1:], func(later keyed) bool { return later.key == r.key }):
			m.covered["superseded"]++
		case r.value == "" && time.Since(written) >= modelTombstones:
			m.covered["expired tombstone"]++
		default:
			m.violation("%s has lost offset %d, the latest of its key", p.name, r.offset)
		}
	}
	if len(rest) > 0 {
		m.violation("%s has returned offset %d, which is not committed", p.name, rest[0].offset)
	}
	for _, end := range []int64{p.pinned, 1 << 62} {
		before := slices.DeleteFunc(slices.Clone(got), func(r keyed) bool { return r.offset >= end })
		if !maps.Equal(fold(map[string]string{}, before), fold(map[string]string{}, p.committed(end))) {
			m.violation("%s has other keys or values before offset %d", p.name, end)
		}
	}
	m.checkState(p)
	return got
}

func (m *txnModel) checkState(p *txnPartition) {
	pending := map[Partition]bool{}
	for _, by := range m.producers {
		for name, o := range by.offsets {
			if o.Offset > m.offsets[name].Offset || m.PendingOffsets("g")[name] { // A restart may forget a superseded offset.
				pending[name] = true
			}
		}
	}
	if !maps.Equal(m.Offsets("g"), m.offsets) || !maps.Equal(m.PendingOffsets("g"), pending) {
		m.violation("the offsets are %v and %v, want %v and %v", m.Offsets("g"), m.PendingOffsets("g"), m.offsets, pending)
	}
	m.inspect(func(s *state) {
		aborted := 0
		for stored := range s.allPartitions() {
			aborted += len(stored.txns.Aborted)
		}
		if aborted != s.aborted || len(s.txns.ongoing) != len(m.mu.txns.ongoing) || len(s.txns.ongoing) == 0 && s.ledgers.openTxns.Total != 0 {
			m.violation("the totals have drifted")
		}
		_, stored, _ := s.lookup(p.name)
		for situation, arose := range map[string]bool{"purge": p.name.Stream == "plain", "pinned": p.pinned > 0,
			"several steps": len(stored.compaction.Rewritten) > 1,
			"in the bucket": len(stored.spans) > 0 && stored.spans[0].file != nil && stored.spans[0].file.Object != ""} {
			if arose && stored.compactions > 0 {
				m.covered[situation]++
			}
		}
	})
}

// settle checks that compaction ends with one record for each key.
func (m *txnModel) settle() {
	for range 5 { // A run may only remove aborted records.
		m.wait()
		m.must(m.Compact(m.t.Context()))
	}
	m.cutPower()
	for _, p := range m.all {
		offsets, _ := m.Range(p.name)
		got := slices.DeleteFunc(m.check(p), func(r keyed) bool { return r.value == "" && r.offset == offsets.End-1 })
		if p.name.Stream == "compacted" && len(got) != len(fold(map[string]string{}, got)) {
			m.violation("%s still has superseded records or tombstones", p.name)
		}
	}
	for _, st := range m.Streams() {
		m.must(m.Delete(m.t.Context(), st))
	}
	m.collectGarbage(true)
	if len(m.packs()) > 0 {
		m.violation("packs have outlived all streams")
	}
	m.covered["settled"]++
}
