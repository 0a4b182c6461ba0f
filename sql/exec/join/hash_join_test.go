package join

import (
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/teststore"
)

// restoredJoin is a hash join with one subtask, in a job that was restored.
type restoredJoin struct{ *hashJoin }

func (j restoredJoin) Open(ctx *operator.Context) error {
	ctx.Restored = 1
	ctx.MaxParallelism = teststore.MaxParallelism
	ctx.KeyGroups = flow.RangeOf(ctx.MaxParallelism, 1, 0)
	return j.hashJoin.Open(ctx)
}

// The rows that a symmetric hash join has stored are joined with new rows, but not again with each other.
func TestHashJoinMigrates(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		n := joinOnKey(logical.Full)
		job := optest.StartKeyedJob(t, newStores(), n.Columns(), func() restoredJoin {
			return restoredJoin{eval.Must(newHashJoin(n, logical.AllColumns(n), true))}
		})
		j := job.Subtasks[0]
		var stored, all [2][]optest.Row
		for i := range int64(80) {
			side := int(i % 2)
			row := optest.Row{Key: i%13 + 3*(i%2), Value: i}
			all[side] = append(all[side], row)
			if record := row.Record(1); i < 40 {
				stored[side] = append(stored[side], row)
				j.legacy[side].Append(base.HashKey(record.Key), record.Key, record.Row)
			} else {
				job.Send(side, record)
			}
		}
		job.Check(j.EndInput(0))
		job.Check(j.EndInput(1))
		for j.Holding() {
			job.Pass(1)
		}
		result := naiveJoin(logical.Inner, stored, anyPair)
		result.Apply(t, job.Output())
		result.Expect(t, naiveJoin(logical.Full, all, anyPair), "after the migration")
	})
}
