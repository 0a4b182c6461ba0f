package window

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/table"
)

// overJob runs a streamOver, and has a model of its input and of its result.
type overJob struct {
	*optest.KeyedJob[*streamOver]
	op     *physical.Operator
	rows   []rowenc.Encoded // in their order of arrival
	result optest.Bag
}

// startOverJob evaluates some functions over the window w.
func startOverJob(t *testing.T, stores *teststore.Job, functions, order string, holds bool) *overJob {
	op := optest.Planned(t, fmt.Sprintf("SELECT n, v, %s FROM t WINDOW w AS (PARTITION BY at %s)", functions, order), physical.StreamOver)
	return &overJob{op: op, result: optest.Bag{},
		KeyedJob: optest.StartKeyedJob(t, stores, op.Columns(), func() *streamOver { return newStreamOver(op, holds) })}
}

// insert adds rows of the table to the model, and returns their records.
func (j *overJob) insert(rows ...string) []rowenc.Encoded {
	n := j.op.Node.(*logical.Over)
	c := optest.InputOf(j.op, rows...)
	encoder := base.NewRecordEncoder(logical.ColumnTypes(n.Input.Columns()), []table.Type{table.Timestamp.Of()}, base.MatchingKey)
	records := encoder.Encode(&c, []*table.Vector{&c.Columns[n.Partition[0]]})
	j.rows = append(j.rows, records...)
	return records
}

// retract removes the first copy of row i from the model, and returns its record.
func (j *overJob) retract(i int) rowenc.Encoded {
	r := j.rows[i]
	i = slices.Index(j.rows, r)
	j.rows = slices.Delete(j.rows, i, i+1)
	return rowenc.Encoded{Key: r.Key, Row: rowenc.RetractionPrefix + r.Row}
}

// batchResult evaluates whole partitions.
func (j *overJob) batchResult() optest.Bag {
	partitions := map[string][]string{}
	for _, r := range j.rows {
		partitions[r.Key] = append(partitions[r.Key], r.Row)
	}
	w := newWindowFunctions(j.op.Node.(*logical.Over), func(c table.Chunk) error {
		j.Chunks = append(j.Chunks, c)
		return nil
	})
	w.open(&operator.Context{Task: j.Subtasks[0].Task})
	defer w.close()
	for _, rows := range partitions {
		j.Check(w.evaluate(rows))
	}
	j.Check(w.flush())
	return optest.Bag{}.Apply(j.T, j.Output())
}

func (j *overJob) expectBatchResult(when string) {
	j.T.Helper()
	j.result.Apply(j.T, j.Output())
	j.result.Expect(j.T, j.batchResult(), when)
}

func randomFunction(r *rand.Rand, hasRange bool) string {
	choose := func(all ...string) string { return all[r.IntN(len(all))] }
	nulls := choose("", " IGNORE NULLS")
	switch r.IntN(16) {
	case 0:
		return choose("ntile(3)", "percent_rank()", "cume_dist()", "lag(v, k)", "nth_value(v, k + 1)") + " OVER w"
	case 1, 2, 3, 4:
		return choose("lag", "lead") + choose("(v)", "(v::text)", "(v, 3)", "(v, -2, n)", "(v, 0)", "(v, 12)") + nulls + " OVER w"
	}
	call := choose("sum(v)", "count(*)", "max(v)", "min(v::text)", "avg(v * 0.5)", "sum(v) FILTER (WHERE v > 7)", "bit_or(v)", "count(DISTINCT v)",
		"array_agg(v)", "arg_max(n, v)", "first_value(v)"+nulls, "last_value(v::text)"+nulls, "nth_value(v, 3)"+nulls)
	kind := choose("ROWS", "GROUPS", "RANGE")
	offsets := []string{"1", "2", "11"}
	if kind == "RANGE" {
		offsets = append(offsets, "v")
	}
	bound := func() string {
		if kind == "RANGE" && !hasRange || r.IntN(3) == 0 {
			return "CURRENT ROW"
		}
		return choose(offsets...) + choose(" PRECEDING", " FOLLOWING")
	}
	return fmt.Sprintf("%s OVER (w %s BETWEEN %s AND %s)", call, kind, choose(bound(), "UNBOUNDED PRECEDING"),
		choose(bound(), bound(), bound(), bound(), "UNBOUNDED FOLLOWING"))
}

// After each batch of changes, the result must be that of a batch job, also across restores, rescaling and migration.
func TestStreamOverEqualsBatch(t *testing.T) {
	teststore.Backends(t, func(t *testing.T, stores func() *teststore.Job) {
		seeds := uint64(250)
		if strings.HasSuffix(t.Name(), "lsm") {
			seeds = 10
		}
		for seed := range seeds {
			testStreamOver(t, stores(), seed)
		}
	})
}

