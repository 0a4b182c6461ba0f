package topn

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
)

var rankFunctions = []string{"row_number", "rank", "dense_rank"}

// rankByValue partitions testInput by key, and orders it by value DESC NULLS FIRST.
func rankByValue(function string, limit int64, unnumbered bool) *logical.Rank {
	return &logical.Rank{Input: optest.Input, Name: function, Partition: []int{0}, Limit: limit, Unnumbered: unnumbered,
		Keys: []logical.SortKey{{Column: 1, Descending: true, NullsFirst: true}}}
}

func startTopN(t testing.TB, stores *teststore.Job, spec topNSpec) *optest.KeyedJob[*topN] {
	return optest.StartKeyedJob(t, stores, spec.Columns(), func() *topN { return newTopN(spec) })
}

// naiveTopN sorts all rows. A second sort key is the payload.
func naiveTopN(n *logical.Rank, rows []optest.Row) optest.Bag {
	type encodedRow struct {
		optest.Row
		encoded string
	}
	order := func(a, b encodedRow) int {
		if len(n.Keys) == 0 {
			return cmp.Compare(a.Key, b.Key)
		}
		c := cmp.Or(cmp.Compare(a.Key, b.Key), function.Bit(b.Null)-function.Bit(a.Null), cmp.Compare(b.Value, a.Value))
		if len(n.Keys) > 1 {
			c = cmp.Or(c, strings.Compare(a.Payload, b.Payload))
		}
		return c
	}
	var sorted []encodedRow
	for _, r := range rows {
		sorted = append(sorted, encodedRow{r, r.Encode()})
	}
	slices.SortFunc(sorted, func(a, b encodedRow) int { return cmp.Or(order(a, b), strings.Compare(a.encoded, b.encoded)) })
	result, ranks := optest.Bag{}, map[string]int64{}
	for i, r := range sorted {
		if i > 0 && r.Key != sorted[i-1].Key {
			clear(ranks)
		}
		ranks["row_number"]++
		if i == 0 || order(sorted[i-1], r) != 0 {
			ranks["rank"], ranks["dense_rank"] = ranks["row_number"], ranks["dense_rank"]+1
		}
		if rank := ranks[n.Name]; n.Limit == 0 || rank <= n.Limit {
			result[r.encoded+optest.EncodeValues(rank*int64(function.Bit(!n.Unnumbered)))]++
		}
	}
	return result
}

// rankInput generates a changelog with many ties and duplicates, and tracks the rows that it leaves.
type rankInput struct {
	*rand.Rand
	retracting bool
	values     int64
	least      int // Batches are larger while there are fewer rows.
	rows       []optest.Row
}

func (in *rankInput) row(firstKey int64) optest.Row {
	r := optest.Row{Key: firstKey + in.Int64N(3)*in.Int64N(2), Payload: strings.Repeat(strconv.Itoa(in.IntN(3)), in.IntN(2)*300)}
	for range in.IntN(3) { // The last byte of an order also occurs in rows.
		r.Payload += []string{"\x00", "\xfe", orderEnd}[in.IntN(3)]
	}
	if r.Null = in.IntN(100) == 0; !r.Null {
		r.Value = in.Int64N(in.values) - in.values/2
	}
	return r
}

func (in *rankInput) batch(firstKey int64) (records []rowenc.Encoded) {
	retractions := in.IntN(8) * function.Bit(in.retracting) // in tenths
	for range 1 + in.IntN(1+in.IntN(50)) + max(in.least-len(in.rows), 0) {
		if i := in.IntN(len(in.rows) + 1); i < len(in.rows) && in.IntN(10) < retractions && in.rows[i].Key >= firstKey {
			records, in.rows = append(records, in.rows[i].Record(-1)), slices.Delete(in.rows, i, i+1)
			continue
		}
		r := in.row(firstKey)
		records, in.rows = append(records, r.Record(1)), append(in.rows, r)
	}
	return records
}

// eachRankCase runs a test for all ranking functions with several limits, on both backends.
func eachRankCase(t *testing.T, base topNSpec, test func(t *testing.T, job *optest.KeyedJob[*topN], spec topNSpec, in *rankInput)) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		for i := range 3 * 5 * 2 * 2 {
			spec, r := base, rand.New(rand.NewPCG(31, uint64(i)))
			spec.Rank = rankByValue(rankFunctions[i%3], []int64{0, 1, 3, 25, maxUncountedLimit + 1}[i/3%5], i/15%2 == 1)
			if spec.retracting = i/30 == 1; spec.retracting && spec.bounded {
				continue
			}
			switch r.IntN(10) {
			case 0:
				spec.Keys = nil
			case 1, 2, 3:
				spec.Keys = append(spec.Keys, logical.SortKey{Column: 2})
			}
			spec.unique = r.IntN(2) == 0 // Rows with one key may coexist, as they do when an update is reordered.
			name := fmt.Sprintf("%s,limit=%d,unnumbered=%t,retracting=%t", spec.Name, spec.Limit, spec.Unnumbered, spec.retracting)
			t.Run(name, func(t *testing.T) {
				stores, in := newStores(), &rankInput{Rand: r, retracting: spec.retracting, values: []int64{4, 40, 1000}[r.IntN(3)]}
				in.least = 2 * int(spec.Limit)
				if r.IntN(2) == 0 {
					in.writeFormer(t, stores, spec)
				}
				test(t, startTopN(t, stores, spec), spec, in)
			})
		}
	})
}

