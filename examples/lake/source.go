package main

import (
	"fmt"
	"time"

	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
)

// The number of generated records per second.
const (
	changesEach = 20
	clicksEach  = 50
)

// sources returns the sources of orders and clicks. The pipeline is the same for every source.
func (c config) sources() (operator.Source[sdk.Change[Order]], operator.Source[Click]) {
	start := time.Now()
	if c.count > 0 { // no rate limit, and the same records in every run
		start = time.Date(2026, 5, 6, 0, 0, 0, 0, time.UTC)
	}
	at := func(i int64, each int) time.Time {
		return start.Add(time.Duration(i) * time.Second / time.Duration(each))
	}
	options := func(each int) []datagen.Option {
		opts := []datagen.Option{datagen.Splits(1), datagen.Timestamps(func(i int64) sdk.Time { return sdk.TimeOf(at(i, each)) })}
		if c.count > 0 {
			return append(opts, datagen.Count(c.count*int64(each)/changesEach))
		}
		return append(opts, datagen.Rate(float64(each)))
	}
	orders := datagen.New(change, options(changesEach)...)
	clicks := datagen.New(func(i int64) Click { return click(i, at(i, clicksEach)) }, options(clicksEach)...)
	if c.postgres != "" {
		orders = postgres.Changes[Order](c.postgres, "orders")
	}
	if c.kafka != "" {
		clicks = kafka.Source(c.brokers(), []string{c.topic}, kafka.JSON[Click]())
	}
	return orders, clicks
}

// behind is the number of new orders between the creation of an order and its payment or cancellation.
const behind = 10

// change generates change i. Even changes insert a new order, and odd ones update or delete an older order.
func change(i int64) sdk.Change[Order] {
	id := i / 2
	o := Order{ID: id, Customer: customer(id), Cents: 100 + id*7919%9900, State: "open"}
	switch {
	case i%2 == 0:
		return sdk.Change[Order]{Row: o, Kind: sdk.Inserted}
	case id < behind:
		return sdk.Change[Order]{Row: o, Kind: sdk.UpdatedTo}
	}
	id -= behind
	if id%8 == 0 {
		return sdk.Change[Order]{Row: Order{ID: id}, Kind: sdk.Deleted}
	}
	return sdk.Change[Order]{Row: Order{ID: id, Customer: customer(id), Cents: 100 + id*7919%9900, State: "paid"}, Kind: sdk.UpdatedTo}
}

func customer(n int64) string { return fmt.Sprintf("c%02d", n*31%40) }

// click generates a click by one of the first thirty customers. No campaign refers the others.
func click(i int64, at time.Time) Click {
	return Click{Time: at, Customer: fmt.Sprintf("c%02d", i*17%30), Campaign: []string{"spring", "newsletter", "search"}[i%7%3]}
}
