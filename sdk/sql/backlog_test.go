package sql_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/internal/test/kit/scrape"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
	"github.com/weirflow/weir/sdk/sql"
)

// TestConsumerLag checks that a Kafka table reports its consumer lag while a function of the query hangs.
func TestConsumerLag(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "a"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	producer, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.DefaultProduceTopic("a"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(producer.Close)
	send := func(count int) {
		t.Helper()
		records := make([]*kgo.Record, count)
		for i := range records {
			records[i] = kgo.StringRecord(`{"n":1}`)
		}
		if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	send(1)
	type row struct{ N int64 }
	p := sdk.New("lag")
	calls := sdk.NewCounter(p, "calls")
	hang := func(n int64) int64 {
		calls.Inc()
		<-t.Context().Done()
		return n
	}
	text := fmt.Sprintf(`CREATE TABLE a (n bigint) WITH (connector = 'kafka', topic = 'a', brokers = '%s', format = 'json');
		SELECT hang(n) AS n FROM a`, cluster.ListenAddrs()[0])
	sdk.Write(sql.Query[row](p, text, sql.Connectors(kafka.Driver()), sql.Function("hang", hang)), blackhole.New[row]())
	j := scrape.Start(t, func(ctx context.Context, address string, log *slog.Logger) error {
		return run.Run(ctx, p, run.Options{Parallelism: 1, Metrics: address, Log: log})
	})
	j.Await(1, "weir_user_counter_total", `counter="calls"`)
	send(42)
	j.Await(42, "weir_source_backlog_records")
}
