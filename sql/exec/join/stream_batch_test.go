package join

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
)

func startAppendOnlyJoin(t *testing.T, stores *teststore.Job, kind logical.JoinKind) *optest.KeyedJob[*streamJoin] {
	n := joinOnKey(kind)
	return optest.StartKeyedJob(t, stores, n.Columns(), func() *streamJoin {
		return newStreamJoin(n, logical.JoinStrategy{BuildSide: -1}, [2]joinInput{{appendOnly: true}, {appendOnly: true}})
	})
}

// TestGroupedBatches has keys with no matches, with few, and with too many to cache.
func TestGroupedBatches(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		for i, kind := range joinKinds {
			r := rand.New(rand.NewPCG(60, uint64(i)))
			job := startAppendOnlyJoin(t, newStores(), kind)
			result := optest.Bag{}
			var sides [2][]optest.Row
			for batch := range 8 {
				side := batch % 2
				var records []rowenc.Encoded
				for range 200 {
					row := optest.Row{Key: r.Int64N(16 << r.IntN(6)), Value: r.Int64N(200), Payload: randomPayload(r)}
					sides[side] = append(sides[side], row)
					records = append(records, row.Record(1))
				}
				job.Send(side, records...)
				result.Apply(t, job.Output())
				job.MaybeRestore(r)
			}
			result.Expect(t, naiveJoin(kind, sides, anyPair), fmt.Sprintf("case %d", i))
		}
	})
}

// TestCostOfGroupedBatch also checks that the output has the order of the input.
func TestCostOfGroupedBatch(t *testing.T) {
	const n, keys = 8000, 5
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		job := startAppendOnlyJoin(t, newStores(), logical.Inner)
		var records []rowenc.Encoded
		var want []optest.Change
		for i := range int64(n) {
			left := optest.Row{Key: i % keys, Value: i}
			right := optest.Row{Key: i % keys, Payload: numberedRow(0)}
			if i < keys {
				job.Send(1, right.Record(1))
			}
			records = append(records, left.Record(1))
			want = append(want, optest.Change{Row: left.Encode() + right.Encode(), Count: 1})
		}
		job.Send(0, records...)
		if !slices.Equal(job.Output(), want) {
			t.Error("the output differs from the input's matches in their order")
		}
		sides := job.Subtasks[0].sides
		if sides[0].Stats().Accesses > n || sides[1].Stats().Read != keys {
			t.Errorf("%d rows of %d keys: %+v on their side, and %+v on the other", n, keys, sides[0].Stats(), sides[1].Stats())
		}
	})
}

// TestRepeatedRowsStayBounded starts to repeat rows when the side checks only a sample.
func TestRepeatedRowsStayBounded(t *testing.T) {
	const unique, repeated = 2000, 40_000
	for _, period := range []int{1, maxGap, 2000} {
		s, k := testSide(t, joinInput{appendOnly: true})
		for i := range unique {
			s.addAll(k, []string{numberedRow(i)})
		}
		for i := range repeated {
			s.addAll(k, []string{numberedRow(unique + i%period)})
		}
		var copies int64
		for ok := s.probe.Seek(k, ""); ok; ok = s.probe.Next() {
			copies += s.probe.Counts()[copiesCount]
		}
		if stored := int(s.Stats().Written) - unique; copies != unique+repeated || stored > 5*period+20*maxGap {
			t.Errorf("%d distinct rows take %d entries, and the side has %d copies", period, stored, copies)
		}
	}
}
