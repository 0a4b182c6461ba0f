package streamlog

import (
	"testing"
	"testing/synctest"

	"github.com/weirflow/weir/streamlog/batch"
)

// fetchOne returns the only batch that a Kafka client gets at an offset.
func (r *rig) fetchOne(p Partition, offset int64) batch.Batch {
	r.t.Helper()
	reader := r.NewReader()
	defer reader.Close()
	measured, err := reader.Measure(p, offset, 0)
	r.must(err)
	data, _, err := reader.Read(nil, p, offset, 1<<20)
	r.must(err)
	b, rest, err := batch.Cut(data)
	if err != nil || len(rest) > 0 || len(b) != measured.NextBytes || b.Count() == 0 {
		r.t.Fatalf("offset %d: measured %+v, and read %x (%v)", offset, measured, data, err)
	}
	return b
}

func TestCompactionKeepsTheLastRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		p := r.create("s", 1, eager())
		r.put(p, "a=1", "b=1", "c=1")
		r.put(p, "b=", "c=")
		r.compactFully()
		r.expectCommitted(p, "0:a=1", "4:c=")
		before := r.Stats().RewrittenBytes
		r.compactFully()
		if r.Stats().RewrittenBytes != before {
			t.Error("the last tombstone keeps an idle partition due")
		}

		by := r.initProducer()
		r.must(r.putInTxn(by, p, "a=aborted"))
		r.endTxn(by, TxnAborted)
		r.compactFully()
		r.expectCommitted(p, "0:a=1")
		if b := r.fetchOne(p, 3); !b.Control() || b.Offset() != 6 || b.Producer().ID != by.ID {
			t.Errorf("the partition ends with %x, and not with its marker", b)
		}
	})
}

// A mirror stores batches without records at the end of a partition, and so did the compaction of release 0.3.0.
func TestEmptyBatchesAreNotFetched(t *testing.T) {
	r := newRig(t, Options{})
	p := r.create("s", 1, Config{MirrorSource: "source"})
	mirror := func(after int64, b []byte) {
		r.must(r.AppendCopies(t.Context(), r.stream("s"), map[int32]Copy{0: {After: after, Batches: b}}))
	}
	expect := func(offset int64, want Range, control bool) {
		t.Helper()
		if b := r.fetchOne(p, offset); (Range{b.Offset(), b.End()}) != want || b.Control() != control {
			t.Errorf("a fetch at offset %d returns offsets %d to %d, want %v", offset, b.Offset(), b.End(), want)
		}
	}
	mirror(0, batch.AppendEmpty(nil, 4, 1))
	expect(0, Range{4, 5}, true)
	b := build(batch.NoProducer, "v")
	b.Assign(5, 0)
	mirror(5, batch.AppendEmpty(batch.AppendEmpty(b, 6, 1), 9, 1))
	expect(0, Range{5, 6}, false)
	expect(6, Range{5, 10}, true)
	expect(9, Range{8, 10}, true)
	r.expectCommitted(p, "5:=v")
}
