package topn

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
)

// storedRows returns the rows in the state, after checking their orders and the weights of their peer keys.
func storedRows(t *testing.T, job *optest.KeyedJob[*topN]) optest.Bag {
	t.Helper()
	stored := optest.Bag{}
	for _, o := range job.Subtasks {
		job.Check(o.eachPartition(func() error {
			r := &o.current
			weights := map[string]int64{}
			previous := ""
			for r.seek(""); r.valid; r.next() {
				row := r.cursor.Row()
				entry := string(sortKeyOf(o, row)) + row
				order := strings.Clone(r.cursor.Order())
				if entry <= previous || order <= entry || !strings.HasPrefix(entry, strings.TrimSuffix(order, orderEnd)) {
					return fmt.Errorf("the entry %q has the order %q, after %q", entry, order, previous)
				}
				previous = order
				stored[row] += int(r.copies())
				key := strings.Clone(r.peerKey())
				weights[key] += r.copies()
				if r.dense {
					weights[key] = 1
				}
			}
			if r.ranks == nil {
				return nil
			}
			counted := map[string]int64{}
			for c := r.weights.Seek(""); c.Valid(); c.Next() {
				counted[c.Value()] = c.Count()
			}
			if !maps.Equal(counted, weights) {
				return fmt.Errorf("the weights are %#v, want %#v", counted, weights)
			}
			return nil
		}))
	}
	return stored
}

func pageAccesses(job *optest.KeyedJob[*topN]) int64 {
	r := &job.Subtasks[0].current
	if r.ranks == nil {
		return r.table.Stats().Accesses
	}
	return r.table.Stats().Accesses + r.ranks.Accesses()
}

// wideRow returns a row that is too long to be stored in the index.
func wideRow(key, value int64, id int) optest.Row {
	return optest.Row{Key: key, Value: value, Payload: fmt.Sprintf("%06d%100s", id, "")}
}

// TestRowsAreReadOnlyToBeEmitted also checks that only the rows which enter the result are written.
func TestRowsAreReadOnlyToBeEmitted(t *testing.T) {
	for _, function := range rankFunctions {
		for _, limit := range []int64{1, 3} {
			job := startTopN(t, teststore.New(t, 0), topNSpec{Rank: rankByValue(function, limit, true)})
			for i, value := range rand.New(rand.NewPCG(5, 5)).Perm(200) { // They fit in one segment, which is not rewritten.
				job.Send(0, wideRow(int64(i%10), int64(value), i).Record(1))
			}
			emitted := map[int]int64{}
			for _, c := range job.Output() {
				emitted[c.Count]++
			}
			if s := job.Subtasks[0].current.table.Stats(); s.Written != emitted[1] || s.Read != emitted[-1] || s.Read == 0 {
				t.Errorf("%s <= %d: %+v for %d insertions and %d retractions", function, limit, s, emitted[1], emitted[-1])
			}
		}
	}
}

// TestRetractionBeyondResult checks that the stored row is compared with a retraction, unless a unique key identifies it.
func TestRetractionBeyondResult(t *testing.T) {
	for _, unique := range []bool{false, true} {
		job := startTopN(t, teststore.New(t, 0), topNSpec{Rank: rankByValue("row_number", 1, true), retracting: true, unique: unique})
		r := &job.Subtasks[0].current
		job.Send(0, wideRow(0, 2, 0).Record(1), wideRow(0, 1, 0).Record(1))
		if !unique {
			job.Send(0, wideRow(0, 1, 1).Record(-1), wideRow(0, 2, 1).Record(-1))
			if len(storedRows(t, job)) != 2 || len(job.Output()) != 1 || !r.unmatched {
				t.Error("the retraction of an unknown row has matched another with its sort key")
			}
		}
		job.Send(0, wideRow(0, 1, 0).Record(-1))
		if read := r.table.Stats().Read; unique && read > 0 || len(storedRows(t, job)) != 1 {
			t.Errorf("unique %t: %d rows were read, and %d are left", unique, read, len(storedRows(t, job)))
		}
	}
}

// TestManyTies checks that rows with one sort key stay out of the index, and that a change does not visit them.
func TestManyTies(t *testing.T) {
	const rows = 10_000
	for _, function := range rankFunctions {
		for _, limit := range []int64{3, maxUncountedLimit + 1} {
			job := startTopN(t, teststore.New(t, 0), topNSpec{Rank: rankByValue(function, limit, true), retracting: true})
			var records []rowenc.Encoded
			for _, id := range rand.New(rand.NewPCG(5, 5)).Perm(rows) {
				records = append(records, wideRow(0, 0, 2*id).Record(1))
			}
			for batch := range slices.Chunk(records, 100) {
				job.Send(0, batch...)
			}
			table := job.Subtasks[0].current.table
			if s := table.Stats(); s.Written != rows || s.Read > rows || s.Pages > rows/10 {
				t.Errorf("%s <= %d: %+v for %d rows", function, limit, s, rows)
			}
			for _, row := range []optest.Row{wideRow(0, 0, rows+1), wideRow(0, 1, 0), wideRow(0, -1, 0)} {
				accesses := pageAccesses(job)
				read := table.Stats().Read
				job.Send(0, row.Record(1))
				job.Send(0, row.Record(-1))
				accesses = pageAccesses(job) - accesses
				read = table.Stats().Read - read
				if accesses > 100 || read > 3 {
					t.Errorf("%s <= %d, value %d: %d page accesses, and %d rows were read", function, limit, row.Value, accesses, read)
				}
			}
		}
	}
}

// TestRowsExpire checks that a row beyond the result expires one TTL after its insertion, even if an earlier release stored
// it, or a tie has changed its order since.
func TestRowsExpire(t *testing.T) {
	const ttl = 20
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		for i := range 6 {
			spec := topNSpec{Rank: rankByValue(rankFunctions[i%3], []int64{2, maxUncountedLimit + 1}[i/3], false), retracting: true}
			random := rand.New(rand.NewPCG(7, uint64(i)))
			stores := newStores()
			former := startFormer(t, stores, spec, ttl)
			want := optest.Bag{}
			for value := range spec.Limit {
				former.Subtasks[0].store(wideRow(0, 10+value, 0), false)
				want[wideRow(0, 10+value, 0).Encode()] = 1
			}
			var rows []optest.Row // by the time of their insertion
			for _, id := range random.Perm(3 * ttl) {
				rows = append(rows, wideRow(0, random.Int64N(2), id))
			}
			for ; former.Now < ttl/2; former.Now++ {
				former.Subtasks[0].store(rows[former.Now], false)
				want[rows[former.Now].Encode()] = 1
			}
			stores.Restore(stores.Checkpoint(), 2)
			job := optest.StartKeyedJob(t, stores, spec.Columns(), func() *topN {
				o := newTopN(spec)
				o.SetTTL([]int64{ttl})
				return o
			})
			for job.Now = former.Now; job.Now < flow.Time(len(rows)); {
				job.Send(0, rows[job.Now].Record(1))
				want[rows[job.Now].Encode()] = 1
				job.Pass(1)
				if job.Now >= ttl {
					delete(want, rows[job.Now-ttl].Encode())
				}
				storedRows(t, job).Expect(t, want, fmt.Sprint(spec.Name, " at ", int64(job.Now)))
				job.MaybeRestore(random)
			}
			job.Pass(ttl)
			expectNoRankState(t, job)
		}
	})
}
