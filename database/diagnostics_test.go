package database

import (
	"strings"
	"testing"
)

const (
	timedColumns = " (at timestamp, WATERMARK FOR at AS at)"
	perMinute    = "CREATE MATERIALIZED VIEW minutes AS SELECT window_start, count(*) AS n FROM TUMBLE(clicks, at, INTERVAL '1 minute') GROUP BY 1"
)

func skipping(dir string) string {
	return strings.TrimSuffix(monitored(dir, "json"), ")") + ", 'bad-records' = 'skip')"
}

func TestDroppedRowsAreCounted(t *testing.T) {
	c, dir := newTestServer(t, inMemory(t)).connect(), t.TempDir()
	click := func(minute string) string { return `{"at": "2026-01-01 10:` + minute + `:00"}` + "\n" }
	writeFile(t, dir, "1.json", click("00")+"oops\n"+click("xx")+click("05"))
	c.exec("CREATE SOURCE clicks" + timedColumns + skipping(dir))
	c.exec(perMinute)
	c.eventually("SELECT n FROM minutes", "1")
	writeFile(t, dir, "2.json", click("00")+click("01")+click("01"))
	c.eventually(`SELECT name, bad_records, last_bad_record LIKE '%10:xx%', late_records, to_char(watermark, 'HH24:MI:SS')
		FROM weir_catalog.objects WHERE state = 'ready'`, "clicks|2|true|0|10:04:59", "minutes|0|null|3|10:04:59")
	writeFile(t, dir, "3.json", click("02"))
	c.eventually("SELECT last_late_record FROM weir_catalog.objects WHERE late_records = 4",
		"a row that was due by the watermark 2026-01-01 10:02:59.999 arrived at the watermark 2026-01-01 10:04:59.999")
}

func TestEmptyPartitionIsNamed(t *testing.T) {
	c := newTestServer(t, inMemory(t), withStreams(t)).connect()
	c.exec("CREATE TABLE producer (k int PRIMARY KEY, at timestamp) WITH (connector = 'upsert-stream', stream = 'clicks', format = 'json', partitions = '2')")
	c.exec("INSERT INTO producer VALUES (1, '2026-01-01 10:00')")
	c.exec("INSERT INTO producer VALUES (1, '2026-01-01 10:05')")
	c.exec("SET parallelism = 2; CREATE SOURCE clicks" + timedColumns + " WITH (connector = 'stream')")
	c.exec(perMinute)
	const held = "SELECT name, watermark, backlog_records FROM weir_catalog.objects WHERE warning LIKE 'Partition ' || watermark_held_by || '%idle-timeout%'"
	c.eventually(held, "clicks|null|0", "minutes|null|null")
	c.exec("ALTER SOURCE clicks SET ('scan.watermark.idle-timeout' = '100 ms')")
	c.eventually("SELECT n FROM minutes", "1")
	c.eventually(held)
}

func TestRecordWithoutTimeIsBad(t *testing.T) {
	c, dir := newTestServer(t, inMemory(t)).connect(), t.TempDir()
	writeFile(t, dir, "1.json", `{"at": "2026-01-01 10:00:00"}`+"\n{}\n"+`{"at": "2026-01-01 10:05:00"}`)
	c.exec("CREATE SOURCE clicks" + timedColumns + skipping(dir))
	c.exec(perMinute)
	c.eventually("SELECT n, bad_records FROM minutes, weir_catalog.objects WHERE name = 'clicks'", "1|1")
}

func TestViewOverPathGetsNotice(t *testing.T) {
	c, dir := newTestServer(t, inMemory(t)).connect(), t.TempDir()
	writeFile(t, dir, "a.csv", "x\n1\n")
	c.exec("CREATE MATERIALIZED VIEW v AS SELECT sum(x) FROM '" + dir + "/*.csv'")
	c.noticed("REFRESH MATERIALIZED VIEW v FULL")
	writeFile(t, dir, "b.csv", "x\n2\n")
	c.exec("REFRESH MATERIALIZED VIEW v")
	c.noticed("nothing was read again")
	c.exec("REFRESH MATERIALIZED VIEW v FULL")
	c.want("TABLE v", "3")
}

func TestComputedEventTimeIsChecked(t *testing.T) {
	c, dir := newTestServer(t, inMemory(t)).connect(), t.TempDir()
	c.exec("CREATE TABLE clicks (s bigint, at AS to_timestamp(s), WATERMARK FOR at AS at)" + monitored(dir, "json"))
	c.exec(perMinute)
	writeFile(t, dir, "1.json", `{"s": 1}`+"\n"+`{"s": 99999999999}`+"\n{}\n"+`{"s": 100}`)
	c.eventually("SELECT state FROM weir_catalog.objects WHERE error LIKE '%scan.watermark.max-future%'", "retrying")
	c.exec("ALTER TABLE clicks SET ('bad-records' = 'skip')")
	c.eventually("SELECT n, bad_records FROM minutes, weir_catalog.objects WHERE name = 'clicks'", "1|2")
}
