package topn

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/exec/optest"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/sql/teststore"
	"github.com/weirflow/weir/table"
)

// sortKeyOf returns the sort key of an encoded row.
func sortKeyOf(o *topN, row string) []byte {
	return o.appendSortKey(nil, o.sortValues, row)
}

// formerTopN stores rows as earlier releases did: in lists like 9ad30845, or in multisets like 4ab86dfd.
type formerTopN struct {
	base.Operator[table.Chunk]
	base.EventTime
	base.Expirer
	successor      *topN
	lists          base.Lists
	ranking, peers *ordered.Multisets
	expiry         *base.Expiry
}

func (*formerTopN) Inlet(flow.Port) any          { return nil }
func (*formerTopN) StoredKeys() []base.HashedKey { return nil }

func (f *formerTopN) Open(ctx *operator.Context) (err error) {
	if err := f.Operator.Open(ctx); err != nil {
		return err
	}
	if f.lists, err = base.OpenLists(ctx, "rows"); err != nil {
		return err
	}
	if f.ranking, err = ordered.Open(ctx.State, ctx.Operator, "ranking"); err != nil {
		return err
	}
	if f.peers, err = ordered.Open(ctx.State, ctx.Operator, "peers"); err != nil {
		return err
	}
	if len(f.successor.spec.watermarkKeys) > 0 {
		return f.OpenEventTime(ctx)
	}
	f.expiry, err = f.OpenExpiry(f, 0, f)
	return err
}

func (f *formerTopN) store(r optest.Row, listed bool) {
	record := r.Record(1)
	h := base.HashKey(record.Key)
	if f.Timers != nil {
		f.Timers.Add(h, record.Key, struct{}{}, flow.Time(r.Key))
	}
	if listed {
		f.lists.Append(h, record.Key, record.Row)
		return
	}
	sortKey := sortKeyOf(f.successor, record.Row)
	peers := f.peers.Of(h, record.Key)
	peers.Add(string(sortKey), 1-peers.Count(string(sortKey)))
	entry := rowenc.Lent(sortkey.FinishEntry(sortKey, len(sortKey), record.Row))
	ranking := f.ranking.Of(h, record.Key)
	ranking.Add(entry, 1)
	f.expiry.Touch(h, record.Key, base.WholeKey)
	f.expiry.Touch(h, record.Key, entry)
}

func startFormer(t *testing.T, stores *teststore.Job, spec topNSpec, ttl ...int64) *optest.KeyedJob[*formerTopN] {
	return optest.StartKeyedJob(t, stores, spec.Columns(), func() *formerTopN {
		f := &formerTopN{successor: newTopN(spec)}
		f.SetTTL(ttl)
		return f
	})
}

// writeFormer stores some partitions in each of the former layouts, and restores them with another parallelism.
func (in *rankInput) writeFormer(t *testing.T, stores *teststore.Job, spec topNSpec) {
	for i := range 60 {
		r := in.row(0)
		if i < 5 {
			r.Key = 1000 // a partition that the input never changes
		}
		in.rows = append(in.rows, r)
	}
	var result []string
	for ranked := range naiveTopN(spec.Rank, in.rows) {
		result = append(result, ranked)
	}
	former := startFormer(t, stores, spec).Subtasks[0]
	parity := in.Int64N(2)
	for _, r := range in.rows {
		row := r.Encode()
		listed := r.Key%2 == parity
		if listed || spec.retracting || slices.ContainsFunc(result, func(ranked string) bool { return strings.HasPrefix(ranked, row) }) {
			former.store(r, listed)
		}
	}
	stores.Restore(stores.Checkpoint(), 2)
}

// TestExportedTopN writes a checkpoint for release 0.3.0, compares it with that release's layout, and migrates it again.
func TestExportedTopN(t *testing.T) {
	for i := range 6 {
		spec := topNSpec{Rank: rankByValue(rankFunctions[i%3], []int64{3, 0}[i/3], false), retracting: true}
		in := &rankInput{Rand: rand.New(rand.NewPCG(9, uint64(i))), retracting: true, values: 20, least: 100}
		stores := teststore.New(t, 1<<20)
		stores.ExportRows = true
		job := startTopN(t, stores, spec)
		job.Send(0, in.batch(0)...)
		checkpoint := job.Checkpoint()

		want := startFormer(t, teststore.New(t, 0), spec).Subtasks[0]
		for _, r := range in.rows {
			want.store(r, false)
		}
		job.Restore(checkpoint, 1)
		for _, d := range job.Stores[0].Unclaimed() {
			if !slices.ContainsFunc(spec.formerStates(), func(s graph.State) bool { return s.Name == d.Name }) {
				t.Errorf("the checkpoint has %s", d)
			}
		}
		got := startFormer(t, stores, spec).Subtasks[0]
		valuesOf(got.ranking).Expect(t, valuesOf(want.ranking), "the ranking")
		if spec.hadPeers() {
			valuesOf(got.peers).Expect(t, valuesOf(want.peers), "the peers")
		}

		job.Restore(checkpoint, 2)
		job.Open()
		if left := job.Stores[0].Unclaimed(); len(left) > 0 {
			t.Errorf("the migration has left %v", left)
		}
		job.Send(0, in.batch(0)...)
		optest.Bag{}.Apply(t, job.Output()).Expect(t, naiveTopN(spec.Rank, in.rows), "after the migration")
	}
}

// valuesOf returns the values of the partitions that a [rankInput] generates.
func valuesOf(sets *ordered.Multisets) optest.Bag {
	values := optest.Bag{}
	for partition := range int64(3) {
		key := optest.Row{Key: partition}.Record(1).Key
		set := sets.Of(base.HashKey(key), key)
		for c := set.Seek(""); c.Valid(); c.Next() {
			values[key+c.Value()] = int(c.Count())
		}
	}
	return values
}
