package aggregate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/mempool"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/internal/base/vector/vectortest"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/bind"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/table"
)

// factColumns are the columns of every table in a [factCatalog].
var factColumns = []table.Column{
	{Name: "k", Type: table.Int64.Of(), Optional: true},
	{Name: "n", Type: table.Int64.Of(), Optional: true},
	{Name: "s", Type: table.Text.Of(), Optional: true},
	{Name: "d", Type: table.Decimal.Of(), Optional: true},
	{Name: "f", Type: table.Float64.Of(), Optional: true},
	{Name: "i", Type: table.Interval.Of(), Optional: true},
	{Name: "b", Type: table.Bool.Of(), Optional: true},
}

type factCatalog struct{ logical.Opaque }

func (factCatalog) Schema() table.Schema                                     { return table.Schema{Columns: factColumns} }
func (factCatalog) Properties() table.Properties                             { return table.Properties{} }
func (c factCatalog) Table(context.Context, []string) (logical.Table, error) { return c, nil }
func (factCatalog) View([]string) *parse.CreateView                          { return nil }

func (factCatalog) Files(context.Context, string, map[string]table.Kind) (logical.Table, error) {
	return nil, bind.ErrNoTable
}

func aggregateOfFacts(t *testing.T, query string) *logical.Aggregate {
	n := eval.Must(bind.Query(t.Context(), eval.Must(parse.ParseQuery(query)), factCatalog{}))
	for {
		if a, ok := n.(*logical.Aggregate); ok {
			return a
		}
		n = *n.Children()[0]
	}
}

// randomFacts returns a chunk with up to so many keys. If it is skewed, half of its rows have one key.
func randomFacts(r *rand.Rand, keys int64, skewed bool) table.Chunk {
	c := table.Chunk{Rows: 1 + r.IntN(300)}
	for _, column := range factColumns {
		c.Columns = append(c.Columns, optest.RandomVector(r, column.Type, c.Rows))
		if r.IntN(3) > 0 {
			c.Columns[len(c.Columns)-1].Nulls = nil
		}
	}
	oneScale := r.IntN(4) > 0
	selective := r.IntN(2) == 0
	for i := range c.Rows {
		key := r.Int64N(keys)
		if skewed && i%2 == 0 {
			key = 0
		}
		c.Columns[0].Integers[i] = key
		c.Columns[1].Integers[i] = r.Int64N(2000) - 5
		c.Columns[2].Texts[i] = strings.Repeat(fmt.Sprint(key), r.IntN(3))
		if oneScale {
			c.Columns[3].Numbers[i] = vector.Number([]int64{key * 10, math.MaxInt64}[r.IntN(20)/19], 2)
		}
		if selective && r.IntN(3) > 0 {
			c.Chosen = append(c.Chosen, int32(i))
		}
	}
	return c
}

