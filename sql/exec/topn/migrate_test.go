package topn

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/flow"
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
	o.sortValues.ReadSome(row, o.sortColumns)
	o.sortValues.Rows++
	values := o.sortValues.Lend()
	return sortkey.Append(nil, o.order, &values, 0)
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
