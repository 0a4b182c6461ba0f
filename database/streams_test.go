package database

import (
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
)

func withStreams(t *testing.T) func(*Options) { return withStreamServer(streamtest.Start(t)) }

func withStreamServer(server *streamtest.Server) func(*Options) {
	connection := func() (stream.Connection, error) { return stream.Connection{Address: server.URL}, nil }
	return func(o *Options) {
		o.OwnStreams = &stream.Connection{Address: server.URL}
		o.Drivers = append(o.Drivers, stream.Driver(connection), stream.UpsertDriver(connection))
	}
}

func TestStreamsInAndOut(t *testing.T) {
	s := newTestServer(t, inMemory(t), withStreams(t))
	c := s.connect()
	c.exec("CREATE TABLE producer (page text, n int) WITH (connector = 'stream', stream = 'clicks', format = 'avro-confluent')")
	c.exec("INSERT INTO producer VALUES ('a', 1), ('b', 2)")
	// The stream has a schema now, and needs no definition.
	c.want("SELECT page, n FROM weir.public.clicks", "a|1", "b|2")
	c.exec("CREATE MATERIALIZED VIEW pages AS SELECT page, sum(n) AS n FROM clicks GROUP BY page")
	c.exec(`CREATE SINK latest AS SELECT n::int AS n, page FROM pages WHERE n > 0
		WITH (connector = 'upsert-stream', format = 'json', 'commit-interval' = '10 ms')`)
	c.exec("CREATE SINK changes FROM pages WITH (connector = 'stream', format = 'debezium-json', 'commit-interval' = '10 ms')")
	c.exec(`CREATE SOURCE by_key (page text PRIMARY KEY, n bigint) WITH (connector = 'upsert-stream', stream = 'latest', format = 'json');
		CREATE SOURCE by_change (page text, n bigint) WITH (connector = 'stream', stream = 'changes', format = 'debezium-json')`)
	const everywhere = "SELECT page, n, count(*) FROM " +
		"(SELECT * FROM pages UNION ALL SELECT * FROM by_key UNION ALL SELECT * FROM by_change) x GROUP BY 1, 2"
	c.eventually(everywhere, "a|1|3", "b|2|3")
	c.exec("INSERT INTO clicks (page, n) VALUES ('a', 10)")
	c = s.restart()
	c.exec("INSERT INTO producer VALUES ('c', 3)")
	c.eventually(everywhere, "a|11|3", "b|2|3", "c|3|3")
	c.want("SELECT (SELECT sum(n) FROM public.clicks) = (SELECT sum(n) FROM pages)", "true")
	c.exec("CREATE OR REPLACE MATERIALIZED VIEW pages AS SELECT page, sum(n) AS n FROM public.clicks WHERE n <> 2 GROUP BY page")
	c.eventually(everywhere, "a|11|3", "c|3|3")
	c.fails("CREATE OR REPLACE MATERIALIZED VIEW pages AS SELECT page, n::bigint AS n FROM clicks", "0A000", "is not unique in the new definition")
	c.fails("CREATE SINK keyless AS SELECT n FROM pages WITH (connector = 'upsert-stream', format = 'json')", "42000", "set the option 'primary-key'")
	c.exec("DROP MATERIALIZED VIEW pages CASCADE")
	c.want("SHOW TABLES", "producer")
}

func TestStreamSchemaAndLike(t *testing.T) {
	s := newTestServer(t, inMemory(t), withStreams(t))
	c := s.connect()
	c.exec("CREATE TABLE producer (n int) WITH (connector = 'stream', stream = 'orders', format = 'avro-confluent')")
	c.exec("INSERT INTO producer VALUES (1), (2)")
	c.exec("CREATE TABLE plain (n int)")
	for _, definition := range []string{
		"TABLE a (WATERMARK FOR _timestamp AS _timestamp) LIKE orders",
		"SOURCE b WITH (connector = 'stream', stream = 'orders')",
		"SOURCE c (WATERMARK FOR _timestamp AS _timestamp) WITH (connector = 'stream', stream = 'orders')",
		"SOURCE d (twice AS 2 * n) LIKE producer",
		"SOURCE e (LIKE plain) WITH (connector = 'stream', stream = 'orders', format = 'avro-confluent')",
		"SOURCE f WITH (connector = 'stream', stream = 'orders', format = 'avro-confluent') LIKE plain",
		"SOURCE orders",
	} {
		c.exec("CREATE " + definition)
		c.want("SELECT n FROM "+strings.Fields(definition)[1], "1", "2")
	}
	c.want("SHOW COLUMNS FROM d", "n|integer|yes", "twice|integer|yes")
	c.fails("CREATE SOURCE ordres", "42000", "was not found")
	c.fails("CREATE TABLE g LIKE plain", "0A000", "(LIKE other)")
	c.fails("EXECUTE STATEMENT SET BEGIN INSERT INTO a SELECT 1; END", "0A000", "use CREATE SINK")
	c.fails("CREATE SOURCE g (n int) WITH (connector = 'stream', 'bad-records' = 'dead-letter', 'bad-records.table' = 'plain')",
		"42809", "name a table with a connector")
	c = s.restart()
	c.exec("INSERT INTO producer VALUES (3)")
	c.eventually("SELECT (SELECT sum(n) FROM orders), (SELECT sum(n) FROM c), (SELECT sum(twice) FROM d)", "6|6|12")
}

func TestCreateSourceAwaitsExistingRows(t *testing.T) {
	c := newTestServer(t, inMemory(t), withStreams(t)).connect()
	c.exec("CREATE TABLE numbers (n text) WITH (connector = 'stream')")
	c.exec("INSERT INTO numbers SELECT i::text FROM generate_series(1, 30000) g(i)")
	c.exec("INSERT INTO numbers VALUES ('x')")
	const source = " (n int) WITH (connector = 'stream', stream = 'numbers'"
	c.fails("CREATE SOURCE s"+source+")", "22000", "bad record")
	c.want("SHOW SOURCES")
	c.exec("CREATE SOURCE s" + source + ", 'bad-records' = 'skip')")
	c.want("SELECT count(*) FROM s", "30000")
	history := t.TempDir() + "/old.parquet"
	c.exec("COPY (SELECT -i::int AS n FROM generate_series(1, 20000) g(i)) TO '" + history + "'")
	c.exec("CREATE SOURCE h" + source + ", 'bad-records' = 'skip', history = '" + history + "')")
	c.want("SELECT count(*) FROM h", "50000")
}

func TestExistingRowsFollowDateStyle(t *testing.T) {
	c := newTestServer(t, inMemory(t)).connect()
	dir := t.TempDir()
	writeFile(t, dir, "a.json", strings.Repeat(`{"due": "25/01/2024"}`+"\n", 50000))
	c.exec("SET DateStyle = 'ISO, DMY'")
	c.exec("CREATE SOURCE s (due text, parsed AS due::date)" + monitored(dir, "json"))
	if len(c.notices) > 0 {
		t.Errorf("the source was not awaited: %v", c.notices)
	}
	c.want("SELECT count(*) FROM s", "50000")
}

func TestCreateSourceDoesNotAwaitOpenTransactions(t *testing.T) {
	events := newEventStream(t)
	c := newTestServer(t, inMemory(t), withStreamServer(events.Server)).connect()
	events.produce(0, `{"n": 1}`)
	events.begin(0, `{"n": 2}`)
	c.exec("CREATE SOURCE events (n int) WITH (connector = 'stream')")
	if len(c.notices) > 0 {
		t.Errorf("the statement has given up waiting: %v", c.notices)
	}
	c.want("TABLE events", "1")
}
