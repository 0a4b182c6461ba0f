package streamlog

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/weirflow/weir/streamlog/batch"
)

// appendTo appends a value to some partitions, as HTTP produce does.
func (r *commitRig) appendTo(value string, indexes ...int32) (map[int32]int64, error) {
	records := map[int32][]batch.Record{}
	for _, i := range indexes {
		records[i] = []batch.Record{{Value: []byte(value)}}
	}
	return r.root().AppendRecords(r.t.Context(), r.st, records)
}

func TestAppendRecordsToOneShardTakesOneCommit(t *testing.T) {
	withCommitRig(t, nil, nil, func(r *commitRig) {
		const size = 100_000
		rootBefore := r.Root().Stats()
		before := r.Log(1).Stats()
		_, err := r.appendTo(string(make([]byte, size)), 1)
		r.must(err)
		after := r.Log(1).Stats()
		commits := after.Commits - before.Commits + r.Root().Stats().Commits - rootBefore.Commits
		if written := after.WrittenBytes - before.WrittenBytes; commits != 1 || written >= 2*size {
			t.Errorf("%d bytes have taken %d commits with %d bytes", size, commits, written)
		}
	})
}

func TestAppendRecordsToOneShardSurvivesFaults(t *testing.T) {
	for _, shard := range []Shard{1, 2} { // Their faults differ.
		atEachStep(t, nil, nil, func(r *commitRig, disturb func(func() error)) {
			r.move(shard, shard, shard)
			root := r.Root()
			var offsets map[int32]int64
			var err error
			disturb(func() error {
				offsets, err = r.appendTo("a", 0, 1, 2)
				return nil
			})
			r.checkClean() // Late requests arrive meanwhile.
			if outcome, _ := r.read(0); errors.Is(err, ErrClosed) && r.Root() != root {
				r.expectEverywhere(outcome...)
				return
			}
			if err != nil || !maps.Equal(offsets, map[int32]int64{0: 0, 1: 0, 2: 0}) {
				r.t.Fatalf("got the offsets %v (%v)", offsets, err)
			}
			r.expectEverywhere("a")
		})
	}
}

func TestAppendRecordsToOneShardReportsItsOutcome(t *testing.T) {
	withCommitRig(t, Config{"max.message.bytes": "2000"}, nil, func(r *commitRig) {
		_, err := r.appendTo(string(make([]byte, 3000)), 1)
		r.fails(err, batch.ErrTooLarge)

		r.Stop(1)
		_, err = r.appendTo("refused", 1)
		r.fails(err, ErrUnavailable)
		r.Start(1)

		r.Intercept(func(_, _ Shard, method string) error {
			r.losing.CompareAndSwap(false, method == string(directMethod))
			return nil
		})
		_, err = r.appendTo("unknown", 1)
		r.losing.Store(false)
		if got, _ := r.read(1); !errors.Is(err, ErrClosed) || errors.Is(err, ErrUnavailable) || !slices.Equal(got, []string{"unknown"}) {
			t.Errorf("the partition has %q after the error %v", got, err)
		}
	})
}

func TestAppendRecordsToOneShardRespectsStoppedClocks(t *testing.T) {
	withCommitRig(t, Config{"message.timestamp.type": "LogAppendTime"}, nil, func(r *commitRig) {
		r.move(1, 1, 2)
		finish := r.stall(func() error {
			return r.commit(testSink, 1, func(t *Transaction) error {
				return errors.Join(t.Add(0, 1, build(batch.NoProducer, "job")), t.Add(0, 2, build(batch.NoProducer, "job")))
			})
		})
		_, both := r.appendTo("both", 0, 1)
		_, one := r.appendTo("one", 1)
		r.must(errors.Join(both, one, finish()))
		times := map[string]int64{}
		for index := range int32(3) {
			values, at := r.read(index)
			for i, value := range values {
				if other, seen := times[value]; seen && other != at[i] {
					t.Errorf("%q has the append times %d and %d", value, other, at[i])
				}
				times[value] = at[i]
			}
		}
	})
}

func TestForgottenReceiptProvesNothing(t *testing.T) {
	var all receipts
	for number := range uint64(MaxPartitions) {
		all.add(receipt{Number: number + 1})
	}
	if all.hasAllAfter(0) || all.hasAllAfter(1) || !all.hasAllAfter(all.latest()) {
		t.Errorf("the receipts begin with %d, and misjudge which they have", all.list[0].Number)
	}
}
