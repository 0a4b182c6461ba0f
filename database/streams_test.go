package database

import (
	"testing"

	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
)

func withStreams(t *testing.T) func(*Options) { return withStreamServer(streamtest.Start(t)) }

func withStreamServer(server *streamtest.Server) func(*Options) {
	connection := func() (stream.Connection, error) { return stream.Connection{Address: server.URL}, nil }
	return func(o *Options) {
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
