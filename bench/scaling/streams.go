//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/internal/base/retry"
)

// series is several rounds of a case of stream storage. It reports each figure once in each round.
type series struct {
	Figures  []bench.Figure    `json:"figures"`
	Versions map[string]string `json:"versions,omitempty"`

	rounds int
}

var streamCases = map[string]func(*series, context.Context) error{
	"shares": (*series).shares, "links": (*series).links, "join": (*series).join, "root": (*series).root,
	"kafka-links": (*series).kafkaLinks, "kafka-join": (*series).kafkaJoin,
}

var clusterSizes = []int{3, 4, 8}

func runSeries(ctx context.Context, name string, rounds int) error {
	s := &series{rounds: rounds}
	if err := streamCases[name](s, ctx); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(s)
}

func (s *series) report(what string, value float64, unit string) {
	s.Figures = append(s.Figures, bench.Figure{What: what, Value: value, Unit: unit})
}

// repeat stops at the first error.
func (s *series) repeat(round func(int) error) (err error) {
	for i := 0; i < s.rounds && err == nil; i++ {
		err = round(i)
	}
	return err
}

// sharedBytes is the work of one round of the case shares.
const sharedBytes = 64 * partitions * runLength * recordSize

// work runs one round.
type work func() (usage, error)

// shares gives the same work in turn to a cluster of brokers, and to one whose leader serves all partitions.
func (s *series) shares(ctx context.Context) error {
	for _, agents := range clusterSizes {
		err := withWeir(ctx, agents, 0, sharedWork(ctx, func(spread work) error {
			return withBaseline(ctx, agents, sharedWork(ctx, func(baseline work) error {
				return s.repeat(func(int) error { return s.compare(agents, spread, baseline) })
			}))
		}))
		if err != nil {
			return fmt.Errorf("on %d agents: %w", agents, err)
		}
	}
	return nil
}

func (s *series) compare(agents int, spread, baseline work) error {
	ours, err := spread()
	if err != nil {
		return err
	}
	theirs, err := baseline()
	add := func(what, unit string, value, peer float64) {
		s.Figures = append(s.Figures, bench.Figure{What: fmt.Sprint(agents, " agents: ", what), Unit: unit, Value: value, PeerValue: peer, Peer: "one broker"})
	}
	add("the busiest agent's share of CPU time", "%", largestShare(ours.cpu), largestShare(theirs.cpu))
	add("the busiest agent's share of bytes", "%", largestShare(ours.bytes), largestShare(theirs.bytes))
	add("CPU time of all agents", "s/GB", sum(ours.cpu)*1e9/sharedBytes, sum(theirs.cpu)*1e9/sharedBytes)
	return err
}

// sharedWork returns a function that warms up a cluster, and passes f its work. The usage of that work does not include
// what the cluster would have used while idle.
func sharedWork(ctx context.Context, f func(work) error) func(*brokers) error {
	return func(b *brokers) error {
		return b.withTraffic(ctx, "shares", 3, func(t *traffic) error {
			if err := t.transfer(sharedBytes / 2); err != nil {
				return err
			}
			idle, err := b.idleUsage(ctx)
			if err != nil {
				return err
			}
			return f(func() (usage, error) {
				u, err := b.measure(ctx, func() error { return t.transfer(sharedBytes) })
				for i := range u.cpu {
					u.cpu[i] -= idle.cpu[i] * u.seconds / idle.seconds
					u.bytes[i] -= idle.bytes[i] * u.seconds / idle.seconds
				}
				return u, err
			})
		})
	}
}

// idleUsage returns the quietest of three periods, because work in the background may follow the last write.
func (b *brokers) idleUsage(ctx context.Context) (idle usage, err error) {
	for i := range 3 {
		u, err := b.measure(ctx, func() error { return retry.Sleep(ctx, 400*time.Millisecond) })
		if err != nil {
			return u, err
		}
		if i == 0 || sum(u.cpu) < sum(idle.cpu) {
			idle = u
		}
	}
	return idle, nil
}

// links measures the throughput with capped links.
func (s *series) links(ctx context.Context) error {
	rates := map[int][]float64{}
	for _, agents := range clusterSizes {
		if err := withWeir(ctx, agents, 0, func(b *brokers) (err error) {
			rates[agents], err = s.saturate(ctx, b)
			return err
		}); err != nil {
			return fmt.Errorf("on %d agents: %w", agents, err)
		}
	}
	for round := range s.rounds {
		s.report("8 brokers ÷ 3 brokers", rates[8][round]/rates[3][round], "")
	}
	return nil
}

// saturate returns the bytes per second that reach a consumer in each round. The rounds follow each other without a pause.
func (s *series) saturate(ctx context.Context, b *brokers) (rates []float64, err error) {
	const window = 3 * time.Second
	allowed := float64(b.size) * linkRate / 3 // A record is sent to two replicas and to the consumer.
	what := fmt.Sprint(b.size, " brokers: ")
	round := func(t *traffic) error {
		var consumed float64
		u, err := b.measure(ctx, func() error {
			before := t.consumed.Load()
			err := retry.Sleep(t.ctx, window)
			consumed = float64(t.consumed.Load()-before) * recordSize
			return err
		})
		rates = append(rates, consumed/u.seconds)
		s.report(what+"produced and consumed", consumed/u.seconds/1e6, "MB/s")
		s.report(what+"part of what the links allow", 100*consumed/u.seconds/allowed, "%")
		s.report(what+"bytes sent for each byte consumed", sum(u.sent)/max(consumed, 1), "")
		return err
	}
	err = b.withTraffic(ctx, "links", 1, func(t *traffic) error {
		if err := t.transfer(sharedBytes / 8); err != nil {
			return err
		}
		return b.withCaps(func() error {
			return t.during(0, int64(allowed), func() error {
				time.Sleep(window) // The queues fill.
				return s.repeat(func(int) error { return round(t) })
			})
		})
	})
	return rates, err
}
