package join

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/state"
	"github.com/weirflow/weir/table"
)

var joinKinds = []logical.JoinKind{logical.Inner, logical.Left, logical.Right, logical.Full, logical.Semi, logical.Anti}

// joinOnKey joins testInput with itself.
func joinOnKey(kind logical.JoinKind) *logical.Join {
	key := []logical.Expr{&logical.Column{Name: "key", DataType: table.Int64.Of()}}
	return &logical.Join{Kind: kind, Left: optest.Input, Right: optest.Input, LeftKeys: key, RightKeys: key}
}

// naiveJoin is a nested loop join on the key and a further condition.
func naiveJoin(kind logical.JoinKind, sides [2][]optest.Row, on func(left, right optest.Row) bool) optest.Bag {
	result, nulls, rightMatched := optest.Bag{}, optest.EncodeValues(nil, nil, nil), make([]bool, len(sides[1]))
	for _, left := range sides[0] {
		matched := false
		for i, right := range sides[1] {
			if left.Key == right.Key && on(left, right) {
				matched, rightMatched[i] = true, true
				if kind != logical.Semi && kind != logical.Anti {
					result[left.Encode()+right.Encode()]++
				}
			}
		}
		switch {
		case kind == logical.Semi && matched || kind == logical.Anti && !matched:
			result[left.Encode()]++
		case (kind == logical.Left || kind == logical.Full) && !matched:
			result[left.Encode()+nulls]++
		}
	}
	for i, right := range sides[1] {
		if (kind == logical.Right || kind == logical.Full) && !rightMatched[i] {
			result[nulls+right.Encode()]++
		}
	}
	return result
}

func anyPair(_, _ optest.Row) bool { return true }

func randomPayload(r *rand.Rand) string {
	return strings.Repeat(strconv.Itoa(r.IntN(3)), 1+r.IntN(2)*200)
}

// writeLegacySide stores rows in a map state as release 9ad30845 did. If timers is set, values are event times.
func writeLegacySide(t *testing.T, store state.Store, side int, rows []optest.Row, timers *state.Timers[string, struct{}], lag flow.Time) {
	legacy, err := state.NewMaps[string, string, int64](store, state.Descriptor{Operator: "test", Name: sideNames[side] + " rows"})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rows {
		record := r.Record(1)
		h := base.HashKey(record.Key)
		if timers != nil {
			record.Row = string(binary.BigEndian.AppendUint64(nil, uint64(r.Value))) + record.Row
			timers.Add(h, record.Key, struct{}{}, flow.Time(r.Value)+lag)
		}
		count, _ := legacy.Get(h, record.Key, record.Row)
		legacy.Put(h, record.Key, record.Row, count+1)
	}
}

// TestRegularJoin compares the result with that of a nested loop join after each batch.
func TestRegularJoin(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		for i := range 3 * len(joinKinds) {
			kind, r, stores := joinKinds[i/3], rand.New(rand.NewPCG(31, uint64(i))), newStores()
			appendOnly := [2]bool{i%3 == 1, i%3 == 2}
			// The result does not depend on whether the inputs are as distinct and unique as the plan says.
			inputs := [2]joinInput{{appendOnly: appendOnly[0], distinct: i%2 == 0}, {appendOnly: appendOnly[1], uniqueKey: i%2 == 0}}
			random := func() optest.Row {
				return optest.Row{Key: r.Int64N(12) * r.Int64N(2), Value: r.Int64N(9), Payload: randomPayload(r)}
			}
			var sides [2][]optest.Row
			for side := range sides {
				if !appendOnly[side] {
					sides[side] = []optest.Row{random(), random(), random(), {Key: 100}, {Key: 101 + int64(side)}}
					writeLegacySide(t, stores.Stores[0], side, sides[side], nil, 0)
				}
			}
			stores.Restore(stores.Checkpoint(), 2)
			n, result := joinOnKey(kind), naiveJoin(kind, sides, anyPair)
			job := optest.StartKeyedJob(t, stores, n.Columns(), func() *streamJoin {
				return newStreamJoin(n, logical.JoinStrategy{BuildSide: -1}, inputs)
			})
			for batch := range 30 {
				side, records := r.IntN(2), []rowenc.Encoded{}
				for range r.IntN(12) {
					rows := sides[side]
					if at := r.IntN(1 + 3*len(rows)); at < len(rows) && !appendOnly[side] && rows[at].Key < 100 {
						records, sides[side] = append(records, rows[at].Record(-1)), slices.Delete(rows, at, at+1)
					} else {
						sides[side] = append(rows, random())
						records = append(records, sides[side][len(rows)].Record(1))
					}
				}
				job.Send(side, records...)
				result.Apply(t, job.Output()).Expect(t, naiveJoin(kind, sides, anyPair), fmt.Sprintf("case %d, batch %d", i, batch))
				job.MaybeRestore(r)
			}
			for _, o := range job.Subtasks {
				job.Check(o.Replay())
			}
			optest.Bag{}.Apply(t, job.Output()).Expect(t, result, fmt.Sprintf("case %d, replay", i))
			if len(result) == 0 {
				t.Errorf("case %d: the result is empty", i)
			}
		}
	})
}
