// Command lake maintains a shop's orders as an Iceberg table, each joined with the campaign that referred its customer.
// Other programs can read the table while it grows. See README.md.
package main

import (
	"flag"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

func main() {
	var c config
	flag.StringVar(&c.table, "table", filepath.Join(os.TempDir(), "shop", "orders"), "the `FOLDER` or URL of the table")
	flag.StringVar(&c.postgres, "postgres", "", "capture the table orders and its changes from the database at `URL` (default: generated orders)")
	flag.StringVar(&c.kafka, "kafka", "", "read clicks from Kafka `BROKERS`, as host:port,host:port (default: generated clicks)")
	flag.StringVar(&c.topic, "topic", "clicks", "the `TOPIC` with the clicks")
	flag.Int64Var(&c.count, "count", 0, "stop after `N` generated changes; 0 is no limit")
	run.Main("lake", func(p *sdk.Pipeline) error {
		// Compaction and snapshot expiry keep reads of the table from slowing down over time.
		sdk.Write(build(p, c), iceberg.ChangeSink[Sale](c.table, iceberg.Key("id"), iceberg.MergeFiles(mergeFiles), iceberg.ExpireAfter(keepSnapshots)))
		return nil
	})
}

// brokers returns the addresses given with --kafka.
func (c config) brokers() []string { return strings.Split(c.kafka, ",") }
