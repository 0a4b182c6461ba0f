// Command shop is a job to look at: orders and payments that do not end, joined and added up, with one step that is
// slower than the others. Tests of the page run it.
package main

import (
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

type order struct {
	ID       int64
	Customer string
	Cents    int64
	At       sdk.Time
}

type payment struct {
	Order   int64
	At      sdk.Time
	Receipt string // long, so that few payments wait for a slow check
}

func main() {
	rate := flag.Float64("rate", 2000, "`N` orders a second")
	slow := flag.Duration("slow", 0, "check each payment for `TIME`")
	broken := flag.Int64("broken", -1, "refuse the payment of order `N`")
	since := flag.Int64("since", time.Now().Unix(), "the first order is of `SECOND`, in Unix time")
	run.Main("shop", func(p *sdk.Pipeline) error {
		at := func(i int64) sdk.Time { return sdk.Time(*since*1e6 + int64(float64(i) / *rate * 1e6)) } // when it is due
		orders := sdk.ReadTimed(p, datagen.New(func(i int64) order {
			return order{ID: i, Customer: fmt.Sprintf("<i>customer</i> %d", i%997), Cents: 100 + i%5000, At: at(i)}
		}, datagen.Rate(*rate)), sdk.Ascending(func(o order) sdk.Time { return o.At }), sdk.Name("orders"))
		receipt := strings.Repeat("thank you ", 300)
		payments := sdk.ReadTimed(p, datagen.New(func(i int64) payment { return payment{Order: i, At: at(i), Receipt: receipt} }, datagen.Rate(*rate)),
			sdk.Ascending(func(p payment) sdk.Time { return p.At }), sdk.Name("payments"))
		checked := sdk.TryMap(sdk.Rebalance(payments), func(p payment) (payment, error) {
			time.Sleep(*slow)
			if p.Order == *broken {
				return p, errors.New("there is no such card")
			}
			return p, nil
		}, sdk.Name("check"))
		paid, _, _ := sdk.WindowJoin(sdk.KeyBy(orders, func(o order) int64 { return o.ID }), sdk.KeyBy(checked, func(p payment) int64 { return p.Order }),
			sdk.Tumbling(2*time.Second), sdk.InnerJoin, func(_ sdk.WindowSpan, p sdk.Pair[order, payment]) order { return p.Left }, sdk.Name("paid orders"))
		byCustomer := sdk.KeyBy(paid, func(o order) string { return o.Customer })
		sums, _ := sdk.AggregateWindow(sdk.Window(byCustomer, sdk.Tumbling(10*time.Second)), sdk.Sum(func(o order) int64 { return o.Cents }), sdk.Name("turnover"))
		sdk.Write(sums, blackhole.New[sdk.WindowResult[string, int64]](), sdk.Name("shelf"))
		return nil
	})
}
