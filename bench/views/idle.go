//go:build unix

package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

func (r *rig) idle() error {
	s, err := r.startWeir()
	if err != nil {
		return err
	}
	rows := r.orders / 100
	if err := s.loadOrders(rows); err != nil {
		return err
	}
	create := func(i int64) error {
		return s.exec(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS SELECT id %% %d AS bucket, count(*) AS orders, sum(amount) AS total FROM orders GROUP BY 1", i, 100+i))
	}
	for i := range r.views {
		if err := create(i); err != nil {
			return err
		}
	}
	if err := errors.Join(s.insert(rows), retry.Sleep(r.ctx, r.settle)); err != nil {
		return err
	}
	written := bytesWrittenBy(s.pid)
	wall, cpu, err := s.timed(func() error { return retry.Sleep(r.ctx, 5*r.period) })
	if err != nil {
		return err
	}
	r.report("idle: written to disk", "bytes", float64(bytesWrittenBy(s.pid)-written))
	r.report("idle: CPU", "% of a core", 100*cpu.Seconds()/wall.Seconds())
	r.report("idle: memory (PSS)", "MB", megabytesOf(s.pid, "smaps_rollup", "Pss:"))

	reader, err := s.session()
	if err != nil {
		return err
	}
	var slowest time.Duration
	var reads int64
	stop := repeat(time.Millisecond, func() error {
		start := time.Now()
		err := reader.expect(rows+1, fmt.Sprint("SELECT sum(orders) FROM v", reads%r.views))
		reads++
		slowest = max(slowest, time.Since(start))
		return err
	})
	wall, _, err = s.timed(func() error { return create(r.views) })
	if err := errors.Join(err, stop(), s.expect(rows+1, fmt.Sprint("SELECT sum(orders) FROM v", r.views))); err != nil {
		return err
	}
	r.report("adding a view", "ms", wall.Seconds()*1000)
	r.report("the slowest read meanwhile", "ms", slowest.Seconds()*1000)
	return nil
}
