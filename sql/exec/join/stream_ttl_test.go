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
	"github.com/weirflow/weir/table"
)

// joinOnLess joins rows with equal keys if the left value is the smaller one.
func joinOnLess(kind logical.JoinKind) (*logical.Join, func(left, right optest.Row) bool) {
	value := func(column int) logical.Expr { return &logical.Column{Index: column, DataType: table.Int64.Of()} }
	n := joinOnKey(kind)
	n.Residual = &logical.Call{Name: "<", Args: []logical.Expr{value(1), value(4)}, DataType: table.Bool.Of()}
	return n, func(left, right optest.Row) bool { return !left.Null && !right.Null && left.Value < right.Value }
}

// changeSide sends a batch of insertions and retractions to one side, and applies it to the rows of that side.
func changeSide(job *optest.KeyedJob[*streamJoin], r *rand.Rand, sides *[2][]optest.Row) {
	side, records := r.IntN(2), []rowenc.Encoded{}
	for range r.IntN(8) {
		rows := sides[side]
		if at := r.IntN(12 + len(rows)); at < len(rows) {
			records, sides[side] = append(records, rows[at].Record(-1)), slices.Delete(rows, at, at+1)
			continue
		}
		row := optest.Row{Key: r.Int64N(3), Value: r.Int64N(5), Null: r.IntN(9) == 0, Payload: numberedRow(0)}
		records, sides[side] = append(records, row.Record(1)), append(rows, row)
	}
	job.Send(side, records...)
	job.MaybeRestore(r)
}

// TestResidualJoin compares the result with that of a nested loop join after each batch, with and without a TTL that
// is never reached.
func TestResidualJoin(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		for i := range 2 * len(joinKinds) {
			n, on := joinOnLess(joinKinds[i/2])
			r, result, sides := rand.New(rand.NewPCG(34, uint64(i))), optest.Bag{}, [2][]optest.Row{}
			job := optest.StartKeyedJob(t, newStores(), n.Columns(), func() *streamJoin {
				s := newStreamJoin(n, logical.JoinStrategy{BuildSide: -1}, [2]joinInput{{}, {uniqueKey: true}})
				s.SetTTL([][]int64{nil, {1, 1}}[i%2])
				return s
			})
			for batch := range 50 {
				changeSide(job, r, &sides)
				result.Apply(t, job.Output()).Expect(t, naiveJoin(n.Kind, sides, on), fmt.Sprintf("case %d, batch %d", i, batch))
			}
			for _, o := range job.Subtasks {
				job.Check(o.Replay())
			}
			optest.Bag{}.Apply(t, job.Output()).Expect(t, result, fmt.Sprintf("case %d, replay", i))
		}
	})
}

// TestExpiringJoin checks that a join whose rows expire retracts only rows that it has emitted, and leaves no state.
func TestExpiringJoin(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		for i := range 2 * len(joinKinds) {
			n, _ := joinOnLess(joinKinds[i/2])
			if i%2 == 0 {
				n.Residual = nil
			}
			r, result, sides := rand.New(rand.NewPCG(34, uint64(i))), optest.Bag{}, [2][]optest.Row{}
			job := optest.StartKeyedJob(t, newStores(), n.Columns(), func() *streamJoin {
				s := newStreamJoin(n, logical.JoinStrategy{BuildSide: -1}, [2]joinInput{{}, {uniqueKey: true}})
				s.SetTTL([]int64{12, 5})
				return s
			})
			for range 80 {
				changeSide(job, r, &sides)
				result.Apply(t, job.Output())
				job.Pass(1)
				job.Send(0)
				if len(job.Output()) > 0 {
					t.Fatalf("case %d: an expiry changed the output", i)
				}
			}
			job.Pass(12)
			for _, o := range job.Subtasks {
				for side := range o.sides {
					if !o.sides[side].Empty() {
						t.Errorf("case %d: side %d has state left", i, side)
					}
				}
			}
		}
	})
}
