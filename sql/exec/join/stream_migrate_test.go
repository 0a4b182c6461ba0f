package join

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/state"
)

// TestExportedJoin writes the checkpoints of a join with the states of release 0.3.0, and migrates them at each restore.
func TestExportedJoin(t *testing.T) {
	for i, kind := range joinKinds {
		n, on := joinOnLess(kind)
		stores := teststore.New(t, 1<<20)
		stores.ExportRows = true
		job := optest.StartKeyedJob(t, stores, n.Columns(), func() *streamJoin {
			s := newStreamJoin(n, logical.JoinStrategy{BuildSide: -1}, [2]joinInput{{listed: kind == logical.Inner}, {}})
			s.SetTTL([][]int64{nil, {1, 1}}[i%2])
			return s
		})
		r := rand.New(rand.NewPCG(60, uint64(i)))
		result := optest.Bag{}
		var sides [2][]optest.Row
		for batch := range 30 {
			changeSide(job, r, &sides)
			result.Apply(t, job.Output()).Expect(t, naiveJoin(kind, sides, on), fmt.Sprintf("%s, batch %d", kind, batch))
			if batch%10 == 5 {
				restoreExported(t, job)
			}
		}
	}
}

func restoreExported(t *testing.T, job *optest.KeyedJob[*streamJoin]) {
	known := []string{"waiting"}
	for _, s := range slices.Concat(job.Subtasks[0].formerStates(0), job.Subtasks[0].formerStates(1)) {
		known = append(known, s.Name)
	}
	job.Restore(job.Checkpoint(), 2)
	for _, d := range job.Stores[0].Unclaimed() {
		if !slices.Contains(known, d.Name) {
			t.Errorf("the checkpoint has %s", d)
		}
	}
	job.Open()
	if left := job.Stores[0].Unclaimed(); len(left) > 0 {
		t.Errorf("the migration has left %v", left)
	}
}

// TestExportedLookups retracts each copy of a probe row with the matches that it had when it arrived.
func TestExportedLookups(t *testing.T) {
	n := joinOnKey(logical.Left)
	n.RetractsLookups = true
	stores := teststore.New(t, 1<<20)
	stores.ExportRows = true
	job := optest.StartKeyedJob(t, stores, n.Columns(), func() *streamJoin {
		return newStreamJoin(n, logical.JoinStrategy{BuildSide: 1, Lookup: true}, [2]joinInput{})
	})
	probe := optest.Row{Payload: numberedRow(0)}
	for value := range int64(4) {
		job.Send(0, probe.Record(1))
		job.Send(1, optest.Row{Value: value, Payload: numberedRow(1)}.Record(1))
	}
	result := optest.Bag{}.Apply(t, job.Output())
	if len(result) != 4 {
		t.Errorf("the result is %v", result)
	}
	restoreExported(t, job)
	job.Send(0, probe.Record(-1), probe.Record(-1), probe.Record(-1), probe.Record(-1))
	result.Apply(t, job.Output()).Expect(t, optest.Bag{}, "after the retractions")
}

// TestMigratedRowsKeepTheirAge restores rows whose TTL was tracked by the whole row.
func TestMigratedRowsKeepTheirAge(t *testing.T) {
	stores := teststore.New(t, 1<<20)
	stored := []optest.Row{{Value: 3}, {Value: 7}} // The values are the times of their writes.
	writeLegacySide(t, stores.Stores[0], 0, stored, nil, 0)
	type times struct{ Latest, Timer flow.Time }
	writes, err := state.NewCells[string, string, times](stores.Stores[0], state.Descriptor{Operator: "test", Name: "ttl writes 0"})
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range stored {
		record := row.Record(1)
		writes.Put(base.HashKey(record.Key), record.Key, record.Row, times{flow.Time(row.Value), 1})
	}
	stores.Restore(stores.Checkpoint(), 1)
	n := joinOnKey(logical.Inner)
	job := optest.StartKeyedJob(t, stores, n.Columns(), func() *streamJoin {
		s := newStreamJoin(n, logical.JoinStrategy{BuildSide: -1}, [2]joinInput{})
		s.SetTTL([]int64{10, 10})
		return s
	})
	job.Pass(15)
	job.Send(1, optest.Row{}.Record(1))
	optest.Bag{}.Apply(t, job.Output()).Expect(t, optest.Bag{stored[1].Encode() + optest.Row{}.Encode(): 1}, "after 15 µs")
}
