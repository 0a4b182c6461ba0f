package aggregate

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

type discardedRecords struct{}

func (discardedRecords) Receive(*flow.Batch[rowenc.Encoded]) error { return nil }

// bids returns a chunk with an auction, a channel, a price, a flag and a window.
func bids(r *rand.Rand, rows, auctions int, retracting bool) table.Chunk {
	v := make([]table.Vector, 5)
	for range rows {
		auction := r.IntN(auctions)
		v[0].Integers = append(v[0].Integers, int64(auction))
		v[1].Texts = append(v[1].Texts, fmt.Sprint("channel-", auction))
		v[2].Integers = append(v[2].Integers, r.Int64N(500))
		v[3].Bools = append(v[3].Bools, r.IntN(3) == 0)
		v[4].Integers = append(v[4].Integers, 1e15)
	}
	c := table.Chunk{Rows: rows, Columns: v}
	if retracting {
		c.Gone = v[3].Bools
	}
	return c
}

// BenchmarkStreamPreaggregate processes 32,768 rows in each iteration, and flushes after so many rows as its name says.
func BenchmarkStreamPreaggregate(b *testing.B) {
	var columns []logical.Item
	for i, k := range []table.Kind{table.Int64, table.Text, table.Int64, table.Bool, table.Timestamp} {
		columns = append(columns, logical.Item{Expr: &logical.Column{Index: i, DataType: k.Of()}})
	}
	price := columns[2].Expr
	flag := columns[3].Expr
	count := []*logical.AggregateCall{{Name: "count"}}
	many := []*logical.AggregateCall{count[0], {Name: "count", Filter: flag}, {Name: "max", Arg: price}, {Name: "sum", Arg: price}, {Name: "avg", Arg: price}}
	distinct := []*logical.AggregateCall{{Name: "count", Arg: price, Distinct: true}, {Name: "count", Arg: price, Distinct: true, Filter: flag}}
	windowed := []logical.Item{columns[0], columns[4]}
	for _, c := range []struct {
		name     string
		keys     []logical.Item
		calls    []*logical.AggregateCall
		auctions int
	}{
		{"count", columns[:1], count, 1000}, {"unique", columns[:1], count, 1e8}, {"window", windowed, count, 1000},
		{"many", windowed, many, 1000}, {"distinct", columns[1:2], distinct, 10}, {"retracting", columns[:1], many, 1000},
	} {
		for _, flushRows := range []int{1, 32, 1024, 32768} {
			b.Run(fmt.Sprint(c.name, "/", flushRows), func(b *testing.B) {
				benchmarkPreaggregate(b, &streamAggregateSpec{Aggregate: &logical.Aggregate{Keys: c.keys}, partials: c.calls,
					retracting: c.name == "retracting", windowKeys: []logical.WatermarkKey{{}}}, c.auctions, flushRows)
			})
		}
	}
}

func benchmarkPreaggregate(b *testing.B, spec *streamAggregateSpec, auctions, flushRows int) {
	p := eval.Must(newStreamPreaggregate(spec))
	if err := p.Outlet(0).Attach(discardedRecords{}); err != nil {
		b.Fatal(err)
	}
	if err := p.Open(&operator.Context{Metrics: &obs.Operator{}, Task: backgroundTask{}}); err != nil {
		b.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	var batch flow.Batch[table.Chunk]
	for range max(1, flushRows/1024) {
		batch.Values = append(batch.Values, bids(r, min(flushRows, 1024), auctions, spec.retracting))
	}
	for b.Loop() {
		for range 32768 / flushRows {
			if err := p.Receive(&batch); err != nil {
				b.Fatal(err)
			}
			if err := p.Idle(); err != nil {
				b.Fatal(err)
			}
		}
	}
}
