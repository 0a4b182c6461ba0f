package main

import (
	"context"
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
)

//go:embed warehouse.sql
var definitions string

const orderSchema = `{"type": "object", "properties": {"product": {"type": "integer"}, "quantity": {"type": "integer"}}}`

// products is the number of rows that warehouse.sql inserts.
const products = 6

type totals struct{ orders, units int64 }

// warehouse holds the clients.
type warehouse struct {
	at       *servers
	kafka    *kgo.Client
	schemaID int
	database *pgx.Conn
	// hasHistory reports that the table order_history is defined.
	hasHistory bool

	mu           sync.Mutex
	acknowledged totals
	failure      error
}

// open creates the stream and the views, unless an earlier run has done so.
func open(ctx context.Context, at *servers) (*warehouse, error) {
	w := &warehouse{at: at}
	weir, err := client.New(client.Config{Addresses: at.HTTP, TLS: at.tls, Token: at.token})
	if err != nil {
		return nil, err
	}
	defer weir.CloseIdle()
	if err := retry(ctx, func() error { return w.createStream(ctx, weir) }); err != nil {
		return nil, fmt.Errorf("creating the stream: %w", err)
	}
	if err := retry(ctx, func() error { return w.connect(ctx) }); err != nil {
		return nil, err
	}
	if err := w.createViews(ctx); err != nil {
		return nil, fmt.Errorf("creating the views: %w", err)
	}
	if w.acknowledged, err = w.count(ctx, countOrders+"orders"); err != nil { // those of earlier runs
		return nil, err
	}
	options := []kgo.Opt{kgo.SeedBrokers(at.Kafka...), kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(100 * time.Millisecond), kgo.UnknownTopicRetries(-1)}
	if at.tls != nil {
		options = append(options, kgo.DialTLSConfig(at.tls), kgo.SASL(plain.Auth{User: "weir", Pass: at.token}.AsMechanism()))
	}
	w.kafka, err = kgo.NewClient(options...)
	return w, err
}

func (w *warehouse) close() {
	w.kafka.Close()
	_ = w.database.Close(context.Background()) // It has only read.
}

func (w *warehouse) history() string { return filepath.Join(w.at.dir, "lake", "orders") }

func (w *warehouse) createStream(ctx context.Context, weir *client.Client) error {
	settings := map[string]string{"iceberg.location": w.history(), "iceberg.commit.interval.ms": "2000"}
	_, err := weir.CreateStream(ctx, "orders", streams.Spec{Config: settings})
	if e, ok := errors.AsType[*api.Error](err); err != nil && (!ok || e.Code != api.CodeConflict) {
		return err
	}
	urls, transport := weir.SchemaRegistry()
	registry, err := sr.NewClient(sr.URLs(urls...), sr.HTTPClient(&http.Client{Transport: transport}))
	if err == nil {
		w.schemaID, err = registry.RegisterSchema(ctx, "orders-value", sr.Schema{Type: sr.TypeJSON, Schema: orderSchema}, -1, -1)
	}
	return err
}

// connect connects to the database, unless it is connected.
func (w *warehouse) connect(ctx context.Context) error {
	if w.database != nil && !w.database.IsClosed() {
		return nil
	}
	config, err := pgx.ParseConfig(w.at.databaseURL())
	if err != nil {
		return err
	}
	config.Password = w.at.token
	conn, err := pgx.ConnectConfig(ctx, config)
	if err == nil {
		w.database = conn
	}
	return err
}

func (w *warehouse) createViews(ctx context.Context) error {
	var exists bool
	err := w.database.QueryRow(ctx, "SELECT count(*) > 0 FROM weir_catalog.objects WHERE name = 'category_sales'").Scan(&exists)
	if err == nil && !exists {
		_, err = w.database.Exec(ctx, definitions)
	}
	return err
}