func expectNoRankState(t *testing.T, job *optest.KeyedJob[*topN]) {
	for _, o := range job.Subtasks {
		if r := &o.current; !r.table.Empty() || r.ranks != nil && r.ranks.Pages() > 0 {
			t.Error("state is left after all partitions were emitted")
		}
	}
}

// TestIncrementalTopN compares the result with that of a sort after each batch, and checks that only changes are emitted.
func TestIncrementalTopN(t *testing.T) {
	eachRankCase(t, topNSpec{}, func(t *testing.T, job *optest.KeyedJob[*topN], spec topNSpec, in *rankInput) {
		result := naiveTopN(spec.Rank, in.rows)
		for batch := range 30 {
			job.Send(0, in.batch(0)...)
			changes, signs := job.Output(), map[string]int{}
			for i, c := range changes {
				if signs[c.Row] == -c.Count {
					t.Fatalf("batch %d both retracts and inserts %q", batch, c.Row)
				}
				signs[c.Row] = c.Count
				if spec.Name == "row_number" && !spec.Unnumbered {
					expectFreeNumber(t, job, changes[i+1:], c)
				}
			}
			result.Apply(t, changes).Expect(t, naiveTopN(spec.Rank, in.rows), fmt.Sprint("batch ", batch))
			storedRows(t, job)
			job.MaybeRestore(in.Rand)
		}
		for _, o := range job.Subtasks {
			job.Check(o.Replay())
		}
		optest.Bag{}.Apply(t, job.Output()).Expect(t, result, "replay")
		if len(result) == 0 {
			t.Error("the result is empty")
		}
		if !spec.retracting {
			expectOnlyResultStored(t, job, result)
		}
	})
}

// expectOnlyResultStored checks that every stored row is in the result.
func expectOnlyResultStored(t *testing.T, job *optest.KeyedJob[*topN], result optest.Bag) {
	emitted := slices.Collect(maps.Keys(result))
	for row := range storedRows(t, job) {
		if !slices.ContainsFunc(emitted, func(ranked string) bool { return strings.HasPrefix(ranked, row) }) {
			t.Fatalf("%q is stored, but can never enter the result", row)
		}
	}
}

// expectFreeNumber checks that a row is not inserted just before the row with the same number is retracted.
func expectFreeNumber(t *testing.T, job *optest.KeyedJob[*topN], later []optest.Change, c optest.Change) {
	position := func(row string) [2]int64 {
		key, _ := rowenc.IntegerIn(row, job.Types, 0)
		number, _ := rowenc.IntegerIn(row, job.Types, 3)
		return [2]int64{key, number}
	}
	for _, next := range later[:min(len(later), 50)] {
		if c.Count > 0 && next.Count < 0 && position(next.Row) == position(c.Row) {
			t.Fatalf("%q was inserted while %q had its number", c.Row, next.Row)
		}
	}
}

// TestWindowTopN uses the partition key as the end of a window.
func TestWindowTopN(t *testing.T) {
	windowed := topNSpec{watermarkKeys: []logical.WatermarkKey{{Key: 0}}}
	eachRankCase(t, windowed, func(t *testing.T, job *optest.KeyedJob[*topN], spec topNSpec, in *rankInput) {
		result := optest.Bag{}
		for open := range int64(3) {
			for range 8 {
				job.Send(0, in.batch(open)...)
				job.MaybeRestore(in.Rand)
			}
			job.Watermark(flow.Time(open))
			job.Send(0, optest.Row{Key: open}.Record(1), optest.Row{Key: open, Value: 1}.Record(1))
			closedRows := slices.DeleteFunc(slices.Clone(in.rows), func(r optest.Row) bool { return r.Key > open })
			result.Apply(t, job.Output()).Expect(t, naiveTopN(spec.Rank, closedRows), fmt.Sprint("window ", open))
		}
		job.Watermark(flow.MaxTime)
		result.Apply(t, job.Output()).Expect(t, naiveTopN(spec.Rank, in.rows), "at the end")
		expectNoRankState(t, job)
		if job.Metrics.Late.Load() != 6 {
			t.Errorf("%d rows were late, want 6", job.Metrics.Late.Load())
		}
	})
}

