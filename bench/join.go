package bench

import (
	"context"

	"github.com/weirflow/weir/bench/floor"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sdk"
)

var joining = Case{
	Name: "join",
	What: "a stream of events joined with one that has a record for each key; both are stored",
	run:  runJoin,
}

// runJoin joins records of each key, whose values are below 1,024, with events, whose values are
// 1 to 8. The join stores every record of both inputs, as the peers do.
func runJoin(ctx context.Context, o Options) (Result, error) {
	n, keys := o.Events, o.Keys
	if n == 0 {
		n = 20_000_000
	}
	if keys == 0 {
		keys = 1_000_000
	}
	p := sdk.New("join")
	type record struct {
		Key   uint64
		Value int64
	}
	each := sdk.Read(p, datagen.Fill(func(first int64, out []record) {
		for i := range out {
			key := first + int64(i)
			out[i] = record{uint64(key), key & 1023}
		}
	}, datagen.Count(keys), datagen.Splits(o.Parallelism)))
	all := sdk.Read(p, datagen.Fill(func(first int64, out []record) {
		for i := range out {
			e := floor.GenerateEvent(first+int64(i), uint64(keys))
			out[i] = record{e.Key, e.Value}
		}
	}, datagen.Count(n), datagen.Splits(o.Parallelism)))
	// A join stops storing one input once the other has ended. This union keeps the short input open to the last event.
	each = sdk.Union(each, sdk.Filter(all, func(record) bool { return false }))
	type pair struct{ Left, Right int64 }
	key := func(r record) uint64 { return r.Key }
	pairs := sdk.Join(sdk.KeyBy(each, key), sdk.KeyBy(all, key), sdk.InnerJoin,
		func(both sdk.Pair[record, record]) pair { return pair{both.Left.Value, both.Right.Value} })
	of := AddUp(pairs, func(v *pair) int64 { return v.Left * v.Right })
	r, err := measureJob(ctx, "join", p, o, func() int64 { return n + keys })
	if err != nil {
		return r, err
	}
	r.Results, r.Check = of()
	want := int64(0)
	for i := range n {
		e := floor.GenerateEvent(i, uint64(keys))
		want += int64(e.Key&1023) * e.Value
	}
	if r.Results != n || r.Check != want {
		return r, mismatch("sum of all pairs", r.Check, want)
	}
	return r, nil
}
