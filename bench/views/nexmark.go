//go:build unix

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/bench/peers/flink"
	"github.com/weirflow/weir/internal/base/retry"
)

// nexmarkSource has the columns and the watermark of bench/peers/flink/sql/topic.sql.
const nexmarkSource = `CREATE SOURCE events (kind integer NOT NULL, happened timestamp(3) NOT NULL, extra text NOT NULL,
  person_id bigint, name text, email text, creditcard text, city text, state text,
  auction_id bigint, item text, description text, initialbid bigint, reserve bigint, expires timestamp(3), seller bigint, category bigint,
  auction bigint, bidder bigint, price bigint, channel text, url text,
  WATERMARK FOR happened AS happened - INTERVAL '4' SECOND) WITH (connector = 'stream', format = 'avro')`

// The table in which q13 looks up its texts.
const (
	sideTable = "CREATE TABLE side (key bigint PRIMARY KEY, text text)"
	sideRows  = "INSERT INTO side SELECT i, i::text FROM generate_series(0, 9999) i"
)

// record is an Avro record whose fields are appended in order. An optional field is a union of null and its type.
type record []byte

func (r record) text(s string) record { return append(binary.AppendVarint(r, int64(len(s))), s...) }
func (r record) nulls(n int) record   { return append(r, make([]byte, n)...) }

func (r record) optionalIntegers(all ...int64) record {
	for _, n := range all {
		r = binary.AppendVarint(binary.AppendVarint(r, 1), n)
	}
	return r
}

func (r record) optionalTexts(all ...string) record {
	for _, s := range all {
		r = record(binary.AppendVarint(r, 1)).text(s)
	}
	return r
}

func recordOf(e *nexmark.Event) record {
	r := record(binary.AppendVarint(binary.AppendVarint(make([]byte, 0, 200), int64(e.Kind)), e.Time().Std().UnixMilli()))
	switch p, a, b := e.Person, e.Auction, &e.Bid; e.Kind {
	case nexmark.PersonEvent:
		return r.text(p.Extra).optionalIntegers(p.ID).optionalTexts(p.Name, p.Email, p.CreditCard, p.City, p.State).nulls(13)
	case nexmark.AuctionEvent:
		return r.text(a.Extra).nulls(6).optionalIntegers(a.ID).optionalTexts(a.Item, a.Description).
			optionalIntegers(a.InitialBid, a.Reserve, a.Expires.Std().UnixMilli(), a.Seller, a.Category).nulls(5)
	default:
		return r.text(b.Extra).nulls(14).optionalIntegers(b.Auction, b.Bidder, b.Price).optionalTexts(b.Channel, b.URL)
	}
}

// startEventStream starts Weir with an empty stream, and returns the stream's transactional producer.
func (r *rig) startEventStream() (*server, *kgo.Client, error) {
	s, err := r.startWeir()
	if err != nil {
		return nil, nil, err
	}
	client, err := s.producer("events", kgo.TransactionalID("nexmark"), kgo.TransactionTimeout(10*time.Minute))
	return s, client, err
}

// produceEvents writes the events in a transaction, which it leaves open.
func (r *rig) produceEvents(client *kgo.Client, events int64) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	var produced kgo.FirstErrPromise
	generator := nexmark.NewGenerator(nexmark.Config{})
	batch := make([]nexmark.Event, 1000)
	for first := int64(0); first < events; first += int64(len(batch)) {
		batch = batch[:min(int64(len(batch)), events-first)]
		generator.Fill(first, batch)
		for i := range batch {
			client.Produce(r.ctx, &kgo.Record{Value: recordOf(&batch[i])}, produced.Promise())
		}
	}
	// A record of no kind closes all windows of event time.
	end := record(binary.AppendVarint(binary.AppendVarint(nil, 3), time.Now().UnixMilli())).text("").nulls(19)
	client.Produce(r.ctx, &kgo.Record{Value: end}, produced.Promise())
	return produced.Err()
}

// nexmark measures how fast a view follows a backlog of events. They are written in a Kafka transaction, whose commit starts the
// clock, so that the view is complete and empty by then, and no producer competes for the cores.
func (r *rig) nexmark(query string, events int64) error {
	text, err := flink.Texts.ReadFile("sql/" + query + ".sql")
	if err != nil {
		return fmt.Errorf("the text of %s: %w", query, err)
	}
	views, err := flink.Texts.ReadFile("sql/views.sql")
	if err != nil {
		return fmt.Errorf("the views of %s: %w", query, err)
	}
	s, client, err := r.startEventStream()
	if err != nil {
		return err
	}
	if err := s.exec(nexmarkSource, sideTable, sideRows, string(views), "CREATE MATERIALIZED VIEW result AS\n"+string(text)); err != nil {
		return err
	}
	if err := errors.Join(r.produceEvents(client, events), s.awaitIdle(), s.expect(0, "SELECT count(*) FROM events")); err != nil {
		return err
	}
	const checkpoint = "SELECT checkpoint FROM weir_catalog.status"
	first, err := s.integer(checkpoint)
	if err != nil {
		return err
	}
	wall, cpu, err := s.timed(func() error {
		err := client.EndTransaction(r.ctx, kgo.TryCommit)
		// The view changes in the same checkpoint as its source.
		for stored := int64(0); err == nil && stored <= events; {
			if err = retry.Sleep(r.ctx, 20*time.Millisecond); err == nil {
				stored, err = s.storedEvents()
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	last, err := s.integer(checkpoint)
	if err != nil {
		return err
	}
	r.Checkpoints = &bench.Checkpoints{Count: int(last - first)}
	r.Events, r.WallS, r.CPUS, r.EventsPerS = events, wall.Seconds(), cpu.Seconds(), float64(events)/wall.Seconds()
	r.PeakRSSMB = megabytesOf(s.pid, "status", "VmHWM:")
	if query == "q12" {
		return s.awaitCountedBids(client)
	}
	if rows, err := s.integer("SELECT count(*) FROM result"); err != nil {
		return err
	} else if rows == 0 {
		return fmt.Errorf("%s has no rows after %d events", query, events)
	}
	return errors.Join(s.expect(events, "SELECT count(*) FROM events WHERE kind < 3"), s.verify("result"))
}

// awaitCountedBids checks q12, whose windows of processing time VERIFY cannot reproduce: together they must count each bid once.
// The bids of an additional bidder close the last window.
func (s *server) awaitCountedBids(client *kgo.Client) error {
	const counted = "SELECT coalesce(sum(bids), 0)::bigint FROM result WHERE bidder >= 0"
	bids, err := s.integer("SELECT count(*) FROM bid")
	if err != nil {
		return err
	}
	closing := recordOf(&nexmark.Event{Kind: nexmark.BidEvent, Bid: nexmark.Bid{Bidder: -1}})
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline) && s.expect(bids, counted) != nil; {
		err := errors.Join(client.BeginTransaction(), client.ProduceSync(s.r.ctx, &kgo.Record{Value: closing}).FirstErr(),
			client.EndTransaction(s.r.ctx, kgo.TryCommit), retry.Sleep(s.r.ctx, 500*time.Millisecond))
		if err != nil {
			return err
		}
	}
	return s.expect(bids, counted)
}

// storedEvents returns the number of rows in the source, or the error of its job.
func (s *server) storedEvents() (rows int64, err error) {
	var failure string
	err = s.conn.QueryRow(s.r.ctx, "SELECT coalesce(rows, 0), coalesce(error, '') FROM weir_catalog.objects WHERE name = 'events'").Scan(&rows, &failure)
	if failure != "" {
		err = errors.New(failure)
	}
	return rows, err
}