// produce sends orders until ctx ends, and waits until all of them are acknowledged.
func (w *warehouse) produce(ctx context.Context, rate int) error {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	sending := context.WithoutCancel(ctx) // A cancelled record may or may not be stored.
	for start, sent := time.Now(), 0; ctx.Err() == nil; <-tick.C {
		for ; ctx.Err() == nil && float64(sent) < time.Since(start).Seconds()*float64(rate); sent++ {
			quantity := 1 + rand.Int64N(3)
			value := binary.BigEndian.AppendUint32([]byte{0}, uint32(w.schemaID)) // Confluent's framing
			value = fmt.Appendf(value, `{"product": %d, "quantity": %d}`, 1+rand.IntN(products), quantity)
			w.kafka.Produce(sending, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
				w.mu.Lock()
				defer w.mu.Unlock()
				if err != nil {
					w.failure = err
					return
				}
				w.acknowledged.orders++
				w.acknowledged.units += quantity
			})
		}
	}
	flushing, cancel := context.WithTimeout(sending, patience)
	defer cancel()
	err := w.kafka.Flush(flushing)
	w.mu.Lock()
	defer w.mu.Unlock()
	return errors.Join(err, w.failure)
}

func (w *warehouse) sent() totals {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.acknowledged
}

// report prints one line with the revenue of each category.
func (w *warehouse) report(ctx context.Context) {
	var line strings.Builder
	var category, revenue string
	var orders, total int64
	err := w.connect(ctx)
	if err == nil {
		rows, _ := w.database.Query(ctx, "SELECT category, orders::bigint, revenue::text FROM category_sales ORDER BY category") // rows has the error.
		_, err = pgx.ForEachRow(rows, []any{&category, &orders, &revenue}, func() error {
			total += orders
			fmt.Fprintf(&line, "   %s %10s", category, revenue)
			return nil
		})
	}
	if err == nil {
		fmt.Printf("%8d orders acknowledged, %8d in the views:%s\n", w.sent().orders, total, &line)
		_ = w.defineHistory(ctx) // It fails until the first export, and check repeats it.
	} else if ctx.Err() == nil {
		fmt.Printf("%8d orders acknowledged; reconnecting after: %v\n", w.sent().orders, err)
	}
}

// defineHistory makes the Iceberg table known to the database.
func (w *warehouse) defineHistory(ctx context.Context) (err error) {
	if !w.hasHistory {
		path := strings.ReplaceAll(w.history(), "'", "''")
		_, err = w.database.Exec(ctx, "CREATE TABLE IF NOT EXISTS order_history WITH (connector = 'iceberg', path = '"+path+"')")
		w.hasHistory = err == nil
	}
	return err
}

const (
	countOrders = "SELECT count(*), coalesce(sum(quantity), 0)::bigint FROM "
	countSales  = "SELECT coalesce(sum(orders), 0)::bigint, coalesce(sum(units), 0)::bigint FROM "
)

func (w *warehouse) count(ctx context.Context, query string) (t totals, err error) {
	if err = w.connect(ctx); err == nil {
		err = w.database.QueryRow(ctx, query).Scan(&t.orders, &t.units)
	}
	return t, err
}

// check waits until the views and the Iceberg table have exactly the acknowledged orders.
func (w *warehouse) check(ctx context.Context) error {
	want := w.sent()
	fmt.Printf("\n%-15s %8d orders, %8d units\n", "acknowledged", want.orders, want.units)
	for _, of := range []struct{ query, relation string }{{countSales, "product_sales"}, {countSales, "category_sales"}, {countOrders, "order_history"}} {
		err := retry(ctx, func() error {
			got, err := w.count(ctx, of.query+of.relation)
			switch {
			case err != nil && !w.database.IsClosed():
				return errors.Join(err, w.defineHistory(ctx))
			case err != nil:
				return err
			case got != want:
				return fmt.Errorf("it has %d orders with %d units", got.orders, got.units)
			}
			fmt.Printf("%-15s %8d orders, %8d units\n", of.relation, got.orders, got.units)
			return nil
		})
		if err != nil {
			return fmt.Errorf("%s: %w", of.relation, err)
		}
	}
	return nil
}
