package session

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/delta"
	"github.com/weirflow/weir/connector/hive"
	"github.com/weirflow/weir/connector/iceberg"
	"github.com/weirflow/weir/internal/format/metastore"
	"github.com/weirflow/weir/internal/format/metastore/metastoretest"
)

// hiveCatalog runs statements after the definition of the catalog h.
type hiveCatalog struct {
	t       *testing.T
	define  string
	drivers []connector.Driver
}

func newHiveCatalog(t *testing.T, uri string) *hiveCatalog {
	return &hiveCatalog{t, "CREATE CATALOG h WITH ('type' = 'hive', uri = '" + uri + "');", []connector.Driver{hive.Driver(), iceberg.Driver(), delta.Driver()}}
}

func (h *hiveCatalog) ask(text string) ([]string, error) {
	return ask(h.t, h.define+text, Session{Options: Options{Parallelism: 2, Drivers: h.drivers}})
}

func (h *hiveCatalog) gives(text string, want ...string) {
	h.t.Helper()
	if got, err := h.ask(text); err != nil || !slices.Equal(got, want) {
		h.t.Errorf("%s\n%v\n%s", text, err, difference(got, want))
	}
}

func (h *hiveCatalog) fails(text, want string) {
	h.t.Helper()
	if _, err := h.ask(text); err == nil || !strings.Contains(err.Error(), want) {
		h.t.Errorf("%s\nthe error is %v, want %q", text, err, want)
	}
}

func (h *hiveCatalog) job() *liveJob {
	j := newLiveJob(h.t)
	j.sources = h.drivers
	return j
}

func TestHiveCatalog(t *testing.T) {
	s := metastoretest.Start(t, metastoretest.Options{})
	h, dir := newHiveCatalog(t, s.URI), t.TempDir()
	h.gives(`CREATE TABLE h.default.plain (dt date, id int, tags text ARRAY) PARTITIONED BY (dt) WITH ('sink.partition-commit.trigger' = 'partition-time');
		INSERT INTO h.default.plain VALUES ('2026-05-06', 1, ARRAY['a']), (NULL, 2, NULL);
		CREATE TABLE h.ice WITH (connector = 'iceberg') AS SELECT id, id * 10 AS n FROM h.plain;
		CREATE TABLE d WITH (connector = 'delta', path = '` + dir + `') AS SELECT 1 AS id, 'x' AS s`)
	client := metastore.Client{Config: metastore.Config{URIs: s.URI}}
	defer client.Close()
	spark := metastore.NewTable("default", "spark", metastore.Storage{Location: "file:/spark-__PLACEHOLDER__", SerDeParameters: map[string]string{"path": "file:" + dir}})
	spark.Parameters["spark.sql.sources.provider"] = "DELTA"
	if err := client.CreateTable(t.Context(), spark); err != nil {
		t.Fatal(err)
	}
	h.gives("SELECT * FROM h.plain JOIN h.ice USING (id) LEFT JOIN h.spark /*+ OPTIONS(version = '0') */ USING (id) ORDER BY id", "1|{a}|2026-05-06|10|x", "2|NULL|NULL|20|NULL")
	h.gives("CREATE TABLE ice WITH (connector = 'iceberg', 'catalog-type' = 'hive', uri = '"+s.URI+"'); SELECT sum(n) FROM ice", "30")
	h.fails("TABLE h.absent", "there is no such table")
	h.fails("SELECT * FROM h.spark /*+ OPTIONS(verzion = '0') */", "is not an option")
	h.fails("SELECT * FROM h.ice /*+ OPTIONS('streaming-source.enable' = 'true') */", "is not an option")
	h.fails("CREATE TABLE h.ice (id int); INSERT INTO h.ice VALUES (1)", "set connector = 'iceberg'")
}

// TestHiveStreaming has one job commit partitions by watermark, and another follow them. The first has more subtasks than
// splits, so that some of its sources are idle.
func TestHiveStreaming(t *testing.T) {
	s := metastoretest.Start(t, metastoretest.Options{})
	h := newHiveCatalog(t, s.URI)
	writer, reader := h.job(), h.job()
	write := h.define + writer.source("e", timedColumns) + `CREATE TABLE h.t (v int, at text) PARTITIONED BY (at) WITH (
		'sink.partition-commit.trigger' = 'partition-time', 'sink.partition-commit.delay' = '1 min');
		INSERT INTO h.t SELECT v, date_trunc('minute', ts)::text FROM e`
	read := h.define + appending("v int") + "SELECT v FROM h.t /*+ OPTIONS('streaming-source.enable' = 'true', 'streaming-source.monitor-interval' = '5 ms') */"
	hasFiles := func(minute int) func() bool {
		return func() bool {
			entries, _ := os.ReadDir(fmt.Sprintf("%s/t/at=2026-01-01 00%%3A0%d%%3A00", s.Warehouse, minute))
			return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), "part-") })
		}
	}
	writer.add("e", timedRow("", 1, 10), timedRow("", 2, 60))
	writer.start(write, 3)
	writer.until("the files of the second minute", hasFiles(1))
	h.gives("SELECT count(*) FROM h.t", "0")
	reader.start(read, 2)

	writer.start(write, 2)
	writer.add("e", timedRow("", 3, 59), timedRow("", 4, 70))
	reader.await("1", "3")
	reader.start(read, 1)
	writer.add("e", timedRow("", 5, 130))
	reader.await("1", "2", "3", "4")
}

func TestHiveLatestPartitionJoin(t *testing.T) {
	s := metastoretest.Start(t, metastoretest.Options{})
	h := newHiveCatalog(t, s.URI)
	j := h.job()
	job := func(options string) string {
		return h.define + j.source("e", "k text") + appending("v int") + "SELECT v FROM e JOIN h.d /*+ OPTIONS('streaming-source.enable' = 'true', " +
			"'streaming-source.partition.include' = 'latest', " + options + ") */ FOR SYSTEM_TIME AS OF proctime() USING (k)"
	}
	var want []string
	for day, step := range []struct{ restart, want string }{{"'streaming-source.monitor-interval' = '1us'", "9"}, {"", "10"},
		{"'lookup.join.cache.ttl' = '1 h', 'streaming-source.monitor-interval' = '1us'", "11"}, {"", "11"}} {
		h.gives(fmt.Sprintf("CREATE TABLE h.d (k text, v int, day int, a int, b int) WITH ('partition-by' = 'day, a, b');"+
			"INSERT INTO h.d VALUES ('a', %d, %[1]d, 1, 2)", day+9))
		if step.restart != "" {
			j.start(job(step.restart), 1)
		}
		j.add("e", `{"k":"a"}`)
		want = append(want, step.want)
		j.await(want...)
	}

	// The file would fail the job if it were read again.
	j.start(job("'streaming-source.monitor-interval' = '1us'"), 1)
	for i := range 6 {
		j.add("e", `{"k":"a"}`)
		want = append(want, "12")
		j.await(want...)
		if i > 0 {
			continue
		}
		files, _ := filepath.Glob(s.Warehouse + "/d/day=12/*/*/part-*")
		info, err := os.Stat(files[0])
		if err != nil {
			t.Fatal(err)
		} else if err := errors.Join(os.WriteFile(files[0], make([]byte, info.Size()), 0o600), os.Chtimes(files[0], info.ModTime(), info.ModTime())); err != nil {
			t.Fatal(err)
		}
	}
}