func TestBoundedRank(t *testing.T) {
	eachRankCase(t, topNSpec{bounded: true}, func(t *testing.T, job *optest.KeyedJob[*topN], spec topNSpec, in *rankInput) {
		for range 20 {
			job.Send(0, in.batch(0)...)
			job.MaybeRestore(in.Rand)
		}
		for _, o := range job.Subtasks {
			job.Check(o.EndInput(0))
		}
		optest.Bag{}.Apply(t, job.Output()).Expect(t, naiveTopN(spec.Rank, in.rows), "at the end")
		expectNoRankState(t, job)
	})
}

// TestMonotonicTopN ranks running counts, in batches that also end between a retraction and its replacement.
func TestMonotonicTopN(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		for i, function := range rankFunctions {
			spec := topNSpec{Rank: rankByValue(function, 5, i == 0), retracting: true, monotonic: true}
			spec.Keys = append(spec.Keys, logical.SortKey{Column: 2})
			job, r := startTopN(t, newStores(), spec), rand.New(rand.NewPCG(31, uint64(i)))
			counts, result := make([]optest.Row, 400), optest.Bag{}
			for batch := range 60 {
				var records []rowenc.Encoded
				for range 50 {
					group := r.IntN(len(counts))
					if counts[group].Value > 0 {
						records = append(records, counts[group].Record(-1))
					}
					counts[group] = optest.Row{Value: counts[group].Value + 1 + r.Int64N(3), Payload: strconv.Itoa(group)}
					records = append(records, counts[group].Record(1))
				}
				split := r.IntN(len(records))
				job.Send(0, records[:split]...)
				job.MaybeRestore(r)
				job.Send(0, records[split:]...)
				live := slices.DeleteFunc(slices.Clone(counts), func(r optest.Row) bool { return r.Value == 0 })
				result.Apply(t, job.Output()).Expect(t, naiveTopN(spec.Rank, live), fmt.Sprint(function, ", batch ", batch))
			}
			if len(storedRows(t, job)) > 50 {
				t.Errorf("%s stores more than 50 of the %d groups", function, len(counts))
			}
		}
	})
}

// TestTopNCost counts page accesses in a large partition. They must not depend on the size of the partition, nor on the
// size of the result, except where all of its ranks change.
func TestTopNCost(t *testing.T) {
	const rows = 40_000
	for _, function := range rankFunctions {
		for _, c := range []struct {
			name       string
			limit      int64
			unnumbered bool
			value      int64
			changes    int
		}{
			{"beyond the limit", 10, false, 1, 0},
			{"new leader", 10, false, 2 * rows, 20},
			{"new leader of a large result", rows / 2, true, 2 * rows, 2},
			{"within a large result", rows / 2, true, 3*rows/2 + 1, 2},
			{"new last row without a limit", 0, false, -1, 1},
		} {
			job := startTopN(t, teststore.New(t, 0), topNSpec{Rank: rankByValue(function, c.limit, c.unnumbered), retracting: true})
			var records []rowenc.Encoded
			for i := range int64(rows) {
				records = append(records, optest.Row{Value: 2 * i}.Record(1))
			}
			job.Send(0, records...)
			job.Chunks = nil
			for _, count := range []int{1, -1} {
				before := pageAccesses(job)
				job.Send(0, optest.Row{Value: c.value}.Record(count))
				if accesses, changes := pageAccesses(job)-before, len(job.Output()); accesses > 50 || changes != c.changes {
					t.Errorf("%s, %s: %d page accesses and %d changes, want %d", function, c.name, accesses, changes, c.changes)
				}
			}
		}
	}
}

// BenchmarkTopN measures one update of a running count, or one appended row.
func BenchmarkTopN(b *testing.B) {
	for _, c := range []struct {
		name       string
		spec       topNSpec
		partitions int64
	}{
		{"leaderboard", topNSpec{Rank: rankByValue("row_number", 10, true), retracting: true}, 1},
		{"monotonic", topNSpec{Rank: rankByValue("row_number", 10, true), retracting: true, monotonic: true}, 1},
		{"top-3", topNSpec{Rank: rankByValue("row_number", 3, false)}, 50_000},
		{"deduplication", topNSpec{Rank: rankByValue("row_number", 1, true)}, 50_000},
	} {
		b.Run(c.name, func(b *testing.B) {
			job, r, counts := startTopN(b, teststore.New(b, 0), c.spec), rand.New(rand.NewPCG(1, 1)), make([]int64, 200_000)
			var records []rowenc.Encoded
			for range b.N {
				group := r.IntN(len(counts))
				row := optest.Row{Key: int64(group) % c.partitions, Value: counts[group], Payload: strconv.Itoa(group)}
				if c.spec.retracting && row.Value > 0 {
					records = append(records, row.Record(-1))
				}
				row.Value++
				counts[group], records = row.Value, append(records, row.Record(1))
			}
			b.ReportAllocs()
			b.ResetTimer()
			for batch := range slices.Chunk(records, 1024) {
				job.Check(job.Subtasks[0].Receive(&flow.Batch[rowenc.Encoded]{Values: batch}))
				job.Chunks = job.Chunks[:0]
			}
		})
	}
}
