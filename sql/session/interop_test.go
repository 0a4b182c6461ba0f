//go:build integration

package session

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/postgres"
)

// realTopics are topics of a real broker that share a prefix, with a schema registry.
type realTopics struct{ brokers, registry, prefix string }

func newRealTopics(t *testing.T, names ...string) realTopics {
	registry := srfake.New()
	t.Cleanup(registry.Close)
	r := realTopics{neighbour(t, "WEIR_KAFKA"), registry.URL(), fmt.Sprintf("interop_%d_", time.Now().UnixNano())}
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(r.brokers))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	for _, name := range names {
		if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, r.prefix+name); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

func (r realTopics) run(t *testing.T, cases string) {
	t.Helper()
	cases, _ = expandTopics(strings.ReplaceAll(cases, "KAFKA ", "KAFKA "+r.prefix), r.brokers, r.registry)
	runCases(t, cases, append([]connector.Driver{postgres.Driver()}, topicDrivers...)...)
}

func TestConfluentSerializers(t *testing.T) {
	r := newRealTopics(t, "avro", "json", "protobuf")
	client := func(action string) {
		command := exec.CommandContext(t.Context(), neighbour(t, "WEIR_KAFKA_CLIENTS")+"/venv/bin/python", "testdata/interop/confluent.py",
			action, r.brokers, r.registry, r.prefix)
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", action, err, out)
		}
	}
	client("write")
	for _, name := range []string{"avro", "json", "protobuf"} {
		options := fmt.Sprintf("KAFKA %s, format = '%[1]s-confluent', '%[1]s-confluent.url' = 'REGISTRY'", name)
		own := "CREATE TABLE own (id bigint, at timestamptz, items ARRAY<ROW<sku text, price numeric(6,2)>>) WITH (" + options + ");" +
			"INSERT INTO own SELECT * FROM t LIMIT 1"
		if name == "protobuf" {
			options, own = options+", 'protobuf-confluent.message' = 'Order'", ""
		}
		r.run(t, "CREATE TABLE t WITH ("+options+"); SELECT id, at, sku, price::real FROM t, UNNEST(items) i; INSERT INTO t TABLE t;"+own+
			"\n> -7|2026-01-01 00:00:01+00|ü|1.5")
	}
	client("read")
}

// TestDebezium compares a PostgreSQL table with what Debezium has captured of it, with its default encodings.
func TestDebezium(t *testing.T) {
	const columns = "id int PRIMARY KEY, yes boolean, f float8, price numeric(12,2), n numeric, s text, b bytea, u uuid, day date, " +
		"clock time, ts3 timestamp(3), ts timestamp, at timestamptz, j jsonb, days date[]"
	r, address := newRealTopics(t, "schemas", "plain", "avro"), neighbour(t, "WEIR_POSTGRES")
	conn, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	do := func(statements string) {
		if _, err := conn.Exec(t.Context(), strings.ReplaceAll(statements, "NAME", r.prefix)); err != nil {
			t.Fatal(err)
		}
	}
	do("CREATE TABLE NAME (" + columns + `); INSERT INTO NAME SELECT i, true, 0.1, -19.9, 1.234, 'ü', '\x00ff', gen_random_uuid(), '1969-07-20',
		'20:17:40.000001', '1969-07-20 20:17:40.001', now(), now(), '{"a": [1]}', '{2026-01-01}' FROM generate_series(1, 3) i`)
	defer do("DROP TABLE NAME; DROP PUBLICATION IF EXISTS NAME; SELECT pg_terminate_backend(active_pid, 5000), pg_drop_replication_slot(slot_name) " +
		"FROM pg_replication_slots WHERE slot_name = 'NAME'")
	await, stop := startDebezium(t, r, conn.Config())
	defer stop()
	await(3)
	do("UPDATE NAME SET s = NULL WHERE id = 1; DELETE FROM NAME WHERE id = 2; UPDATE NAME SET id = 4 WHERE id = 3; INSERT INTO NAME VALUES (5)")
	await(7) // A tombstone follows each deletion.

	want, err := ask(t, fmt.Sprintf("CREATE TABLE t WITH (connector = 'postgres', url = '%s', table = '%s'); SELECT * FROM t ORDER BY id", address, r.prefix), withServers())
	if err != nil || len(want) != 3 {
		t.Fatal(want, err)
	}
	const avro = "KAFKA avro, format = 'debezium-avro-confluent', 'debezium-avro-confluent.url' = 'REGISTRY'"
	for _, options := range []string{avro, "KAFKA schemas, format = 'debezium-json'",
		"KAFKA plain, format = 'debezium-json', 'debezium-json.time-unit' = 'declared', 'debezium-json.decimal-handling-mode' = 'precise'"} {
		r.run(t, "CREATE TABLE t ("+columns+") WITH ("+options+"); SELECT * FROM t ORDER BY id\n> "+strings.Join(want, "\n> "))
	}
	r.run(t, "CREATE TABLE t (PRIMARY KEY (id)) WITH ("+avro+"); SELECT count(*), sum(price), sum(n), max(ts3) FROM t\n> 3|-39.80|2.468|1969-07-20 20:17:40.001")
}

