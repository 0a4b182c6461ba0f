//go:build integration

package lakemodel

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/table"
)

// kinds are the kinds of tables, which consecutive seeds take in turn.
var kinds = []kind{
	{format: "delta"},
	{format: "iceberg", catalog: true},
	{format: "iceberg", upsert: true},
	{format: "delta"},
	{format: "iceberg"},
	{format: "delta", upsert: true},
	{format: "iceberg", catalog: true, upsert: true},
}

type kind struct {
	format          string
	catalog, upsert bool
}

// steps is the number of operations in a script.
const steps = 14

// run is the execution of one seed.
type run struct {
	kind
	t      *testing.T
	engine *engine
	random *rand.Rand
	script []string // what has happened, for a failure

	dir, table string                // table is the path or name of the table
	options    string                // of CREATE TABLE
	definition *connector.Definition // has the same options
	// gentle scripts have only operations after which no job may stop.
	gentle         bool
	expires, merge bool

	// positions makes an Iceberg writer commit position deletes, and vectors gives a Delta table deletion vectors.
	positions, vectors bool

	writer, follower *job // The follower of upserts reads the change feed.

	model rows
	// earlier has the values that ids had in the model before writes that the table may not show yet.
	earlier map[int64][]*tuple
	// own are the ids that the writer has in its state, and imported the rows of the files that were imported.
	own      map[int64]bool
	imported []tuple
	// result has the rows in the writer's state.
	result rows
	// last is the table's metadata when it was last described.
	last description
	// history has earlier snapshots or versions that the other engine has not deleted. backup has the rows of its copy.
	history map[int64]rows
	backup  rows
	// lagging is set unless the follower is known to have read the table's latest commit.
	lagging bool

	counter  int64
	executed map[string]int
	stops    int
}

func envNumber(t *testing.T, name, fallback string) uint64 {
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(name), fallback), 10, 64)
	must(t, err)
	return n
}

func TestModel(t *testing.T) {
	first, seeds := envNumber(t, "WEIR_LAKE_SEED", "1"), envNumber(t, "WEIR_LAKE_SEEDS", "5")
	e, binary, catalog := startEngine(t), program.Path(t, "cmd/weir"), requireEnv(t, "WEIR_CATALOG")
	var mu sync.Mutex
	equal, stopped, executed := 0, 0, map[string]int{}
	t.Run("seed", func(t *testing.T) {
		for seed := first; seed < first+seeds; seed++ {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				r := newRun(t, e, binary, catalog, seed)
				r.play(seed)
				if t.Failed() {
					return
				}
				t.Logf("%+v: equal, with %d rows and %d clear stops", r.kind, len(r.model), r.stops)
				mu.Lock()
				defer mu.Unlock()
				if r.stops > 0 {
					stopped++
				} else {
					equal++
				}
				for name, n := range r.executed {
					executed[name] += n
				}
			})
		}
	})
	t.Logf("%d seeds ended equal, and %d ended equal after a clear stop and its remedy; operations: %v", equal, stopped, executed)
	if equal+stopped == 0 || seeds >= 20 && (equal == 0 || stopped == 0) {
		t.Errorf("the run is vacuous")
	}
	for _, op := range operations {
		if seeds >= 100 && executed[op.name] == 0 {
			t.Errorf("no seed has executed %q", op.name)
		}
	}
}

func newRun(t *testing.T, e *engine, binary, catalog string, seed uint64) *run {
	r := &run{kind: kinds[seed%uint64(len(kinds))], t: t, engine: e, random: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir(),
		gentle: seed%5 < 2, model: rows{}, earlier: map[int64][]*tuple{}, history: map[int64]rows{}, executed: map[string]int{}}
	r.table = filepath.Join(r.dir, "lake")
	r.options = fmt.Sprintf("connector = '%s', path = '%s'", r.format, r.table)
	options := map[string]string{"path": r.table, "delta.columnMapping.mode": "name", "delta.enableTypeWidening": "true"}
	if r.catalog {
		r.table = fmt.Sprintf("lakemodel.t%d_%d", seed, time.Now().UnixNano())
		r.options = fmt.Sprintf("connector = 'iceberg', catalog = '%s', table = '%s'", catalog, r.table)
		options = map[string]string{"catalog": catalog, "table": r.table}
	} else {
		catalog = ""
	}
	r.definition = connector.Define("t", table.Schema{}, options)
	if r.format == "iceberg" {
		r.expires, r.merge = r.random.IntN(2) == 0, r.random.IntN(2) == 0
	} else if r.upsert { // Only merged files have enough rows to get a deletion vector.
		r.vectors, r.merge = seed/uint64(len(kinds))%2 == 0, true
	}
	newJob := func(name string) *job { return &job{t: t, name: name, binary: binary, dir: filepath.Join(r.dir, name)} }
	r.writer, r.follower = newJob("writer"), newJob("follower")
	t.Cleanup(func() {
		for _, j := range r.jobs() {
			j.signal(os.Kill)
			if t.Failed() {
				r.note("the %s ran %s\nand printed:\n%s", j.name, j.sql, j.output())
			}
		}
		if t.Failed() {
			t.Logf("WEIR_LAKE_SEED=%d WEIR_LAKE_SEEDS=1: %+v\n%s", seed, r.kind, strings.Join(r.script, "\n"))
		} else if r.catalog {
			r.query(nil, "drop")
		}
	})
	r.query(nil, "open", r.format, catalog, r.table, r.upsert, r.vectors)
	return r
}

func (r *run) jobs() []*job {
	return []*job{r.writer, r.follower}
}

func (r *run) note(format string, args ...any) {
	r.script = append(r.script, fmt.Sprintf(format, args...))
}

// play runs the script of a seed.
func (r *run) play(seed uint64) {
	initial := r.newRows(map[bool]int{false: 2, true: 12}[r.vectors])
	r.query(nil, "create", r.partitioning(), initial)
	r.model.add(initial...)
	r.query(&r.last, "describe")
	r.resetWriter()
	r.write()
	r.resetFollower()
	r.synchronise()
	for step := range uint64(steps) {
		// Each step has its own generator, so that a stop does not change the rest of the script.
		r.random = rand.New(rand.NewPCG(seed, step+1))
		r.perform(r.choose())
	}
	r.write()
	r.synchronise()
	r.writer.signal(os.Interrupt)
	r.audit()
	r.alterAtEnd()
	if len(r.executed) < 3 {
		r.t.Errorf("the script has executed only %v", r.executed)
	}
}
