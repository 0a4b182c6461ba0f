package main

import (
	"io"
	"math"
	"path/filepath"
	"time"

	"github.com/weirflow/weir/connector/console"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

type config struct {
	history, live string // with the folders orders and rates; one of them may be ""
	customers     string
	latency       time.Duration
	output        string
	screen        io.Writer // nil is the standard output
}

// Order is one line of orders. Its price is in the smallest unit of its currency.
type Order struct {
	ID       string    `json:"id"`
	Time     time.Time `json:"time"`
	Customer string    `json:"customer"`
	Product  string    `json:"product"`
	Quantity int64     `json:"quantity"`
	Price    int64     `json:"price"`
	Currency string    `json:"currency"`
}

// Rate is an exchange rate and its start time: the value of the currency's smallest unit, in euro cents.
type Rate struct {
	Time     time.Time `json:"time"`
	Currency string    `json:"currency"`
	Cents    float64   `json:"cents"`
}

// Sale is an order enriched from the dimension tables.
type Sale struct {
	Order
	Region string `json:"region"`
	Priced bool   `json:"priced"`
	Cents  int64  `json:"cents"` // EUR
}

// Revenue is the revenue of a region in one minute.
type Revenue struct {
	Minute time.Time `json:"minute"`
	Region string    `json:"region"`
	Cents  int64     `json:"cents"`
}

// Seller is one of the products with the highest revenue in a cumulative window that starts on the hour.
type Seller struct {
	Hour    time.Time `json:"hour"`
	Until   time.Time `json:"until"`
	Rank    int       `json:"rank"`
	Product string    `json:"product"`
	Cents   int64     `json:"cents"`
}

// Missed is an order that is not included in any result.
type Missed struct {
	Order
	Why string `json:"why"`
}

const (
	disorder = 10 * time.Second // the maximum out-of-orderness of orders

	// The orders drive event time. The rates' watermark lags by a day, so orders wait while rates are being read, and
	// continue once the rate source is idle.
	rateDisorder = 24 * time.Hour
	rateSilence  = 2 * time.Second

	topEvery   = 10 * time.Minute
	topSellers = 3
)

// build builds the pipeline, which enriches orders to sales and aggregates them.
func build(p *sdk.Pipeline, c config) error {
	customers, err := openDirectory(c.customers, c.latency)
	if err != nil {
		return err
	}
	orders := sdk.ReadTimed(p, source[Order](c, "orders"),
		sdk.OutOfOrder(disorder, func(o Order) sdk.Time { return sdk.TimeOf(o.Time) }).InOrder(), c.reading("orders")...)
	rates := sdk.ReadTimed(p, source[Rate](c, "rates"),
		sdk.OutOfOrder(rateDisorder, func(r Rate) sdk.Time { return sdk.TimeOf(r.Time) }).InOrder().WithIdle(rateSilence), c.reading("rates")...)
	sales, missed := enrich(orders, rates, customers)
	minutes, best := revenue(sales), sellers(sales)
	sdk.Write(dashboard(minutes, best), console.Print[string](c.screen, nil), sdk.Parallelism(1))
	if c.output != "" {
		sdk.Write(minutes, file.JSONLinesSink[Revenue](filepath.Join(c.output, "revenue")))
		sdk.Write(best, file.JSONLinesSink[Seller](filepath.Join(c.output, "sellers")))
		sdk.Write(missed, file.JSONLinesSink[Missed](filepath.Join(c.output, "missed")))
	}
	return nil
}

// source reads the historical files of one kind, and then watches for new ones.
func source[T any](c config, kind string) operator.Source[T] {
	history := file.JSONLines[T](filepath.Join(c.history, kind))
	live := file.JSONLines[T](filepath.Join(c.live, kind), file.Watch(time.Second))
	switch {
	case c.live == "":
		return history
	case c.history == "":
		return live
	}
	return hybrid.New(history, hybrid.Then(live))
}

// reading returns the options of a source. Historical files are read in parallel. With a watched directory, one subtask
// reads the files in order, so that no subtask is ahead of another.
func (c config) reading(name string) []sdk.SourceOption {
	opts := []sdk.SourceOption{sdk.Name(name)}
	if c.live != "" {
		opts = append(opts, sdk.Parallelism(1))
	}
	return opts
}

// enrich looks up the customer of each order, and the rate of its currency at the
// order's time.
func enrich(orders *sdk.Stream[Order], rates *sdk.Stream[Rate], customers *directory) (*sdk.Stream[Sale], *sdk.Stream[Missed]) {
	located := sdk.LookupJoin(orders, func(o Order) string { return o.Customer }, customers.lookup,
		func(o Order, c Customer, known bool) Sale {
			if !known {
				c.Region = "unknown"
			}
			return Sale{Order: o, Region: c.Region}
		},
		sdk.Lookup{
			Async:     sdk.Async{Capacity: 200, Timeout: 10 * time.Second, Retry: sdk.Retry{Attempts: 3}},
			CacheSize: 10_000, CacheTTL: 10 * time.Minute,
		}, sdk.Name("customers"))

	// A rate that arrives late still applies to subsequent orders.
	priced, late, _ := sdk.TemporalJoin(
		sdk.KeyBy(located, func(s Sale) string { return s.Currency }),
		sdk.KeyBy(rates, func(r Rate) string { return r.Currency }),
		sdk.LeftJoin, func(p sdk.Pair[Sale, Rate]) Sale {
			s := p.Left
			s.Priced = p.HasRight
			s.Cents = int64(math.Round(float64(s.Price*s.Quantity) * p.Right.Cents))
			return s
		}, sdk.Name("convert"))

	sales := sdk.Filter(priced, func(s Sale) bool { return s.Priced })
	unpriced := sdk.Filter(priced, func(s Sale) bool { return !s.Priced })
	return sales, sdk.Union(
		sdk.Map(unpriced, func(s Sale) Missed { return Missed{s.Order, "no rate"} }),
		sdk.Map(late, func(s Sale) Missed { return Missed{s.Order, "late"} }),
	)
}

func cents(s Sale) int64 { return s.Cents }

// revenue sums the sales per region and minute.
func revenue(sales *sdk.Stream[Sale]) *sdk.Stream[Revenue] {
	byRegion := sdk.KeyBy(sales, func(s Sale) string { return s.Region })
	sums, _ := sdk.AggregateWindow(sdk.Window(byRegion, sdk.Tumbling(time.Minute)), sdk.Sum(cents), sdk.Name("revenue"))
	return sdk.Map(sums, func(w sdk.WindowResult[string, int64]) Revenue {
		return Revenue{w.Window.Start.Std(), w.Key, w.Value}
	})
}

// sellers sums the sales of each product since the start of the hour, in parallel, and then ranks the sums of each
// window in one subtask.
func sellers(sales *sdk.Stream[Sale]) *sdk.Stream[Seller] {
	type sum = sdk.WindowResult[string, int64]
	byProduct := sdk.KeyBy(sales, func(s Sale) string { return s.Product })
	sums, _ := sdk.AggregateWindow(sdk.Window(byProduct, sdk.Cumulative(time.Hour, topEvery)), sdk.Sum(cents), sdk.Name("sum products"))
	bySpan := sdk.KeyBy(sums, func(s sum) sdk.WindowSpan { return s.Window })
	most := sdk.TopNAggregator(topSellers, func(a, b sum) bool {
		if a.Value != b.Value {
			return a.Value > b.Value
		}
		return a.Key < b.Key
	})
	// A sum's timestamp is the last instant of its window, so all sums of one cumulative window fall into the same
	// tumbling window.
	top, _ := sdk.AggregateWindow(sdk.Window(bySpan, sdk.Tumbling(topEvery)), most, sdk.Name("rank products"))
	return sdk.FlatMap(top, func(w sdk.WindowResult[sdk.WindowSpan, []sum], out *sdk.Out[Seller]) {
		for i, s := range w.Value {
			out.Emit(Seller{w.Key.Start.Std(), w.Key.End.Std(), i + 1, s.Key, s.Value})
		}
	})
}
