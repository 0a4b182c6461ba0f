package replicate_test

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/connector/postgres"
	"github.com/weirflow/weir/connector/replicate"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/table"
)

// A program that keeps an Iceberg table for each table of two schemas. It must be run with --state.
func Example() {
	run.Main("shop-to-lake", func(p *sdk.Pipeline) error {
		sdk.Replicate(p, replicate.Tables(
			postgres.Database("postgres://weir@localhost/shop", postgres.Slot("shop_to_lake")),
			iceberg.Replica(map[string]string{"path": "lake/", "expire-after": "24h"}),
			replicate.Only("public.*", "sales.*"), replicate.Except("*.tmp_*")))
		return nil
	})
}

func TestValidate(t *testing.T) {
	const url = "postgres://weir@localhost/shop"
	from, to := postgres.Database(url), postgres.Replica(url)
	for want, r := range map[string]*replicate.Replication{
		"":                        replicate.Tables(from, to),
		`"a.b.c" is invalid`:      replicate.Tables(from, to, replicate.Only("a.b.c")),
		"must contain {table}":    replicate.Tables(from, to, replicate.TableName("{schema}")),
		"built-in connectors":     replicate.Tables(nil, to),
		"postgres.SkipAlter":      replicate.Tables(postgres.Database(url, postgres.SkipAlter()), to),
		"path":                    replicate.Tables(from, iceberg.Replica(nil)),
		"applies to a single":     replicate.Tables(from, iceberg.Replica(map[string]string{"path": "lake", "partition-by": "k"})),
		"only to Iceberg":         replicate.Tables(from, to, replicate.PartitionBy("t", "k")),
		"tables and their fields": replicate.Tables(from, iceberg.Replica(map[string]string{"path": "lake"}), replicate.PartitionBy("t")),
		"expire-afer":             replicate.Tables(from, iceberg.Replica(map[string]string{"path": "lake", "expire-afer": "1h"})),
		"tables of Unity Catalog": replicate.Tables(from, delta.Replica(map[string]string{"catalog": "http://localhost"})),
	} {
		if err := r.Validate(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestInvalidOptionsOfSQL(t *testing.T) {
	for name, value := range map[string]string{"schema.change.behavior": "ignore", "scan.incremental.snapshot.chunk.size": "0", "stale-rows": "keep"} {
		_, err := replicate.OptionsOf(connector.Define("", table.Schema{}, map[string]string{name: value}))
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s = %s: got %v", name, value, err)
		}
	}
}
