//go:build unix

package main

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/internal/base/retry"
)

// producer creates a stream with one partition, and returns a client that writes to it.
func (s *server) producer(stream string, options ...kgo.Opt) (*kgo.Client, error) {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.kafka), kgo.DefaultProduceTopic(stream), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err != nil {
		return nil, err
	}
	s.r.cleanups = append(s.r.cleanups, func() error { client.Close(); return nil })
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: stream, NumPartitions: 1, ReplicationFactor: -1}}
	response, err := request.RequestWith(s.r.ctx, client)
	if err == nil && response.Topics[0].ErrorCode != 0 {
		err = fmt.Errorf("creating the stream %s: error code %d", stream, response.Topics[0].ErrorCode)
	}
	return client, err
}

// probe follows records from a stream to a view that counts them.
type probe struct {
	*server
	client *kgo.Client
	sent   int64
}

func (r *rig) freshness() error {
	s, err := r.startWeir()
	if err != nil {
		return err
	}
	p := &probe{}
	if p.client, err = s.producer("clicks"); err != nil {
		return err
	}
	if p.server, err = s.session(); err != nil {
		return err
	}
	err = errors.Join(s.loadOrders(r.orders),
		s.exec("CREATE SOURCE clicks (visitor bigint, page bigint) WITH (connector = 'stream', format = 'json')",
			"CREATE MATERIALIZED VIEW visits AS SELECT visitor, page, count(*) AS clicks FROM clicks GROUP BY visitor, page",
			"CREATE MATERIALIZED VIEW pages AS SELECT page, count(*) AS visitors, sum(clicks) AS clicks FROM visits GROUP BY page",
			"CREATE MATERIALIZED VIEW site AS SELECT coalesce(sum(clicks), 0)::bigint AS clicks FROM pages"),
		s.awaitIdle())
	if err != nil {
		return err
	}
	samples, err := p.during(func() error { return retry.Sleep(r.ctx, 3*r.period) })
	if err != nil {
		return err
	}
	r.reportLatency("from acknowledgement to the third view", samples)
	samples, err = p.during(func() (err error) {
		for end := time.Now().Add(3 * r.period); err == nil && time.Now().Before(end); {
			err = s.exec("CREATE MATERIALIZED VIEW accounts AS "+byAccount, "DROP MATERIALIZED VIEW accounts")
		}
		return err
	})
	if err != nil {
		return err
	}
	r.reportLatency("the same during backfills", samples)
	return errors.Join(s.verify("visits"), s.verify("pages"))
}

// during produces 1,000 records a second while some work runs. It returns the time from the acknowledgement of each to the end of the
// first read that has counted it.
func (p *probe) during(work func() error) (samples []time.Duration, _ error) {
	var mu sync.Mutex
	var acknowledged, seen []time.Time
	var failure error
	first, start := p.sent, time.Now()
	stopProducing := repeat(time.Millisecond, func() error {
		for ; p.sent-first <= time.Since(start).Milliseconds(); p.sent++ {
			value := fmt.Appendf(nil, `{"visitor": %d, "page": %d}`, p.sent*7919%5000, p.sent%97)
			p.client.Produce(p.r.ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
				mu.Lock()
				defer mu.Unlock()
				acknowledged = append(acknowledged, time.Now())
				failure = errors.Join(failure, err)
			})
		}
		return nil
	})
	poll := func() error {
		count, err := p.integer("SELECT clicks FROM site")
		for now := time.Now(); int64(len(seen)) < count-first; {
			seen = append(seen, now)
		}
		return err
	}
	stopPolling := repeat(5*time.Millisecond, poll)
	err := errors.Join(work(), stopProducing(), p.client.Flush(p.r.ctx), stopPolling())
	mu.Lock()
	defer mu.Unlock()
	for deadline := time.Now().Add(time.Minute); errors.Join(err, failure) == nil && len(seen) < len(acknowledged) && time.Now().Before(deadline); {
		err = errors.Join(poll(), retry.Sleep(p.r.ctx, 5*time.Millisecond))
	}
	if err := errors.Join(err, failure); err != nil {
		return nil, err
	} else if len(seen) != len(acknowledged) {
		return nil, fmt.Errorf("the view has counted %d of %d records", len(seen), len(acknowledged))
	}
	for i := range seen {
		samples = append(samples, max(seen[i].Sub(acknowledged[i]), 0))
	}
	return samples, nil
}