func testStreamOver(t *testing.T, stores *teststore.Job, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 60))
	order := []string{"ORDER BY n", "ORDER BY n DESC", "ORDER BY n NULLS FIRST", "ORDER BY n, v::text DESC", ""}[r.IntN(5)]
	hasRange := order != "" && !strings.Contains(order, ",")
	functions := randomFunction(r, hasRange)
	for r.IntN(3) == 0 {
		functions += ", " + randomFunction(r, hasRange)
	}
	stores.ExportRows = seed%2 == 0
	j := startOverJob(t, stores, functions, order, false)
	spread := []int64{3, 30, 200}[r.IntN(3)]
	insert := func() []rowenc.Encoded {
		return j.insert(optest.EncodeValues(r.Int64N(3), optest.IntegerOrNull(r, spread), optest.IntegerOrNull(r, 10), r.Int64N(12)/11))
	}
	for range r.IntN(120) {
		insert()
	}
	if r.IntN(3) == 0 { // An earlier release has stored these rows, and emitted their results.
		for _, row := range j.rows {
			j.Subtasks[0].unsorted.Append(base.HashKey(row.Key), row.Key, row.Row)
		}
		j.result = j.batchResult()
	} else {
		j.Send(0, j.rows...)
	}
	for step := range 20 {
		stores.ExportRows = stores.ExportRows && step < 12
		var batch []rowenc.Encoded
		for range 1 + r.IntN(4) {
			if len(j.rows) > 0 && r.IntN(2) == 0 {
				batch = append(batch, j.retract(r.IntN(len(j.rows))))
			} else {
				batch = append(batch, insert()...)
			}
		}
		j.Send(0, batch...)
		j.expectBatchResult(fmt.Sprintf("seed %d, step %d: %s, %s", seed, step, functions, order))
		j.MaybeRestore(r)
	}
	var all []rowenc.Encoded
	for len(j.rows) > 0 {
		all = append(all, j.retract(len(j.rows)-1))
	}
	j.Send(0, all...)
	j.expectBatchResult("without rows")
	for _, s := range j.Subtasks {
		if left := s.partition.allRows.Pages() + s.partition.allPeers.Pages() + s.unsorted.Len(); left > 0 {
			t.Fatalf("seed %d: %d entries remain without rows", seed, left)
		}
	}
}

func ledgerRow(n int) string { return optest.EncodeValues(nil, int64(n), int64(n%100), int64(0)) }

// backfill inserts rows in a random order, followed by a barrier.
func (j *overJob) backfill(size int) {
	var rows []string
	for _, n := range rand.New(rand.NewPCG(1, 60)).Perm(size) {
		rows = append(rows, ledgerRow(n))
	}
	for batch := range slices.Chunk(rows, holdAfter) {
		j.Send(0, j.insert(batch...)...)
	}
	_, err := j.Subtasks[0].Barrier(flow.Barrier{})
	j.Check(err)
}

// The pages that a change accesses, and the rows that it emits, must not grow with its partition.
func TestStreamOverReadsOnlyAffectedRows(t *testing.T) {
	const size = 12_000
	for _, c := range []struct {
		functions, order string
		local            bool // whether a change in the middle affects only its neighbours
	}{
		{"sum(v * 0.1::float8) OVER w, stddev(v) OVER w", "ORDER BY n", false},
		{"max(v) OVER (w ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING)", "ORDER BY n", false},
		{"lag(v) OVER w, lead(v, 2) OVER w", "", true},
		{"max(v) OVER w, nth_value(v, 2) OVER w, lag(k) IGNORE NULLS OVER w", "ORDER BY n", true},
		{"sum(v) OVER (w RANGE BETWEEN 2 PRECEDING AND 1 FOLLOWING), min(v) OVER (w GROUPS 1 PRECEDING)", "ORDER BY n", true},
	} {
		j := startOverJob(t, teststore.New(t, 0), c.functions, c.order, true)
		j.backfill(size)
		pages := j.Subtasks[0].partition.allRows
		cheaply := func(what string, records ...rowenc.Encoded) {
			accesses := pages.Accesses()
			emitted := j.Metrics.RecordsOut.Load()
			j.Send(0, records...)
			accesses = pages.Accesses() - accesses
			emitted = j.Metrics.RecordsOut.Load() - emitted
			if accesses > 200 || emitted > 8 {
				t.Errorf("%s: %s accesses %d of %d pages, and emits %d rows", c.functions, what, accesses, pages.Pages(), emitted)
			}
		}
		cheaply("an append", j.insert(ledgerRow(size))...)
		cheaply("its retraction", j.retract(size))
		if c.local {
			cheaply("a retraction in the middle", j.retract(size/2))
		} else {
			j.Send(0, j.insert(optest.EncodeValues(nil, int64(size/2), int64(1000), int64(0)))...)
		}
		j.expectBatchResult(c.functions)
	}
}

// A backfill must not update its rows with each batch. The second has more changes than are listed.
func TestStreamOverBackfillIsLinear(t *testing.T) {
	const size = 2 * maxChangedRows
	j := startOverJob(t, teststore.New(t, 0), "lag(v) OVER w", "", true)
	j.backfill(size)
	j.backfill(maxChangedRows + 3*holdAfter)
	j.expectBatchResult("lag")

	j = startOverJob(t, teststore.New(t, 0), "sum(v) OVER w, count(v) OVER (w ROWS 3000 PRECEDING)", "ORDER BY n", true)
	j.backfill(10 * holdAfter)
	j.expectBatchResult("sum")
	if emitted := j.Metrics.RecordsOut.Load(); emitted > 12*holdAfter {
		t.Errorf("%d rows cause %d changes", len(j.rows), emitted)
	}
}

// A checkpoint for release 0.3.0 has only lists, from which the emitted results follow exactly, with their rounding.
func TestStreamOverExportsLists(t *testing.T) {
	stores := teststore.New(t, 1<<20)
	stores.ExportRows = true
	j := startOverJob(t, stores, "sum(v * 0.1::float8) OVER (w ROWS 7 PRECEDING)", "ORDER BY n", false)
	j.backfill(200)
	for i := range 3 {
		j.Send(0, j.retract(i))
		j.expectBatchResult("after a retraction")
		j.Restore(j.Checkpoint(), 1)
		if states := j.Stores[0].Unclaimed(); len(states) != 1 || states[0].Name != "rows" {
			t.Fatalf("the checkpoint has the states %v, want only the lists", states)
		}
		j.Open()
	}
}