// startDebezium captures the table that is named like the prefix of the topics. await waits for further events.
func startDebezium(t *testing.T, r realTopics, c *pgx.ConnConfig) (await func(events int), stop func()) {
	properties := fmt.Sprintf(`name=test
		connector.class=io.debezium.connector.postgresql.PostgresConnector
		offset.storage=org.apache.kafka.connect.storage.MemoryOffsetBackingStore
		database.hostname=%s
		database.port=%d
		database.user=%s
		database.password=%s
		database.dbname=%s
		plugin.name=pgoutput
		topic.prefix=test
		slot.name=%[6]s
		publication.name=%[6]s
		publication.autocreate.mode=filtered
		table.include.list=public.%[6]s`, c.Host, c.Port, c.User, c.Password, c.Database, r.prefix)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	java := exec.CommandContext(ctx, "java", "-XX:TieredStopAtLevel=1", "-cp", neighbour(t, "WEIR_KAFKA_CLIENTS")+"/debezium/*",
		"testdata/interop/Capture.java", r.brokers, r.registry, r.prefix, properties)
	java.Stderr = t.Output()
	_, inErr := java.StdinPipe()
	out, outErr := java.StdoutPipe()
	if err := cmp.Or(inErr, outErr, java.Start()); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	await = func(events int) {
		for range events {
			if !lines.Scan() {
				t.Fatal("Debezium has stopped")
			}
		}
	}
	return await, func() {
		cancel()
		_ = java.Wait() // It was killed.
	}
}

func TestDebeziumReadsChanges(t *testing.T) {
	r := newRealTopics(t, "json", "avro")
	for _, options := range []string{"KAFKA json, format = 'debezium-json'",
		"KAFKA avro, format = 'debezium-avro-confluent', 'debezium-avro-confluent.url' = 'REGISTRY'"} {
		r.run(t, "CREATE TABLE o (id int, s text, price numeric(6,2)) WITH ("+options+"); INSERT INTO o VALUES (1, 'a', -19.95), (2, NULL, NULL)")
	}
	java := exec.CommandContext(t.Context(), "java", "-XX:TieredStopAtLevel=1", "-cp", neighbour(t, "WEIR_KAFKA_CLIENTS")+"/debezium/*",
		"testdata/interop/Consume.java", r.brokers, r.registry, r.prefix)
	java.Stderr = t.Output()
	const want = "null -> Row[id=1, s=a, price=-19.95]\nnull -> Row[id=2, s=null, price=null]\n"
	if got, err := java.Output(); err != nil || string(got) != want+want {
		t.Errorf("the events are\n%s\nwant twice\n%s\n%v", got, want, err)
	}
}
