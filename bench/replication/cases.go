//go:build unix

package main

import (
	"errors"
	"syscall"
	"time"

	"github.com/weirflow/weir/bench"
)

// catchUp has each consumer take a snapshot, writes one backlog, and has each consumer apply it alone.
func (r *rig) catchUp(w workload) error {
	if err := r.create(w); err != nil {
		return err
	}
	b, err := r.startKafka()
	if err != nil {
		return err
	}
	debezium, err := r.debezium(b)
	if err == nil {
		err = r.warmUp(w, debezium)
	}
	if err != nil {
		return err
	}
	subscription, subscriptionErr := r.subscription(w)
	toPostgres, err := r.weirToPostgres()
	if err := errors.Join(subscriptionErr, err); err != nil {
		return err
	}
	toKafka := r.weirToKafka(b)
	all := []*consumer{toPostgres, subscription, toKafka, debezium}
	for _, c := range all[:3] {
		if err := inTurn(func() error { return r.snapshot(w, c) }, func() error { return r.stop(c) }); err != nil {
			return err
		}
	}
	if err := r.write(w); err != nil {
		return err
	}
	costs := map[*consumer]cost{}
	for _, c := range all {
		if costs[c], err = r.apply(c); err != nil {
			return err
		}
		if t, ok := c.target.(*topics); ok {
			if err := t.awaitMessages(w); err != nil {
				return err
			}
		}
	}
	compare := func(what string, ours, theirs *consumer, of func(cost) float64) {
		r.Figures = append(r.Figures, bench.Figure{What: what, Unit: "s", Value: of(costs[ours]), Peer: theirs.name, PeerValue: of(costs[theirs])})
	}
	wall := func(c cost) float64 { return c.wall }
	total := func(c cost) float64 { return c.source + c.own + c.target }
	compare("to PostgreSQL, against a subscription: time", toPostgres, subscription, wall)
	compare("to PostgreSQL, against a subscription: CPU of Weir and both servers", toPostgres, subscription, total)
	compare("to Kafka, against Debezium: time", toKafka, debezium, wall)
	compare("to Kafka, against Debezium: CPU of Weir or Kafka Connect", toKafka, debezium, func(c cost) float64 { return c.own })
	compare("to Kafka: CPU including both servers", toKafka, debezium, total)
	return r.verify(w, all...)
}

// memory measures the peak memory of Weir during a snapshot, and in a second process while it applies a backlog.
func (r *rig) memory(w workload) error {
	toPostgres, err := r.weirToPostgres()
	if err := errors.Join(err, r.create(w)); err != nil {
		return err
	}
	all := []*consumer{toPostgres, r.weirToIceberg("weir_iceberg"), r.weirToIceberg("weir_limited", "--memory", "200MB")}
	titles := []string{"to PostgreSQL", "to Iceberg", "to Iceberg with `--memory 200MB`"}
	each := func(phase string, run func(*consumer) error) error {
		for i, c := range all {
			if err := run(c); err != nil {
				return err
			}
			peak := float64(c.process.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) * 1024 / 1e6
			say("%s: %.0f MB", c.name, peak)
			r.Figures = append(r.Figures, bench.Figure{What: titles[i] + ": peak memory " + phase, Unit: "MB", Value: peak})
		}
		return nil
	}
	return inTurn(
		func() error {
			return each("in the snapshot", func(c *consumer) error {
				return inTurn(func() error { return r.snapshot(w, c) }, func() error { return r.stop(c) })
			})
		},
		func() error { return r.write(w) },
		func() error {
			return each("in the backlog", func(c *consumer) error {
				_, err := r.apply(c)
				return err
			})
		},
		func() error { return r.verify(w, all...) })
}

// snapshot starts a consumer, and waits until its target has all rows.
func (r *rig) snapshot(w workload, c *consumer) error {
	say("%s: taking the snapshot", c.name)
	err := c.start()
	for _, table := range append([]string{markers}, w.tables...) {
		if err == nil {
			err = r.awaitRows(c, table, 500*time.Millisecond)
		}
	}
	return err
}

func (r *rig) awaitRows(c *consumer, table string, interval time.Duration) error {
	want, err := r.source.count(table)
	if err != nil {
		return err
	}
	return r.await("table "+table+" of "+c.name, interval, func() (bool, error) {
		got, err := c.target.count(table)
		return got == want, err
	})
}

// stop returns when the consumer has left its slot.
func (r *rig) stop(c *consumer) error {
	if err := c.stop(); err != nil {
		return err
	}
	return r.await("the end of "+c.name, 100*time.Millisecond, func() (bool, error) {
		return r.source.holds("NOT active FROM pg_replication_slots WHERE slot_name = $1", c.name)
	})
}

// warmUp has Debezium apply a backlog after its snapshot, so that its code is compiled when it is measured.
func (r *rig) warmUp(w workload, c *consumer) error {
	return inTurn(
		func() error { return r.snapshot(w, c) },
		func() error { return r.write(w) },
		func() error { return c.target.(*topics).awaitMessages(w) },
		func() error { return r.advance(c) },
		func() error { return r.stop(c) })
}

// advance writes markers until the slot's restart_lsn has passed the present end of the WAL, which would otherwise be decoded again.
func (r *rig) advance(c *consumer) error {
	var end string
	if err := r.source.conn.QueryRow(r.ctx, "SELECT pg_current_wal_lsn()::text").Scan(&end); err != nil {
		return err
	}
	return r.await("the slot of "+c.name, 500*time.Millisecond, func() (bool, error) {
		if err := r.source.exec("SELECT pg_log_standby_snapshot()", newMarker); err != nil {
			return false, err
		}
		if err := r.awaitRows(c, markers, 100*time.Millisecond); err != nil {
			return false, err
		}
		return r.source.holds("restart_lsn >= $2::text::pg_lsn FROM pg_replication_slots WHERE slot_name = $1", c.name, end)
	})
}

// cost has the seconds of a catch-up: on the clock, and of CPU in the source server, the consumer and the target server.
type cost struct{ wall, source, own, target float64 }

// apply measures a consumer from its start until its target has the last marker, and then stops it.
func (r *rig) apply(c *consumer) (cost, error) {
	interval := 20 * time.Millisecond
	switch to := c.target.(type) {
	case *database: // Each target starts with the same hint bits, and writes the same full pages.
		if err := to.exec("VACUUM ANALYZE", "CHECKPOINT"); err != nil {
			return cost{}, err
		}
	case lake:
		interval = time.Second
	}
	before := cost{0, r.source.cpu(), c.cpu(), c.target.cpu()}
	started := time.Now()
	if err := inTurn(c.start, func() error { return r.awaitRows(c, markers, interval) }); err != nil {
		return cost{}, err
	}
	spent := cost{time.Since(started).Seconds(), r.source.cpu() - before.source, c.cpu() - before.own, c.target.cpu() - before.target}
	say("%s: caught up in %.1f s; CPU s: source %.2f, own %.2f, target %.2f", c.name, spent.wall, spent.source, spent.own, spent.target)
	return spent, r.stop(c)
}
