//go:build unix

package main

import (
	"errors"
	"fmt"
	"time"
)

func (r *rig) backfill() error {
	s, err := r.startWeir()
	if err != nil {
		return err
	}
	err = errors.Join(s.loadOrders(r.orders), s.exec("CREATE TABLE customers (account bigint PRIMARY KEY, segment text)",
		fmt.Sprintf("INSERT INTO customers SELECT i, 'segment ' || i %% 50 FROM generate_series(0, %d) AS g (i)", r.accounts()-1)))
	// The first large write compacts what the load has left, which is not the cost of a backfill.
	if err := errors.Join(err, s.exec("CREATE MATERIALIZED VIEW v AS SELECT id, note FROM orders", "DROP MATERIALIZED VIEW v")); err != nil {
		return err
	}
	// The queries read different columns, so that none finds them in the column cache, which a backfill does not use.
	for _, c := range []struct{ what, query string }{
		{"a filter that keeps a tenth", "SELECT id, amount, note FROM orders WHERE amount <= 100"},
		{"an aggregate with 20 groups", "SELECT region, count(*) AS orders, sum(amount) AS total FROM orders GROUP BY region"},
		{"an aggregate by account", "SELECT account, count(*) AS orders, sum(amount) AS total FROM orders GROUP BY account"},
		{"the same with max", byAccount},
		{"a join and an aggregate", "SELECT segment, region, count(*) AS orders FROM orders JOIN customers USING (account) GROUP BY segment, region"},
	} {
		batch, err := s.cpuUntilIdle(c.query)
		if err != nil {
			return err
		}
		view, err := s.cpuUntilIdle("CREATE MATERIALIZED VIEW v AS " + c.query)
		if err := errors.Join(err, s.verify("v"), s.exec("DROP MATERIALIZED VIEW v")); err != nil {
			return err
		}
		r.report(c.what+": CPU", "ms", view.Seconds()*1000, batch.Seconds()*1000)
	}
	return nil
}

// cpuUntilIdle returns the CPU time of a statement, including the background work that it causes.
func (s *server) cpuUntilIdle(statement string) (time.Duration, error) {
	if err := s.awaitIdle(); err != nil {
		return 0, err
	}
	_, cpu, err := s.timed(func() error { return errors.Join(s.exec(statement), s.awaitIdle()) })
	return cpu, err
}
