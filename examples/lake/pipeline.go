package main

import (
	"time"

	"github.com/weirflow/weir/sdk"
)

type config struct {
	table    string
	postgres string
	kafka    string
	topic    string
	count    int64
}

// Order is a row of the database.
type Order struct {
	ID       int64  `pg:"id"`
	Customer string `pg:"customer"`
	Cents    int64  `pg:"cents"`
	State    string `pg:"state"`
}

// Click is a message of the topic: a campaign has referred a customer.
type Click struct {
	Time     time.Time `json:"time"`
	Customer string    `json:"customer"`
	Campaign string    `json:"campaign"`
}

// Sale is a row of the table.
type Sale struct {
	ID       int64   `parquet:"id"`
	Customer string  `parquet:"customer"`
	Cents    int64   `parquet:"cents"`
	State    string  `parquet:"state"`
	Campaign *string `parquet:"campaign"` // nil if no campaign referred the customer
}

const (
	keepSnapshots = time.Hour
	mergeFiles    = 30
	disorder      = time.Second // the maximum out-of-orderness of changes and clicks
	silence       = 2 * time.Second
)

// build joins each order with its customer's latest preceding click.
func build(p *sdk.Pipeline, c config) *sdk.Stream[sdk.Change[Sale]] {
	orders, clicks := c.sources()
	// Both sources provide event times.
	changes := sdk.ReadTimed(p, orders, sdk.OutOfOrder[sdk.Change[Order]](disorder, nil).WithIdle(silence), sdk.Name("orders"))
	seen := sdk.ReadTimed(p, clicks, sdk.OutOfOrder(disorder, func(c Click) sdk.Time { return sdk.TimeOf(c.Time) }).WithIdle(silence), sdk.Name("clicks"))

	// For a deleted order, the database sends only the key. Newest fills in the rest of the row, including the
	// customer.
	whole := sdk.Newest(sdk.KeyBy(changes, func(c sdk.Change[Order]) int64 { return c.Row.ID }))
	sales, late, _ := sdk.TemporalJoin(
		sdk.KeyBy(whole, func(c sdk.Change[Order]) string { return c.Row.Customer }),
		sdk.KeyBy(seen, func(c Click) string { return c.Customer }),
		sdk.LeftJoin, func(p sdk.Pair[sdk.Change[Order], Click]) sdk.Change[Sale] {
			s := sale(p.Left)
			if p.HasRight {
				s.Row.Campaign = &p.Right.Campaign
			}
			return s
		}, sdk.Name("campaign"))
	return sdk.Union(sales, sdk.Map(late, sale))
}

func sale(c sdk.Change[Order]) sdk.Change[Sale] {
	return sdk.Change[Sale]{Row: Sale{ID: c.Row.ID, Customer: c.Row.Customer, Cents: c.Row.Cents, State: c.Row.State}, Kind: c.Kind}
}
