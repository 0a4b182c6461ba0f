package exec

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
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/internal/function"
	"github.com/weirflow/weir/sql/internal/logical"
	"github.com/weirflow/weir/sql/internal/ordered"
	"github.com/weirflow/weir/sql/internal/rowenc"
	"github.com/weirflow/weir/sql/internal/teststore"
)

var rankFunctions = []string{"row_number", "rank", "dense_rank"}

// rankByValue partitions testInput by key, and orders it by value DESC NULLS FIRST.
func rankByValue(function string, limit int64, unnumbered bool) *logical.Rank {
	return &logical.Rank{Input: testInput, Name: function, Partition: []int{0}, Limit: limit, Unnumbered: unnumbered,
		Keys: []logical.SortKey{{Column: 1, Descending: true, NullsFirst: true}}}
}

func startTopN(t testing.TB, stores *teststore.Job, spec topNSpec) *keyedJob[*topN] {
	return startKeyedJob(t, stores, spec.Columns(), func() *topN { return newTopN(spec) })
}

// naiveTopN sorts all rows. A second sort key is the payload.
func naiveTopN(n *logical.Rank, rows []testRow) rowBag {
	type encodedRow struct {
		testRow
		encoded string
	}
	order := func(a, b encodedRow) int {
		c := cmp.Or(cmp.Compare(a.key, b.key), function.Bit(b.null)-function.Bit(a.null), cmp.Compare(b.value, a.value))
		if len(n.Keys) > 1 {
			c = cmp.Or(c, strings.Compare(a.payload, b.payload))
		}
		return c
	}
	var sorted []encodedRow
	for _, r := range rows {
		sorted = append(sorted, encodedRow{r, r.encode()})
	}
	slices.SortFunc(sorted, func(a, b encodedRow) int { return cmp.Or(order(a, b), strings.Compare(a.encoded, b.encoded)) })
	result, ranks := rowBag{}, map[string]int64{}
	for i, r := range sorted {
		if i > 0 && r.key != sorted[i-1].key {
			clear(ranks)
		}
		if ranks["row_number"]++; i == 0 || order(sorted[i-1], r) != 0 {
			ranks["rank"], ranks["dense_rank"] = ranks["row_number"], ranks["dense_rank"]+1
		}
		if rank := ranks[n.Name]; n.Limit == 0 || rank <= n.Limit {
			result[r.encoded+encodeValues(rank*int64(function.Bit(!n.Unnumbered)))]++
		}
	}
	return result
}

// rankInput generates a changelog with many ties and duplicates, and tracks the rows that it leaves.
type rankInput struct {
	*rand.Rand
	retracting bool
	values     int64
	rows       []testRow
}

func (in *rankInput) row(firstKey int64) testRow {
	r := testRow{key: firstKey + in.Int64N(3)*in.Int64N(2), payload: strings.Repeat(strconv.Itoa(in.IntN(3)), in.IntN(2)*300)}
	if r.null = in.IntN(100) == 0; !r.null {
		r.value = in.Int64N(in.values) - in.values/2
	}
	return r
}

func (in *rankInput) batch(firstKey int64) (records []rowenc.Encoded) {
	retractions := in.IntN(8) * function.Bit(in.retracting) // in tenths
	for range 1 + in.IntN(1+in.IntN(50)) {
		if i := in.IntN(len(in.rows) + 1); i < len(in.rows) && in.IntN(10) < retractions && in.rows[i].key >= firstKey {
			records, in.rows = append(records, in.rows[i].record(-1)), slices.Delete(in.rows, i, i+1)
			continue
		}
		r := in.row(firstKey)
		records, in.rows = append(records, r.record(1)), append(in.rows, r)
	}
	return records
}

