package upgrade

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The sections of the expected content of a database. Archives contain these names, and the formats of the lines.
const (
	snapshot     = "snapshot"
	subscription = "subscription"
)

// writtenRelations are the tables and sources that writeRound changes. Each has a section with its name.
var writtenRelations = []string{"products", "orders", "shop.duplicates", "kinds", "ticks", "clicks", "prices", "uploads"}

const (
	products = 6
	// A round has an event each second, and ends within a window.
	eventsPerRound, windowSeconds = 100, 40
)

// databaseObjects are created in order. Each kind of object is there, and each operator that has state in a view.
var databaseObjects = []string{
	`CREATE SCHEMA shop`,
	`CREATE SECRET input AS '` + inBucket("input/") + `'`,
	`CREATE SECRET lake AS '` + inBucket("revenue") + `'`,

	`CREATE TABLE products (id int PRIMARY KEY, category text NOT NULL, price numeric(10, 2))`,
	`CREATE TABLE orders (id bigserial PRIMARY KEY, product int, quantity int DEFAULT 1)`,
	`CREATE INDEX ON orders (product)`,
	`CREATE TABLE shop.duplicates (n int)`,
	`CREATE TABLE kinds (n smallint, b boolean, r real, f double precision, d numeric(30, 10), day date, t time, local timestamp,
		instant timestamptz, span interval, bytes bytea, id uuid, document jsonb, list int[], large text)`,
	`CREATE TABLE ticks (id int, at timestamp, WATERMARK FOR at AS at - INTERVAL '1' SECOND) APPEND ONLY`,
	`CREATE TABLE filler AS SELECT 0 AS n`,
	`ALTER TABLE filler ADD COLUMN added text`,
	`COMMENT ON TABLE filler IS 'It fills the write-ahead log'`,
	`CREATE TABLE dropped AS SELECT 1 AS n`,
	`DROP TABLE dropped`,

	`CREATE SOURCE clicks (id int, page int, at timestamp, WATERMARK FOR at AS at - INTERVAL '1' SECOND) WITH (connector = 'stream')`,
	`CREATE SOURCE expiring (id int, page int) WITH (connector = 'stream', stream = 'clicks', retention = '1 s')`,
	`CREATE SOURCE prices (product int, cents int, PRIMARY KEY (product) NOT ENFORCED) WITH (connector = 'upsert-stream')`,
	`CREATE SOURCE uploads (id bigint) WITH (connector = 'file', path = '${input}', format = 'json', 'source.monitor-interval' = '200 ms')`,

	`CREATE VIEW sales AS SELECT o.id, p.category, o.quantity * p.price AS amount FROM orders o JOIN products p ON p.id = o.product`,
	`CREATE MATERIALIZED VIEW revenue WITH (retention = '36500 d') AS
		SELECT category, count(*) AS orders, sum(amount)::numeric(12, 2) AS amount FROM sales GROUP BY category`,
	`CREATE INDEX ON revenue (orders)`,
	`CREATE MATERIALIZED VIEW best_category AS SELECT category, amount FROM revenue ORDER BY amount DESC, category LIMIT 2`,
	`SET parallelism = 2`,
	`CREATE MATERIALIZED VIEW extremes AS
		SELECT product, min(quantity), max(quantity), count(DISTINCT quantity), avg(quantity) FROM orders GROUP BY product`,
	`CREATE MATERIALIZED VIEW priced AS SELECT c.id, p.cents FROM clicks c LEFT JOIN prices p ON p.product = c.page`,
	`RESET parallelism`,
	`CREATE MATERIALIZED VIEW unordered AS SELECT id FROM uploads u WHERE NOT EXISTS (SELECT 1 FROM orders o WHERE o.id = u.id)`,
	`CREATE MATERIALIZED VIEW largest AS SELECT product, id, place
		FROM (SELECT *, row_number() OVER (PARTITION BY product ORDER BY quantity DESC, id) AS place FROM orders) o WHERE place <= 3`,
	`CREATE MATERIALIZED VIEW running AS SELECT id, sum(quantity) OVER (PARTITION BY product ORDER BY id) AS total FROM orders`,
	`CREATE MATERIALIZED VIEW distinct_numbers AS SELECT DISTINCT n FROM shop.duplicates`,
	// If this view were computed again instead of restored, it would lack the rows that its source has deleted.
	`CREATE MATERIALIZED VIEW remembered AS SELECT page, count(*) AS n, sum(id) AS ids FROM expiring GROUP BY page`,
	windowView("tumbling", "page", windowed("TUMBLE", "clicks", windowSize)),
	windowView("tumbling_ticks", "id % 2", windowed("TUMBLE", "ticks", windowSize)),
	windowView("hopping", "page", windowed("HOP", "clicks", "INTERVAL '20' SECOND, "+windowSize)),
	`CREATE MATERIALIZED VIEW nearby AS SELECT c.id AS click, t.id AS tick
		FROM clicks c JOIN ticks t ON c.page = t.id % 7 AND t.at BETWEEN c.at - INTERVAL '10' SECOND AND c.at + INTERVAL '10' SECOND`,

	`CREATE TABLE clicks_copy (id int, page int) WITH (connector = 'stream')`,
	`CREATE SINK clicks_sink INTO clicks_copy AS SELECT id, page FROM clicks`,
	`CREATE TABLE revenue_in_stream (category text, orders bigint, amount numeric(12, 2), PRIMARY KEY (category) NOT ENFORCED)
		WITH (connector = 'upsert-stream')`,
	`CREATE SINK stream_sink INTO revenue_in_stream FROM revenue`,
	`CREATE TABLE revenue_in_lake (category text, orders bigint, amount numeric(12, 2), PRIMARY KEY (category) NOT ENFORCED)
		WITH (connector = 'iceberg', path = '${lake}')`,
	`CREATE SINK lake_sink INTO revenue_in_lake FROM revenue`,
	`CREATE DATABASE archive`,
}

