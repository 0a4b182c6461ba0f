//go:build integration

package streams

import (
	binaryencoding "encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/web/token"
)

// TestHistorySpeed mirrors a topic with 20 columns, and logs the CPU time of one aggregation over Kafka and over the
// stream's history. It counts only the process of the query, and asserts only the results.
func TestHistorySpeed(t *testing.T) {
	broker, records := os.Getenv("WEIR_KAFKA"), 20_000
	if broker == "" {
		t.Skip("WEIR_KAFKA names no broker")
	}
	_, _ = fmt.Sscan(os.Getenv("WEIR_HISTORY_RECORDS"), &records) // It is optional.
	a, topic := start(t, false), fmt.Sprint("wide", rand.Uint32())
	var fields []string
	for i := range 20 {
		fields = append(fields, fmt.Sprintf(`{"name":"c%d","type":%q}`, i, []string{"long", "string"}[i%2]))
	}
	header := a.registerAvro(topic, strings.Join(fields, ","))
	source, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.UnknownTopicRetries(-1))
	a.must(err)
	defer source.Close()
	_, err = kadm.NewClient(source).CreateTopic(a.ctx, 4, 1, nil, topic)
	a.must(err)
	random, sum := rand.New(rand.NewPCG(1, 2)), int64(0)
	for range records {
		value := header
		for i := range 20 {
			if n := random.Int64N(100 << i); i%2 == 1 {
				text := fmt.Sprint("value-", n)
				value = append(binaryencoding.AppendVarint(value, int64(len(text))), text...)
			} else {
				value = binaryencoding.AppendVarint(value, n)
				if i == 10 {
					sum += n
				}
			}
		}
		source.Produce(a.ctx, &kgo.Record{Topic: topic, Value: value}, nil)
	}
	a.must(source.Flush(a.ctx))
	a.cli("stream", "mirror", topic, "--brokers", broker, "--promote")
	a.cli("stream", "alter", topic, "--config", "iceberg.location="+t.TempDir())
	a.awaitExport(topic)

	urls, _ := a.Client(token.Read).SchemaRegistry()
	kafka := fmt.Sprintf(`CREATE TABLE %s WITH (connector = 'kafka', topic = '%[1]s', brokers = '%s', format = 'avro-confluent',
		'avro-confluent.url' = '%s', 'scan.bounded.mode' = 'latest-offset');`, topic, broker, urls[0])
	query := "SELECT sum(n), sum(total) FROM (SELECT c1, count(*) AS n, sum(c10) AS total FROM " + topic + " GROUP BY c1)"
	for range 3 {
		var seconds []float64
		for _, definition := range []string{kafka, ""} {
			cmd := a.CLI(a.ctx, "sql", "-o", "csv", "-e", batchSQL+definition+query)
			out, err := cmd.CombinedOutput()
			a.contains(fmt.Sprint(string(out), err), fmt.Sprint(records, ",", sum, " <nil>"))
			seconds = append(seconds, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds())
		}
		t.Logf("%d records: %.2f s over Kafka, %.2f s over the history, ratio %.2f", records, seconds[0], seconds[1], seconds[1]/seconds[0])
	}
}