// aggregateByRow is the model: it adds one row at a time to a map of partials.
func aggregateByRow(t *testing.T, n *logical.Aggregate, input []table.Chunk) optest.Bag {
	types := logical.ColumnTypes(n.Columns())
	programs := map[logical.Expr]eval.Program{}
	value := func(e logical.Expr, c *table.Chunk, rows []int32) *table.Vector {
		if programs[e] == nil {
			programs[e] = eval.Must(eval.Compile(e, true))
		}
		return eval.Must(programs[e](c, rows))
	}
	rows := map[string][]byte{}
	if len(n.Keys) == 0 {
		rows[""] = nil
	}
	keys := make([]map[int32]string, len(input))
	for at := range input {
		var columns []*table.Vector
		for _, k := range n.Keys {
			columns = append(columns, value(k.Expr, &input[at], input[at].Chosen))
		}
		keys[at] = map[int32]string{}
		for _, row := range eval.Selection(&input[at]) {
			key := string(rowenc.AppendKeys(nil, types, columns, int(row)))
			keys[at][row] = key
			if rows[key] == nil {
				rows[key] = rowenc.AppendRow(nil, types, columns, int(row))
			}
		}
	}
	var err error
	for _, a := range n.Aggregates {
		f := eval.AggregateOf(a)
		partials := map[string]eval.Partial{}
		seen := map[string]bool{}
		for at := range input {
			c := &input[at]
			some := eval.Selection(c)
			if a.Filter != nil {
				some = eval.Chosen(value(a.Filter, c, some), some, c.Rows, nil)
			}
			v := &table.Vector{}
			if a.Arg != nil && len(some) > 0 {
				v = value(a.Arg, c, some)
			}
			for _, row := range eval.NonNull(v, some, slices.Clone(some)) {
				key := keys[at][row]
				if a.Distinct {
					name := string(rowenc.AppendKey([]byte(key), f.ArgType, v, int(row)))
					if seen[name] {
						continue
					}
					seen[name] = true
				}
				p := partials[key]
				err = errors.Join(err, f.Add(&p, v, int(row)))
				partials[key] = p
			}
		}
		for key := range rows {
			result := table.NewVector(a.DataType.Kind.Store(), 1)
			err = errors.Join(err, f.Finish(new(partials[key]), &result, 0))
			rows[key] = rowenc.AppendNullable(rows[key], a.DataType, &result, 0)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	bag := optest.Bag{}
	for _, row := range rows {
		bag[string(row)]++
	}
	return bag
}

// spillDisk counts the files that are created. If it is broken, it fails to create them.
type spillDisk struct {
	vfs.FS
	files  atomic.Int64
	broken bool
}

var errBrokenDisk = errors.New("the disk is broken")

func (d *spillDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	d.files.Add(1)
	if d.broken {
		return nil, errBrokenDisk
	}
	return d.FS.Create(name, category)
}

// hashJob runs one subtask of the first phase, so that the order of the rows is known, and several of the final phase.
type hashJob struct {
	operator.Task
	optest.KeyedJob[*hashAggregate]
	ctx          context.Context
	pool         *mempool.Pool
	disk         spillDisk
	first, final *hashSpec
	partial      *partialAggregate
	inFlight     exchanged
}

type exchanged []rowenc.Encoded

func (x *exchanged) Receive(b *flow.Batch[rowenc.Encoded]) error {
	*x = append(*x, b.Values...)
	return nil
}

var tinyLimits = hashLimits{tableRows: 200, tableBytes: 64 << 10, scatterRows: 140, freeBytes: 2 << 10, batchBytes: 512, compactionBytes: 1 << 10,
	stagedRows: 20}

func startHashJob(t *testing.T, n *logical.Aggregate, blocks bool, limits hashLimits, memory int64) *hashJob {
	j := &hashJob{pool: mempool.New(memory), disk: spillDisk{FS: vfs.NewMem()}}
	j.KeyedJob = optest.KeyedJob[*hashAggregate]{Job: teststore.New(t, 0), T: t, Types: logical.ColumnTypes(n.Columns())}
	j.ctx = mempool.With(t.Context(), j.pool.Open(0))
	var err error
	j.first, j.final, err = hashSpecs(n, blocks)
	j.Check(err)
	j.first.limits = limits
	j.final.limits = limits
	j.open()
	return j
}

func (j *hashJob) Context() context.Context                   { return j.ctx }
func (j *hashJob) Now() flow.Time                             { return 0 }
func (j *hashJob) Advance(operator.Operator, flow.Time) error { return nil }

func (j *hashJob) open() {
	ctx := operator.Context{Operator: "test", Task: j, Metrics: &obs.Operator{}, MaxParallelism: teststore.MaxParallelism, Restored: 1,
		Batch: operator.Batch{FS: &j.disk, Dir: "spill"}}
	j.partial = eval.Must(newPartialAggregate(j.first))
	j.Check(errors.Join(j.partial.Outlet(0).Attach(&j.inFlight), j.partial.Open(new(ctx))))
	j.Subtasks = nil
	for _, ctx.State = range j.Stores {
		ctx.KeyGroups = ctx.State.KeyGroups()
		a := &hashAggregate{spec: j.final, checkpoints: true}
		j.Check(errors.Join(a.Outlet(0).Attach(&j.KeyedJob), a.Open(new(ctx))))
		j.Subtasks = append(j.Subtasks, a)
	}
}

func (j *hashJob) close() {
	j.Check(j.partial.Close())
	for _, a := range j.Subtasks {
		j.Check(a.Close())
	}
	if used := j.pool.Used(); used != 0 {
		j.T.Errorf("%d bytes are still reserved", used)
	}
}

func (j *hashJob) add(c table.Chunk) error {
	return j.partial.Receive(&flow.Batch[table.Chunk]{Values: []table.Chunk{c}})
}

func (j *hashJob) deliver(records int) {
	j.Send(0, j.inFlight[:records]...)
	j.inFlight = j.inFlight[records:]
}

// barrier passes a barrier that overtakes the records in flight.
func (j *hashJob) barrier() {
	eval.Must(j.partial.Barrier(flow.Barrier{}))
	for _, a := range j.Subtasks {
		eval.Must(a.Barrier(flow.Barrier{}))
	}
}

func (j *hashJob) restore(parallelism int) {
	j.barrier()
	j.close()
	if len(j.final.Keys) == 0 {
		parallelism = 1
	}
	j.Restore(j.Checkpoint(), parallelism)
	j.open()
}

// reexport compacts the logs of records, whatever their size, and restores from them.
func (j *hashJob) reexport() {
	for _, a := range j.Subtasks {
		j.Check(a.restore())
		a.log.Clear()
		j.Check(a.records.export(func(r rowenc.Encoded) error {
			a.appendToLog(r)
			return nil
		}))
	}
	j.restore(2)
}

func (j *hashJob) finish() optest.Bag {
	j.Check(j.partial.EndInput(0))
	j.deliver(len(j.inFlight))
	for _, a := range j.Subtasks {
		j.Check(a.EndInput(0))
	}
	return optest.Bag{}.Apply(j.T, j.Output())
}

func randomAggregation(r *rand.Rand) string {
	calls := []string{"count(*)", "sum(n)", "avg(d)", "sum(d) FILTER (WHERE b)", "min(s)", "max(n)", "sum(i)", "bool_or(b)", "count(s)",
		"count(DISTINCT n)", "sum(DISTINCT n) FILTER (WHERE b), count(DISTINCT n) FILTER (WHERE k > 1)", "count(DISTINCT s)",
		"sum(DISTINCT d)", "count(DISTINCT f), sum(DISTINCT i)", "count(DISTINCT 9000 / k) FILTER (WHERE k <> 0)", "array_agg(DISTINCT n)",
		"array_agg(n)", "string_agg(s, ',' ORDER BY n, s) FILTER (WHERE b)", "percentile_disc(0.3) WITHIN GROUP (ORDER BY n)"}
	r.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
	query := "SELECT " + strings.Join(calls[:1+r.IntN(4)], ", ") + " FROM facts"
	if r.IntN(4) == 0 {
		return query
	}
	if r.IntN(10) == 0 {
		query = "SELECT 1 FROM facts"
	}
	return query + " GROUP BY " + []string{"k", "k", "s", "d", "b", "k, s", "f, i, b", "n, d"}[r.IntN(8)]
}

// TestHashAggregateAgainstModel varies the encodings, the limits and the memory, and restores with other parallelisms.
func TestHashAggregateAgainstModel(t *testing.T) {
	vectortest.Poison(t)
	spilled := 0
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 2))
		query := randomAggregation(r)
		n := aggregateOfFacts(t, query)
		j := startHashJob(t, n, r.IntN(4) > 0, []hashLimits{tinyLimits, defaultLimits}[r.IntN(6)/5], []int64{1, 1 << 30}[r.IntN(2)])
		encoder := vectortest.NewEncoder(r)
		keys := []int64{3, 100, 5000}[r.IntN(3)]
		input := make([]table.Chunk, r.IntN(20))
		for i := range input {
			input[i] = randomFacts(r, keys, seed%2 == 0)
			j.Check(vector.Lend(encoder.Chunk(&input[i]), j.add))
			j.deliver(r.IntN(len(j.inFlight) + 1))
			if action := r.IntN(12); action == 0 {
				j.restore(1 + r.IntN(3))
			} else if action < 3 {
				j.barrier()
			} else if action == 3 && j.final.form == receivesRecords {
				j.reexport()
			}
		}
		when := fmt.Sprintf("seed %d, %s", seed, query)
		j.finish().Expect(t, aggregateByRow(t, n, input), when)
		j.restore(2)
		j.finish().Expect(t, optest.Bag{}, when+", restored after the end")
		j.close()
		spilled += int(min(j.disk.files.Load(), 1))
	}
	if spilled < 30 {
		t.Errorf("only %d jobs have spilled", spilled)
	}
}