var windowSize = fmt.Sprintf("INTERVAL '%d' SECOND", windowSeconds)

func windowView(name, key, windows string) string {
	return fmt.Sprintf(`CREATE MATERIALIZED VIEW %s AS SELECT %s AS key, window_start, window_end, count(*) AS n, sum(id) AS ids
		FROM %s GROUP BY 1, window_start, window_end`, name, key, windows)
}

func (d sqlSession) create() {
	for name, partitions := range map[string]string{"clicks": "1", "prices": "2", "clicks_copy": "2", "revenue_in_stream": "1"} {
		d.cli("stream", "create", name, "--partitions", partitions)
	}
	for _, statement := range databaseObjects {
		d.exec(statement)
	}
	d.connect("archive").exec("CREATE TABLE years AS SELECT * FROM generate_series(2001, 2010) AS g(year)")
	checkpoint, err := strconv.Atoi(d.rows("SELECT checkpoint FROM weir_catalog.status")[0])
	d.must(err)
	d.want[subscription] = map[string]int{"after": checkpoint}
}

// writeRound changes every table and source. Rounds count from 0.
func (d sqlSession) writeRound(round int) {
	d.writeOrdersAndProducts(round)
	d.writeKinds(round)
	for n := range round + 3 {
		d.exec(fmt.Sprintf("INSERT INTO shop.duplicates VALUES (%d)", n))
		d.want.add("shop.duplicates", fmt.Sprint(n))
	}

	var records []*kgo.Record
	var ticks []string
	var uploads strings.Builder
	for id := round * eventsPerRound; id < (round+1)*eventsPerRound; id++ {
		at := time.Date(2020, 1, 1, 0, 0, id, 0, time.UTC).Format(time.DateTime)
		records = append(records, &kgo.Record{Topic: "clicks", Value: fmt.Appendf(nil, `{"id":%d,"page":%d,"at":%q}`, id, id%7, at)})
		d.want.add("clicks", fmt.Sprint(id, id%7, " ", at))
		ticks = append(ticks, fmt.Sprintf("(%d, '%s')", id, at))
		d.want.add("ticks", fmt.Sprint(id, " ", at))
		fmt.Fprintf(&uploads, `{"id":%d}`+"\n", id)
		d.want.add("uploads", fmt.Sprint(id))
	}
	for product := round; product < products; product++ {
		cents := 100*round + product
		records = append(records, &kgo.Record{
			Topic: "prices", Partition: int32(product % 2), Key: fmt.Appendf(nil, `{"product":%d}`, product),
			Value: fmt.Appendf(nil, `{"product":%d,"cents":%d}`, product, cents),
		})
		d.want.replace("prices", fmt.Sprint(product), fmt.Sprint(cents))
	}
	// The round's last price is deleted again.
	last := records[len(records)-1]
	records = append(records, &kgo.Record{Topic: last.Topic, Partition: last.Partition, Key: last.Key})
	d.want.remove("prices", fmt.Sprint(products-1))

	d.produce(d.kafka(), records...)
	d.exec("INSERT INTO ticks VALUES " + strings.Join(ticks, ", "))
	d.object(http.MethodPut, fmt.Sprintf("input/%d.jsonl", round), uploads.String())
}

