//go:build unix

package main

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/bench/nexmark"
	"github.com/weirflow/weir/internal/base/retry"
)

// written measures what the SQL server, without its agent, writes to the disk while an aggregating view follows a producer.
func (r *rig) written() error {
	s, err := r.startWeir()
	if err != nil {
		return err
	}
	client, err := s.producer("events")
	if err != nil {
		return err
	}
	const view = "CREATE MATERIALIZED VIEW result AS SELECT auction % 100 AS lot, count(*), sum(price) FROM events GROUP BY 1"
	if err := errors.Join(s.exec(nexmarkSource, view), s.awaitIdle()); err != nil {
		return err
	}
	bySQLServer := func() int64 { return bytesWrittenBy(s.pid) - field(s.pid, "io", "write_bytes:") }
	before := bySQLServer()
	var produced kgo.FirstErrPromise
	var events, size int64
	generator := nexmark.NewGenerator(nexmark.Config{})
	batch := make([]nexmark.Event, 1000)
	for ; events < r.orders; events += int64(len(batch)) {
		generator.Fill(events, batch)
		for i := range batch {
			value := recordOf(&batch[i])
			size += int64(len(value))
			client.Produce(r.ctx, &kgo.Record{Value: value}, produced.Promise())
		}
	}
	err = produced.Err()
	for stored := int64(0); err == nil && stored < events; {
		stored, err = s.storedEvents()
		err = errors.Join(err, retry.Sleep(r.ctx, 20*time.Millisecond))
	}
	if err := errors.Join(err, retry.Sleep(r.ctx, r.settle/2), s.awaitIdle()); err != nil { // The view's job has taken a checkpoint by then.
		return err
	}
	r.report("written by the SQL server for each byte of the stream", "bytes", float64(bySQLServer()-before)/float64(size))
	return errors.Join(s.expect(events, "SELECT sum(count)::bigint FROM result"), s.verify("result"))
}
