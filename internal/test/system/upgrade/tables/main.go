// Command tables is the upgrade tests' job for sdk/sql and the sinks of Iceberg and Delta Lake. It is separate from
// command job, which must also compile with the first release.
package main

import (
	"flag"
	"fmt"
	"path/filepath"
	"time"

	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/file"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/internal/test/system/upgrade"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sdk/sql"
)

type event struct {
	ID, Key, V int64
	At         time.Time
}

type row struct {
	K string `table:",key" parquet:"k" json:"k"`
	V string `parquet:"v" json:"v"`
}

func main() {
	c := upgrade.Config{Events: 500}
	flag.StringVar(&c.Dir, "dir", ".", "write the tables below `DIR`")
	die := flag.Bool("die", false, "read a part of the events, and die between a checkpoint and its commit to the tables")
	run.Main("tables", func(p *sdk.Pipeline) error {
		if *die {
			c.Rest = 100 * time.Millisecond
			c.Most = 200
			c.Fuse = 320
			c.FuseEpoch = 3
		}
		build(p, c)
		return nil
	})
}

func build(p *sdk.Pipeline, c upgrade.Config) {
	events := sdk.Map(upgrade.Events(p, c), func(e upgrade.Event) event {
		return event{e.ID, e.Key, e.Value, time.UnixMilli(e.Time).UTC()}
	})
	ev := sql.TimedTable("ev", events, "at")
	path := func(name string) string { return filepath.Join(c.Dir, name) }

	windows := sql.Query[row](p, `SELECT concat(key, ' ', window_start) AS k, concat(sum(twice(v)), ' ', total(v)) AS v
		FROM TABLE(TUMBLE(TABLE ev, DESCRIPTOR(at), INTERVAL '1' SECOND)) GROUP BY key, window_start, window_end`,
		ev, sql.Function("twice", func(v int64) int64 { return 2 * v }), sql.Aggregate("total", sdk.Sum(func(v int64) int64 { return v })))
	sdk.Write(windows, file.JSONLinesSink[row](path("files")))

	totals := sql.Changes[row](p, `SELECT concat(a.key) AS k, concat(count(*), ' ', sum(b.v)) AS v
		FROM ev a JOIN ev b ON a.v = b.v GROUP BY a.key`, ev)
	sdk.Write(totals, iceberg.ChangeSink[row](path("upserted"), iceberg.Key("k")))

	rows := sdk.Map(events, func(e event) row { return row{fmt.Sprint(e.ID), fmt.Sprint(e.V)} })
	sdk.Write(rows, iceberg.Sink[row](path("iceberg"), iceberg.PartitionBy(iceberg.Bucket("k", 2))))
	sdk.Write(rows, delta.Sink[row](path("delta")))
}