// writeLegacy stores some rows as release 9ad30845 did, with timers if the partitions are windows.
func (in *rankInput) writeLegacy(t *testing.T, stores *teststore.Job, spec topNSpec) {
	ctx, clock := &operator.Context{Operator: "test", State: stores.Stores[0]}, eventTime{}
	legacy, err := newLists(ctx, "rows")
	if err == nil && len(spec.watermarkKeys) > 0 {
		err = clock.start(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	for i := range 60 {
		r := in.row(0)
		if i < 5 {
			r.key = 1000 // a partition that the input never changes
		}
		record := r.record(1)
		in.rows = append(in.rows, r)
		if legacy.Append(hashText(record.Key), record.Key, record.Row); clock.timers != nil {
			clock.timers.Add(hashText(record.Key), record.Key, struct{}{}, flow.Time(r.key))
		}
	}
	stores.Restore(stores.Checkpoint(), 2)
}

// eachRankCase runs a test for all ranking functions with several limits, on both backends.
func eachRankCase(t *testing.T, base topNSpec, test func(t *testing.T, job *keyedJob[*topN], spec topNSpec, in *rankInput)) {
	teststore.Backends(t, func(t *testing.T, newStores func() *teststore.Job) {
		for i := range 3 * 4 * 2 * 2 {
			spec, r := base, rand.New(rand.NewPCG(31, uint64(i)))
			spec.Rank = rankByValue(rankFunctions[i%3], []int64{0, 1, 3, 25}[i/3%4], i/12%2 == 1)
			if spec.retracting = i/24 == 1; spec.retracting && spec.bounded {
				continue
			}
			if r.IntN(3) == 0 {
				spec.Keys = append(spec.Keys, logical.SortKey{Column: 2})
			}
			name := fmt.Sprintf("%s,limit=%d,unnumbered=%t,retracting=%t", spec.Name, spec.Limit, spec.Unnumbered, spec.retracting)
			t.Run(name, func(t *testing.T) {
				stores, in := newStores(), &rankInput{Rand: r, retracting: spec.retracting, values: []int64{4, 40, 1000}[r.IntN(3)]}
				if r.IntN(2) == 0 {
					in.writeLegacy(t, stores, spec)
				}
				test(t, startTopN(t, stores, spec), spec, in)
			})
		}
	})
}

func expectNoRankState(t *testing.T, job *keyedJob[*topN]) {
	for _, o := range job.subtasks {
		if o.rows.Pages()+o.legacy.Len() > 0 || o.peers != nil && o.peers.Pages() > 0 {
			t.Error("state is left after all partitions were emitted")
		}
	}
}

// TestIncrementalTopN compares the result with that of a sort after each batch, and checks that only changes are emitted.
func TestIncrementalTopN(t *testing.T) {
	eachRankCase(t, topNSpec{}, func(t *testing.T, job *keyedJob[*topN], spec topNSpec, in *rankInput) {
		result := naiveTopN(spec.Rank, in.rows)
		for batch := range 30 {
			job.send(0, in.batch(0)...)
			changes, signs := job.output(), map[string]int{}
			for i, c := range changes {
				if signs[c.row] == -c.count {
					t.Fatalf("batch %d both retracts and inserts %q", batch, c.row)
				}
				signs[c.row] = c.count
				if spec.Name == "row_number" && !spec.Unnumbered {
					expectFreeNumber(t, job, changes[i+1:], c)
				}
			}
			result.apply(t, changes).expect(t, naiveTopN(spec.Rank, in.rows), fmt.Sprint("batch ", batch))
			job.disturb(in.Rand)
		}
		for _, o := range job.subtasks {
			job.check(o.replay())
		}
		rowBag{}.apply(t, job.output()).expect(t, result, "replay")
		if len(result) == 0 {
			t.Error("the result is empty")
		}
		if !spec.retracting {
			expectOnlyResultStored(t, job, result)
		}
	})
}

// expectOnlyResultStored checks that every stored row is in the result.
func expectOnlyResultStored(t *testing.T, job *keyedJob[*topN], result rowBag) {
	emitted := slices.Collect(maps.Keys(result))
	for _, o := range job.subtasks {
		job.check(o.rows.Each(func(rows *ordered.Set) error {
			for c := rows.Seek(""); c.Valid(); c.Next() {
				_, row := splitRankEntry(c.Value())
				if !slices.ContainsFunc(emitted, func(ranked string) bool { return strings.HasPrefix(ranked, row) }) {
					t.Fatalf("%q is stored, but can never enter the result", row)
				}
			}
			return nil
		}))
	}
}

// expectFreeNumber checks that a row is not inserted just before the row with the same number is retracted.
func expectFreeNumber(t *testing.T, job *keyedJob[*topN], later []rowChange, c rowChange) {
	position := func(row string) [2]int64 {
		key, _ := rowenc.IntegerIn(row, job.types, 0)
		number, _ := rowenc.IntegerIn(row, job.types, 3)
		return [2]int64{key, number}
	}
	for _, next := range later[:min(len(later), 50)] {
		if c.count > 0 && next.count < 0 && position(next.row) == position(c.row) {
			t.Fatalf("%q was inserted while %q had its number", c.row, next.row)
		}
	}
}

// TestWindowTopN uses the partition key as the end of a window.
func TestWindowTopN(t *testing.T) {
	windowed := topNSpec{watermarkKeys: []logical.WatermarkKey{{Key: 0}}}
	eachRankCase(t, windowed, func(t *testing.T, job *keyedJob[*topN], spec topNSpec, in *rankInput) {
		result := rowBag{}
		for open := range int64(3) {
			for range 8 {
				job.send(0, in.batch(open)...)
				job.disturb(in.Rand)
			}
			job.watermark(flow.Time(open))
			job.send(0, testRow{key: open}.record(1), testRow{key: open, value: 1}.record(1))
			closedRows := slices.DeleteFunc(slices.Clone(in.rows), func(r testRow) bool { return r.key > open })
			result.apply(t, job.output()).expect(t, naiveTopN(spec.Rank, closedRows), fmt.Sprint("window ", open))
		}
		job.watermark(flow.MaxTime)
		result.apply(t, job.output()).expect(t, naiveTopN(spec.Rank, in.rows), "at the end")
		if expectNoRankState(t, job); job.metrics.Late.Load() != 6 {
			t.Errorf("%d rows were late, want 6", job.metrics.Late.Load())
		}
	})
}

func TestBoundedRank(t *testing.T) {
	eachRankCase(t, topNSpec{bounded: true}, func(t *testing.T, job *keyedJob[*topN], spec topNSpec, in *rankInput) {
		for range 20 {
			job.send(0, in.batch(0)...)
			job.disturb(in.Rand)
		}
		for _, o := range job.subtasks {
			job.check(o.EndInput(0))
		}
		rowBag{}.apply(t, job.output()).expect(t, naiveTopN(spec.Rank, in.rows), "at the end")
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
			counts, result := make([]testRow, 400), rowBag{}
			for batch := range 60 {
				var records []rowenc.Encoded
				for range 50 {
					group := r.IntN(len(counts))
					if counts[group].value > 0 {
						records = append(records, counts[group].record(-1))
					}
					counts[group] = testRow{value: counts[group].value + 1 + r.Int64N(3), payload: strconv.Itoa(group)}
					records = append(records, counts[group].record(1))
				}
				split := r.IntN(len(records))
				job.send(0, records[:split]...)
				job.disturb(r)
				job.send(0, records[split:]...)
				live := slices.DeleteFunc(slices.Clone(counts), func(r testRow) bool { return r.value == 0 })
				result.apply(t, job.output()).expect(t, naiveTopN(spec.Rank, live), fmt.Sprint(function, ", batch ", batch))
			}
			key := testRow{}.record(1).Key
			rows := job.subtasks[job.Subtask(hashText(key))].rows.Of(hashText(key), key)
			if _, more := rows.Select(spec.retention()); more || spec.retention() > 50 {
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
			{"new last row without a limit", 0, false, -1, 1},
		} {
			job := startTopN(t, teststore.New(t, 0), topNSpec{Rank: rankByValue(function, c.limit, c.unnumbered), retracting: true})
			var records []rowenc.Encoded
			for i := range int64(rows) {
				records = append(records, testRow{value: 2 * i}.record(1))
			}
			job.send(0, records...)
			job.chunks = nil
			for _, count := range []int{1, -1} {
				before := job.subtasks[0].rows.Accesses()
				job.send(0, testRow{value: c.value}.record(count))
				if accesses, changes := job.subtasks[0].rows.Accesses()-before, len(job.output()); accesses > 40 || changes != c.changes {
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
				row := testRow{key: int64(group) % c.partitions, value: counts[group], payload: strconv.Itoa(group)}
				if c.spec.retracting && row.value > 0 {
					records = append(records, row.record(-1))
				}
				row.value++
				counts[group], records = row.value, append(records, row.record(1))
			}
			b.ReportAllocs()
			b.ResetTimer()
			for batch := range slices.Chunk(records, 1024) {
				job.check(job.subtasks[0].Receive(&flow.Batch[rowenc.Encoded]{Values: batch}))
				job.chunks = job.chunks[:0]
			}
		})
	}
}
