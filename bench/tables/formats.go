package main

import (
	"context"
	"sync/atomic"

	"github.com/weirflow/weir/bench"
	"github.com/weirflow/weir/connector/collect/sinktest"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/table"
)

// writeDeleted inserts the rows in one checkpoint, and deletes every tenth in the next.
func writeDeleted(ctx context.Context, rows int64, folder string) (bench.Result, error) {
	j := &sinktest.Job[flow.Change[trip]]{Name: "write"}
	defer j.Stop()
	if err := j.Start(ctx, delta.ChangeSink[trip](folder, delta.Key("id"), delta.MergeFiles(1000))); err != nil {
		return bench.Result{}, err
	}
	commit := func(kind flow.ChangeKind, step int64) error {
		for i := int64(0); i < rows; i += step {
			if err := j.Write(flow.Change[trip]{Kind: kind, Row: tripOf(i)}); err != nil {
				return err
			}
		}
		_, err := j.End(ctx)
		return err
	}
	return bench.Measure(func() int64 { return rows }, func() error {
		if err := commit(flow.UpdatedTo, 1); err != nil {
			return err
		}
		return commit(flow.Deleted, 10)
	})
}

func scanDelta(ctx context.Context, _ int64, folder string) (bench.Result, error) {
	return readAll(ctx, delta.Source[trip](folder), (*trip).check)
}

func scanORC(ctx context.Context, _ int64, folder string) (bench.Result, error) {
	return scanChunks(ctx, folder, func(c *table.Chunk) (sum int64) {
		id := c.Columns[0].Integers
		city := c.Columns[1].Texts
		at := c.Columns[2].Integers
		cents := c.Columns[3].Integers
		tip := &c.Columns[4]
		for i := range c.Rows {
			sum += id[i] + int64(len(city[i])) + at[i]/1e6 + cents[i]
			if !tip.Null(i) {
				sum += tip.Integers[i]
			}
		}
		return sum
	})
}

func scanNested(ctx context.Context, _ int64, folder string) (bench.Result, error) {
	return scanChunks(ctx, folder, func(c *table.Chunk) (sum int64) {
		for _, id := range c.Columns[0].Integers[:c.Rows] {
			sum += id
		}
		return sum
	})
}

// scanChunks reads all columns of some files, as SQL does.
func scanChunks(ctx context.Context, folder string, check func(*table.Chunk) int64) (bench.Result, error) {
	files, err := file.OpenTable(ctx, folder)
	if err != nil {
		return bench.Result{}, err
	}
	var rows atomic.Int64
	r, err := readAll(ctx, files.Scan(new(files.Schema()).Names()), func(c *table.Chunk) int64 {
		rows.Add(int64(c.Rows))
		return check(c)
	})
	r.Results = rows.Load()
	return r, err
}
