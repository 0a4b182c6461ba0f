package kafka_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/kafka"
	"github.com/weirflow/weir/internal/test/kit/scrape"
	"github.com/weirflow/weir/obs"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// TestConsumerLag checks the lag of a job that has caught up, and that the lag keeps growing after the job hangs.
func TestConsumerLag(t *testing.T) {
	t.Parallel()
	type row struct{ N int64 }
	brokers := cluster(t, "a")
	producer := client(t, brokers)
	send := func(partition int32, count int, n int64) {
		t.Helper()
		records := make([]*kgo.Record, count)
		for i := range records {
			records[i] = &kgo.Record{Topic: "a", Partition: partition, Value: fmt.Appendf(nil, `{"n":%d}`, n)}
		}
		must(t, producer.ProduceSync(t.Context(), records...).FirstErr())
	}
	send(0, 5, 1)
	p := sdk.New("lag")
	seen := sdk.NewCounter(p, "seen")
	sdk.Write(sdk.Update(sdk.Read(p, kafka.Source(brokers, []string{"a"}, kafka.JSON[row]())), func(r *row) {
		seen.Inc()
		if r.N < 0 {
			<-t.Context().Done()
		}
	}), blackhole.New[row]())
	j := scrape.Start(t, func(ctx context.Context, address string, log *slog.Logger) error {
		return run.Run(ctx, p, run.Options{Parallelism: 2, Metrics: address, Log: log})
	})
	j.Await(5, "weir_user_counter_total")
	j.Await(0, "weir_source_backlog_records")
	send(0, 1, -1)
	send(1, 1, -1)
	j.Await(7, "weir_user_counter_total") // Both subtasks hang.
	send(0, 30, 1)
	send(1, 12, 1)
	j.Await(42, "weir_source_backlog_records")
	send(1, 1000, 1)
	j.Await(1042, "weir_source_backlog_records")
	if o := j.Stats().Operators[0]; o.BacklogRecords == nil || *o.BacklogRecords != 1042 {
		t.Errorf("the statistics are %+v", o)
	}
}

// TestConsumerLagBeforeTheFirstRead checks that deleted records, and records after the source's end, are not lag.
func TestConsumerLagBeforeTheFirstRead(t *testing.T) {
	t.Parallel()
	brokers := cluster(t, "a")
	produce(t, brokers, "a", 0, numbers(0, 10)...)
	src := source(brokers, []string{"a"}, kafka.EndOffsets(map[kafka.Partition]int64{{Topic: "a"}: 8}))
	enumerator, err := src.Enumerator()
	must(t, err)
	defer enumerator.Close()
	found, err := enumerator.Discover(t.Context())
	must(t, err)
	var before kadm.Offsets
	before.Add(kadm.Offset{Topic: "a", At: 3})
	_, err = kadm.NewClient(client(t, brokers)).DeleteRecords(t.Context(), before)
	must(t, err)
	r, err := src.Reader(&operator.ReaderContext{Context: t.Context(), Log: slog.New(slog.DiscardHandler), Metrics: &obs.Operator{}, Wake: func() {}})
	must(t, err)
	defer r.Close()
	for _, s := range found.Splits {
		must(t, r.Add(s))
	}
	if b, err := r.(operator.BacklogReader).Backlog(t.Context()); err != nil || b != operator.BacklogRecords(5) {
		t.Errorf("the backlog is %+v, %v", b, err)
	}
}
