//go:build unix

package main

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// writers is the number of connections that measure the rate.
const writers = 16

func (r *rig) writes() error {
	servers, err := r.startBoth()
	if err != nil {
		return err
	}
	var samples [][]time.Duration
	var rates, cpus []float64
	for _, s := range servers {
		count := "SELECT count(*) FROM orders"
		if err = s.exec(createOrders); err == nil && s.isWeir() {
			count = "SELECT orders FROM everything"
			err = s.exec("CREATE MATERIALIZED VIEW accounts AS "+byAccount,
				"CREATE MATERIALIZED VIEW regions AS SELECT region, sum(orders) AS orders, sum(total) AS total FROM accounts GROUP BY region",
				"CREATE MATERIALIZED VIEW everything AS SELECT sum(orders) AS orders, sum(total) AS total FROM regions")
		}
		if err != nil {
			return err
		}
		var next atomic.Int64
		latencies, err := s.insertForPeriod(&next)
		samples = append(samples, latencies)
		if err != nil {
			return err
		}
		sessions := make([]*server, writers)
		failures := make([]error, writers)
		before := next.Load()
		for i := range sessions {
			if sessions[i], err = s.session(); err != nil {
				return err
			}
		}
		wall, cpu, err := s.timed(func() error {
			var running sync.WaitGroup
			for i, session := range sessions {
				running.Go(func() { _, failures[i] = session.insertForPeriod(&next) })
			}
			running.Wait()
			return errors.Join(failures...)
		})
		if err := errors.Join(err, s.expect(next.Load(), count)); err != nil {
			return err
		}
		rows := float64(next.Load() - before)
		rates = append(rates, rows/wall.Seconds())
		cpus = append(cpus, float64(cpu.Microseconds())/rows)
	}
	r.reportLatency("one connection", samples...)
	r.report(fmt.Sprint(writers, " connections: rate"), "rows/s", rates...)
	r.report(fmt.Sprint(writers, " connections: CPU per row"), "µs", cpus...)
	return nil
}

// insertForPeriod inserts one row after another, and returns the latencies.
func (s *server) insertForPeriod(next *atomic.Int64) (latencies []time.Duration, err error) {
	for end := time.Now().Add(s.r.period); err == nil && (latencies == nil || time.Now().Before(end)); {
		start := time.Now()
		err = s.insert(next.Add(1) - 1)
		latencies = append(latencies, time.Since(start))
	}
	return latencies, err
}