// writeOrdersAndProducts inserts rows, and updates and deletes some of this round and of the earlier ones.
func (d sqlSession) writeOrdersAndProducts(round int) {
	for id := round; id < products; id++ {
		price := fmt.Sprintf("%d.25", 10*round+id)
		category := fmt.Sprint("category", (id+round)%3)
		d.exec(fmt.Sprintf(`INSERT INTO products VALUES (%d, '%s', %s)
			ON CONFLICT (id) DO UPDATE SET category = excluded.category, price = excluded.price`, id, category, price))
		d.want.replace("products", fmt.Sprint(id), category+" "+price)
	}
	for i := range 30 {
		// A restart may skip values of the sequence, but must not repeat one.
		id := d.rows(fmt.Sprintf("INSERT INTO orders (product) VALUES (%d) RETURNING id", i%products))[0]
		d.want.add("orders", fmt.Sprint(id, " ", i%products, 1))
	}
	for id := 1 + round; id <= 30*min(round+1, 2); id += 3 {
		if id%4 == 0 {
			d.exec(fmt.Sprint("DELETE FROM orders WHERE id = ", id))
			d.want.remove("orders", fmt.Sprint(id))
			continue
		}
		product := (id + 1) % products
		d.exec(fmt.Sprintf("UPDATE orders SET product = %d, quantity = %d WHERE id = %d", product, id%11, id))
		d.want.replace("orders", fmt.Sprint(id), fmt.Sprint(product, id%11))
	}
}

// writeKinds inserts a value of each type, and a row of NULLs. The last value is large enough for a blob file.
func (d sqlSession) writeKinds(round int) {
	values := []string{
		fmt.Sprint(round), "t", "1.5", "-1e+100", "12345678901234567890.0123456789", "1969-07-20", "23:59:59.999999",
		"2020-02-29 12:00:00.5", "2020-02-29 12:00:00+00", "1 year 2 mons 3 days 04:05:06", `\x00ff`,
		"123e4567-e89b-12d3-a456-426614174000", `{"a": [1, null]}`, "{1,NULL,3}", strings.Repeat("größe", 1000),
	}
	d.exec("INSERT INTO kinds VALUES ('" + strings.Join(values, "', '") + "'); INSERT INTO kinds (n) VALUES (NULL)")
	d.want.add("kinds", strings.Join(values, " "))
	d.want.add("kinds", "NULL"+strings.Repeat(" NULL", len(values)-1))
}

// sampleUploads makes the source uploads take a checkpoint after it has listed its files again, by adding one more for a
// moment. Only from then on does it recognise a file that has been restored with another modification time.
func (d sqlSession) sampleUploads() {
	d.object(http.MethodPut, "input/last.jsonl", `{"id":-1}`+"\n")
	d.want.add("uploads", "-1")
	d.eventually(func() error { return d.equal("SELECT id FROM uploads WHERE id < 0", "VALUES (-1)") })
	d.object(http.MethodDelete, "input/last.jsonl", "")
}
